package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// refusalPoll is the time between two checks whether a node with damaged files has ended.
const refusalPoll = 3 * time.Second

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

// awaitRecovery waits until the cluster has recovered. A node may refuse to start with damaged files. Its directory is
// then replaced, as an operator would do.
func (r *round) awaitRecovery(ctx context.Context) error {
	if r.damaged == "" {
		return AwaitRecovery(ctx, r.cluster)
	}
	refused := false
	err := poll(ctx, func(ctx context.Context) error {
		nodes, err := r.cluster.Nodes(ctx)
		refused = slices.ContainsFunc(nodes, func(n Node) bool { return strconv.Itoa(n.ID) == r.damaged && n.State == Ended })
		if err != nil || refused {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, refusalPoll)
		defer cancel()
		return AwaitRecovery(ctx, r.cluster)
	})
	if err = errors.Join(err, r.checkProcesses(context.WithoutCancel(ctx))); err != nil || !refused {
		return err
	}
	wipe := &Injected{Begun: time.Now(), Event: Event{At: time.Since(r.begun), Fault: Fault{Kind: Wipe, Node: r.damaged}, Shape: "after a refused start"}}
	r.injected = append(r.injected, wipe)
	if err := r.cluster.Inject(ctx, wipe.Fault); err != nil {
		return fmt.Errorf("%v: %w", wipe.Fault, err)
	}
	return AwaitRecovery(ctx, r.cluster)
}
