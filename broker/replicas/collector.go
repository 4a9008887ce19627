package replicas

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/replica"
)

// partitionCollector provides the metrics that count partitions. It counts them at each scrape.
type partitionCollector struct {
	replicas *Manager
	fetches  *replica.Manager
	gauges   []partitionGauge
}

type partitionGauge struct {
	desc  *prometheus.Desc
	value func(counts, replica.Counts) int64
}

func newPartitionCollector(rs *Manager, fetches *replica.Manager) *partitionCollector {
	pc := &partitionCollector{replicas: rs, fetches: fetches}
	add := func(name, help string, value func(counts, replica.Counts) int64) {
		pc.gauges = append(pc.gauges, partitionGauge{prometheus.NewDesc("quorate_broker_"+name, help, nil, nil), value})
	}
	add("partitions_hosted", "Partitions hosted here.", func(c counts, _ replica.Counts) int64 { return int64(c.hosted) })
	add("partitions_led", "Partitions led by this broker.", func(c counts, _ replica.Counts) int64 { return int64(c.leaders) })
	add("partitions_under_replicated", "Partitions led here whose ISR lacks a replica.", func(c counts, _ replica.Counts) int64 { return int64(c.underReplicated) })
	add("partitions_under_min_isr", "Partitions led here whose ISR is below min.insync.replicas.", func(c counts, _ replica.Counts) int64 { return int64(c.underMinISR) })
	add("partitions_offline", "Partitions whose log could not be opened here.", func(c counts, _ replica.Counts) int64 { return int64(c.offline) })
	add("partitions_damaged", "Partitions whose log here has offsets that cannot be read.", func(counts, replica.Counts) int64 { return int64(len(rs.damagedReplicas())) })
	add("transaction_age_max_seconds", "Age of the oldest open transaction in partitions led here.", func(c counts, _ replica.Counts) int64 { return int64(c.transactionAge.Seconds()) })
	add("compaction_waiting_partitions", "Partitions led here that keep expired tombstones or markers for a replica outside the ISR.", func(c counts, _ replica.Counts) int64 { return int64(c.removalsWaiting) })
	add("fetches_delayed", "Followed partitions whose fetch failed and will be tried again.", func(_ counts, f replica.Counts) int64 { return int64(f.Delayed) })
	add("fetches_failed", "Followed partitions whose fetch failed and is not retried until the metadata changes.", func(_ counts, f replica.Counts) int64 { return int64(f.Failed) })
	add("fetch_lag_max", "Largest number of offsets by which a followed partition is behind.", func(_ counts, f replica.Counts) int64 { return f.LagMax })
	return pc
}

// Describe implements [prometheus.Collector].
func (pc *partitionCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, g := range pc.gauges {
		ch <- g.desc
	}
}

// Collect implements [prometheus.Collector].
func (pc *partitionCollector) Collect(ch chan<- prometheus.Metric) {
	c, f := pc.replicas.count(), pc.fetches.Counts()
	for _, g := range pc.gauges {
		ch <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, float64(g.value(c, f)))
	}
}

// cleanerCollectors returns the metrics of the compaction and the scrubbing of logs.
func cleanerCollectors(logs *log.Manager) []prometheus.Collector {
	gauge := func(name, help string, value func(log.CleanerStats) float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value(logs.CleanerStats()) })
	}
	return []prometheus.Collector{
		gauge("quorate_broker_compaction_dirty_ratio", "Largest share of a compacted partition that is new since its last compaction.",
			func(s log.CleanerStats) float64 { return s.DirtyRatio }),
		gauge("quorate_broker_compaction_failed_logs", "Partitions whose last compaction failed, so that they keep growing. The log contains the reason.",
			func(s log.CleanerStats) float64 { return float64(s.Failed) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "quorate_broker_compaction_bytes_total", Help: "Bytes that compactions have read and written."},
			func() float64 { return float64(logs.CleanerStats().Bytes) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "quorate_broker_scrub_bytes_total", Help: "Bytes that the background check of the logs has read."},
			func() float64 { return float64(logs.ScrubberStats().Bytes) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "quorate_broker_rebuilt_files_total", Help: "Missing or damaged indexes and checkpoints that were built again."},
			func() float64 { return float64(logs.ScrubberStats().FilesRebuilt) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_broker_scrub_completed_timestamp_seconds", Help: "Start of the last complete check of all logs, or 0."},
			func() float64 { return float64(max(0, logs.ScrubberStats().Completed.Unix())) }),
	}
}
