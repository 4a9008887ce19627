package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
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

// awaitRecovery waits until the cluster has recovered. Meanwhile it repairs the nodes that a fault has ended.
func (r *round) awaitRecovery(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	recovered := make(chan error, 1)
	go func() { recovered <- AwaitRecovery(ctx, r.cluster) }()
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
