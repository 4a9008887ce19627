package broker

import "github.com/prometheus/client_golang/prometheus"

// metrics are the metrics of the broker's registration. Other packages of the broker have their own metrics.
type metrics struct {
	state  prometheus.Gauge
	fenced prometheus.Gauge
	epoch  prometheus.Gauge
}

func newMetrics() *metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	return &metrics{
		state:  gauge("quorate_broker_state", "Lifecycle state, with the numbers of Kafka's BrokerState."),
		fenced: gauge("quorate_broker_fenced", "1 while the last heartbeat answer said that the broker is fenced."),
		epoch:  gauge("quorate_broker_epoch", "Broker epoch, -1 until registered."),
	}
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.state, m.fenced, m.epoch}
}

// coordinatorCollectors returns metrics about the coordinators of groups and transactions on this broker.
func (b *Broker) coordinatorCollectors() []prometheus.Collector {
	count := func() (loading, failed int) {
		l1, f1 := b.groups.Unavailable()
		l2, f2 := b.transactions.Coordinator().Unavailable()
		return l1 + l2, f1 + f2
	}
	return []prometheus.Collector{
		newGroupLag(b),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_broker_coordinators_memory_bytes",
			Help: "Estimated memory of the groups and transactional ids on this broker. coordinator.memory.max.bytes limits it."},
			func() float64 { return float64(b.coordinatorMemory.Used()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_broker_coordinators_loading",
			Help: "Partitions of internal topics whose groups or transactions are being loaded."},
			func() float64 { loading, _ := count(); return float64(loading) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_broker_coordinators_failed",
			Help: "Partitions of internal topics whose groups or transactions could not be loaded. quorate status shows the reason."},
			func() float64 { _, failed := count(); return float64(failed) }),
	}
}
