package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/dev"
)

func (a *app) devCommand() *cobra.Command {
	o := dev.Options{Stdout: a.stdout, Stderr: a.stderr, Environ: a.environ}
	c := &cobra.Command{
		Use:   "dev [flags] [-- COMMAND ARGS...]",
		Short: "Run a cluster on this machine: 3 controllers and 3 brokers",
		Long: "Run a cluster on this machine. Each node is a separate process that listens on 127.0.0.1. The command runs in the\n" +
			"foreground; Ctrl-C stops all nodes in order. Without --dir, all data is removed at the end.\n\n" +
			"With a COMMAND, quorate dev runs it when the cluster is ready, stops the cluster when the command has ended, and exits\n" +
			"with its exit code. The command finds the cluster in KAFKA_BOOTSTRAP_SERVERS and QUORATE_CONTROLLERS.\n\n" +
			"With --listen, clients on other machines and in other containers can connect too. They need one port for each broker:\n" +
			"the first broker uses the given port, the second one the next port, and so on. The nodes still use 127.0.0.1.\n\n" +
			"With --secure, all listeners use TLS with the cluster's own CA, Kafka clients log in with SCRAM-SHA-512, and ACLs are\n" +
			"enforced. The user admin may do everything, and alice nothing. The cluster's directory contains their files for Java\n" +
			"(client.properties), librdkafka (librdkafka.properties) and the shell (client.env). A COMMAND gets the variables of admin.",
		Example: "  quorate dev\n  quorate dev --secure --dir ./secure\n  quorate dev --dir ./cluster --port-base 0 --set replica.lag.time.max.ms=3000\n  quorate dev --nodes 1 --port-base 0 -- pytest\n" +
			"  quorate dev --nodes 1 --listen 0.0.0.0 --advertise build.example:9092",
		Args: optionalCommand,
	}
	f := c.Flags()
	f.IntVar(&o.Controllers, "controllers", 0, "number of controllers (default 3, or the number in --dir)")
	f.IntVar(&o.Brokers, "brokers", -1, "number of brokers (default 3, or the number in --dir)")
	f.IntVar(&o.Nodes, "nodes", 0, "1: one process that is controller and broker, instead of --controllers and --brokers")
	f.StringVar(&o.Dir, "dir", "", "directory for the data of the cluster, which the next run continues")
	f.IntVar(&o.PortBase, "port-base", dev.PortBaseDefault, "first Kafka port; GRPC, RAFT and HTTP ports are 100, 200 and 300 above; 0 selects free ports")
	f.StringVar(&o.Listen, "listen", "", "address HOST[:PORT] for clients outside this machine; 0.0.0.0 means all interfaces")
	f.StringVar(&o.Advertise, "advertise", "", "address HOST:PORT at which these clients reach the first broker (default: the address in --listen)")
	f.StringArrayVar(&o.Set, "set", nil, "key=value for every node; may be repeated")
	f.BoolVar(&o.Secure, "secure", false, "use TLS, passwords and ACLs, and write configuration files for clients")
	f.StringVar(&o.ReleaseVersion, "release-version", "", releaseVersionUsage)
	f.BoolVar(&o.Restart, "restart", false, "restart nodes that end unexpectedly")
	f.BoolVar(&o.Faults, "faults", false, "accept the commands of quorate fault, which kill, pause and disconnect nodes")
	f.Lookup("brokers").DefValue = "0" // the help text explains -1; a zero is not printed
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := o.Validate(); err != nil {
			return err
		}
		if c.Flags().Changed("brokers") && o.Brokers < 0 {
			return fmt.Errorf("--brokers is %d; it must be 0 or more", o.Brokers)
		}
		if c.Flags().Changed("controllers") && o.Controllers == 0 {
			return fmt.Errorf("--controllers is 0; a cluster needs at least one")
		}
		o.Command = args
		o.PortsNamed = c.Flags().Changed("port-base")
		return a.runE(func(ctx context.Context, _ *cobra.Command, _ []string) error {
			ignoreBrokenPipe()
			ctx, stop := withHangup(ctx)
			defer stop()
			err := dev.Run(ctx, o)
			if code, ok := dev.ExitCode(err); ok {
				return shown{code}
			}
			return err
		})(c, args)
	}
	return c
}

// optionalCommand accepts either no arguments, or -- followed by a command that exists.
func optionalCommand(c *cobra.Command, args []string) error {
	if c.ArgsLenAtDash() != 0 {
		return cobra.NoArgs(c, args)
	}
	if len(args) == 0 {
		return errors.New("no command follows --; add one, or remove --")
	}
	_, err := dev.LookPath(args[0])
	return err
}
