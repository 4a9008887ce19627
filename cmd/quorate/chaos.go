package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/chaos"
)

const (
	// chaosForDefault is the default of --for without a command.
	chaosForDefault = time.Minute
	// chaosRecoveryMax is the time that the cluster has to recover after each round.
	chaosRecoveryMax = 2 * time.Minute
)

// chaosOptions are the flags and arguments of `quorate chaos`.
type chaosOptions struct {
	seed    uint64
	limit   time.Duration
	kinds   []string
	command []string
}

func (a *app) chaosCommand() *cobra.Command {
	var o chaosOptions
	c := &cobra.Command{
		Use:   "chaos [flags] [-- COMMAND ARGS...]",
		Short: "Inject random faults into a cluster and check that it keeps its guarantees",
		Long: "Inject random faults into a cluster that runs on this machine with quorate dev --faults. Faults occur in rounds. After\n" +
			"each round, all faults end, and the cluster must recover. The output shows each fault and the reactions of the cluster.\n\n" +
			"Without a COMMAND, producers, consumers and transactions use the cluster meanwhile. They check that no acknowledged\n" +
			"record is lost, and that the nodes leak no goroutines, file handles or memory. Exit code 1: a guarantee was broken.\n" +
			"With a COMMAND, faults occur until it ends, and quorate chaos exits with its exit code. The command finds the cluster in\n" +
			"KAFKA_BOOTSTRAP_SERVERS and QUORATE_CONTROLLERS. If it succeeds but the cluster does not recover, the exit code is 1.\n\n" +
			"The same --seed repeats the faults, but not the exact timing inside the cluster. At most one node loses its data in a\n" +
			"round, so topics need at least 2 replicas, or --faults without wipe, cut-tail, flip-byte, corrupt and power-off.\n" +
			"If the cluster runs with --set flush.messages=1, power-off affects any set of nodes, also all of them.",
		Example: "  quorate chaos --for 10m\n  quorate chaos --seed 7 --faults kill,pause -- ./my-consumer-test",
		Args:    optionalCommand,
	}
	c.Flags().Uint64Var(&o.seed, "seed", 0, "selects the faults (default: random)")
	c.Flags().DurationVar(&o.limit, "for", 0, "no round begins after this time (default: 1m, or until COMMAND ends)")
	c.Flags().StringSliceVar(&o.kinds, "faults", nil, "kinds of faults: "+joinKinds(chaos.ProcessKinds, ", ")+" (default: all)")
	c.RunE = func(c *cobra.Command, args []string) error {
		for _, kind := range o.kinds {
			if !slices.Contains(chaos.ProcessKinds, chaos.Kind(kind)) {
				return fmt.Errorf("--faults contains %q; use %s", kind, joinKinds(chaos.ProcessKinds, ", "))
			}
		}
		if c.Flags().Changed("for") && o.limit <= 0 {
			return fmt.Errorf("--for is %v; it must be more than 0", o.limit)
		}
		if !c.Flags().Changed("seed") {
			o.seed = rand.Uint64N(1_000_000)
		}
		if o.command = args; len(args) == 0 && o.limit == 0 {
			o.limit = chaosForDefault
		}
		return a.runE(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.chaos(ctx, o) })(c, args)
	}
	return c
}

func joinKinds(kinds []chaos.Kind, separator string) string {
	var names []string
	for _, kind := range kinds {
		names = append(names, string(kind))
	}
	return strings.Join(names, separator)
}

