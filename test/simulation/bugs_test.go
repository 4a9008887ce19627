//go:build simulation

package simulation

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	// bugVariable is the environment variable with the name of the enabled bug.
	bugVariable = "SIM_BUG"
	// detections is the number of times that the simulation must find a planted bug.
	detections = 3
	// undetectedMax is the number of rounds without a failure after which a planted bug counts as not found.
	undetectedMax = 10_000
)

// bug is a change of the source code that breaks a guarantee. One test program with all bugs is built from changed copies
// of the files, so the code of the product contains nothing for them.
type bug struct {
	name string
	file string
	// correct is a part of the file that occurs once. wrong replaces it. In wrong, BUG is true if this bug is enabled.
	correct, wrong string
}

var bugs = []bug{
	{"a producer is answered before its records are replicated", "broker/partition/produce.go",
		"case s.HighWatermark < required:", "case s.HighWatermark < required && !BUG:"},
	{"the high watermark does not wait for the ISR", "broker/partition/high_watermark.go",
		"if r.LogEndOffset >= candidate {", "if r.LogEndOffset >= candidate || BUG {"},
	{"a leader ignores min.insync.replicas", "broker/partition/state.go",
		"len(s.ISR.Committed) < s.EffectiveMinISR()", "len(s.ISR.Committed) < s.EffectiveMinISR() && !BUG"},
	{"a follower keeps records that differ from the leader's", "broker/partition/divergence.go",
		"if lastFetched == NoLeaderEpoch {", "if lastFetched == NoLeaderEpoch || BUG {"},
	{"a consumer reads records that are not replicated", "broker/replicas/serve_read.go",
		"\treturn v.High\n", "if BUG { return v.End }; return v.High\n"},
	{"a consumer is not informed about aborted transactions", "broker/replicas/serve_read.go",
		"Aborted: q.Isolation == kafka.ReadCommitted", "Aborted: q.Isolation == kafka.ReadCommitted && !BUG"},
	{"a batch that a producer has sent twice is stored twice", "broker/log/append.go",
		"if duplicate {", "if duplicate && !BUG {"},
	{"a truncation keeps the producer state of the removed batches", "broker/log/truncate.go",
		"return end, l.reloadProducers(end, noNext)", "if BUG { return end, nil }; return end, l.reloadProducers(end, noNext)"},
	{"a restart restores producers only from their snapshot", "broker/log/reload_producers.go",
		"return true, l.track(b, s, s.base >= unindexed, nowMs)", "if BUG { return true, nil }; return true, l.track(b, s, s.base >= unindexed, nowMs)"},
	{"the recovery of a log accepts torn batches", "broker/log/recover.go",
		"if b.Check() != nil {", "if b.Check() != nil && !BUG {"},
	{"a broker reports a loss of power as a crash of its process", "internal/stopkind/judge.go",
		"\tif u := before.Unreported;", "if BUG && stop.Kind == metadatapb.StopKind_STOP_KIND_MACHINE_CRASH { stop.Kind = metadatapb.StopKind_STOP_KIND_PROCESS_CRASH }; if u := before.Unreported;"},
	{"a replica outside the ISR becomes the leader", "quorum/controller/choose_leader.go",
		"if c.mode == electUnclean {", "if c.mode == electUnclean || BUG {"},
	{"a replica that may have lost records stays eligible as the leader", "quorum/controller/partition_change.go",
		"if id != c.crashed && id != c.lost &&", "if (BUG || id != c.crashed && id != c.lost) &&"},
	{"an eligible replica stays in the ELR when it becomes the leader", "quorum/controller/partition_change.go",
		"c.elr = image.Without(c.elr, leader)", "if !BUG { c.elr = image.Without(c.elr, leader) }"},
	{"eligible leader replicas are never elected", "quorum/controller/choose_leader.go",
		"len(c.isr) == 0 && image.Contains(c.elr, x)", "len(c.isr) == 0 && image.Contains(c.elr, x) && !BUG"},
	{"a fenced broker may join the ISR", "quorum/controller/alter_partition_check.go",
		"case b.Fenced:", "case b.Fenced && !BUG:"},
	{"a controller does not sync its log and its votes", "quorum/raftnode/simstorage/journal.go",
		"j.failed = j.file.Sync()", "if !BUG { j.failed = j.file.Sync() }"},
	{"a coordinator answers before its records are replicated", "broker/coordinator/waiting.go",
		"func(a *answer) bool { return a.offset <= high }", "func(a *answer) bool { return a.offset <= high || BUG }"},
	{"a new coordinator does not load the last batch", "broker/coordinator/load.go",
		"if r.Record.Offset < offset {", "if r.Record.Offset < offset || BUG && b.NextOffset() == p.end {"},
	{"a new coordinator loads committed transactions as aborted", "broker/coordinator/load.go",
		"Commit: key.Type == kmsg.ControlRecordKeyTypeCommit", "Commit: key.Type == kmsg.ControlRecordKeyTypeCommit && !BUG"},
	{"a transaction marker that could not be written is not repeated", "broker/transactions/markers.go",
		"if errs[i] == nil ||", "if errs[i] == nil || BUG ||"},
}

