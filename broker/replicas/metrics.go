package replicas

import "github.com/prometheus/client_golang/prometheus"

// metrics are the metrics of the hosted replicas.
type metrics struct {
	acted                               prometheus.Gauge
	failed                              *prometheus.CounterVec
	isrShrinks, isrExpands, isrFailures prometheus.Counter
	committedRemoved                    prometheus.Counter
	repairedBytes, skippedOffsets       prometheus.Counter
	logStrays                           prometheus.Gauge
	deletionsPending, deletionsFailed   prometheus.Gauge
}

func newMetrics() *metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	vec := func(name, help, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	}
	return &metrics{
		acted:            gauge("quorate_broker_metadata_acted_offset", "Metadata offset that the broker has applied to its replicas."),
		failed:           vec("quorate_broker_failed_operations_total", "Operations on one partition that failed, by kind.", "operation"),
		isrShrinks:       counter("quorate_broker_isr_shrinks_total", "ISR shrinks that the controller accepted."),
		isrExpands:       counter("quorate_broker_isr_expands_total", "ISR expands that the controller accepted."),
		isrFailures:      counter("quorate_broker_isr_update_failures_total", "ISR changes that the controller did not accept."),
		committedRemoved: counter("quorate_broker_committed_truncations_total", "Truncations of a follower's log below its high watermark."),
		repairedBytes:    counter("quorate_broker_repaired_bytes_total", "Bytes copied from other replicas to replace damaged offsets."),
		skippedOffsets:   counter("quorate_broker_skipped_offsets_total", "Lost offsets that this broker has given up as the leader."),
		logStrays:        gauge("quorate_broker_stray_logs", "Directories renamed because their topic is not in the metadata."),
		deletionsPending: gauge("quorate_broker_deletions_pending", "Deleted topics of which this broker still has data."),
		deletionsFailed:  gauge("quorate_broker_deletions_failed", "Deleted topics whose data could not be removed."),
	}
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{
		m.acted, m.failed, m.isrShrinks, m.isrExpands, m.isrFailures, m.committedRemoved, m.logStrays, m.deletionsPending, m.deletionsFailed,
		m.repairedBytes, m.skippedOffsets,
	}
}
