package console

import (
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// FaultsPath is the path for requests that inject faults.
const FaultsPath = "/faults"

// TokenHeader is the header with the token for faults. The header Authorization may contain the password of a user.
const TokenHeader = "Quorate-Fault-Token"

// Config configures a Console.
type Config struct {
	// Env is the environment of the node.
	Env *env.Env
	// NodeID is the id of the node that serves the console.
	NodeID int
	// Controllers are the GRPC addresses of controllers, in the form host:port.
	Controllers []string
	ClusterID   string
	// TLS is used for the connections to other nodes. Nil means plain text.
	TLS *certs.Store
	// Faults answers the requests for FaultsPath. Nil means that the cluster accepts no faults.
	Faults http.Handler
	// HTTPS is set if the links to the consoles of other nodes must use TLS.
	HTTPS bool
	// Location is the time zone of the pages. Nil means the time zone of the process.
	Location *time.Location
}

// Validate returns an error that names the first invalid field.
func (c Config) Validate() error {
	if c.Env == nil {
		return errors.New("console: Env is not set")
	}
	return client.Config{Network: c.Env.Network, Controllers: c.Controllers}.Validate()
}

// Console serves the pages.
type Console struct {
	cfg    Config
	client *client.Client
	mux    *http.ServeMux
	pages  pages

	mu    sync.Mutex // held while the facts are read
	facts *facts

	logMu sync.Mutex // held while the metadata log is read
	log   *timeline
}

// New returns a Console. It opens no connection before the first request.
func New(cfg Config) (*Console, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Location == nil {
		cfg.Location = time.Local
	}
	c := &Console{cfg: cfg, mux: http.NewServeMux(), facts: &facts{}}
	var err error
	if c.client, err = client.New(client.Config{Network: cfg.Env.Network, Controllers: cfg.Controllers, ClusterID: cfg.ClusterID, TLS: cfg.TLS}); err != nil {
		return nil, err
	}
	c.mux.Handle("GET /assets/", assetHandler())
	c.mux.HandleFunc("GET /{$}", c.page("overview", c.overview))
	c.mux.HandleFunc("GET /topics", c.page("topics", c.topics))
	c.mux.HandleFunc("GET /topics/{topic}", c.page("topic", c.topic))
	c.mux.HandleFunc("GET /topics/{topic}/{partition}", c.page("partition", c.partition))
	c.mux.HandleFunc("GET /groups", c.page("groups", c.groups))
	c.mux.HandleFunc("GET /groups/{group}", c.page("group", c.group))
	c.mux.HandleFunc("GET /group", c.page("group", c.group))
	c.mux.HandleFunc("GET /timeline", c.page("timeline", c.timeline))
	if cfg.Faults != nil {
		c.mux.HandleFunc("GET /inject", c.page("faults", c.faults))
		c.mux.Handle(FaultsPath, cfg.Faults)
	}
	return c, nil
}

// ServeHTTP serves a page or an asset.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.mux.ServeHTTP(w, r) }

// Close closes the connections to other nodes. Requests in progress fail.
func (c *Console) Close() error { return c.client.Close() }
