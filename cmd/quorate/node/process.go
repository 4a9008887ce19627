package node

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"

	"github.com/quorate/quorate/cmd/quorate/console"
	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/internal/panics"
)

// RunOptions describe a node and the process around it.
type RunOptions struct {
	Config *Config
	// Env is the network, the file system and the clock. Nil means those of the operating system.
	Env    *env.Env
	Logger *slog.Logger
	// LogLevel is the level of Logger, which Kafka clients can change. Nil means that they cannot.
	LogLevel *slog.LevelVar
	// MakePrivate is [env.MakePrivate] if Env has the files of the operating system. Nil leaves the permissions unchanged.
	MakePrivate func(dir string) (changed bool, err error)
	// Version is part of the first log line.
	Version string
	// Parent is the value of the environment variable ParentVariable, or empty without a supervisor.
	Parent string
	// Stderr receives the error message before Exit is called. It may be nil.
	Stderr io.Writer
	// Explain converts an error for the message on Stderr. Nil means no conversion.
	Explain func(error) error
	// Panics keeps a panic in one request from ending the process. It is nil in tests, which must not hide panics.
	Panics *panics.Catcher
	// Exit ends the process immediately. The node calls it if continuing could damage the cluster, or if stopping takes too
	// long. If Exit is nil or returns, the node stops with the error.
	Exit func(code int)
	// Reload receives a value when the node must read its TLS files at once. It may be nil.
	Reload <-chan struct{}
}

// Run runs a node until ctx ends, and then stops it. If the node has both roles, the broker stops before the
// controller.
func Run(ctx context.Context, o RunOptions) error {
	ctx, release, err := o.Context(ctx)
	if err != nil {
		return err
	}
	defer release()
	return node.Run(ctx, node.RunOptions{Config: o.Config, Logger: o.Logger, LogLevel: o.LogLevel})
}

// Context returns a context with which quorate.Start adds the console and the fields of o to a node, except Config,
// Logger and LogLevel. The context ends with the supervisor. The caller must call release when the node has stopped.
func (o RunOptions) Context(ctx context.Context) (_ context.Context, release func(), err error) {
	watch, err := watchParent(o.Parent, env.OrOS(o.Env).FS)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case <-watch.gone: // blocks forever without a supervisor
			cancel(node.ErrSupervisorGone)
		case <-ctx.Done():
		}
	})
	return node.Adjust(ctx, func(r *node.RunOptions) {
		r.Env = cmp.Or(o.Env, env.OS(r.Config.LocalAddress))
		r.MakePrivate, r.Version, r.Panics, r.Reload, r.Fatal = o.MakePrivate, o.Version, o.Panics, o.Reload, o.exit
		r.Console = func(w node.Web) (io.Closer, error) { return addConsole(w, watch.faults) }
		if watch.faults != nil {
			r.Env, r.StoreFault = watch.faults.environment(r.Env, r.Config), watch.faults.storeFault
		}
	}), func() { cancel(nil); watcher.Wait(); watch.stop() }, nil
}

// exit ends the process, because continuing could harm the cluster.
func (o RunOptions) exit(err error) {
	if o.Exit == nil {
		return
	}
	if o.Explain != nil {
		err = o.Explain(err)
	}
	if o.Stderr != nil {
		fmt.Fprintf(o.Stderr, "error: %v\n", err)
	}
	o.Exit(1)
}

// addConsole adds the web console to the HTTP listener. The console also forwards requests for faults, unless faults is nil.
func addConsole(w node.Web, faults *faultHooks) (io.Closer, error) {
	cfg := console.Config{Env: w.Env, NodeID: int(w.Config.NodeID), Controllers: w.Controllers, ClusterID: w.ClusterID, TLS: w.TLS, HTTPS: w.HTTPS}
	if faults != nil {
		cfg.Faults = faults.forward()
	}
	pages, err := console.New(cfg)
	if err != nil {
		return nil, err
	}
	var hosts []string
	if l, ok := w.Config.Advertised(HTTPListener); ok {
		hosts = append(hosts, l.Host)
	}
	handler := console.Guard(hosts, http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		v := node.ViewerOf(r.Context())
		viewer := console.Viewer{Caller: v.Caller, Access: v.Access, Login: inspect.Login{User: v.User, Password: v.Password}}
		pages.ServeHTTP(out, r.WithContext(console.WithViewer(r.Context(), viewer)))
	}))
	w.Mux.Handle("/", handler)
	w.Mux.Handle(FaultsPath, handler) // this path needs other rights
	return pages, nil
}
