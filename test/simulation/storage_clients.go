//go:build simulation

package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
)

const (
	// stepMax limits one write of the table or one commit of an offset.
	stepMax = 4 * time.Second
	// keyLife is the number of steps after which the table deletes a key.
	keyLife = 5
	// abortEvery is the number of transactions of which the table aborts one.
	abortEvery = 3
)

// repeater calls a function again and again on its own goroutine.
type repeater struct {
	// mu is held during each call.
	mu     sync.Mutex
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// start calls step until stop, and then end.
func (r *repeater) start(pause time.Duration, step func(ctx context.Context, n int), end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	r.done.Go(func() {
		defer end()
		for n := 1; env.Sleep(ctx, pause); n++ {
			call, cancel := context.WithTimeout(ctx, stepMax)
			r.mu.Lock()
			step(call, n)
			r.mu.Unlock()
			cancel()
		}
	})
}

func (r *repeater) stop() {
	r.cancel()
	r.done.Wait()
}

// table writes keys to a compacted topic and deletes them again. No replica may revive a deleted key or an aborted record.
type table struct {
	repeater
	access       chaos.Access
	transactions bool
	client       *kgo.Client     // nil after a failure
	exists       map[string]bool // by key; a key whose last write has an unknown outcome is missing
}

func startTable(a chaos.Access, transactions bool) *table {
	t := &table{access: a, transactions: transactions, exists: map[string]bool{}}
	t.start(writePause, t.step, t.close)
	return t
}

func (t *table) close() {
	if t.client != nil {
		t.client.Close()
		t.client = nil
	}
}

// step writes a new key and deletes an old one.
func (t *table) step(ctx context.Context, n int) {
	added, deleted := fmt.Sprint("key", n), fmt.Sprint("key", n-keyLife)
	commit := !t.transactions || n%abortEvery != 0
	// A write of an earlier client may still arrive, so only a known state can become another known state.
	_, known := t.exists[deleted]
	err := t.write(ctx, commit, &kgo.Record{Key: []byte(added), Value: []byte(added)}, &kgo.Record{Key: []byte(deleted)})
	if err != nil {
		t.close()
	}
	switch {
	case !commit:
		t.exists[added] = false
	case err != nil:
		delete(t.exists, deleted)
	case known:
		t.exists[deleted] = false
		fallthrough
	default:
		t.exists[added] = true
	}
}

func (t *table) write(ctx context.Context, commit bool, records ...*kgo.Record) (err error) {
	if t.client == nil {
		options := []kgo.Opt{kgo.DefaultProduceTopic(tableTopic), kgo.ProducerLinger(0)}
		if t.transactions {
			options = append(options, kgo.TransactionalID(tableTopic))
		}
		if t.client, err = t.access.Client(options...); err != nil {
			return err
		}
	}
	defer context.AfterFunc(ctx, t.client.Close)() // the client repeats some requests without a limit
	if !t.transactions {
		return errors.Join(t.client.ProduceSync(ctx, records...).FirstErr(), ctx.Err())
	}
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	if err := t.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return errors.Join(t.client.EndTransaction(ctx, kgo.TransactionEndTry(commit)), ctx.Err())
}

// check compares the keys of each replica with the acknowledged writes. It pauses the writes.
func (t *table) check(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return until(ctx, func() error { // the marker of the last transaction may be pending
		replicas, err := t.access.ReadReplicas(ctx, tableTopic)
		var first map[string]bool
		for id, records := range replicas {
			keys := map[string]bool{}
			for _, r := range records {
				if keys[string(r.Key)] = true; r.Value == nil {
					delete(keys, string(r.Key))
				}
			}
			for key, want := range t.exists {
				if keys[key] && !want {
					return fmt.Errorf("%s-0 on broker %d has %s, which was deleted or aborted", tableTopic, id, key)
				} else if !keys[key] && want {
					return fmt.Errorf("%s-0 on broker %d lacks %s", tableTopic, id, key)
				}
			}
			if first != nil && !maps.Equal(first, keys) {
				return fmt.Errorf("%s-0 on broker %d has other keys than another replica", tableTopic, id)
			}
			first = keys
		}
		return err
	})
}

// committer commits a growing offset for a group.
type committer struct {
	repeater
	last sync.Mutex
	at   time.Time // of the last acknowledgement
}

func startCommitter(client *kgo.Client) *committer {
	c := &committer{}
	c.start(2*writePause, func(ctx context.Context, n int) {
		offsets := kadm.Offsets{}
		offsets.AddOffset(syncedTopic, 0, int64(n), -1)
		if kadm.NewClient(client).CommitAllOffsets(ctx, group, offsets) == nil {
			c.last.Lock()
			defer c.last.Unlock()
			c.at = time.Now()
		}
	}, client.Close)
	return c
}

func (c *committer) newest() time.Time {
	c.last.Lock()
	defer c.last.Unlock()
	return c.at
}

// check waits until the coordinator acknowledges another commit.
func (c *committer) check(ctx context.Context) error {
	before := c.newest()
	return until(ctx, func() error {
		if c.newest().Equal(before) {
			return errors.New("the coordinator acknowledges no commit")
		}
		return nil
	})
}
