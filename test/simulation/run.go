//go:build simulation

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/test/quoratetest"
)

const (
	// roundMin is the shortest virtual time of a round.
	roundMin = 5 * time.Second
	// recoveryMax is the longest time in which a cluster must recover after all faults have ended.
	recoveryMax = 30 * time.Second
	// finishMax limits the time of the checks at the end of a run.
	finishMax = 2 * time.Minute

	topic       = "orders" // all clients without transactions write to it
	copiesTopic = "copies" // receives a copy of each record of topic
	group       = "readers"
	partitions  = 2 // of both topics
)

// withoutCopy is the name in [Result.Faults] for the acknowledged records that were lost as the promise permits.
const withoutCopy = "record without a good copy"

// Result describes one run.
type Result struct {
	// Rounds is the number of rounds that were run, including the failed one.
	Rounds int `json:"rounds"`
	// Empty is the number of these rounds in which all faults were skipped. They do not count for a campaign.
	Empty int `json:"empty"`
	// Virtual is the virtual time that has passed.
	Virtual time.Duration `json:"virtual"`
	// Faults contains how many faults of each kind were injected.
	Faults map[chaos.Kind]int `json:"faults"`
	// Error is the first violation, or empty.
	Error string `json:"error,omitempty"`
}

// Run runs one cluster with the faults of a plan, and stores the result in r. If a guarantee is broken, it also fails t.
func Run(t *testing.T, p Plan, r *Result) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		defer func() { r.Virtual = time.Since(begun) }()
		r.Faults = make(map[chaos.Kind]int)
		if err := r.run(t, p); err != nil {
			r.Error = err.Error()
			t.Error(err) // so that the cluster writes its logs to the output
		}
	})
}

func (r *Result) run(t *testing.T, p Plan) error {
	c := quoratetest.New(t, p.options()...)
	defer func() { r.Faults["lost write"], r.Faults["torn write"] = c.LostWrites() }()
	access, release, err := c.Access().Share()
	if err != nil {
		return err
	}
	defer release()
	o, err := newOperator(c, access, p.Seed)
	if err != nil {
		return err
	}
	defer o.close()
	w, err := p.start(t.Context(), o)
	if err != nil {
		return err
	}
	defer w.stop()
	if s, ok := w.(*storage); ok {
		defer func() { r.Faults[withoutCopy] = s.lost }()
	}
	for n, round := range p.rounds() {
		r.Rounds++
		wait := time.After(roundMin)
		injected, err := round.Run(t.Context(), w, recoveryMax)
		r.count(injected)
		if err == nil {
			err = w.check(t.Context())
		}
		if err = errors.Join(o.observer.Err(), w.err(), err); err != nil {
			return fmt.Errorf("round %d: %w", n, err)
		}
		<-wait
	}
	ctx, cancel := context.WithTimeout(t.Context(), finishMax)
	defer cancel()
	return errors.Join(w.finish(ctx), o.observer.CatchUp(ctx), o.observer.Err())
}

// users is a cluster with its clients and its operator.
type users interface {
	chaos.Cluster
	// check checks the cluster after a round, and finish after the last one. err returns what the clients have noticed.
	check(ctx context.Context) error
	finish(ctx context.Context) error
	err() error
	stop()
}

// start creates the topics and starts the clients.
func (p Plan) start(ctx context.Context, o *operator) (users, error) {
	if p.flavour() != storageFlavour {
		return startWorkload(o, p.Seed)
	}
	ctx, cancel := context.WithTimeout(ctx, recoveryMax)
	defer cancel()
	return startStorage(ctx, o, p)
}

// count adds the faults of a round to the result.
func (r *Result) count(round []chaos.Injected) {
	tally := chaos.Tally{}
	tally.Add(round)
	for kind, shapes := range tally {
		for _, n := range shapes {
			r.Faults[kind] += n
		}
	}
	if !slices.ContainsFunc(round, func(i chaos.Injected) bool { return i.Skipped == "" && slices.Contains(faults, i.Fault.Kind) }) {
		r.Empty++
	}
}

// workload are the clients of a cluster whose faults must lose nothing. They check what they observe.
type workload struct {
	*operator
	admins    *chaos.Admins
	consumers *chaos.Consumers
	pipeline  *chaos.Pipeline
	producers *chaos.Producers
	checked   int             // number of acknowledged records that were checked
	ends      map[int32]int64 // end of what was checked, by partition
}

func startWorkload(o *operator, seed uint64) (*workload, error) {
	o.CreateTopic(topic, partitions)
	o.CreateTopic(copiesTopic, partitions)
	w, a := &workload{operator: o, ends: map[int32]int64{}}, o.access
	a.Pace = w.pace.wait
	w.consumers = chaos.StartConsumers(a, topic, group, 2)
	w.pipeline = chaos.StartPipeline(a, topic, copiesTopic, 1)
	var err error
	if w.admins, err = chaos.StartAdmins(a, 2, seed); err == nil {
		w.producers, err = chaos.StartProducers(a, topic, chaos.ProducerOptions{Idempotent: 1, Plain: 1, Pause: 50 * time.Millisecond})
	}
	if err != nil {
		w.stop()
	}
	return w, err
}

// check checks all records that were acknowledged since the last call.
func (w *workload) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryMax)
	defer cancel()
	acks := w.producers.Acks()
	for ; len(acks) == w.checked; acks = w.producers.Acks() {
		if !env.Sleep(ctx, retryPause) {
			return fmt.Errorf("no record was acknowledged in the round, or within %v after it", recoveryMax)
		}
	}
	ends, err := w.access.EndOffsets(ctx, topic)
	if err != nil {
		return err
	}
	from := w.ends
	for p, before := range from {
		if ends[p] < before {
			return fmt.Errorf("%s-%d: the high watermark decreased from %d to %d", topic, p, before, ends[p])
		}
	}
	for _, a := range acks[w.checked:] {
		from[a.Partition] = min(from[a.Partition], a.Offset)
	}
	err = w.access.CheckReplicas(ctx, topic, acks[w.checked:], from)
	w.checked, w.ends = len(acks), ends
	return errors.Join(err, w.consumers.CheckOffsets(ctx), w.awaitHealth(ctx))
}

// finish stops the clients and checks what needs the complete history.
func (w *workload) finish(ctx context.Context) error {
	w.admins.Stop()
	w.producers.Stop()
	w.pace.hurry(finishMax)
	acks := w.producers.Acks()
	return errors.Join(w.admins.Err(), w.access.CheckReplicas(ctx, topic, acks, nil), w.consumers.Finish(ctx, acks), w.pipeline.Finish(ctx))
}

func (w *workload) err() error { return w.consumers.Err() }

func (w *workload) stop() {
	if w.producers != nil {
		w.producers.Stop()
	}
	if w.admins != nil {
		w.admins.Stop()
	}
	w.pipeline.Stop()
	w.consumers.Stop()
}
