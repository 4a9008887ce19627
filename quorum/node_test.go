package quorum

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/settings"
)

// The error for an invalid configuration contains the field.
func TestConfigValidateNamesTheField(t *testing.T) {
	good := Config{
		ClusterID: "c", DirectoryID: image.UUID{1}, DataDir: "d", Env: env.OS(""), Logger: slog.New(slog.DiscardHandler),
		Fatal: func(error) {},
	}
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*Config){
		"ClusterID":      func(c *Config) { c.ClusterID = "" },
		"RaftAddress":    func(c *Config) { c.DirectoryID, c.GRPCAddress = image.UUID{}, "c1:9192" },
		"GRPCAddress":    func(c *Config) { c.DirectoryID, c.GRPCAddress, c.RaftAddress = image.UUID{}, ":9192", "c1:9292" },
		"DataDir":        func(c *Config) { c.DataDir = "" },
		"StoreTimeout":   func(c *Config) { c.StoreTimeout = -1 },
		"Partitions":     func(c *Config) { c.Defaults.Partitions = -1 },
		"SessionTimeout": func(c *Config) { c.SessionTimeout = time.Second },
		"BytesMax":       func(c *Config) { c.Limits.BytesMax = settings.MetadataEntryBytesMax + 1 },
	} {
		bad := good
		change(&bad)
		if err := bad.Validate(); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Metrics may be scraped at any time, also while the node opens its stores.
func TestMetricsBeforeTheStart(t *testing.T) {
	n, err := New(Config{
		ClusterID: "c", NodeID: 1, DirectoryID: image.UUID{1}, DataDir: t.TempDir(), Env: env.OS(""),
		Logger: slog.New(slog.DiscardHandler), Fatal: func(error) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	if err := n.Register(registry); err != nil {
		t.Fatal(err)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	terms := 0
	for _, f := range families {
		counts := strings.HasSuffix(f.GetName(), "_total") || f.GetName() == "quorate_raft_log_cuts" || f.GetName() == "quorate_raft_snapshots_taken"
		if f.GetHelp() == "" || counts && f.GetMetric()[0].GetCounter() == nil {
			t.Errorf("%s has the type %v and the help %q", f.GetName(), f.GetType(), f.GetHelp())
		}
		if f.GetName() == "quorate_raft_term" && f.GetMetric()[0].GetGauge().GetValue() == 0 {
			terms++
		}
	}
	if terms != 1 {
		t.Errorf("the term is reported %d times", terms)
	}
}
