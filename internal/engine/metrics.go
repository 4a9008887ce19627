package engine

import "github.com/prometheus/client_golang/prometheus"

// HostMetrics are the metrics of a [Host].
type HostMetrics struct {
	acted                               prometheus.Gauge
	failed                              *prometheus.CounterVec
	isrShrinks, isrExpands, isrFailures prometheus.Counter
	deletionsPending, deletionsFailed   prometheus.Gauge
}

// NewHostMetrics returns metrics that are not registered.
func NewHostMetrics() *HostMetrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	vec := func(name, help, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	}
	return &HostMetrics{
		acted:            gauge("quorate_broker_metadata_acted_offset", "Metadata offset that the broker has applied to its replicas."),
		failed:           vec("quorate_broker_failed_operations_total", "Operations on one partition that failed, by kind.", "operation"),
		isrShrinks:       counter("quorate_broker_isr_shrinks_total", "ISR shrinks that the controller accepted."),
		isrExpands:       counter("quorate_broker_isr_expands_total", "ISR expands that the controller accepted."),
		isrFailures:      counter("quorate_broker_isr_update_failures_total", "ISR changes that the controller did not accept."),
		deletionsPending: gauge("quorate_broker_deletions_pending", "Deleted topics of which this broker still has data."),
		deletionsFailed:  gauge("quorate_broker_deletions_failed", "Deleted topics whose data could not be removed."),
	}
}

// Collectors returns the metrics for Prometheus.
func (m *HostMetrics) Collectors() []prometheus.Collector {
	return []prometheus.Collector{m.acted, m.failed, m.isrShrinks, m.isrExpands, m.isrFailures, m.deletionsPending, m.deletionsFailed}
}

func gauge(name, help string) prometheus.Gauge {
	return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
}

// metrics are the metrics of the broker's registration.
type metrics struct {
	state  prometheus.Gauge
	fenced prometheus.Gauge
	epoch  prometheus.Gauge
}

func newMetrics() *metrics {
	return &metrics{
		state:  gauge("quorate_broker_state", "Lifecycle state, with the numbers of Kafka's BrokerState."),
		fenced: gauge("quorate_broker_fenced", "1 while the last heartbeat answer said that the broker is fenced."),
		epoch:  gauge("quorate_broker_epoch", "Broker epoch, -1 until registered."),
	}
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.state, m.fenced, m.epoch}
}
