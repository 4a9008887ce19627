//go:build simulation

package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
)

const (
	// writePause is the pause between two writes of a client of a storage cluster.
	writePause = 200 * time.Millisecond
	// valuePad makes a batch large enough that the page cache often tears it.
	valuePad = 60
	// readMax limits the time to read all replicas of a healthy cluster.
	readMax = 15 * time.Second
)

// ledgerTopics are the topics whose records may lose their last copy.
var ledgerTopics = []string{looseTopic, syncedTopic}

// identityFiles are the files whose damage may keep a broker from starting. The operator then replaces its directory.
var identityFiles = []string{"meta.properties", ".quorate_life", "metadata-offset-checkpoint"}

// storage is the workload and the operator of a cluster whose faults can destroy the last copy of a record. It checks the
// promise: a record with a good copy is served and ends on all replicas, and no wrong record is served after a repair.
type storage struct {
	*operator
	plan      Plan
	copies    *copies
	producers map[string]*chaos.Producers // by topic
	table     *table
	commits   *committer
	watch     *statusWatch

	ends        map[string]int64 // of the acknowledged records at the start of the round, by partition
	writeErrors map[string]bool  // brokers that run with a hole in their unsynced data
	mayRefuse   int              // broker with a damaged identity file, or 0
	skipped     map[record]bool  // offsets that the operator has skipped; the values are empty
	falseLoss   error            // the status has reported a loss that cannot have happened
	lost        int              // number of acknowledged records that are lost as the promise permits
}

func startStorage(ctx context.Context, o *operator, p Plan) (s *storage, err error) {
	s = &storage{
		operator: o, plan: p, copies: newCopies(p.brokers(), o.Files), producers: map[string]*chaos.Producers{},
		ends: map[string]int64{}, writeErrors: map[string]bool{}, skipped: map[record]bool{},
	}
	client, err := o.access.Client()
	if err != nil {
		return nil, err
	}
	if err := s.createTopics(ctx, kadm.NewClient(client)); err != nil {
		client.Close()
		return nil, err
	}
	s.table, s.commits = startTable(o.access, p.syncsInternalTopics()), startCommitter(client)
	for _, topic := range ledgerTopics {
		options := chaos.ProducerOptions{Plain: 1, Pause: writePause, Pad: valuePad, BatchBytesMax: 1000}
		if s.producers[topic], err = chaos.StartProducers(o.access, topic, options); err != nil {
			delete(s.producers, topic)
			s.stop()
			return nil, err
		}
	}
	if err := errors.Join(s.commits.check(ctx), chaos.AwaitRecovery(ctx, o)); err != nil {
		s.stop()
		return nil, err
	}
	s.watch = s.watchStatus()
	return s, nil
}

func (s *storage) createTopics(ctx context.Context, admin *kadm.Client) error {
	ledger := "segment.bytes=4000 min.insync.replicas=" + s.plan.minISR()
	for topic, settings := range map[string]string{
		looseTopic:  ledger,
		syncedTopic: ledger + " flush.messages=1",
		tableTopic:  "flush.messages=1 cleanup.policy=compact delete.retention.ms=300 segment.ms=400 min.cleanable.dirty.ratio=0.01",
	} {
		configs := map[string]*string{}
		for setting := range strings.FieldsSeq(settings) {
			key, value, _ := strings.Cut(setting, "=")
			configs[key] = &value
		}
		if _, err := admin.CreateTopic(ctx, 1, 3, configs, topic); err != nil {
			return fmt.Errorf("create the topic %s: %w", topic, err)
		}
	}
	return nil
}

// Nodes implements chaos.Cluster. A broker that may refuse to start counts as running.
func (s *storage) Nodes(ctx context.Context) ([]chaos.Node, error) {
	nodes, err := s.operator.Nodes(ctx)
	for i, n := range nodes {
		if n.ID == s.mayRefuse {
			nodes[i].State = chaos.Running
		}
	}
	return nodes, err
}

