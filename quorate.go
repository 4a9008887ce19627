package quorate

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime/debug"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/internal/panics"
)

var (
	// ErrNotFormatted is wrapped by the error of Start for a data directory that is missing or has no data.
	ErrNotFormatted = datadir.ErrNotFormatted
	// ErrStopped is returned by [Node.Ready] for a node that has stopped without a fault.
	ErrStopped = node.ErrStopped

	errNotStarted = errors.New("quorate: the node was not started; use the result of Start")
)

// Settings are the keys and values of a node, as in server.properties. docs/configuration.md lists them. The environment
// of the process sets none.
type Settings map[string]string

// ReadSettings reads a properties file. Format and Start check the keys and values.
func ReadSettings(path string) (Settings, error) {
	if path == "" {
		return nil, errors.New("quorate: the path of the settings is empty")
	}
	return node.ReadSettings(env.OS("").FS, path)
}

// Options are the parts of a node that are not settings.
type Options struct {
	// Logger receives the log of the node. Nil means [slog.Default].
	Logger *slog.Logger
	// LogLevel is the level of Logger. If it is set, operators can change it with Kafka's tools.
	LogLevel *slog.LevelVar
}

// Start starts a node in a formatted directory. It returns when the node has locked the directory and opened its
// listeners, and does not wait for other nodes. The node runs until ctx ends, Close is called, or it fails.
func Start(ctx context.Context, settings Settings, options Options) (*Node, error) {
	if ctx == nil {
		return nil, errors.New("quorate: the context is nil; use context.Background()")
	}
	config, warnings, err := node.FromSettings(settings)
	if err != nil {
		return nil, err
	}
	logger, e := cmp.Or(options.Logger, slog.Default()), env.OS(config.LocalAddress)
	for _, w := range warnings {
		logger.Warn(w)
	}
	n, err := node.Start(ctx, node.RunOptions{
		Config: config, Env: e, Logger: logger, LogLevel: options.LogLevel, Version: version(),
		MakePrivate: env.MakePrivate, Panics: panics.NewCatcher(logger, e.Now),
	})
	if err != nil {
		return nil, err
	}
	return &Node{n}, nil
}

// version returns the version of this module in the program.
func version() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == "github.com/quorate/quorate" {
				return m.Version
			}
		}
	}
	return "(devel)"
}

// Node is a node that [Start] has started. A nil or zero Node behaves like a node that has failed.
type Node struct{ node *node.Node }

func (n *Node) started() bool { return n != nil && n.node != nil }

// Ready waits until every role of the node serves requests. If ctx ends first, the error contains what the node waits
// for. If the node stops first, Ready returns its fault or [ErrStopped].
func (n *Node) Ready(ctx context.Context) error {
	if !n.started() {
		return errNotStarted
	}
	return n.node.Ready(cmp.Or(ctx, context.Background()))
}

// Close stops the node in order: a broker hands over its partitions, and a controller its active role. It returns the
// result of Wait, also if it is called again.
func (n *Node) Close() error {
	if !n.started() {
		return errNotStarted
	}
	return n.node.Close()
}

// Wait waits until the node has stopped. It returns nil after an orderly stop, and otherwise the fault.
func (n *Node) Wait() error {
	if !n.started() {
		return errNotStarted
	}
	return n.node.Wait()
}

// Metadata returns the metadata that the node has applied. The image never changes.
func (n *Node) Metadata() *image.Image {
	if !n.started() {
		return image.Empty()
	}
	return cmp.Or(n.node.Metadata(), image.Empty())
}

// Metrics returns the node's metrics, for a program that serves them itself.
func (n *Node) Metrics() prometheus.Gatherer {
	if !n.started() {
		return prometheus.Gatherers{}
	}
	return n.node.Metrics()
}
