package kafka

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

// First versions of Produce with a certain behaviour.
const (
	produceZstdMin  = 7  // KIP-110
	produceHintsMin = 10 // KIP-951
	// KIP-890: the client knows TRANSACTION_ABORTABLE, and lets the brokers add partitions to its transactions.
	produceAbortableMin = 11
	produceAddMin       = 12
	produceTopicIDMin   = 13 // KIP-516
)

// Values of acks in a Produce request.
const (
	acksNone   int16 = 0
	acksLeader int16 = 1
	acksAll    int16 = -1
)

// produce appends the batches of a Produce request. Each partition has its own result. Errors, in the order in which
// they are checked:
//   - UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION: the partition does not exist.
//   - INVALID_TOPIC_EXCEPTION: only the coordinators write to the topic.
//   - INVALID_REQUIRED_ACKS: acks is not -1, 0 or 1.
//   - INVALID_TOPIC_EXCEPTION: the topic is internal.
//   - KAFKA_STORAGE_ERROR: the log of the partition is offline.
//   - NOT_LEADER_OR_FOLLOWER: this broker does not lead the partition.
//   - NOT_ENOUGH_REPLICAS: acks is -1, and the ISR is smaller than min.insync.replicas.
//   - UNSUPPORTED_COMPRESSION_TYPE: the batch uses zstd, but the version of the request is below 7 (KIP-110).
//   - TRANSACTIONAL_ID_AUTHORIZATION_FAILED: the batch is transactional, but the request has no transactional id, or this
//     broker does not support transactions.
//   - Errors of the transaction: see verificationError.
//   - Errors of the batch, or of the producer's epoch or sequence: see [Partition].AppendAsLeader.
//
// The time of the response depends on acks:
//   - 1: after the append, and after the sync on the leader if flush.messages requires one.
//   - -1: when the batches of all partitions are replicated, or at the timeout. After a timeout, a partition whose
//     batch is not replicated yet has the error REQUEST_TIMED_OUT. The batch stays in the log.
//   - 0: there is no response. After an error the connection is closed.
func (s *Server) produce(r *request) {
	req := r.body.(*kmsg.ProduceRequest)
	p := &produceCall{s: s, r: r, acks: req.Acks, im: s.backend.Metadata.Image(), failed: r.guard.refused != nil}
	p.hints = hints{s: s, im: p.im, listener: r.listener}
	if req.TransactionID != nil && s.backend.Transactions != nil {
		p.verify(req)
	}
	for i := range req.Topics {
		p.topic(&req.Topics[i])
	}
	req.Topics, req.UnknownTags = nil, kmsg.Tags{} // records and tags refer to the request buffer
	switch {
	case p.acks == acksNone && p.failed:
		r.hangUp(reasonProduceFailed)
	case p.acks == acksNone:
		r.replyNothing()
	case p.undecided == 0:
		r.reply(p.response())
	default:
		wait := min(time.Duration(req.TimeoutMillis)*time.Millisecond, s.cfg.WaitMax)
		w := &waiter{keys: p.keys(), deadline: r.arrived.Add(max(wait, 0)), ctx: r.ctx, check: p.check, expire: p.expire}
		r.parked.Store(w)
		s.purgatory.add(w)
	}
}

// produceCall is the state of a Produce request. While the request waits in the purgatory, only the purgatory's
// goroutine uses it.
type produceCall struct {
	s     *Server
	r     *request
	acks  int16
	im    *image.Image
	hints hints
	// verified contains the partitions with transactional batches. It is nil if the request has no transactional id.
	verified map[image.PartitionID]verifiedPartition

	topics    []kmsg.ProduceResponseTopic
	waiting   []replicating
	undecided int
	failed    bool
}

// replicating is an appended batch that is not replicated to the ISR yet.
type replicating struct {
	id               image.PartitionID
	topic, partition int // positions in the response
	offset           int64
	epoch            image.LeaderEpoch
	decided          bool
}

func (p *produceCall) topic(t *kmsg.ProduceRequestTopic) {
	topic, err := findTopic(p.im, p.r.version >= produceTopicIDMin, t.Topic, t.TopicID)
	if err == nil && image.IsInternalTopic(topic.Name()) {
		err = kerr.InvalidTopicException
	}
	out := kmsg.NewProduceResponseTopic()
	out.Topic, out.TopicID = t.Topic, t.TopicID
	out.Partitions = make([]kmsg.ProduceResponseTopicPartition, 0, len(t.Partitions))
	for i := range t.Partitions {
		in := &t.Partitions[i]
		part := kmsg.NewProduceResponseTopicPartition()
		part.Partition = in.Partition
		part.ErrorRecords = []kmsg.ProduceResponseTopicPartitionErrorRecord{}
		part.BaseOffset = -1
		perr := err
		id := image.PartitionID{Partition: in.Partition}
		if perr == nil {
			id.Topic = topic.ID()
			perr = p.append(topic, in, &part, i)
		}
		if perr != nil {
			p.fail(&part, id, perr)
		}
		out.Partitions = append(out.Partitions, part)
	}
	p.topics = append(p.topics, out)
}