// Inject implements chaos.Cluster. It counts the good copies around each fault that destroys data. The offset of a record
// counts back from the newest acknowledged one, so that equal faults of a round damage the same record.
func (s *storage) Inject(ctx context.Context, f chaos.Fault) error {
	s.copies.observe()
	var brokers []int
	for id := 1; id <= s.plan.brokers(); id++ {
		if f.Affects(id) {
			brokers = append(brokers, id)
		}
	}
	switch {
	case f == chaos.Fault{Kind: chaos.Heal}:
		return errors.Join(s.Cluster.Inject(ctx, f), s.repair(ctx))
	case f.Kind == chaos.Corrupt:
		if end := s.ends[f.Partition]; f.Files == "" && f.Offset >= 0 && end > 0 {
			f.Offset = end - 1 - f.Offset%end
		}
		return s.copies.during(brokers, true, func() error { return s.corrupt(ctx, brokers[0], f) })
	case f.Kind.DropsUnsynced():
		if f.Kind == chaos.WriteError {
			s.writeErrors[f.Node] = true
		}
		return s.copies.during(brokers, false, func() error { return s.Cluster.Inject(ctx, f) })
	case f.Kind == chaos.Restart && s.writeErrors[f.Node]: // the broker has appended after the hole
		delete(s.writeErrors, f.Node)
		_ = s.copies.during(brokers, false, func() error { s.Kill(brokers[0]); return nil })
	}
	return s.operator.Inject(ctx, f)
}

// corrupt damages a file of a broker, and notes if it is one of identityFiles.
func (s *storage) corrupt(ctx context.Context, broker int, f chaos.Fault) error {
	before := s.Files(broker)
	err := s.Cluster.Inject(ctx, f)
	after := s.Files(broker)
	for name, data := range before {
		if slices.Contains(identityFiles, path.Base(name)) && string(after[name]) != string(data) {
			s.mayRefuse = broker
		}
	}
	return err
}

// repair waits until all damage is found and the status is healthy. Meanwhile it does what the status advises if records
// are lost, and nothing else.
func (s *storage) repair(ctx context.Context) error {
	defer context.AfterFunc(ctx, s.cancel)()
	awaitHealth := func(check func(context.Context) error) error {
		return until(ctx, func() error {
			s.copies.observe()
			for _, step := range []func(context.Context) error{s.replaceRefusing, s.acceptLosses, check, s.healthy} {
				if err := step(ctx); err != nil {
					return err
				}
			}
			return nil
		})
	}
	check := s.access.Scrub
	if !s.plan.verifies() {
		check = func(ctx context.Context) error { return chaos.Recovered(ctx, s.operator) }
	}
	err := awaitHealth(check)
	if err == nil && !s.plan.verifies() && slices.Contains(slices.Collect(maps.Values(s.copies.damagedBrokers)), true) {
		env.Sleep(ctx, scrubPeriod+time.Second)
		err = awaitHealth(check)
	}
	if err == nil {
		err = errors.Join(s.changes.Wait(), awaitHealth(check))
	}
	if s.mayRefuse = 0; err != nil {
		return fmt.Errorf("the cluster did not recover in time: %w", err)
	}
	return nil
}

// replaceRefusing replaces the directory of a broker that has refused to start with a damaged identity file.
func (s *storage) replaceRefusing(ctx context.Context) error {
	nodes, err := s.Cluster.Nodes(ctx)
	for _, n := range nodes {
		if n.State == chaos.Ended && n.ID == s.mayRefuse {
			s.mayRefuse = 0
			return s.Cluster.Inject(ctx, chaos.Fault{Kind: chaos.Wipe, Node: strconv.Itoa(n.ID)})
		} else if n.State == chaos.Ended {
			return fmt.Errorf("node %d has ended, but was not killed; see its log", n.ID)
		}
	}
	return err
}

