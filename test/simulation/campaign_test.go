//go:build simulation

package simulation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/chaos"
)

const (
	// repeats is the number of runs that show how often a seed fails.
	repeats = 20
	// outputLines is the number of lines that are printed of the output of a run without a result.
	outputLines = 40
)

// campaign runs many plans, each in a process of its own. So a crash ends only one run.
type campaign struct {
	rounds, jobs int
	seed         uint64
	program      string
	bug          string // name of the planted bug that the program enables
	logs         string // directory for the output of failed runs

	mu     sync.Mutex
	total  Result
	cpu    time.Duration
	failed []failure
}

// failure is a run that has broken a guarantee.
type failure struct {
	plan   Plan
	result Result
}

func newCampaign() (*campaign, error) {
	c := &campaign{bug: os.Getenv(bugVariable), jobs: runtime.NumCPU(), seed: rand.Uint64N(1_000_000_000), total: Result{Faults: map[chaos.Kind]int{}}}
	var err error
	if c.program, err = os.Executable(); err != nil {
		return nil, err
	}
	if c.logs, err = os.MkdirTemp("", "simulation-"); err != nil {
		return nil, err
	}
	if text := os.Getenv("ROUNDS"); text != "" {
		c.rounds, err = strconv.Atoi(text)
	}
	if text := os.Getenv("SEED"); err == nil && text != "" {
		c.seed, err = strconv.ParseUint(text, 10, 64)
	}
	if text := os.Getenv("JOBS"); err == nil && text != "" {
		c.jobs, err = strconv.Atoi(text)
	}
	return c, err
}

// run runs all rounds, prints the results, and returns an error if a run has failed.
func (c *campaign) run() error {
	fmt.Printf("%d rounds from seed %d in %d processes\n", c.rounds, c.seed, c.jobs)
	seeds := make(chan uint64)
	var workers sync.WaitGroup
	for range c.jobs {
		workers.Go(func() {
			for seed := range seeds {
				c.try(Plan{Seed: seed})
			}
		})
	}
	for n := range (c.rounds + roundsPerCluster - 1) / roundsPerCluster {
		seeds <- c.seed + uint64(n)
	}
	close(seeds)
	workers.Wait()
	fmt.Print(c.table())
	if len(c.failed) == 0 {
		return os.Remove(c.logs)
	}
	for _, f := range c.failed {
		if os.Getenv("EXPLAIN") != "0" {
			fmt.Print(c.explain(f))
		}
	}
	return fmt.Errorf("%d of %d runs failed; their logs are in %s", len(c.failed), (c.rounds+roundsPerCluster-1)/roundsPerCluster, c.logs)
}

// try runs a plan and adds its result to the total.
func (c *campaign) try(p Plan) {
	r, cpu, output := c.process(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cpu += cpu
	c.total.Rounds += r.Rounds - r.Empty
	c.total.Virtual += r.Virtual
	for kind, n := range r.Faults {
		c.total.Faults[kind] += n
	}
	if r.Error == "" {
		return
	}
	c.failed = append(c.failed, failure{p, r})
	fmt.Printf("seed %d failed: %s\n", p.Seed, r.Error)
	if err := os.WriteFile(filepath.Join(c.logs, fmt.Sprintf("%d.log", p.Seed)), output, 0o644); err != nil {
		fmt.Println(err)
	}
}

// process runs a plan in a new process. It also returns the processor time and the output.
func (c *campaign) process(p Plan) (r Result, cpu time.Duration, output []byte) {
	text, err := json.Marshal(p)
	if err != nil {
		panic(err)
	}
	run := exec.Command(c.program, "-test.run", "^TestPlan$")
	run.Env = append(os.Environ(), planVariable+"="+string(text), bugVariable+"="+c.bug, "GOMAXPROCS=1")
	output, err = run.CombinedOutput()
	if run.ProcessState != nil {
		cpu = run.ProcessState.UserTime() + run.ProcessState.SystemTime()
	}
	return parseResult(string(output), err), cpu, output
}

// parseResult returns the result in the output of a process. exit is the error of the process. A process can fail without
// a broken guarantee, for example with a panic.
func parseResult(output string, exit error) (r Result) {
	_, line, _ := strings.Cut("\n"+output, "\n"+resultPrefix)
	line, _, _ = strings.Cut(line, "\n")
	if err := cmp.Or(exit, json.Unmarshal([]byte(line), &r)); err != nil && r.Error == "" {
		lines := strings.Split(strings.TrimSpace(output), "\n")
		r.Error = fmt.Sprintf("the process has failed: %v\n%s", err, strings.Join(lines[:min(len(lines), outputLines)], "\n"))
	}
	return r
}

// table returns the number of injected faults by kind, and the speed.
func (c *campaign) table() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%d rounds, %v of virtual time, %.1f times faster than real time on one core\n\n", c.total.Rounds, c.total.Virtual.Round(time.Second), float64(c.total.Virtual)/float64(max(c.cpu, 1)))
	b.WriteString("| fault | injected |\n| --- | --- |\n")
	for _, kind := range slices.Sorted(maps.Keys(c.total.Faults)) {
		fmt.Fprintf(&b, "| %s | %d |\n", kind, c.total.Faults[kind])
	}
	return b.String()
}

