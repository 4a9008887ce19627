package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/quorum/env"
)

// Config configures a Client. Only Controllers is required.
type Config struct {
	// Network opens the client's connections. Nil means the network of the operating system.
	Network env.Network
	// Controllers are the GRPC addresses of controllers as host:port, at least one. The client learns further addresses
	// from the controllers.
	Controllers []string
	// ClusterID is the id of the cluster. The client does not use controllers of other clusters. Empty means any
	// cluster.
	ClusterID string
	// TLS configures the connections, instead of Files. Without a ServerName, the certificate of a node must contain the
	// host of its address. Without TLS and Files, the client uses plain text.
	TLS *tls.Config
	// Logger receives one line for each change of the active controller. Nil means no log.
	Logger *slog.Logger
	// Files contains the certificates for a secure cluster.
	Files Files
	// Dial opens the client's connections, instead of Network. Its argument network is "tcp".
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Files contains the paths of PEM files. The client reads them again before each connection, so they can be replaced
// while it runs. It accepts a controller by the role in its certificate, whatever its address is.
type Files struct {
	// CA contains the certificate authorities of the cluster.
	CA string
	// Certificate identifies the user or the broker. Key is its private key, if Certificate does not contain it.
	Certificate, Key string
}

// FilesFromEnvironment returns the files in QUORATE_TLS_CA, QUORATE_TLS_CERT and QUORATE_TLS_KEY, which the commands use
// too. Without these variables it returns the zero value.
func FilesFromEnvironment() Files {
	return Files{CA: os.Getenv("QUORATE_TLS_CA"), Certificate: os.Getenv("QUORATE_TLS_CERT"), Key: os.Getenv("QUORATE_TLS_KEY")}
}

// Validate returns an error that names the first invalid field. It reads no files.
func (c Config) Validate() error {
	switch hasFiles := c.Files != (Files{}); {
	case c.Network != nil && c.Dial != nil:
		return errors.New("client: Network and Dial are both set; use only one of them")
	case hasFiles && c.TLS != nil:
		return errors.New("client: TLS and Files are both set; use only one of them")
	case hasFiles && c.Files.CA == "":
		return errors.New("client: Files.CA is empty; name the CA that verifies the controllers")
	case hasFiles && c.Files.Certificate == "":
		return errors.New("client: Files.Certificate is empty; a secure cluster requires the certificate of a user or a node")
	}
	return c.internal().Validate()
}

func (c Config) internal() client.Config {
	network := c.Network
	if network == nil {
		network = env.OS("").Network
	}
	if c.Dial != nil {
		network = dialNetwork{network, c.Dial}
	}
	return client.Config{Network: withTLS(network, c.TLS), Controllers: c.Controllers, ClusterID: c.ClusterID, Logger: c.Logger}
}

// New returns a client. It opens connections only when they are needed.
func New(cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	own := cfg.internal()
	if f := cfg.Files; f != (Files{}) {
		store, err := certs.Open(certs.Config{Logger: cfg.Logger, Files: certs.Files{Trust: f.CA, Chain: f.Certificate, Key: cmp.Or(f.Key, f.Certificate)}})
		if err != nil {
			return nil, fmt.Errorf("client: Files: %w", err)
		}
		own.TLS, own.Network = store, store.Reloading(own.Network)
	}
	return client.New(own)
}

// dialNetwork is a network that opens connections with [Config.Dial].
type dialNetwork struct {
	env.Network
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (n dialNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	return n.dial(ctx, "tcp", address)
}
