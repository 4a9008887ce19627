package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/env/faultenv"
)

// repairPoll is the time between two checks whether a node needs a repair.
const repairPoll = 500 * time.Millisecond

// Patterns of the files that a schedule damages. The first one in each list is the log, which gets half of the faults.
var (
	brokerFiles = []string{
		"*.log", "*index", "*.snapshot", "leader-epoch-checkpoint", "partition.metadata", "*-offset-checkpoint", "used-logs-checkpoint", ".quorate_life",
	}
	controllerFiles = []string{"log.bolt", "stable.bolt", "state.bin", "*.json", "*.history", "meta.properties"}
)

// drawFiles returns a pattern of files that the node has.
func (s Schedule) drawFiles(draw *rand.Rand, node string) string {
	files := brokerFiles
	if s.isController(node) {
		files = controllerFiles
	}
	if draw.IntN(2) == 0 {
		return files[0]
	}
	return files[1+draw.IntN(len(files)-1)]
}

// derivedFiles are the patterns of the files that a broker must be able to build again while it runs. They omit
// metadata-offset-checkpoint: it is the only evidence that the controllers have lost metadata, so its damage stops a start.
var derivedFiles = []string{"*index", "*.snapshot", "leader-epoch-checkpoint", "[^m]*-offset-checkpoint"}

// drawCorruption returns damage of a record or of another file of a broker. The checksum of a batch does not include its
// offset, so clients can be misled until the broker finds such damage. The damage of a record therefore leaves it alone.
func drawCorruption(draw *rand.Rand, node string) Fault {
	f := Fault{Kind: Corrupt, Node: node, Offset: Anywhere, Damage: faultenv.Damages[draw.IntN(len(faultenv.Damages))]}
	if draw.IntN(3) == 0 {
		f.Files = derivedFiles[draw.IntN(len(derivedFiles))]
	} else {
		f.Partition = AnyPartition
	}
	return f
}

// Blackout returns the loss of power e for all nodes, or for a random set of them. They return at different times.
func (s Schedule) Blackout(draw *rand.Rand, e Event) (events []Event) {
	all, longest := draw.IntN(2) == 0, e.For
	if e.Shape = "some nodes"; all {
		e.Shape = "all nodes"
	}
	for i, n := range draw.Perm(len(s.Nodes)) {
		if all || i == 0 || draw.IntN(2) == 0 {
			e.Fault.Node, e.For = strconv.Itoa(s.Nodes[n].ID), between(draw, min(longest, faultMin/5), longest)
			events = append(events, e)
		}
	}
	return events
}

// awaitRecovery waits until the cluster has recovered. Meanwhile it repairs the nodes that a fault has ended.
func (r *round) awaitRecovery(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	recovered := make(chan error, 1)
	await := AwaitRecovery
	if slices.ContainsFunc(r.injected, func(i *Injected) bool { return i.Skipped == "" && i.Fault.Kind.damages() }) {
		await = awaitRepair
	}
	go func() { recovered <- await(ctx, r.cluster) }()
	for len(r.repairs) > 0 {
		select {
		case err := <-recovered:
			return err
		case <-time.After(repairPoll):
		}
		if err := r.repair(ctx); err != nil {
			cancel()
			return errors.Join(err, <-recovered)
		}
	}
	return <-recovered
}

// repair does what an operator would do for the nodes in r.repairs that have ended. It repairs each node only once.
func (r *round) repair(ctx context.Context) error {
	nodes, err := r.cluster.Nodes(ctx)
	if err = errors.Join(err, r.checkProcesses(ctx)); err != nil {
		return err
	}
	// Restarts come first, because a controller can only be replaced while the others are running.
	for _, kind := range []Kind{Restart, Wipe} {
		for _, n := range nodes {
			e := r.repairs[strconv.Itoa(n.ID)]
			if n.State != Ended || e.Fault.Kind != kind {
				continue
			}
			delete(r.repairs, e.Fault.Node)
			e.At = time.Since(r.begun)
			r.injected = append(r.injected, &Injected{Event: e, Begun: time.Now()})
			if err := r.cluster.Inject(ctx, e.Fault); err != nil {
				return fmt.Errorf("%v: %w", e.Fault, err)
			}
		}
	}
	return nil
}