// append appends one batch. It also adds the batch to p.waiting if the response must wait for replicas or a sync.
func (p *produceCall) append(t image.Topic, in *kmsg.ProduceRequestTopicPartition, out *kmsg.ProduceResponseTopicPartition, index int) error {
	partition, err := p.s.findPartition(t, in.Partition)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	if p.acks != acksNone && p.acks != acksLeader && p.acks != acksAll {
		return kerr.InvalidRequiredAcks
	}
	if image.IsInternalTopic(t.Name()) {
		return kerr.InvalidTopicException
	}
	if err != nil {
		return err
	}
	if err := partition.CanAppend(p.acks); err != nil {
		return err
	}
	if p.r.version < produceZstdMin && isZstd(in.Records) {
		return kerr.UnsupportedCompressionType
	}
	res, err := p.appendRecords(partition, image.PartitionID{Topic: t.ID(), Partition: in.Partition}, in.Records)
	if err != nil {
		return err
	}
	out.BaseOffset, out.LogStartOffset, out.LogAppendTime = res.FirstOffset, res.LogStartOffset, res.LogAppendTimeMs
	done, err := p.isComplete(partition, res.LastOffset+1, res.LeaderEpoch)
	if done || err != nil {
		return err
	}
	p.undecided++
	p.waiting = append(p.waiting, replicating{
		id: image.PartitionID{Topic: t.ID(), Partition: in.Partition}, topic: len(p.topics), partition: index,
		offset: res.LastOffset + 1, epoch: res.LeaderEpoch})
	return nil
}

// isZstd reports whether a batch is compressed with zstd. It reads only the attributes, because the batch is not
// validated yet.
func isZstd(batch []byte) bool {
	const attributesLowAt, codecMask, zstd = 22, 0x07, 4
	return len(batch) > attributesLowAt && batch[attributesLowAt]&codecMask == zstd
}

func (p *produceCall) fail(out *kmsg.ProduceResponseTopicPartition, id image.PartitionID, err error) {
	p.failed = true
	out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
	var records *recordbatch.RecordsError
	if errors.As(err, &records) {
		for _, r := range records.Records {
			e := kmsg.NewProduceResponseTopicPartitionErrorRecord()
			e.RelativeOffset, e.ErrorMessage = r.Index, &r.Text
			out.ErrorRecords = append(out.ErrorRecords, e)
		}
	}
	if p.r.version < produceHintsMin {
		return
	}
	if h, ok := p.hints.find(id, out.ErrorCode); ok {
		out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = int32(h.leader), int32(h.epoch)
	}
}

func (p *produceCall) keys() []image.PartitionID {
	seen := make(map[image.PartitionID]bool, len(p.waiting))
	keys := make([]image.PartitionID, 0, len(p.waiting))
	for _, w := range p.waiting {
		if !seen[w.id] {
			seen[w.id] = true
			keys = append(keys, w.id)
		}
	}
	return keys
}

// check is called after a change of one partition. It sends the response if the results of all partitions are known,
// and reports whether it did.
func (p *produceCall) check(id image.PartitionID) bool {
	for i := range p.waiting {
		w := &p.waiting[i]
		if w.decided || w.id != id {
			continue
		}
		done, err := p.isReplicated(w)
		if err != nil {
			p.decide(w, err)
		} else if done {
			p.decide(w, nil)
		}
	}
	if p.undecided > 0 {
		return false
	}
	p.r.reply(p.response())
	return true
}

// isReplicated reports whether a batch is replicated. It looks up the partition again, because the replica may have
// been removed since the append.
func (p *produceCall) isReplicated(w *replicating) (bool, error) {
	partition, err := p.s.backend.Partitions.Lookup(w.id)
	if err != nil {
		return false, err
	}
	return p.isComplete(partition, w.offset, w.epoch)
}

// syncedPartition is a [Partition] whose leader may have to sync a batch before it acknowledges acks=1.
type syncedPartition interface {
	IsSynced(offset int64, epoch image.LeaderEpoch) (bool, error)
}

// isComplete reports whether the records below offset are as durable as the acks of the request demand.
func (p *produceCall) isComplete(partition Partition, offset int64, epoch image.LeaderEpoch) (bool, error) {
	if p.acks == acksAll {
		return partition.IsReplicated(offset, epoch)
	}
	if synced, ok := partition.(syncedPartition); ok && p.acks == acksLeader {
		return synced.IsSynced(offset, epoch)
	}
	return true, nil
}

func (p *produceCall) decide(w *replicating, err error) {
	w.decided = true
	p.undecided--
	if err == nil {
		return
	}
	// The leader has changed since the request arrived, so the hint comes from the newest image.
	p.im = p.s.backend.Metadata.Image()
	p.hints.im = p.im
	p.fail(&p.topics[w.topic].Partitions[w.partition], w.id, err)
}

func (p *produceCall) expire() {
	for i := range p.waiting {
		if w := &p.waiting[i]; !w.decided {
			p.decide(w, kerr.RequestTimedOut)
		}
	}
	p.r.reply(p.response())
}

func (p *produceCall) response() *kmsg.ProduceResponse {
	resp := response[*kmsg.ProduceResponse](p.r)
	resp.Topics = p.topics
	if resp.Topics == nil {
		resp.Topics = []kmsg.ProduceResponseTopic{}
	}
	if p.r.version >= produceHintsMin {
		resp.Brokers = p.hints.produceBrokers()
	}
	return resp
}
