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
		"DirectoryID":    func(c *Config) { c.DirectoryID = image.UUID{} },
		"DataDir":        func(c *Config) { c.DataDir = "" },
		"Fatal":          func(c *Config) { c.Fatal = nil },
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
		if f.GetName() == "quorate_raft_term" && f.GetMetric()[0].GetGauge().GetValue() == 0 {
			terms++
		}
	}
	if terms != 1 {
		t.Errorf("the term is reported %d times", terms)
	}
}
