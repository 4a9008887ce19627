package replicas

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/engine"
)

// metrics are the metrics of the hosted replicas.
type metrics struct {
	host                          *engine.HostMetrics
	committedRemoved              prometheus.Counter
	repairedBytes, skippedOffsets prometheus.Counter
	logStrays                     prometheus.Gauge
}

func newMetrics() *metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &metrics{
		host:             engine.NewHostMetrics(),
		committedRemoved: counter("quorate_broker_committed_truncations_total", "Truncations of a follower's log below its high watermark."),
		repairedBytes:    counter("quorate_broker_repaired_bytes_total", "Bytes copied from other replicas to replace damaged offsets."),
		skippedOffsets:   counter("quorate_broker_skipped_offsets_total", "Lost offsets that this broker has given up as the leader."),
		logStrays:        gauge("quorate_broker_stray_logs", "Directories renamed because their topic is not in the metadata."),
	}
}

func (m *metrics) collectors() []prometheus.Collector {
	return append(m.host.Collectors(), m.committedRemoved, m.logStrays, m.repairedBytes, m.skippedOffsets)
}