// explain repeats a failed run, and finds the faults that are needed for the failure.
func (c *campaign) explain(f failure) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\nseed %d: %s\n", f.plan.Seed, f.result.Error)
	n := c.failures(f.plan, repeats)
	fmt.Fprintf(&b, "%d of %d repeats failed. Run it again: make sim ROUNDS=%d SEED=%d\n", n, repeats, roundsPerCluster, f.plan.Seed)
	if n == 0 {
		return b.String()
	}
	short := shorten(f.plan.rounds()[:cmp.Or(f.result.Rounds, roundsPerCluster)], func(rounds []chaos.Round) bool {
		return c.failures(Plan{Seed: f.plan.Seed, Rounds: rounds}, 1) > 0
	})
	b.WriteString("These faults are needed:\n")
	for i, round := range short {
		for _, e := range round {
			fmt.Fprintf(&b, "  round %d: %v\n", i, e)
		}
	}
	return b.String()
}

// failures runs a plan up to 20 times, and returns how many runs failed. It stops after most failures.
func (c *campaign) failures(p Plan, most int) (failed int) {
	var workers sync.WaitGroup
	var mu sync.Mutex
	left := repeats
	for range c.jobs {
		workers.Go(func() {
			for {
				mu.Lock()
				done := left == 0 || failed >= most
				left = max(0, left-1)
				mu.Unlock()
				if done {
					return
				}
				if r, _, _ := c.process(p); r.Error != "" {
					mu.Lock()
					failed++
					mu.Unlock()
				}
			}
		})
	}
	workers.Wait()
	return failed
}

// shorten removes rounds and faults as long as the schedule still fails.
func shorten(rounds []chaos.Round, fails func([]chaos.Round) bool) []chaos.Round {
	for size := len(rounds) - 1; size > 0; size /= 2 { // most failures need only the last round
		for i := 0; i+size <= len(rounds) && size < len(rounds); {
			if less := slices.Delete(slices.Clone(rounds), i, i+size); fails(less) {
				rounds = less
			} else {
				i += size
			}
		}
	}
	for i := range rounds {
		for e := 0; e < len(rounds[i]); {
			less := slices.Clone(rounds)
			if less[i] = slices.Delete(slices.Clone(less[i]), e, e+1); fails(less) {
				rounds = less
			} else {
				e++
			}
		}
	}
	return rounds
}

func TestShorten(t *testing.T) {
	rounds := Plan{Seed: 1}.rounds()
	needed := chaos.Round{rounds[3][0], rounds[17][len(rounds[17])-1]}
	short := shorten(rounds, func(rounds []chaos.Round) bool {
		all := slices.Concat(rounds...)
		return slices.Contains(all, needed[0]) && slices.Contains(all, needed[1])
	})
	if len(short) != 2 || !slices.Equal(slices.Concat(short...), needed) {
		t.Errorf("got %v, want %v", short, needed)
	}
}

func TestFailedProcessIsAFailure(t *testing.T) {
	const passed = resultPrefix + `{"rounds":3}` + "\n"
	if r := parseResult(passed, nil); r.Rounds != 3 || r.Error != "" {
		t.Errorf("a run that has passed: %+v", r)
	}
	if r := parseResult(passed+"panic: deadlock", errors.New("exit status 2")); !strings.Contains(r.Error, "deadlock") {
		t.Errorf("a panic after the result: %+v", r)
	}
	if r := parseResult("PASS", nil); r.Error == "" {
		t.Errorf("no result: %+v", r)
	}
}