// line returns the command line that repeats the faults.
func (o chaosOptions) line(a *app) string {
	line := fmt.Sprintf("quorate chaos --seed %d", o.seed)
	if o.limit > 0 {
		line += fmt.Sprintf(" --for %v", o.limit)
	}
	if len(o.kinds) > 0 {
		line += " --faults " + strings.Join(o.kinds, ",")
	}
	if a.clusterDir != "" {
		line += " --cluster " + a.clusterDir
	}
	if len(o.command) > 0 {
		line += " --"
	}
	for _, word := range o.command {
		if strings.ContainsAny(word, " \t\n\"'\\$`;&|<>*?()#~") || word == "" {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		line += " " + word
	}
	return line
}

func (a *app) chaos(ctx context.Context, o chaosOptions) error {
	faults, err := a.connectFaults()
	if err != nil {
		return err
	}
	state, err := faults.State(ctx)
	if err != nil {
		return explainFault(err)
	}
	nodes := state.Nodes
	if len(state.Faults) > 0 || slices.ContainsFunc(nodes, func(n chaos.Node) bool { return n.State != chaos.Running }) {
		return &failure{code: codeUsage, exit: exitRefused, message: "the cluster already has a fault, or a node has ended; first run: quorate fault heal"}
	}
	out := a.stdout
	if len(o.command) > 0 {
		out = a.stderr // stdout belongs to the command
	}
	if a.json() {
		out = io.Discard
	}
	fmt.Fprintf(out, "seed %d; the same faults again: %s\n", o.seed, o.line(a))
	test := chaos.Test{
		Cluster: faults, Usage: faults.Usage, For: o.limit, Load: len(o.command) == 0, RecoveryMax: chaosRecoveryMax,
		Schedule: chaos.Schedule{Seed: o.seed, Nodes: nodes, ReplacesControllers: true},
		Progress: func(r chaos.RoundReport) { _, _ = r.WriteTo(out) },
	}
	if test.Schedule.Synced, err = faults.Access().Synced(ctx); err != nil {
		return err
	}
	for _, kind := range o.kinds {
		test.Schedule.Kinds = append(test.Schedule.Kinds, chaos.Kind(kind))
	}
	if len(o.kinds) == 0 {
		test.Schedule.Kinds = chaos.ProcessKinds
	}
	if test.Load {
		test.Schedule.Roles = chaos.LoadRoles
	}
	report, exit, broken := a.chaosTest(ctx, test, o, slices.Concat(a.environ, faults.Variables()))
	if ctx.Err() != nil {
		broken = errors.Join(errors.New("interrupted before the last checks; the outcome is unknown"), broken)
		exit = cmp.Or(exit, exitUnavailable)
	} else if broken != nil {
		exit = cmp.Or(exit, exitRefused)
	} else if !report.HasFaults() {
		a.warn("no fault was injected; use a longer run or other --faults")
	}
	if a.json() {
		a.printChaosJSON(o, report, broken)
	} else {
		fmt.Fprint(out, report)
		if broken != nil {
			a.printError(&failure{code: codeUnknown, message: broken.Error(), exit: exitRefused})
		}
	}
	if exit != exitDone {
		return shown{exit}
	}
	return nil
}

// chaosTest runs the test, and the user's command if there is one. broken contains the broken guarantees. exit is the
// exit code of the command.
func (a *app) chaosTest(ctx context.Context, test chaos.Test, o chaosOptions, environ []string) (report chaos.Report, exit int, broken error) {
	if len(o.command) == 0 {
		report, broken = test.Run(ctx)
		return report, exitDone, broken
	}
	access := test.Cluster.Access()
	cmd := dev.Command(ctx, o.command, environ, access.Kafka, access.Controllers)
	cmd.Stdout, cmd.Stderr = a.stdout, a.stderr
	if a.json() {
		cmd.Stdout = a.stderr // stdout contains only the report
	}
	ended := make(chan struct{})
	var err error
	var command sync.WaitGroup
	command.Go(func() {
		defer close(ended)
		err = cmd.Run()
	})
	test.Stop = ended
	report, broken = test.Run(ctx)
	command.Wait()
	if code, ok := dev.ExitCode(err); ok {
		return report, code, broken
	}
	return report, exitDone, errors.Join(broken, err)
}

func (a *app) printChaosJSON(o chaosOptions, report chaos.Report, broken error) {
	rounds := list{}
	for _, r := range report.Rounds {
		faults, changes := list{}, list{}
		for _, f := range r.Faults {
			entry := append(faultJSON(f.Fault), field{"atMs", f.At.Milliseconds()}, field{"forMs", f.For.Milliseconds()})
			if f.Skipped != "" {
				entry = append(entry, field{"skipped", f.Skipped})
			} else {
				entry = append(entry, field{"begunMs", f.Begun.UnixMilli()})
			}
			faults = append(faults, entry)
		}
		for _, c := range r.Changes {
			partitions := list{}
			for _, p := range c.Partitions {
				partitions = append(partitions, p)
			}
			changes = append(changes, object{{"timeMs", c.At.UnixMilli()}, {"change", c.What}, {"partitions", partitions}})
		}
		var recovered any
		if r.Recovered {
			recovered = r.Ended.UnixMilli()
		}
		rounds = append(rounds, object{
			{"round", r.Round}, {"begunMs", r.Begun.UnixMilli()}, {"recoveredMs", recovered},
			{"longestPauseMs", r.LongestPause.Milliseconds()}, {"groupPauseMs", r.GroupPause.Milliseconds()},
			{"pipelinePauseMs", r.PipelinePause.Milliseconds()}, {"faults", faults}, {"changes", changes},
		})
	}
	out := object{{"seed", o.seed}, {"command", o.line(a)}, {"rounds", rounds}, {"acknowledged", report.Acknowledged}}
	if broken != nil {
		out = append(out, field{"broken", broken.Error()})
	}
	a.print(out)
}
