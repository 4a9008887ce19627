package node

import (
	"context"
	"errors"
	"net"
	"net/http"

	"github.com/quorate/quorate/cmd/quorate/console"
)

// serveWeb serves the HTTP listener until ctx ends: the paths in mux, and the web console at all other paths. The console
// also forwards requests for faults, if the supervisor accepts them.
func (o RunOptions) serveWeb(ctx context.Context, id Identity, listener net.Listener, mux *http.ServeMux, tracker *unserved) error {
	cfg := console.Config{Env: o.Env, NodeID: int(id.NodeID), Controllers: o.Config.bootstrap(), ClusterID: id.ClusterID, TLS: o.certificates.nodes}
	if o.faults != nil {
		cfg.Faults = o.faults.forward()
	}
	pages, err := console.New(cfg)
	if err != nil {
		return err
	}
	var hosts []string
	if l, ok := o.Config.Advertised(HTTPListener); ok {
		hosts = append(hosts, l.Host)
	}
	mux.Handle("/", console.Guard(hosts, pages))
	err = serveHTTP(ctx, listener, mux, tracker, o.Logger)
	return errors.Join(err, pages.Close())
}