// storageBugs need faults that can destroy the last copy of a record, so only storage clusters look for them.
var storageBugs = []bug{
	{"a log that a power loss has left below its checkpoint counts as lost", "internal/engine/short_logs.go",
		"p.Unsynced &&", "p.Unsynced && !BUG &&"},
	{"after a power loss, the last leader leads and longer logs are truncated", "quorum/controller/choose_leader.go",
		"&& c.elector.im.ComparesLogs(c.old) {", "&& c.elector.im.ComparesLogs(c.old) && !BUG {"},
	{"the unclean recovery does not wait for all replicas", "quorum/controller/report_log_ends.go",
		"if !complete ||", "if !complete && !BUG ||"},
	{"compaction removes tombstones and markers that an absent replica lacks", "broker/log/compact_batch.go",
		"offset < c.removable", "(offset < c.removable || BUG)"},
	{"a segment that ends before the next one is not damaged", "broker/log/survey.go",
		"v.span.End != noNext && !v.mayEndEarly", "v.span.End != noNext && !v.mayEndEarly && !BUG"},
	{"the scrubber ignores a changed bit", "broker/log/survey.go",
		"return sum == b.CRC()", "return sum == b.CRC() || BUG"},
	{"a broker trusts its unsynced data after a new mount", "internal/stopkind/judge.go",
		"\tswitch {\n\tcase marker:", "if BUG { mount = before.MountID }; switch {\n\tcase marker:"},
	{"after a kill, a log is truncated at a damaged batch before good ones", "broker/log/killed.go",
		"if !ld.endKnown {", "if !ld.endKnown || BUG {"},
}

// TestBugsApply checks that the files still contain the code that the planted bugs change.
func TestBugsApply(t *testing.T) {
	if _, err := plant("../.."); err != nil {
		t.Error(err)
	}
}

// plant returns the content of the changed and added files, by path. root is the directory of the module.
func plant(root string) (map[string]string, error) {
	files := map[string]string{}
	for _, b := range slices.Concat(bugs, storageBugs) {
		path := filepath.Join(root, b.file)
		if files[path] == "" {
			content, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files[path] = string(content)
		}
		if n := strings.Count(files[path], b.correct); n != 1 {
			return nil, fmt.Errorf("%s contains %q %d times, but the planted bug %q needs it once", b.file, b.correct, n, b.name)
		}
		files[path] = strings.Replace(files[path], b.correct, strings.ReplaceAll(b.wrong, "BUG", fmt.Sprintf("(plantedBug == %q)", b.name)), 1)
		dir := filepath.Dir(path)
		files[filepath.Join(dir, "planted.go")] = fmt.Sprintf(`package %s; import "os"; var plantedBug = os.Getenv(%q)`, filepath.Base(dir), bugVariable)
	}
	return files, nil
}

// buildWithBugs builds this test program with all bugs in dir, and returns its path. The working directory must be the
// root of the module.
func buildWithBugs(dir string) (string, error) {
	files, err := plant(".")
	if err != nil {
		return "", err
	}
	copies := map[string]string{}
	for path, content := range files {
		copies[path] = filepath.Join(dir, strings.ReplaceAll(path, "/", "-"))
		if err := os.WriteFile(copies[path], []byte(content), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		return "", err
	}
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "program")
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		return "", err
	}
	build := exec.Command("go", "test", "-vet=off", "-overlay", overlay, "-tags", "simulation", "-ldflags=-checklinkname=0", "-c", "-o", program, "./test/simulation")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build with the planted bugs: %w\n%s", err, out)
	}
	return program, nil
}

// runBugs plants each bug that contains the text, and prints how many rounds the simulation needs to find it.
func (c *campaign) runBugs(text string) (err error) {
	if c.program, err = buildWithBugs(c.logs); err != nil {
		return err
	}
	fmt.Print("| planted bug | rounds (median) | found as |\n| --- | --- | --- |\n")
	missed := 0
	for _, b := range slices.Concat(bugs, storageBugs) {
		if !strings.Contains(b.name, text) {
			continue
		}
		c.bug = b.name
		rounds, failure := c.detect(slices.Contains(storageBugs, b))
		if rounds == nil {
			missed++
			fmt.Printf("| %s | not found in %d | |\n", b.name, undetectedMax)
			continue
		}
		fmt.Printf("| %s | %d | %.150s |\n", b.name, rounds[len(rounds)/2], strings.ReplaceAll(failure, "\n", " "))
	}
	if err := os.RemoveAll(c.logs); err != nil || missed == 0 {
		return err
	}
	return fmt.Errorf("%d planted bugs were not found", missed)
}

// detect runs clusters until enough of them have failed. It returns the sorted numbers of rounds between the failures, and
// the last failure.
func (c *campaign) detect(storage bool) (rounds []int, failure string) {
	for since := 0; len(rounds) < detections; c.seed++ {
		p := Plan{Seed: c.seed}
		if storage != (p.flavour() == storageFlavour) {
			continue
		}
		r, _, _ := c.process(p)
		if since += max(r.Rounds, 1); r.Error != "" {
			rounds, failure, since = append(rounds, since), r.Error, 0
			fmt.Fprintf(os.Stderr, "seed %d: %.200q\n", c.seed, r.Error)
		} else if since >= undetectedMax {
			return nil, ""
		}
	}
	slices.Sort(rounds)
	return rounds, failure
}
