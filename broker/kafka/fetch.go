package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/quota"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
)

// First versions of Fetch with a certain behaviour.
const (
	fetchZstdMin       = 10 // KIP-110
	fetchAnyReplicaMin = 11 // KIP-392: a consumer may read from a follower
	fetchTopicIDMin    = 13 // KIP-516
	fetchReplicaTagMin = 15 // KIP-903: the replica id moved into a tag
	fetchHintsMin      = 16 // KIP-951
)

// fetch reads records for a client. Errors, in the order in which they are checked:
//   - FETCH_SESSION_ID_NOT_FOUND: the request uses a fetch session. Sessions are not supported, and clients then repeat
//     the request without one.
//   - TOPIC_AUTHORIZATION_FAILED, for each partition: the request is from a replica, but brokers replicate over gRPC.
//   - UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION: the partition does not exist.
//   - UNSUPPORTED_COMPRESSION_TYPE: the topic has compression.type=zstd, but the version of the request is below 10
//     (KIP-110).
//   - INVALID_REQUEST: the request has the partition twice.
//   - NOT_LEADER_OR_FOLLOWER: this broker does not host the partition.
//   - KAFKA_STORAGE_ERROR: the log of the partition is offline.
//   - Errors of the leader epoch, the leadership and the offset: see [Partition].Read.
//
// The response is sent when the minimum number of bytes is available, a partition has more records than the response can
// contain, a partition has an error or has diverged, or the maximum wait is over. If any partition has records, the
// response contains at least one batch, even if the batch exceeds the limits on bytes.
func (s *Server) fetch(r *request) {
	req := r.body.(*kmsg.FetchRequest)
	if req.SessionID != 0 || req.SessionEpoch > 0 {
		resp := response[*kmsg.FetchResponse](r)
		resp.ErrorCode = kerr.FetchSessionIDNotFound.Code
		resp.Topics = []kmsg.FetchResponseTopic{}
		r.reply(resp)
		return
	}
	f := &fetchCall{s: s, r: r, req: req}
	f.resolve()
	f.addRefused()
	wait := min(time.Duration(req.MaxWaitMillis)*time.Millisecond, s.cfg.WaitMax)
	if wait <= 0 || len(f.keys) == 0 || f.failed || f.isReady() {
		f.answer()
		return
	}
	w := &waiter{keys: f.keys, deadline: r.arrived.Add(wait), ctx: r.ctx, check: f.check, expire: f.answer, endsOnShutdown: true}
	r.parked.Store(w)
	s.purgatory.add(w)
}

// fetchCall is the state of a Fetch request until its response is written.
type fetchCall struct {
	s   *Server
	r   *request
	req *kmsg.FetchRequest

	items  []fetchItem
	keys   []image.PartitionID // the partitions that can be read
	failed bool
}

// fetchItem is one partition of a Fetch request.
type fetchItem struct {
	partition int32
	id        image.PartitionID
	read      ReadRequest
	err       error
}

func (f *fetchCall) resolve() {
	im := f.s.backend.Metadata.Image()
	isReplica := f.req.ReplicaID >= 0 || f.r.version >= fetchReplicaTagMin && f.req.ReplicaState.ID >= 0
	seen := map[image.PartitionID]bool{}
	for i := range f.req.Topics {
		t := &f.req.Topics[i]
		topic, err := findTopic(im, f.r.version >= fetchTopicIDMin, t.Topic, t.TopicID)
		if isReplica {
			err = kerr.TopicAuthorizationFailed
		}
		if err == nil && f.r.version < fetchZstdMin && f.s.topicSettings(im, topic.Name()).Text("compression.type") == "zstd" {
			err = kerr.UnsupportedCompressionType
		}
		for k := range t.Partitions {
			in := &t.Partitions[k]
			item := fetchItem{partition: in.Partition, err: err}
			if err == nil {
				item.id = image.PartitionID{Topic: topic.ID(), Partition: in.Partition}
				if _, ok := topic.Partition(in.Partition); !ok {
					item.err = kerr.UnknownTopicOrPartition
				}
			}
			if item.err == nil && seen[item.id] {
				item.err = kerr.InvalidRequest
			}
			item.read = f.readRequest(in)
			f.failed = f.failed || item.err != nil
			if item.err == nil {
				seen[item.id] = true
				f.keys = append(f.keys, item.id)
			}
			f.items = append(f.items, item)
		}
	}
}

// addRefused adds the topics that the guard has removed from the request, with their errors.
func (f *fetchCall) addRefused() {
	refused, _ := f.r.guard.refused.(*kmsg.FetchResponse)
	if refused == nil {
		return
	}
	f.failed = true
	for _, t := range refused.Topics {
		partitions := make([]kmsg.FetchRequestTopicPartition, len(t.Partitions))
		f.req.Topics = append(f.req.Topics, kmsg.FetchRequestTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions})
		for _, p := range t.Partitions {
			f.items = append(f.items, fetchItem{partition: p.Partition, err: kerr.ErrorForCode(p.ErrorCode)})
		}
	}
}

// checkAgain repeats the authorization if the ACLs have changed while the request waited. Otherwise a client could
// receive records that were written after it lost its right.
func (f *fetchCall) checkAgain(im *image.Image) {
	if im.ACLs() == f.r.guard.im.ACLs() {
		return
	}
	g := newGuard(f.s, f.r, im)
	for i := range f.items {
		if item := &f.items[i]; item.err == nil {
			item.err = g.topicOrID("", item.id.Topic)
		}
	}
}