// check checks a cluster whose status is healthy after a round.
func (s *storage) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readMax)
	defer cancel()
	s.lost = 0
	for _, topic := range ledgerTopics {
		acks := s.producers[topic].Acks()
		s.copies.observe()
		for _, a := range acks {
			s.copies.acknowledged(record{topic, a.Offset, a.Value})
		}
	}
	s.copies.endRound()
	var err error
	for _, topic := range ledgerTopics {
		err = errors.Join(err, s.checkTopic(ctx, topic))
	}
	if err == nil {
		err = errors.Join(s.commits.check(ctx), s.table.check(ctx))
	}
	if err != nil {
		return fmt.Errorf("the status is healthy, but: %w", err)
	}
	return nil
}

// checkTopic compares what each replica serves and stores with the acknowledged records.
func (s *storage) checkTopic(ctx context.Context, topic string) error {
	acks := s.producers[topic].Acks()
	replicas, err := s.access.ReadReplicas(ctx, topic)
	if err != nil {
		return err
	}
	var first []*kgo.Record
	for i, id := range slices.Sorted(maps.Keys(replicas)) {
		if i == 0 {
			first = replicas[id]
		}
		files := s.Files(int(id))
		lost, err := s.checkReplica(topic, acks, replicas[id], s.copies.good(int(id), files))
		if _, invalid := findBatches(files, topic); err == nil && invalid > 0 {
			err = fmt.Errorf("its segments still have %d damaged bytes", invalid)
		}
		if err == nil && !slices.EqualFunc(first, replicas[id], func(a, b *kgo.Record) bool { return a.Offset == b.Offset && string(a.Value) == string(b.Value) }) {
			err = errors.New("its records differ from those of another replica")
		}
		if err != nil {
			return fmt.Errorf("%s-0 on broker %d: %w", topic, id, err)
		}
		if i == 0 {
			s.lost += lost
		}
	}
	if len(first) > 0 {
		s.ends[topic+"-0"] = first[len(first)-1].Offset + 1
	}
	return nil
}

// checkReplica checks the records that a replica serves, and those that it stores. It returns the number of acknowledged
// records that are lost as the promise permits.
func (s *storage) checkReplica(topic string, acks []chaos.Ack, served []*kgo.Record, stored map[record]bool) (lost int, err error) {
	values, next := map[int64]string{}, int64(0)
	for _, r := range served {
		if values[r.Offset] = string(r.Value); string(r.Value) != string(r.Key)+strings.Repeat(".", valuePad) || r.Offset < next {
			return 0, fmt.Errorf("it serves the wrong record %.20q at offset %d", r.Value, r.Offset)
		}
		for ; next < r.Offset; next++ {
			if !s.skipped[record{topic: topic, offset: next}] {
				return 0, fmt.Errorf("offset %d has no record, and the status has never named it as lost", next)
			}
		}
		next++
	}
	for _, a := range acks {
		r := record{topic, a.Offset, a.Value}
		_, gone := s.copies.gone[r]
		switch {
		case values[a.Offset] == a.Value && stored[r]:
		case values[a.Offset] == a.Value:
			return 0, fmt.Errorf("it serves offset %d, but has no good copy in its files", a.Offset)
		case s.copies.mayBeLost(r):
			lost++
		case gone:
			return 0, fmt.Errorf("the acknowledged record %.20q at offset %d was not synced despite flush.messages=1", a.Value, a.Offset)
		default:
			return 0, fmt.Errorf("the acknowledged record %.20q at offset %d is lost although a good copy existed; there is %.20q", a.Value, a.Offset, values[a.Offset])
		}
	}
	return lost, nil
}

func (s *storage) err() error { return errors.Join(s.watch.err(), s.falseLoss) }

// finish stops the clients and checks their last records.
func (s *storage) finish(ctx context.Context) error {
	s.watch.stop()
	for topic, p := range s.producers {
		if p.Stop(); len(p.Acks()) == 0 {
			return fmt.Errorf("no record of %s was acknowledged", topic)
		}
	}
	return s.check(ctx)
}

func (s *storage) stop() {
	if s.watch != nil {
		s.watch.stop()
	}
	for _, p := range s.producers {
		p.Stop()
	}
	s.table.stop()
	s.commits.stop()
}
