package transaction_test

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/coordinator/transaction"
)

func partitions(topic string, p ...int32) []kmsg.TxnMetadataValueTopic {
	return []kmsg.TxnMetadataValueTopic{{Topic: topic, Partitions: p}}
}

// history checks the guarantees of one transactional id over all requests and coordinators.
type history struct {
	t *rapid.T
	// outcomes contains whether a transaction was committed. Its key is the producer of the transaction.
	outcomes map[string]bool
	// producers contains all producers that clients have received, in order.
	producers []machine.Producer
}

// received checks that the producer in the last response is the current one or a new one.
func (h *history) received(p machine.Producer) {
	if p == h.producers[len(h.producers)-1] {
		return
	}
	if slices.Contains(h.producers, p) {
		h.t.Fatalf("producer %v was returned again after %v", p, h.producers[len(h.producers)-1])
	}
	if p.Epoch == math.MaxInt16 || p.Epoch < 0 {
		h.t.Fatalf("a client received the epoch %d", p.Epoch)
	}
	h.producers = append(h.producers, p)
}

// markers never commit a transaction that was aborted, or the reverse.
func (h *history) markers(m transaction.Markers) {
	key := fmt.Sprint(m.Producer, m.StartMs)
	if commit, ok := h.outcomes[key]; ok && commit != m.Commit {
		h.t.Fatalf("markers of %v: commit=%t after commit=%t", m.Producer, m.Commit, commit)
	}
	h.outcomes[key] = m.Commit
}

// draw returns a random request. The producer is often one that was valid at some time.
func draw(t *rapid.T, known []machine.Producer) any {
	p := rapid.SampledFrom(known).Draw(t, "producer")
	switch rapid.SampledFrom([]string{"init", "continue", "add", "add", "verify", "add-v1", "end", "end", "end-v1"}).Draw(t, "request") {
	case "init":
		p = machine.NoProducer
		fallthrough
	case "continue":
		r := kmsg.NewPtrInitProducerIDRequest()
		r.Version, r.TransactionalID, r.TransactionTimeoutMillis = 5, kmsg.StringPtr("a"), 60000
		r.ProducerID, r.ProducerEpoch = p.ID, p.Epoch
		return r
	case "add":
		return transaction.Partitions{TransactionalID: "a", Producer: p, Topics: partitions("t", rapid.Int32Range(0, 2).Draw(t, "partition")), TransactionVersion: 2}
	case "verify":
		return transaction.Partitions{TransactionalID: "a", Producer: p, Topics: partitions("t", 0), VerifyOnly: true}
	case "add-v1":
		r := kmsg.NewPtrAddPartitionsToTxnRequest()
		r.Version, r.TransactionalID, r.ProducerID, r.ProducerEpoch = 3, "a", p.ID, p.Epoch
		r.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{1}}}
		return r
	case "end-v1":
		return endRequest(4, p, rapid.Bool().Draw(t, "commit"))
	}
	return endRequest(5, p, rapid.Bool().Draw(t, "commit"))
}

func endRequest(version int16, p machine.Producer, commit bool) kmsg.Request {
	r := kmsg.NewPtrEndTxnRequest()
	r.Version, r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Commit = version, "a", p.ID, p.Epoch, commit
	return r
}

// reload loads the state from the log without the records that a later one replaces.
func (c *coordinator) reload() {
	last := map[string]machine.Entry{}
	for _, e := range c.log {
		last[string(e.Key)] = e
	}
	unmarked, timers := c.unmarked, c.timers
	c.state = transaction.New(transaction.Config{TimeoutMax: 15 * time.Minute, Expiration: 7 * 24 * time.Hour})
	for _, e := range slices.SortedFunc(maps.Values(last), func(a, b machine.Entry) int { return int(a.Offset - b.Offset) }) {
		c.replay(e)
	}
	c.state.MetadataChanged(c.now, c.image)
	c.unmarked, c.timers = map[string]transaction.Markers{}, map[string]time.Time{}
	c.apply(c.state.Start(c.now, c.epoch))
	if !reflect.DeepEqual(timers, c.timers) {
		c.t.Fatal("timers after loading: ", c.timers, ", want ", timers)
	}
	for id, m := range c.unmarked {
		if !reflect.DeepEqual(m, unmarked[id]) {
			c.t.Fatal("markers after loading: ", m, ", want ", unmarked[id])
		}
	}
	c.unmarked = unmarked
}

// TestAnyRequests sends random requests of valid and fenced producers to two coordinators. One of them loads its state
// from a compacted log before each request. Both must return the same responses.
func TestAnyRequests(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		first := rapid.SampledFrom([]int16{0, 32760, 32764, 32766}).Draw(t, "epoch")
		h := &history{t: t, outcomes: map[string]bool{}, producers: []machine.Producer{{ID: 1000, Epoch: first}}}
		var both [2]*coordinator
		for i := range both {
			both[i] = newCoordinator(t)
			both[i].image = topics(t, map[string]int{"t": 3})
			both[i].state.MetadataChanged(start, both[i].image)
			both[i].setEpoch("a", first)
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			if len(both[1].calls) == 0 { // a waiting request is repeated at the next coordinator
				both[1].reload()
			}
			var step func(c *coordinator)
			switch rapid.SampledFrom([]string{"call", "call", "call", "marked", "marked", "advance"}).Draw(t, "step") {
			case "call":
				request := draw(t, h.producers)
				step = func(c *coordinator) { c.call(request) }
			case "marked":
				step = func(c *coordinator) { c.marked("a") }
			case "advance":
				by := time.Duration(rapid.IntRange(1, 70).Draw(t, "seconds")) * time.Second
				step = func(c *coordinator) { c.advance(by) }
			}
			for _, c := range both {
				c.text.Reset()
				c.now = c.now.Add(time.Millisecond) // otherwise start times are in the future, where timers depend on the time of loading
				step(c)
			}
			if a, b := both[0].text.String(), both[1].text.String(); a != b {
				t.Fatalf("%s\nafter loading the log:\n%s", a, b)
			}
			if m, ok := both[0].unmarked["a"]; ok {
				h.markers(m)
			}
			h.received(both[0].producers["a"])
		}
	})
}
