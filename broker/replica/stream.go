package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// requestsMax is how many requests may be without a response. The leader may let the first one wait for new records.
// The second one, with new log positions, makes the leader respond to the first.
const requestsMax = 2

var (
	// errHung is returned if the leader has not responded in time.
	errHung = errors.New("replica: no answer in time")
	// errIdle is returned if a stream has had no partitions for a while.
	errIdle = errors.New("replica: nothing to fetch")
)

// run fetches from the leader until the context ends. If a stream fails, it opens a new one after a pause. It returns
// early if a stream ends and the fetcher has no partitions.
func (f *fetcher) run(ctx context.Context) {
	logger := f.manager.logger.With("leader", f.endpoint.leader, "address", f.endpoint.address)
	pause := time.Duration(0)
	for ctx.Err() == nil {
		answered, err := f.stream(ctx)
		if f.manager.retire(f) {
			return
		}
		if errors.Is(err, errIdle) {
			continue
		}
		if answered {
			pause = 0
		}
		pause = min(max(2*pause, f.manager.cfg.ReconnectMin), f.manager.cfg.ReconnectMax)
		if ctx.Err() == nil {
			logger.Warn("replica fetch stream ended, will open a new one", "in", pause, "error", err)
			env.Sleep(ctx, pause)
		}
	}
}

// received is a response or an error that was received from the stream.
type received struct {
	response *brokerpb.ReplicaFetchResponse
	err      error
}

// stream opens a stream to the leader and fetches over it until it fails. answered reports whether the leader has
// accepted at least one request.
func (f *fetcher) stream(ctx context.Context) (answered bool, err error) {
	conn, err := f.manager.dialer.Dial(f.endpoint.leader, f.endpoint.address)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// It also runs while the stream is opened, and while a send is stuck.
	watchdog := &watchdog{timeout: f.manager.cfg.Wait + f.manager.cfg.AnswerMargin, received: conn.Received, expire: func() { cancel(errHung) }}
	watchdog.start()
	defer watchdog.stop()
	stream, err := brokerpb.NewReplicaApiClient(conn).Fetch(ctx)
	if err != nil {
		return false, because(ctx, err)
	}
	watchdog.stop()
	f.restart()
	answers, done := make(chan received), make(chan struct{})
	go func() {
		defer close(done)
		receiveAnswers(ctx, stream, answers)
	}()
	defer func() {
		cancel(nil)
		<-done
	}()
	w := &work{fetcher: f, stream: stream, watchdog: watchdog}
	err = w.loop(ctx, answers)
	return w.useful, because(ctx, err)
}

