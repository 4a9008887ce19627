package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/internal/env"
)

// transactionWait is the time after which the coordinator aborts a transaction.
const transactionWait = 10 * time.Second

// endTransactionTimeout limits the wait for the end of a transaction, so that a member also stops if the cluster does not recover.
const endTransactionTimeout = 3 * transactionWait

// abortEvery is the number of transactions of which a member aborts one.
const abortEvery = 8

// Pipeline copies the records of one topic to another one in transactions, as a consumer group. Each output record has
// the place of its input record as its key, so [Pipeline.Finish] can check that each was copied exactly once.
type Pipeline struct {
	access   Access
	from, to string
	cancel   context.CancelFunc
	done     sync.WaitGroup
	commits  commits

	mu   sync.Mutex
	last error // last error of a member, for the text of a failure
}

// place returns the key of the copy of a record.
func place(partition int32, offset int64) string { return fmt.Sprintf("%d/%d", partition, offset) }

// pipelineGroup returns the consumer group of the pipeline that reads a topic.
func pipelineGroup(from string) string { return "pipeline-" + from }

// transactionalID returns the transactional id of a member of a pipeline.
func transactionalID(from, to string, member int) string {
	return fmt.Sprintf("%s-%s-%d", from, to, member)
}

// StartPipeline starts the members of the consumer group.
func StartPipeline(a Access, from, to string, members int) *Pipeline {
	ctx, cancel := context.WithCancel(context.Background())
	p := &Pipeline{access: a, from: from, to: to, cancel: cancel}
	for i := range members {
		p.done.Go(func() {
			for ctx.Err() == nil {
				p.note(p.member(ctx, transactionalID(from, to, i)))
			}
		})
	}
	return p
}

// Stop stops the members.
func (p *Pipeline) Stop() {
	p.cancel()
	p.done.Wait()
}

func (p *Pipeline) note(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.last = err
	}
}

// member copies records until ctx ends, or until an error that its client cannot recover from. A new member with the
// same transactional id then continues.
func (p *Pipeline) member(ctx context.Context, id string) error {
	alive, abandon := context.WithCancel(context.Background())
	defer abandon()
	defer context.AfterFunc(ctx, func() { // Begin has no time limit, and only the end of the client interrupts it
		env.Sleep(alive, endTransactionTimeout)
		abandon()
	})()
	s, err := kgo.NewGroupTransactSession(p.access.options([]kgo.Opt{
		kgo.WithContext(alive),
		kgo.TransactionalID(id),
		kgo.TransactionTimeout(transactionWait),
		kgo.ConsumerGroup(pipelineGroup(p.from)),
		kgo.ConsumeTopics(p.from),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.SessionTimeout(groupSession),
	})...)
	if err != nil {
		return err
	}
	defer s.Close()
	for n := 1; p.access.pace(ctx); n++ {
		fetches := s.PollRecords(ctx, pollMax)
		if fetches.NumRecords() == 0 {
			p.note(fetches.Err())
			continue
		}
		if err := s.Begin(); err != nil {
			return err
		}
		committed, err := p.copy(s, fetches, n%abortEvery != 0)
		if err != nil {
			return err
		}
		if committed {
			p.commits.add(fetches)
		}
	}
	return nil
}

// copy produces the copies of records and ends the transaction. It aborts unless commit is true and all copies were written.
func (p *Pipeline) copy(s *kgo.GroupTransactSession, fetches kgo.Fetches, commit bool) (committed bool, err error) {
	var written atomic.Int64
	fetches.EachRecord(func(r *kgo.Record) {
		s.Produce(context.Background(), &kgo.Record{Topic: p.to, Key: []byte(place(r.Partition, r.Offset)), Value: r.Value}, func(_ *kgo.Record, err error) {
			if p.note(err); err == nil {
				written.Add(1)
			}
		})
	})
	ctx, cancel := context.WithTimeout(context.Background(), endTransactionTimeout)
	defer cancel()
	if err := s.Client().Flush(ctx); err != nil { // also before an abort, so that the log contains aborted records
		return false, err
	}
	return s.End(ctx, kgo.TransactionEndTry(commit && written.Load() == int64(fetches.NumRecords())))
}

// Finish waits until all records of the input topic are copied, stops the members, and checks that each record was
// copied exactly once. No producer may write to the input topic during the call.
func (p *Pipeline) Finish(ctx context.Context) error {
	defer p.Stop()
	input, err := p.access.ReadAll(ctx, p.from)
	if err != nil {
		return err
	}
	client, err := p.access.Client(kgo.ConsumeTopics(p.to), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer client.Close()
	for seen := 0; seen < len(input) && ctx.Err() == nil; {
		seen += client.PollFetches(ctx).NumRecords()
	}
	p.Stop()
	rest, cancel := context.WithTimeout(context.WithoutCancel(ctx), readWait) // ctx may have ended because a copy is missing
	defer cancel()
	output, err := p.access.ReadAll(rest, p.to, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		return err
	}
	if err := checkCopies(input, output); err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		return errors.Join(fmt.Errorf("%s: %w", p.to, err), p.last)
	}
	return nil
}

// checkCopies checks that output contains exactly one copy of each record.
func checkCopies(input, output []*kgo.Record) error {
	copies := map[string]int{}
	for _, r := range output {
		if !r.Attrs.IsControl() {
			copies[string(r.Key)]++
		}
	}
	var wrong violations
	for _, r := range input {
		if n := copies[place(r.Partition, r.Offset)]; n != 1 {
			wrong.add("the record at partition %d, offset %d was copied %d times", r.Partition, r.Offset, n)
		}
	}
	return wrong.err("records were not copied exactly once")
}
