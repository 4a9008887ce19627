package broker

import "github.com/prometheus/client_golang/prometheus"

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
