package quorum

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/quorum/eventloop"
	"github.com/quorate/quorate/quorum/metadatastream"
	"github.com/quorate/quorate/quorum/raftnode"
)

// Metrics counts events of the node. Its fields may be read at any time.
type Metrics struct {
	*eventloop.Metrics
	*StreamMetrics
}

// StreamMetrics counts events of the metadata streams.
type StreamMetrics = metadatastream.Metrics

// Metrics returns the node's counters.
func (n *Node) Metrics() *Metrics { return &n.metrics }

// Register registers the node's metrics with Prometheus. They may be read before and after Run. Raft's values are 0
// while Raft does not run.
func (n *Node) Register(r prometheus.Registerer) error {
	for _, c := range slices.Concat(n.counters(), n.gauges(), n.handshakes(), n.connections.Collectors(), n.historyCollectors(), n.scrubCollectors(),
		[]prometheus.Collector{newStateCollector(n.fsm.Image), newLossCollector(n.fsm.Image)}) {
		if err := r.Register(c); err != nil {
			return err
		}
	}
	return nil
}

func counter[T int64 | uint64](name, help string, read func() T) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(read()) })
}

func gauge[T ~int | ~int64 | ~uint64](name, help string, read func() T) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(read()) })
}

// counters returns the metrics that only grow. Those of Raft keep their released names, without the suffix _total.
func (n *Node) counters() []prometheus.Collector {
	m, raft := &n.metrics, n.raft.Metrics()
	return []prometheus.Collector{
		counter("quorate_controller_claims_total", "Times that this controller has become the active one.", m.Claims.Load),
		counter("quorate_controller_claims_refused_total", "Claims to the active role that Raft has refused.", m.ClaimsRefused.Load),
		counter("quorate_controller_entries_committed_total", "Entries that this controller has proposed and that were committed.", m.EntriesCommitted.Load),
		counter("quorate_controller_proposals_fenced_total", "Proposed entries that were ignored, because their claim had ended.", m.ProposalsFenced.Load),
		counter("quorate_controller_operations_decided_total", "Operations that this controller has decided.", m.OperationsDecided.Load),
		counter("quorate_controller_operations_refused_total", "Operations that this controller has refused.", m.OperationsRefused.Load),
		counter("quorate_stream_snapshots_total", "Snapshots that were sent on metadata streams.", m.StreamSnapshots.Load),
		counter("quorate_stream_from_log_total", "Times that a metadata stream was served from the Raft log instead of memory.", m.StreamsFromLog.Load),
		counter("quorate_chain_mismatches_total", "Followers whose checksum of the metadata log differed from this controller's.", m.ChainMismatches.Load),
		counter("quorate_raft_snapshots_damaged", "Snapshots that could not be opened, usually because of their checksum.", raft.SnapshotsDamaged.Load),
		counter("quorate_raft_log_cuts", "Times that a leader's snapshot has replaced entries of the Raft log.", raft.LogCuts.Load),
		counter("quorate_raft_snapshots_taken", "Snapshots that this controller has written, including those from a leader.", raft.SnapshotsTaken.Load),
		counter("quorate_raft_takeovers", "Times that this controller has become the Raft leader.", raft.Takeovers.Load),
	}
}

func (n *Node) gauges() []prometheus.Collector {
	opened := func(read func() uint64) func() uint64 {
		return func() uint64 {
			if !n.open.Load() {
				return 0
			}
			return read()
		}
	}
	oneIf := map[bool]int{true: 1}
	return []prometheus.Collector{
		gauge("quorate_controller_active", "1 on the active controller, otherwise 0.", func() int { return oneIf[n.loop.Active() != nil] }),
		gauge("quorate_controller_superseded", "1 if this controller must not take part in the quorum, otherwise 0.", func() int { return oneIf[n.raft.Superseded() != nil] }),
		gauge("quorate_controller_queue_depth", "Requests that wait for a decision.", n.loop.Depth),
		gauge("quorate_metadata_offset", "Offset of the last applied metadata record.", func() image.MetadataOffset { return n.fsm.Image().Offset() }),
		gauge("quorate_metadata_topics", "Topics in the metadata.", func() int { return n.fsm.Image().TopicCount() }),
		gauge("quorate_metadata_partitions", "Partitions in the metadata.", func() int { return n.fsm.Image().PartitionCount() }),
		gauge("quorate_metadata_leaderless", "Partitions without a leader.", func() int { return n.fsm.Image().LeaderlessCount() }),
		gauge("quorate_raft_term", "Current Raft term.", opened(n.raft.CurrentTerm)),
		gauge("quorate_raft_applied_index", "Index of the last applied Raft entry.", n.fsm.AppliedIndex),
		gauge("quorate_raft_commit_index", "Index of the last Raft entry that is known to be committed.", opened(n.raft.CommitIndex)),
		gauge("quorate_streams_open", "Open metadata streams.", n.metrics.StreamsOpen.Load),
		gauge("quorate_watchers_open", "Open streams of observers and watchers. The limit is 128.", n.metrics.WatchersOpen.Load),
	}
}

// handshakes returns counters of the handshakes at the RAFT listener, one for each result.
func (n *Node) handshakes() []prometheus.Collector {
	var out []prometheus.Collector
	for i, label := range raftnode.HandshakeLabels() {
		out = append(out, prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "quorate_raft_handshakes_total", Help: "Incoming connections of the RAFT listener, by how their handshake ended.",
			ConstLabels: prometheus.Labels{"result": label},
		}, func() float64 { return float64(n.raft.Metrics().Handshakes[i].Load()) }))
	}
	return out
}
