package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/env"
)

// timeoutDefault is the default of --timeout, the time limit for a whole command. The limit includes the time that the
// command waits for brokers.
const timeoutDefault = 30 * time.Second

// app holds the output streams, the environment and the global flags of one run of the program.
type app struct {
	stdin          io.Reader // nil means the standard input of the process
	stdout, stderr io.Writer
	environ        []string
	env            *env.Env
	terminal       bool           // stdout is a terminal
	color          bool           // stdout is a terminal, and color is not disabled
	location       *time.Location // time zone for times in text output

	// Global flags.
	controllers []string
	clusterDir  string
	// credentialFlags contains only the flags. The method credentials adds their defaults.
	credentialFlags dev.Credentials
	output          string
	timeout         time.Duration
	// watch is set by --watch: a read command then runs repeatedly until the user interrupts it.
	watch bool

	// parsed is set when the command line is valid and the command starts. Earlier errors are usage errors.
	parsed bool
}

// run executes a command line and returns the exit code.
func (a *app) run(ctx context.Context, args []string) int {
	root := a.root()
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if err := checkWaitValue(c, args); err != nil {
			return err
		}
		return a.checkClusterFlags(root.PersistentFlags())
	}
	root.SetArgs(args)
	root.SetIn(a.stdin)
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	strictHelp(root)
	c, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitDone
	}
	if !a.parsed {
		if wantsJSON(args) {
			a.output = "json" // parsing may have failed before it reached -o
		}
		err = usage(argumentError(c, err))
	}
	return a.report(c, err)
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:           "quorate",
		Short:         "Quorate is a KRaft-style metadata quorum, which comes with Kafka-compatible brokers and serves yours too.",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version(),
	}
	root.CompletionOptions.HiddenDefaultCmd = false
	root.DisableSuggestions = true // unknownCommand prints suggestions, on one line
	root.SetVersionTemplate("quorate {{.Version}}\n")
	f := root.PersistentFlags()
	f.StringSliceVar(&a.controllers, "controllers", nil, "GRPC addresses of controllers, host:port,... (or QUORATE_CONTROLLERS)")
	f.StringVar(&a.clusterDir, "cluster", "", "directory of a running quorate dev, instead of --controllers")
	f.StringVarP(&a.output, "output", "o", "text", "output format: text, wide (more columns) or json")
	f.DurationVar(&a.timeout, "timeout", timeoutDefault, "time limit for the command, including its waits")
	a.registerCredentials(f)
	root.AddCommand(
		a.statusCommand(), a.devCommand(), a.formatCommand(), a.randomUUIDCommand(), a.serverCommand(),
		a.group("topic", "Create, show, extend, verify and delete topics", a.topicCreateCommand(), a.topicListCommand(), a.topicDescribeCommand(), a.topicDeleteCommand(),
			a.topicAddPartitionsCommand(), a.topicVerifyCommand()),
		a.group("config", "Show and change the dynamic configuration of topics and brokers", a.configDescribeCommand(), a.configSetCommand(), a.configUnsetCommand()),
		a.group("partition", "Elect leaders and move replicas of partitions", a.partitionElectCommand(), a.partitionReassignCommand(),
			a.partitionReassignmentsCommand(), a.partitionCancelCommand(), a.partitionSkipLostCommand(), a.partitionConfirmLossCommand()),
		a.group("group", "Show consumer groups, reset their offsets and delete them", a.groupListCommand(), a.groupDescribeCommand(), a.groupResetOffsetsCommand(), a.groupDeleteCommand()),
		a.group("transaction", "Show and abort transactions", a.transactionListCommand(), a.transactionDescribeCommand(), a.transactionAbortCommand()),
		a.group("user", "Create, list and delete users", a.userCreateCommand(), a.userListCommand(), a.userDeleteCommand()),
		a.group("acl", "Show, change and check the rights of users", a.aclAddCommand(), a.aclListCommand(), a.aclDeleteCommand(), a.aclCheckCommand()),
		a.group("broker", "Show and unregister brokers", a.brokerListCommand(), a.brokerDescribeCommand(), a.brokerUnregisterCommand()),
		a.group("feature", "Show and change the finalized levels of features", a.featureDescribeCommand(), a.featureUpgradeCommand(), a.featureDowngradeCommand()),
		a.group("quorum", "Show and change the quorum of controllers", a.quorumStatusCommand(), a.quorumAddCommand(), a.quorumRemoveCommand(), a.quorumTransferCommand(), a.quorumRecoverCommand()),
		a.group("metadata", "Show the metadata of the cluster, its log and its history", a.metadataDumpCommand(), a.metadataLogCommand(), a.metadataHistoryCommand(),
			a.metadataWatchCommand()),
		a.group("cert", "Create, show and revoke certificates", a.certCreateCommand(), a.certInspectCommand(), a.certRevokeCommand()),
		a.group("import", "Continue from the data of another system", a.importKafkaCommand()),
		a.group("export", "Hand the data over to another system", a.exportKafkaCommand()),
		a.faultCommand(), a.chaosCommand(),
		a.group("check", "Check whether an operation is safe", a.checkStopCommand()),
	)
	return root
}

// runE returns the RunE function of a command. That function checks the global flags and then runs f. Errors of f are
// failures of the command, not usage errors.
func (a *app) runE(f func(ctx context.Context, c *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		if !slices.Contains([]string{"text", "wide", "json"}, a.output) {
			return fmt.Errorf("--output is %q; use text, wide or json", a.output)
		}
		if a.timeout <= 0 {
			return fmt.Errorf("--timeout is %v; it must be more than 0", a.timeout)
		}
		a.parsed = true
		return f(c.Context(), c, args)
	}
}

// runTimed is runE for commands that send requests to a cluster. Each run of f is limited to --timeout. With --watch, f
// runs repeatedly.
func (a *app) runTimed(f func(ctx context.Context, c *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	once := func(ctx context.Context, c *cobra.Command, args []string) error {
		ctx, cancel := context.WithTimeoutCause(ctx, a.timeout, timeoutError{})
		defer cancel()
		return f(ctx, c, args)
	}
	return a.runE(func(ctx context.Context, c *cobra.Command, args []string) error {
		if a.watch {
			return a.repeat(ctx, c, func() error { return once(ctx, c, args) })
		}
		return once(ctx, c, args)
	})
}

// json reports whether the output format is JSON (-o json).
func (a *app) json() bool { return a.output == "json" }

// wide reports whether tables include the additional columns of -o wide.
func (a *app) wide() bool { return a.output == "wide" }
