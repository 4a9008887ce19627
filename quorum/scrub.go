package quorum

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/quorum/history"
)

const (
	// scrubFirstMax is the longest time from the start to the first scrub. So a node that is restarted more often than the
	// period is checked too.
	scrubFirstMax = 10 * time.Minute
	// scrubRetry is the time after a failed repair until the next scrub. scrubPause is the shortest time between two scrubs.
	scrubRetry = 10 * time.Second
	scrubPause = time.Second
	// paceStep is the shortest pause of the rate limit.
	paceStep = 10 * time.Millisecond
	// repairsKept limits the repairs in the node's status.
	repairsKept = 8
)

// scrubReport contains the results of the checks of this controller's files. Any goroutine may use it.
type scrubReport struct {
	passes, found, bytes atomic.Int64

	mu sync.Mutex
	// unrepaired describes the damage that the last scrub could not repair, by path.
	unrepaired map[string]string
	repairs    []string
}

// scrubFiles checks the node's files once in each period, and when a read has found damage, until ctx ends.
func (n *Node) scrubFiles(ctx context.Context) {
	timer := time.NewTimer(min(n.cfg.ScrubInterval, scrubFirstMax))
	defer timer.Stop()
	if n.cfg.ScrubInterval < 0 {
		timer.Stop()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.raft.OutOfQuorum():
			return
		case <-timer.C:
		case <-n.raft.Suspected():
		}
		if n.cfg.ScrubInterval > 0 {
			timer.Reset(n.cfg.ScrubInterval)
		}
		if repaired := n.scrubOnce(ctx); !repaired && (n.cfg.ScrubInterval < 0 || n.cfg.ScrubInterval > scrubRetry) {
			timer.Reset(scrubRetry)
		}
		env.Sleep(ctx, scrubPause)
	}
}

// scrubOnce checks all files, and reports whether all damage in Raft's files is repaired.
func (n *Node) scrubOnce(ctx context.Context) bool {
	r, owed := &n.scrubbed, time.Duration(0)
	pace := func(bytes int) error {
		r.bytes.Add(int64(bytes))
		if rate := n.cfg.ScrubBytesPerSecond; rate > 0 {
			if owed += time.Duration(float64(bytes) / float64(rate) * float64(time.Second)); owed >= paceStep {
				env.Sleep(ctx, owed)
				owed = 0
			}
		}
		return ctx.Err()
	}
	var repairs []string
	at := n.cfg.Env.Now().UTC().Format(time.RFC3339)
	if h := n.fsm.history; h != nil { // first, because a repair of the log removes entries that can fill its gaps
		for _, path := range h.Scrub(ctx, pace) {
			r.found.Add(1)
			repairs = append(repairs, fmt.Sprintf("%s was damaged at %s; the damaged entries are not used", path, at))
		}
	}
	unrepaired := make(map[string]string)
	for _, d := range n.raft.Scrub(ctx, pace) {
		if _, known := r.unrepaired[d.Path]; !known { // only this goroutine writes the map
			r.found.Add(1)
			n.cfg.Logger.Error("a file of this controller is damaged", "path", d.Path, "error", d.Err)
		}
		if d.Unrepaired != nil {
			unrepaired[d.Path] = fmt.Sprintf("%s is damaged (%v) and not repaired yet (%v): check the disk, and do not restart this controller before the repair", d.Path, d.Err, d.Unrepaired)
			continue
		}
		n.cfg.Logger.Info("the damaged file was replaced", "path", d.Path)
		repairs = append(repairs, fmt.Sprintf("%s was damaged at %s, and was replaced", d.Path, at))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unrepaired, r.repairs = unrepaired, append(r.repairs, repairs...)
	r.repairs = r.repairs[max(0, len(r.repairs)-repairsKept):]
	r.passes.Add(1)
	return len(unrepaired) == 0
}

// damage describes the damage in the node's files that still exists, and the newest repairs.
func (n *Node) damage() (problems, repairs []string) {
	if h := n.fsm.history; h != nil {
		if gaps := slices.DeleteFunc(h.Gaps(), func(g history.Gap) bool { return g.Reason != history.ReasonDamage }); len(gaps) > 0 {
			problems = append(problems, fmt.Sprintf("a damaged file of the history lacks metadata offsets %d to %d, and no controller has sent them yet: "+
				"the metadata is not affected; if none has them, stop this controller and remove %s", gaps[0].From, gaps[0].To, filepath.Join(n.cfg.DataDir, historyDir)))
		}
	}
	r := &n.scrubbed
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, text := range r.unrepaired {
		problems = append(problems, text)
	}
	slices.Sort(problems)
	return problems, slices.Clone(r.repairs)
}

func (n *Node) scrubCollectors() []prometheus.Collector {
	counter := func(name, help string, value *atomic.Int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value.Load()) })
	}
	return []prometheus.Collector{
		counter("quorate_controller_scrubs_total", "Completed checks of all files of the controller.", &n.scrubbed.passes),
		counter("quorate_controller_scrubbed_bytes_total", "Bytes that these checks have read.", &n.scrubbed.bytes),
		counter("quorate_controller_damage_found_total", "Damaged or missing files that these checks have found.", &n.scrubbed.found),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_controller_damage_unrepaired", Help: "Damaged files of the controller that are not repaired yet."},
			func() float64 { problems, _ := n.damage(); return float64(len(problems)) }),
	}
}
