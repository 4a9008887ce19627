package transactions

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/coordinator/transaction"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

const (
	// suspectsPauseMin and suspectsPauseMax limit the time after which a failed check of open transactions is repeated.
	suspectsPauseMin = 100 * time.Millisecond
	suspectsPauseMax = 5 * time.Second
	// outcomesTimeout limits a request for outcomes. The coordinator may have to read its logs.
	outcomesTimeout = 30 * time.Second
)

// suspect is an open transaction whose marker may be lost.
type suspect struct {
	id       image.PartitionID
	log      *log.Log
	producer log.Producer
}

// EndLostTransactions ends the open transactions that no coordinator will end, because the marker or the coordinator's
// records are lost. They would stop all consumers with read_committed. watch returns the applied image, and a channel that is
// closed at its next change. EndLostTransactions returns when ctx ends.
//
// A log loses records only together with an election, and not every loss is known. So a partition is checked whenever this
// broker is elected as its leader, and whenever a partition of __transaction_state has an election.
func (m *Manager) EndLostTransactions(ctx context.Context, watch func() (*image.Image, <-chan struct{})) {
	old, due, pause := image.Empty(), make(map[image.PartitionID]bool), suspectsPauseMin
	for {
		im, changed := watch()
		if im.Feature(image.FeatureMetadataVersion) >= image.DurabilityMetadataVersion {
			m.noteElections(old, im, due)
		}
		old = im
		var again <-chan time.Time
		if err := m.checkTransactions(ctx, due); err == nil {
			pause = suspectsPauseMin
		} else {
			m.cfg.Logger.Debug("open transactions could not be checked; this will be retried", "error", err)
			again, pause = time.After(pause), min(2*pause, suspectsPauseMax)
			if !env.Sleep(ctx, suspectsPauseMin) { // the metadata may change all the time
				return
			}
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// noteElections adds the partitions to due whose open transactions must be checked after a change of the metadata.
func (m *Manager) noteElections(old, im *image.Image, due map[image.PartitionID]bool) {
	for _, l := range image.LocalChanges(old, im, m.cfg.Self).ElectedLeaders {
		due[l.ID] = true
	}
	before, existed := old.TopicByName(image.TransactionStateTopic)
	if !existed {
		return
	}
	elected := false
	for index, was := range before.Partitions() {
		p, ok := im.Partition(image.PartitionID{Topic: before.ID(), Partition: index})
		elected = elected || !ok || p.LeaderEpoch != was.LeaderEpoch
	}
	if elected {
		for id, p := range im.PartitionsWithISR(m.cfg.Self) {
			if p.Leader == m.cfg.Self {
				due[id] = true
			}
		}
	}
}

// checkTransactions ends the lost transactions in the partitions in due. It removes the partitions that need no further
// check.
func (m *Manager) checkTransactions(ctx context.Context, due map[image.PartitionID]bool) error {
	var suspects []suspect
	for _, id := range slices.SortedFunc(maps.Keys(due), image.PartitionID.Compare) {
		delete(due, id)
		if l := m.cfg.LedLog(id); l != nil {
			for _, p := range l.SuspectTransactions() {
				suspects = append(suspects, suspect{id, l, p})
			}
		}
	}
	var failed error
	for part := range slices.Chunk(suspects, outcomesMax) {
		outcomes, err := m.findOutcomes(ctx, part)
		if err != nil {
			outcomes, failed = nil, err
		}
		for _, id := range m.endLost(ctx, part, outcomes) {
			due[id] = true
		}
	}
	if len(due) > 0 && failed == nil {
		failed = errors.New("transactions: some transactions have changed, or their markers are not replicated")
	}
	return failed
}

// findOutcomes asks all coordinators about open transactions. A partition has only the producer id, which does not show the
// coordinator.
//
// A coordinator that was replaced has no records of new transactions, so it must not answer. Therefore each coordinator
// must have applied a metadata offset that was committed after the transactions were found.
func (m *Manager) findOutcomes(ctx context.Context, suspects []suspect) ([]transaction.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, outcomesTimeout)
	defer cancel()
	offset, err := m.cfg.CommittedOffset(ctx)
	if err != nil {
		return nil, err
	}
	im, err := m.cfg.Metadata.WaitOffset(ctx, offset)
	if err != nil {
		return nil, err
	}
	var list []*brokerpb.OpenTransaction
	for _, s := range suspects {
		list = append(list, &brokerpb.OpenTransaction{
			ProducerId: s.producer.ID, ProducerEpoch: int32(s.producer.Epoch), Topic: s.log.Name().Topic, Partition: s.id.Partition,
			FirstTimestamp: s.log.TimestampAt(s.producer.TransactionStart),
		})
	}
	led := make(map[image.BrokerID][]int32)
	if topic, ok := im.TopicByName(image.TransactionStateTopic); ok {
		for index, p := range topic.Partitions() {
			led[p.Leader] = append(led[p.Leader], index)
		}
	}
	outcomes := make([]transaction.Outcome, len(suspects))
	for _, broker := range slices.Sorted(maps.Keys(led)) {
		resp, err := m.askCoordinator(ctx, broker, &brokerpb.FindOutcomesRequest{Transactions: list, Coordinators: led[broker], MetadataOffset: int64(im.Offset())})
		if err == nil && len(resp.Outcomes) != len(suspects) {
			err = fmt.Errorf("transactions: broker %d returned %d outcomes for %d transactions", broker, len(resp.Outcomes), len(suspects))
		}
		if err != nil {
			return nil, err
		}
		for i, o := range resp.Outcomes {
			if outcomes[i] == transaction.OutcomeUnknown {
				outcomes[i] = transaction.Outcome(o)
			}
		}
	}
	return outcomes, nil
}

func (m *Manager) askCoordinator(ctx context.Context, broker image.BrokerID, r *brokerpb.FindOutcomesRequest) (*brokerpb.FindOutcomesResponse, error) {
	if broker == m.cfg.Self {
		return service{m: m}.FindOutcomes(ctx, r)
	}
	conn, err := m.cfg.Connect(broker) // also fails for a partition without a leader
	if err != nil {
		return nil, err
	}
	return brokerpb.NewTransactionApiClient(conn).FindOutcomes(ctx, r)
}

// endLost writes the markers of the transactions that are not running. It returns the partitions that must be checked again:
// all of them if outcomes is nil.
func (m *Manager) endLost(ctx context.Context, suspects []suspect, outcomes []transaction.Outcome) (again []image.PartitionID) {
	var markers []target
	for i, s := range suspects {
		if outcomes != nil && outcomes[i] == transaction.OutcomeRunning {
			continue
		}
		// The coordinator may have ended the transaction regularly while the request was in flight.
		if outcomes == nil || !slices.Contains(s.log.SuspectTransactions(), s.producer) {
			again = append(again, s.id)
			continue
		}
		end := transaction.Markers{
			Producer:         machine.Producer{ID: s.producer.ID, Epoch: s.producer.Epoch},
			CoordinatorEpoch: image.LeaderEpoch(max(0, s.producer.CoordinatorEpoch)), Commit: outcomes[i] == transaction.OutcomeCommitted,
		}
		if outcomes[i] == transaction.OutcomeUnknown && end.Producer.Epoch < math.MaxInt16 {
			end.Producer.Epoch++ // the producer may still run, and must not commit the rest of the transaction
		}
		markers = append(markers, target{id: s.id, marker: marker{ending: &ending{Markers: end}, topic: s.log.Name().Topic}})
	}
	for i, err := range m.writeHere(ctx, markers) {
		if err != nil {
			again = append(again, markers[i].id)
			continue
		}
		m.cfg.Logger.Warn("ended a transaction whose marker or whose coordinator's records were lost", "topic", markers[i].topic, "partition", markers[i].id.Partition,
			"producerId", markers[i].Producer.ID, "commit", markers[i].Commit)
	}
	return again
}
