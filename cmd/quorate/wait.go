package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Times for waiting until the brokers have applied a change.
const (
	// The pause between two checks of a broker that has not applied the change doubles from waitRecheckMin to
	// waitRecheck. Each check also looks up whether the broker was fenced.
	waitRecheckMin = 10 * time.Millisecond
	waitRecheck    = 250 * time.Millisecond
	// waitReport is the part of the timeout that is reserved to ask late brokers for their metadata offsets. The error
	// message contains the offsets.
	waitReport = 500 * time.Millisecond
)

// waiter waits until brokers have applied a committed change.
type waiter struct {
	a      *app
	client *client.Client
	offset int64

	mu   sync.Mutex
	done map[int32]bool  // brokers that have applied the change
	late map[int32]int64 // metadata offsets of the brokers that have not applied it in time, -1 if unknown
}

func (a *app) newWaiter(c *client.Client, offset int64) *waiter {
	return &waiter{a: a, client: c, offset: offset, done: map[int32]bool{}, late: map[int32]int64{}}
}

// brokers waits until each broker in ids has applied the change. If deleted is not empty, it also waits until the
// brokers have removed the data of the topics with these ids. If a broker is fenced or unregistered meanwhile, the
// method prints a warning and no longer waits for this broker.
func (w *waiter) brokers(ctx context.Context, ids []int32, deleted [][]byte) error {
	bounded, cancel := context.WithDeadline(ctx, deadline(ctx).Add(-waitReport))
	defer cancel()
	var wg sync.WaitGroup
	for _, id := range ids {
		wg.Go(func() { w.broker(bounded, id, deleted) })
	}
	wg.Wait()
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "committed at offset %d; interrupted while waiting for it to be visible", w.offset)
	}
	return w.report(len(deleted) > 0)
}

// visible waits until the brokers in ids and the leaders of the topics' partitions have applied the change.
func (w *waiter) visible(ctx context.Context, ids []int32, topics []string) error {
	if err := w.brokers(ctx, ids, nil); err != nil {
		return err
	}
	return w.leaders(ctx, topics)
}

func deadline(ctx context.Context) time.Time {
	if d, ok := ctx.Deadline(); ok {
		return d
	}
	return time.Now().Add(timeoutDefault)
}

// broker waits until one broker has applied the change. It also returns when the broker is fenced or unregistered, or
// when ctx ends. It asks the broker itself if it can. For other brokers it uses the offsets in their heartbeats.
func (w *waiter) broker(ctx context.Context, id int32, deleted [][]byte) {
	var last *controllerpb.BrokerDescription // a lookup after the deadline would find nothing
	for pause := waitRecheckMin; ; pause = min(2*pause, waitRecheck) {
		if b, known := w.lookUp(ctx, id); known {
			if b == nil || b.GetRegistration().GetFenced() {
				w.a.warn("broker %d was fenced or unregistered meanwhile; the command does not wait for it", id)
				return
			}
			last = b
			if w.hasApplied(ctx, b, deleted) {
				w.note(id, w.offset, true)
				return
			}
		}
		select {
		case <-ctx.Done():
			w.note(id, w.offsetOf(last), false)
			return
		case <-time.After(pause):
		}
	}
}

func (w *waiter) note(id int32, at int64, done bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if done {
		w.done[id] = true
	} else {
		w.late[id] = at
	}
}

// lookUp asks the active controller for a broker. b is nil if the broker is not registered. known is false if the
// controller has not answered.
func (w *waiter) lookUp(ctx context.Context, id int32) (b *controllerpb.BrokerDescription, known bool) {
	resp, err := controllerpb.NewReaderApiClient(w.client).ListBrokers(ctx, &controllerpb.ListBrokersRequest{
		Options: &controllerpb.ReadOptions{MinOffset: &w.offset},
	})
	for _, b := range resp.GetBrokers() {
		if b.GetRegistration().GetBrokerId() == id {
			return b, true
		}
	}
	return nil, err == nil
}

// hasApplied reports whether a broker has applied the change, and has removed the data of the deleted topics. It waits
// only for a short time, so that the caller can check again whether the broker was fenced.
func (w *waiter) hasApplied(ctx context.Context, b *controllerpb.BrokerDescription, deleted [][]byte) bool {
	address := grpcAddress(b.GetRegistration())
	if address == "" {
		return b.GetMetadataOffset() >= w.offset && (len(deleted) == 0 || w.hasReportedDeletion(ctx, b.GetRegistration().GetBrokerId(), deleted))
	}
	cc, err := w.client.Conn(address)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 4*waitRecheck)
	defer cancel()
	_, err = controllerpb.NewReaderApiClient(cc).WaitMetadata(ctx, &controllerpb.WaitMetadataRequest{MetadataOffset: w.offset, DeletedTopics: deleted})
	return err == nil
}

