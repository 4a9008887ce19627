package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"golang.org/x/sync/semaphore"

	"github.com/quorate/quorate/broker"
	"github.com/quorate/quorate/internal/security/acl"
)

// Limits of the HTTP listener.
const (
	httpHeaderTimeout   = 5 * time.Second
	httpReadTimeout     = 10 * time.Second
	httpWriteTimeout    = 60 * time.Second // a CPU profile takes 30 s
	httpIdleTimeout     = time.Minute
	httpHeaderBytesMax  = 16 << 10
	httpConnectionsMax  = 64
	httpHandshakesMax   = 16
	httpShutdownTimeout = time.Second
	metricsRequestsMax  = 4
	readinessBytesMax   = 4096
)

// Readiness returns the reason why a node is not ready, or "" if it is ready. notice is a message for the operator of a
// ready node, or "".
type Readiness func() (why, notice string)

// httpHandler returns a handler for the paths /livez, /readyz and /metrics, and with profiles also /debug/pprof/. Each
// pattern needs a row in the table of rights, see httpGate.
func httpHandler(ready Readiness, registry *prometheus.Registry, profiles bool) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		why, notice := ready()
		// The texts can contain the ids and addresses of nodes.
		detailed := ViewerOf(r.Context()).mayDescribe(acl.Cluster, acl.ClusterName)
		switch {
		case why != "" && detailed:
			http.Error(w, why[:min(len(why), readinessBytesMax)], http.StatusServiceUnavailable)
		case why != "":
			http.Error(w, "not ready", http.StatusServiceUnavailable)
		case notice != "" && detailed:
			fmt.Fprintln(w, "ok\n"+notice)
		default:
			fmt.Fprintln(w, "ok")
		}
	})
	mux.Handle("GET /metrics", metricsHandler(registry))
	if profiles {
		pages := http.NewServeMux()
		pages.HandleFunc("/debug/pprof/", pprof.Index)
		pages.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
		pages.HandleFunc("/debug/pprof/profile", pprof.Profile)
		pages.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
		pages.HandleFunc("/debug/pprof/trace", pprof.Trace)
		mux.Handle("GET /debug/pprof/", pages)
	}
	return mux
}

// resourceLabels contains the labels of metrics whose values are the names of resources.
var resourceLabels = map[string]acl.ResourceType{"topic": acl.Topic, "group": acl.Group}

// metricsHandler serves the metrics, without the samples of resources that the caller may not describe.
func metricsHandler(registry *prometheus.Registry) http.HandlerFunc {
	requests := semaphore.NewWeighted(metricsRequestsMax)
	return func(w http.ResponseWriter, r *http.Request) {
		if !requests.TryAcquire(1) {
			http.Error(w, fmt.Sprintf("%d requests for metrics are in progress; try again", metricsRequestsMax), http.StatusServiceUnavailable)
			return
		}
		defer requests.Release(1)
		hidden := func(l *dto.LabelPair) bool {
			t, ok := resourceLabels[l.GetName()]
			return ok && !ViewerOf(r.Context()).mayDescribe(t, broker.NameOfLabel(l.GetValue()))
		}
		visible := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
			families, err := registry.Gather()
			for _, f := range families {
				f.Metric = slices.DeleteFunc(f.Metric, func(m *dto.Metric) bool { return slices.ContainsFunc(m.GetLabel(), hidden) })
			}
			return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 }), err
		})
		// An invalid sample must not hide all others.
		promhttp.HandlerFor(visible, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}).ServeHTTP(w, r)
	}
}

// serveHTTP serves HTTP until ctx ends. Then it waits up to httpShutdownTimeout for pending requests.
func serveHTTP(ctx context.Context, listener net.Listener, handler http.Handler, conns *httpConns, logger *slog.Logger) error {
	server := &http.Server{
		Handler: markServed(handler), ConnState: conns.state, ConnContext: conns.add,
		ReadHeaderTimeout: httpHeaderTimeout, ReadTimeout: httpReadTimeout,
		WriteTimeout: httpWriteTimeout, IdleTimeout: httpIdleTimeout, MaxHeaderBytes: httpHeaderBytesMax,
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
		// OPTIONS * must pass the gate like every other request.
		DisableGeneralOptionsHandler: true,
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		<-ctx.Done()
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), httpShutdownTimeout)
		defer cancel()
		if server.Shutdown(bounded) != nil {
			_ = server.Close()
		}
	}()
	err := server.Serve(listener)
	if ctx.Err() == nil {
		return err
	}
	<-stopped
	return nil
}