// because returns the cause with which ctx was cancelled. If ctx was not cancelled, it returns err.
func because(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

func receiveAnswers(ctx context.Context, stream brokerpb.ReplicaApi_FetchClient, answers chan<- received) {
	for {
		response, err := stream.Recv()
		select {
		case answers <- received{response, err}:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// work is the state of one stream. sent and answered are the numbers of the last request and of the last response.
// Requests are numbered from 1, and responses arrive in the same order.
type work struct {
	fetcher        *fetcher
	stream         brokerpb.ReplicaApi_FetchClient
	watchdog       *watchdog
	sent, answered int64
	// useful is set if the leader has accepted at least one request.
	useful bool
}

func (w *work) loop(ctx context.Context, answers <-chan received) error {
	f := w.fetcher
	idle := time.NewTimer(f.manager.cfg.IdleTimeout)
	defer idle.Stop()
	retry := time.NewTimer(time.Hour)
	defer retry.Stop()
	for {
		retry.Stop()
		if wait := f.resume(); wait > 0 {
			retry.Reset(wait)
		}
		if err := w.request(ctx, answers); err != nil {
			return err
		}
		w.watch()
		select {
		case got := <-answers:
			if got.err != nil {
				return got.err
			}
			if err := w.take(got.response); err != nil {
				return err
			}
		case <-f.wake:
			idle.Reset(f.manager.cfg.IdleTimeout)
		case <-retry.C:
		case <-idle.C:
			if f.isIdle() {
				return errIdle
			}
			idle.Reset(f.manager.cfg.IdleTimeout)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// watch makes the watchdog run while a request has no response.
func (w *work) watch() {
	if w.sent > w.answered {
		w.watchdog.start()
	} else {
		w.watchdog.stop()
	}
}

// request sends the next request, if there is something to send. See fetcher.build.
func (w *work) request(ctx context.Context, answers <-chan received) error {
	if w.sent-w.answered >= requestsMax {
		return nil
	}
	r := w.fetcher.build(w.sent+1, w.sent == w.answered)
	if r == nil {
		return nil
	}
	w.sent++
	w.watch()
	err := w.stream.Send(r)
	if !errors.Is(err, io.EOF) {
		return err
	}
	for { // the stream has ended, and the last received error is the reason
		select {
		case got := <-answers:
			if got.err != nil {
				return got.err
			}
			if e := got.response.GetError(); e != nil {
				return &controllerpb.RefusedError{Err: e}
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// take handles a response. The watchdog is stopped meanwhile, because slow writes to the follower's disk are not the
// leader's fault.
func (w *work) take(r *brokerpb.ReplicaFetchResponse) error {
	w.watchdog.stop()
	w.answered++
	if r.GetRequestId() != w.answered {
		return fmt.Errorf("replica: received the answer to request %d instead of %d", r.GetRequestId(), w.answered)
	}
	if e := r.GetError(); e != nil {
		return &controllerpb.RefusedError{Err: e}
	}
	w.useful = true
	for _, entry := range r.GetPartitions() {
		w.fetcher.use(w.answered, entry)
	}
	return nil
}

// build returns the next request. It contains the partitions to remove from the session and the log positions to send.
// If there are none, build returns nil.
//
// alone means that no earlier request waits for a response. Without a request, the leader cannot send new records. So
// if alone is set and the session has partitions, build returns an empty request instead of nil.
func (f *fetcher) build(number int64, alone bool) *brokerpb.ReplicaFetchRequest {
	cfg := &f.manager.cfg
	r := &brokerpb.ReplicaFetchRequest{
		RequestId: number, ReplicaId: int32(cfg.BrokerID), ReplicaBrokerEpoch: int64(cfg.BrokerEpoch()),
		LeaderId: int32(f.endpoint.leader), MaxWaitMs: int32(cfg.Wait.Milliseconds()), MinBytes: 1, MaxBytes: int32(cfg.AnswerBytesMax),
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range f.forgotten {
		r.Forgotten = append(r.Forgotten, &brokerpb.ForgottenPartition{TopicId: id.Topic.Bytes(), Partition: id.Partition})
	}
	f.forgotten = nil
	for len(f.unsent) > 0 && len(r.Partitions) < cfg.PartitionsPerRequestMax {
		p := f.unsent[0]
		f.unsent[0], f.unsent = nil, f.unsent[1:]
		p.inUnsent = false
		if p.gone || p.status != StatusFetching || p.sent || p.awaitsSync() {
			continue
		}
		p.known, p.sent, p.sentIn, p.compacted = true, true, number, p.compactionProgress()
		r.Partitions = append(r.Partitions, p.message(cfg.PartitionBytesMax))
	}
	if len(f.unsent) > 0 {
		r.MaxWaitMs = 0
	}
	if len(r.Partitions)+len(r.Forgotten) == 0 && (!alone || !f.hasSession()) {
		return nil
	}
	return r
}

// hasSession reports whether the leader's session contains at least one partition.
func (f *fetcher) hasSession() bool {
	for _, p := range f.partitions {
		if p.known {
			return true
		}
	}
	return false
}

func (p *follow) message(bytesMax int) *brokerpb.FetchPartition {
	m := &brokerpb.FetchPartition{
		TopicId: p.Partition.Topic.Bytes(), Partition: p.Partition.Partition, FetchOffset: p.offset, LogStartOffset: p.logStart,
		CurrentLeaderEpoch: int32(p.LeaderEpoch), MaxBytes: int32(bytesMax), CompactedOffset: p.compacted,
	}
	if epoch := int32(p.lastEpoch); p.lastEpoch >= 0 {
		m.LastFetchedEpoch = &epoch
	}
	return m
}

// idOf returns the partition to which a part of a response belongs. ok is false if the topic id is invalid.
func idOf(e *brokerpb.FetchedPartition) (image.PartitionID, bool) {
	topic, err := image.UUIDFrom(e.GetTopicId())
	return image.PartitionID{Topic: topic, Partition: e.GetPartition()}, err == nil
}
