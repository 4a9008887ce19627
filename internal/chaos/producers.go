package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// deliveryWait is the time after which a producer reports a record as failed.
const deliveryWait = 60 * time.Second

// ProducerOptions are the options for [StartProducers].
type ProducerOptions struct {
	// Name is a prefix of all values. It keeps the values unique if several Producers use the same topic.
	Name string
	// Idempotent and Plain are the numbers of producers with and without idempotence. All of them use acks=all.
	Idempotent, Plain int
	// Pause is the pause between two records of one producer. The default is 2 ms.
	Pause time.Duration
	// Pad is the number of bytes that are added to each value.
	Pad int
	// BatchBytesMax is the maximum size of a batch. Topics with small segments need a small maximum. 0 means the
	// default of franz-go.
	BatchBytesMax int32
}

// Ack is one acknowledged record.
type Ack struct {
	Partition  int32
	Offset     int64
	Value      string
	Idempotent bool
	At         time.Time
}

// Producers write unique values to a topic until Stop is called. They record which values were acknowledged.
type Producers struct {
	access Access
	topic  string
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu     sync.Mutex
	acks   []Ack // by time
	failed violations
}

// StartProducers starts producers that write to a topic.
func StartProducers(a Access, topic string, o ProducerOptions) (*Producers, error) {
	if o.Pause == 0 {
		o.Pause = 2 * time.Millisecond
	}
	opts := []kgo.Opt{
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(0),
		kgo.RecordDeliveryTimeout(deliveryWait),
		kgo.ProduceRequestTimeout(5 * time.Second),
	}
	if o.BatchBytesMax > 0 {
		opts = append(opts, kgo.ProducerBatchMaxBytes(o.BatchBytesMax))
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Producers{access: a, topic: topic, cancel: cancel}
	for i := range o.Idempotent + o.Plain {
		name, own := fmt.Sprintf("%sidem%d", o.Name, i), opts
		if i >= o.Idempotent {
			name = fmt.Sprintf("%splain%d", o.Name, i-o.Idempotent)
			own = append(slices.Clone(opts), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(1))
		}
		c, err := a.Client(own...)
		if err != nil {
			p.Stop()
			return nil, err
		}
		p.done.Go(func() {
			defer c.Close()
			p.produce(ctx, c, name, o, i < o.Idempotent)
		})
	}
	return p, nil
}

func (p *Producers) produce(ctx context.Context, client *kgo.Client, name string, o ProducerOptions, idempotent bool) {
	tick := time.NewTicker(o.Pause)
	defer tick.Stop()
	pad := strings.Repeat(".", o.Pad)
	for n := 0; ; n++ {
		p.access.pace(ctx)
		select {
		case <-ctx.Done():
			flush, cancel := context.WithTimeout(context.Background(), deliveryWait)
			defer cancel()
			_ = client.Flush(flush)
			return
		case <-tick.C:
		}
		key := fmt.Sprintf("%s-%08d", name, n)
		// TryProduce does not block. If a partition has no leader, the buffer fills up, and further records are not sent.
		client.TryProduce(context.Background(), &kgo.Record{Topic: p.topic, Key: []byte(key), Value: []byte(key + pad)}, func(r *kgo.Record, err error) {
			p.mu.Lock()
			defer p.mu.Unlock()
			if err != nil {
				p.failed.add("%s: %w", key, err)
				return
			}
			p.acks = append(p.acks, Ack{Partition: r.Partition, Offset: r.Offset, Value: string(r.Value), Idempotent: idempotent, At: time.Now()})
		})
	}
}

// Stop stops the producers. It waits until each pending record is acknowledged or has failed.
func (p *Producers) Stop() {
	p.cancel()
	p.done.Wait()
}

// Acks returns the records that were acknowledged so far.
func (p *Producers) Acks() []Ack {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.acks)
}

// Failed returns the number of records that were not acknowledged. They may be stored or not. err contains the first
// reasons.
func (p *Producers) Failed() (n int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed.count, errors.Join(p.failed.list...)
}

// LongestGap returns the longest time without an acknowledgement in the period between from and to.
func (p *Producers) LongestGap(from, to time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, _ := slices.BinarySearchFunc(p.acks, from, func(a Ack, t time.Time) int { return a.At.Compare(t) })
	last, longest := from, time.Duration(0)
	for _, a := range p.acks[first:] {
		if a.At.After(to) {
			break
		}
		longest = max(longest, a.At.Sub(last))
		last = a.At
	}
	return max(longest, to.Sub(last))
}
