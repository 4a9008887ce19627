package quorum

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/fsm/image"
)

// lossSeriesMax limits the losses that have a series of their own. One power loss can affect every partition.
const lossSeriesMax = 1000

// lossCollector exports the losses that no operator has confirmed.
type lossCollector struct {
	image               func() *image.Image
	partitions, offsets *prometheus.Desc
}

func newLossCollector(current func() *image.Image) *lossCollector {
	return &lossCollector{
		image: current,
		partitions: prometheus.NewDesc("quorate_metadata_partitions_with_losses",
			"Partitions that have lost acknowledged records, until an operator confirms the loss.", nil, nil),
		offsets: prometheus.NewDesc("quorate_metadata_lost_offsets",
			"Number of lost offsets in a range, for at most 1,000 ranges that no operator has confirmed.",
			[]string{"topic", "partition", "first_offset", "last_offset"}, nil),
	}
}

// Describe is part of [prometheus.Collector].
func (c *lossCollector) Describe(to chan<- *prometheus.Desc) {
	to <- c.partitions
	to <- c.offsets
}

// Collect is part of [prometheus.Collector].
func (c *lossCollector) Collect(to chan<- prometheus.Metric) {
	im := c.image()
	var last image.PartitionID
	partitions, series := 0, 0
	for l := range im.Losses() {
		if l.Partition != last {
			partitions, last = partitions+1, l.Partition
		}
		if t, ok := im.TopicByID(l.Partition.Topic); ok && series < lossSeriesMax {
			series++
			to <- prometheus.MustNewConstMetric(c.offsets, prometheus.GaugeValue, float64(l.End-l.First),
				t.Name(), strconv.Itoa(int(l.Partition.Partition)), strconv.FormatInt(l.First, 10), strconv.FormatInt(l.End-1, 10))
		}
	}
	to <- prometheus.MustNewConstMetric(c.partitions, prometheus.GaugeValue, float64(partitions))
}