// hasReportedDeletion reports whether the metadata shows that a broker has no data of the deleted topics.
func (w *waiter) hasReportedDeletion(ctx context.Context, id int32, deleted [][]byte) bool {
	resp, err := controllerpb.NewReaderApiClient(w.client).ListDeletions(ctx, &controllerpb.ListDeletionsRequest{
		Options: &controllerpb.ReadOptions{MinOffset: &w.offset},
	})
	for _, t := range resp.GetTopics() {
		asked := slices.ContainsFunc(deleted, func(id []byte) bool { return bytes.Equal(id, t.GetTopicId()) })
		if asked && slices.ContainsFunc(t.GetReplicas(), func(r *controllerpb.ReplicaStatus) bool {
			return r.GetBrokerId() == id && r.GetState() != controllerpb.ReplicaState_REPLICA_STATE_DELETION_SUCCESSFUL
		}) {
			return false
		}
	}
	return err == nil
}

// offsetOf returns the metadata offset of a broker, or -1 if it is unknown. b may be nil.
func (w *waiter) offsetOf(b *controllerpb.BrokerDescription) int64 {
	if b == nil {
		return -1
	}
	address := grpcAddress(b.GetRegistration())
	if address == "" {
		return b.GetMetadataOffset()
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitReport)
	defer cancel()
	cc, err := w.client.Conn(address)
	if err != nil {
		return -1
	}
	resp, err := controllerpb.NewReaderApiClient(cc).NodeStatus(ctx, &controllerpb.NodeStatusRequest{})
	if err != nil {
		return -1
	}
	return resp.GetMetadataOffset()
}

// report returns an error that lists the brokers that have not applied the change in time, or nil if there are none.
// The parameter data is true if the brokers also had to remove the data of topics.
func (w *waiter) report(data bool) error {
	if len(w.late) == 0 {
		return nil
	}
	ids := make([]int32, 0, len(w.late))
	for id := range w.late {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	var parts []string
	for _, id := range ids {
		switch at := w.late[id]; {
		case at < 0:
			parts = append(parts, fmt.Sprintf("broker %d does not answer", id))
		case at >= w.offset && data:
			parts = append(parts, fmt.Sprintf("broker %d has not removed all data yet", id))
		case at >= w.offset:
			parts = append(parts, fmt.Sprintf("broker %d has received the change and not applied it yet", id))
		default:
			parts = append(parts, fmt.Sprintf("broker %d is at offset %d", id, at))
		}
	}
	return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "committed at offset %d; %s", w.offset, strings.Join(parts, "; "))
}

// leaders waits until the leader of each partition of the topics has applied the change.
//
// [waiter.visible] first waits for the brokers that were unfenced at the time of the change. This is not enough: a
// broker that was fenced at that time may lead a partition now, although it has not applied the change yet.
func (w *waiter) leaders(ctx context.Context, topics []string) error {
	for {
		missing, leaderless, err := w.pendingLeaders(ctx, topics)
		if r, ok := client.AsRefusal(err); ok && r.Code == controllerpb.ErrorCode_ERROR_CODE_TOPIC_AUTHORIZATION_FAILED {
			w.a.warn("the command does not wait for the leaders, because you lack the right DESCRIBE on the topic")
			return nil
		}
		if err != nil {
			return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "committed at offset %d; the leaders are unknown: %v", w.offset, explain(err).message)
		}
		if len(missing) == 0 && len(leaderless) == 0 {
			return nil
		}
		if len(missing) > 0 {
			if err := w.brokers(ctx, missing, nil); err != nil {
				return err
			}
			continue
		}
		select {
		case <-ctx.Done():
			return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "committed at offset %d; without a leader: %s", w.offset, strings.Join(leaderless, ", "))
		case <-time.After(waitRecheck):
		}
	}
}

// pendingLeaders returns the leaders that are not known to have applied the change, and the partitions without a
// leader.
func (w *waiter) pendingLeaders(ctx context.Context, topics []string) (missing []int32, leaderless []string, err error) {
	_, described, _, err := w.a.describe(ctx, w.client, &readFlags{node: noNode, minOffset: w.offset}, &controllerpb.DescribeTopicsRequest{Names: topics})
	if err != nil {
		return nil, nil, err
	}
	for _, t := range described {
		for _, p := range t.GetPartitions() {
			s := p.GetState()
			switch {
			case s.Leader == nil:
				leaderless = append(leaderless, fmt.Sprintf("%s-%d", t.GetName(), s.GetPartition()))
			case !w.done[s.GetLeader()] && !slices.Contains(missing, s.GetLeader()):
				missing = append(missing, s.GetLeader())
			}
		}
	}
	return missing, leaderless, nil
}
