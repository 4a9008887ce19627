package client

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// Limits of the search for the active controller.
const (
	// ProbeTimeout is the timeout of a NodeStatus request, with which the client asks a controller which one is active.
	ProbeTimeout = 500 * time.Millisecond
	// graceMin is how long a search waits for further responses when a majority has answered and the active controller
	// was not found. It doubles with each failed search, up to ProbeTimeout.
	graceMin = 100 * time.Millisecond
	// roundWaitMin and roundWaitMax limit the pause after a search that has found no active controller.
	roundWaitMin = 25 * time.Millisecond
	roundWaitMax = 250 * time.Millisecond
	// watchAfter is the time after which the client checks whether the controller of an unanswered request is still
	// active.
	watchAfter = ProbeTimeout
	// watchInterval is the time between two checks of the same request.
	watchInterval = 200 * time.Millisecond
	// requestTimeoutDefault limits a request whose context has no deadline.
	requestTimeoutDefault = 30 * time.Second
	// controllersMax limits the number of controller addresses.
	controllersMax = 32
	// connectionsMax limits the open connections. The least recently used one is closed first.
	connectionsMax = 1024
)

// Config configures a Client.
type Config struct {
	// Network opens the client's connections.
	Network env.Network
	// Controllers are the GRPC addresses of controllers as host:port, at least one. The client learns further addresses
	// from the controllers.
	Controllers []string
	// ClusterID is the id of the cluster. The client does not use controllers of other clusters. Empty means any
	// cluster.
	ClusterID string
	// TLS configures the connections. Nil means plain text.
	TLS *certs.Store
	// Logger receives one line for each change of the active controller. Nil means no log.
	Logger *slog.Logger
}

// Validate returns an error that names the first invalid field.
func (c Config) Validate() error {
	if c.Network == nil {
		return errors.New("client: Network is not set")
	}
	if len(c.Controllers) == 0 {
		return errors.New("client: Controllers is empty; name at least one host:port")
	}
	if len(c.Controllers) > controllersMax {
		return fmt.Errorf("client: Controllers has %d addresses, limit %d", len(c.Controllers), controllersMax)
	}
	for _, a := range c.Controllers {
		host, port, err := net.SplitHostPort(a)
		if err != nil || port == "" || strings.ContainsAny(host, " \t") {
			return fmt.Errorf("client: Controllers: %q is not host:port", a)
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf("client: Controllers: %q: port %q is outside 1 to 65535", a, port)
		}
	}
	return nil
}