// topicSettings returns the settings that apply to a topic on this broker.
func (s *Server) topicSettings(im *image.Image, topic string) *settings.Values {
	return settings.From(func(name string) (string, bool) { return im.EffectiveConfig(topic, name) }, s.backend.Settings)
}

func (f *fetchCall) readRequest(in *kmsg.FetchRequestTopicPartition) ReadRequest {
	r := ReadRequest{
		Offset:             in.FetchOffset,
		CurrentLeaderEpoch: image.LeaderEpoch(in.CurrentLeaderEpoch),
		LastFetchedEpoch:   image.LeaderEpoch(in.LastFetchedEpoch),
		LeaderOnly:         f.r.version < fetchAnyReplicaMin,
		BytesMax:           max(int(in.PartitionMaxBytes), 0),
	}
	if f.req.IsolationLevel != int8(ReadUncommitted) {
		r.Isolation = ReadCommitted
	}
	return r
}

func (f *fetchCall) bytesMax() int {
	return min(max(int(f.req.MaxBytes), 0), f.s.cfg.FetchBytesMax, f.r.quotas.Burst(quota.Fetch))
}

// bytesMin returns the number of bytes for which the request waits. It is not more than a response can contain.
func (f *fetchCall) bytesMin() int { return min(max(int(f.req.MinBytes), 0), max(f.bytesMax(), 1)) }

// isFull reports whether a read of got bytes cannot become larger. The consumer is then behind, and must not wait.
func (item *fetchItem) isFull(got int) bool { return got > 0 && got >= item.read.BytesMax }

// isReady reports whether the response can be sent now.
func (f *fetchCall) isReady() bool {
	want := f.bytesMin()
	for i := range f.items {
		got, err := f.readable(&f.items[i])
		if want -= got; err != nil || want <= 0 || f.items[i].isFull(got) {
			return true
		}
	}
	return false
}

// readable returns how many bytes a read of this partition would return now. If it returns an error, the response must
// be sent at once.
func (f *fetchCall) readable(item *fetchItem) (int, error) {
	if item.err != nil {
		return 0, item.err
	}
	p, err := f.s.backend.Partitions.Lookup(item.id)
	if err != nil {
		return 0, err
	}
	return p.Readable(item.read)
}

// check is called after a change of one partition. It answers the request if that is possible now, and reports whether
// it did.
func (f *fetchCall) check(id image.PartitionID) bool {
	if !f.isReadyAfter(id) {
		return false
	}
	f.answer()
	return true
}

// isReadyAfter reports whether the response can be sent after a change of one partition. It checks the other partitions
// only if the result depends on them: the changed partition has records, but fewer than the client's minimum.
func (f *fetchCall) isReadyAfter(id image.PartitionID) bool {
	for i := range f.items {
		if f.items[i].id != id {
			continue
		}
		got, err := f.readable(&f.items[i])
		if err != nil || got >= f.bytesMin() {
			return true
		}
		if got > 0 {
			return f.isReady()
		}
	}
	return false
}

// answer completes the request. The records are read later, when the connection's writer appends the response.
func (f *fetchCall) answer() {
	held := 0 // of the budget
	f.r.complete(answer{
		append:  func(out *output) { held = f.append(out) },
		written: func() { f.s.fetching.give(held) },
	})
}

// append reads the records and appends the response to out. It returns how many bytes of the fetch budget it has
// reserved.
func (f *fetchCall) append(out *output) (held int) {
	h := &hints{s: f.s, im: f.s.backend.Metadata.Image(), listener: f.r.listener}
	f.checkAgain(h.im)
	resp := &fetchResponse{out: out, version: f.r.version, throttleMillis: f.r.throttleMillis}
	resp.begin(f.r.correlationID, len(f.req.Topics))
	left, item, memory := f.bytesMax(), 0, fetchMemory{budget: &f.s.fetching}
	for i := range f.req.Topics {
		topic := &f.req.Topics[i]
		resp.beginTopic(topic)
		for range topic.Partitions {
			p := f.read(&f.items[item], left, memory.held == 0, h)
			if memory.place(&p); p.Records != nil {
				left -= p.Records.Len()
			}
			resp.appendPartition(&p)
			item++
		}
		resp.appendNoTags()
	}
	var brokers []kmsg.FetchResponseBroker
	if f.r.version >= fetchHintsMin {
		brokers = h.fetchBrokers()
	}
	resp.end(brokers)
	f.r.quotas.Use(quota.Fetch, int64(resp.length())) // an excess delays the next Fetch request
	return memory.held
}

// read reads the records of one partition. It returns at most left bytes. If first is true, it returns at least one batch
// in any case.
func (f *fetchCall) read(item *fetchItem, left int, first bool, h *hints) fetchedPartition {
	out := fetchedPartition{partition: item.partition, isolation: item.read.Isolation}
	res, err := f.readPartition(item, left, first)
	if err != nil {
		out.fail(codeOf(err))
		if f.r.version >= fetchHintsMin {
			if hint, ok := h.find(item.id, out.code); ok {
				out.leader = &hint
			}
		}
		return out
	}
	out.ReadResult = res
	return out
}

func (f *fetchCall) readPartition(item *fetchItem, left int, first bool) (ReadResult, error) {
	if item.err != nil {
		return ReadResult{}, item.err
	}
	p, err := f.s.backend.Partitions.Lookup(item.id)
	if err != nil {
		return ReadResult{}, err
	}
	read := item.read
	read.BytesMax = min(read.BytesMax, max(left, 0))
	read.OneBatch = first
	return p.Read(read)
}
