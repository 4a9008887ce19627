package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/panics"
)

type serverFlags struct {
	config, logFormat, logLevel string
	set                         []string
	printConfig                 bool
}

func (a *app) serverCommand() *cobra.Command {
	f := &serverFlags{}
	c := &cobra.Command{
		Use:   "server --config FILE",
		Short: "Run one node",
		Long: "Run one node: a controller, a broker or both, as set in process.roles. --set overrides the environment (QUORATE_NODE_ID\n" +
			"for node.id), which overrides the configuration file. SIGTERM stops the node in order. SIGQUIT logs the stacks of all\n" +
			"goroutines.",
		Example: "  quorate server --config b1.properties --set broker.rack=west --log-format json\n  quorate server --config b1.properties --print-config",
		Args:    cobra.NoArgs,
	}
	fl := c.Flags()
	fl.StringVar(&f.config, "config", "", "the node's properties file")
	fl.StringArrayVar(&f.set, "set", nil, "key=value, overrides the file and the environment; may be repeated")
	fl.BoolVar(&f.printConfig, "print-config", false, "print the value, source and default of each key, and exit; --config is optional")
	fl.StringVar(&f.logFormat, "log-format", "text", "format of the log: text or json")
	fl.StringVar(&f.logLevel, "log-level", "info", "lowest level that is logged: debug, info, warn or error")
	c.RunE = func(c *cobra.Command, args []string) error {
		level := new(slog.LevelVar)
		logger, err := a.logger(f, level)
		if err != nil {
			return err
		}
		return a.runE(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.server(ctx, f, logger, level) })(c, args)
	}
	return c
}

// logger returns a logger that writes one line for each event to stderr. It sets level to the configured one. If level
// is changed later, this applies to the logger at once.
func (a *app) logger(f *serverFlags, level *slog.LevelVar) (*slog.Logger, error) {
	if err := level.UnmarshalText([]byte(f.logLevel)); err != nil {
		return nil, fmt.Errorf("--log-level is %q; use debug, info, warn or error", f.logLevel)
	}
	options := &slog.HandlerOptions{Level: level}
	switch f.logFormat {
	case "text":
		return slog.New(slog.NewTextHandler(a.stderr, options)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(a.stderr, options)), nil
	}
	return nil, fmt.Errorf("--log-format is %q; use text or json", f.logFormat)
}

func (a *app) server(ctx context.Context, f *serverFlags, logger *slog.Logger, level *slog.LevelVar) error {
	cfg, err := a.load(node.Sources{File: f.config, Set: f.set, Partial: f.printConfig && f.config == ""})
	if err != nil {
		return err
	}
	if f.printConfig {
		a.printConfig(cfg)
		return nil
	}
	e := a.env
	if cfg.LocalAddress != "" {
		e = env.OS(cfg.LocalAddress)
	}
	env.CreatePrivately()
	ignoreBrokenPipe()
	reload := make(chan struct{}, 1)
	defer handleNodeSignals(logger, a.stderr, f.logFormat == "json", reload)()
	process, release, err := node.RunOptions{
		Env: e, MakePrivate: env.MakePrivate, Panics: panics.NewCatcher(logger, e.Now), Version: version(), Parent: a.variable(node.ParentVariable),
		Stderr: a.stderr, Exit: os.Exit, Explain: func(err error) error { return explain(err) }, Reload: reload,
	}.Context(ctx)
	if err != nil {
		return err
	}
	defer release()
	n, err := quorate.Start(process, cfg.Given(), quorate.Options{Logger: logger, LogLevel: level})
	if err == nil {
		return n.Wait()
	}
	if process.Err() != nil && errors.Is(err, process.Err()) {
		return nil // stopped during the start
	}
	return err
}

// variable returns the value of an environment variable, or "" if it is not set.
func (a *app) variable(name string) string {
	for _, v := range a.environ {
		if value, ok := strings.CutPrefix(v, name+"="); ok {
			return value
		}
	}
	return ""
}

func (a *app) printConfig(cfg *node.Config) {
	if a.json() {
		out := list{}
		for _, s := range cfg.Settings() {
			out = append(out, object{{"key", s.Key}, {"value", s.Value}, {"source", s.Source}, {"default", s.Default}, {"unit", s.Unit}})
		}
		a.print(object{{"config", out}})
		return
	}
	for _, s := range cfg.Settings() {
		line := fmt.Sprintf("%s=%s source=%s default=%s", s.Key, s.Value, s.Source, s.Default)
		if s.Unit != "" {
			line += " unit=" + s.Unit
		}
		a.printf("%s", line)
	}
}
