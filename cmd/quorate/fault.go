package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/chaos"
)

// Parts of the help texts of the commands that inject faults.
const (
	faultNodes = "NODE is the id of a node, active (the active controller), leader:TOPIC-PARTITION, follower:TOPIC-PARTITION,\n" +
		"coordinator:GROUP or transaction:ID (its coordinator). The cluster must run on this machine with quorate dev --faults."
	faultFiles = "PATTERN selects files in the data directory by their names. Of each partition, only the newest segment is damaged. The\n" +
		"log of the node lists the changes. If the node refuses to start, replace its data with quorate fault wipe."
	faultPeers = "PEER is named in the same way, or it is clients (all Kafka clients). Without it, the command affects the connections\n" +
		"to all other nodes and to clients."
)

// faultKind describes the command for one kind of fault.
type faultKind struct {
	kind        chaos.Kind
	verb, short string
	link        bool // the fault concerns connections, so the command takes a peer
	timed       bool // the command takes a duration
	files       bool // the command takes a pattern of file names
}

var faultKinds = []faultKind{
	{kind: chaos.Kill, verb: "killed", short: "Kill a node, as kill -9 does"},
	{kind: chaos.Pause, verb: "paused", short: "Pause a node; its connections stay open"},
	{kind: chaos.Resume, verb: "resumed", short: "Continue a paused node"},
	{kind: chaos.Restart, verb: "restarted", short: "Start a node again; a running node is killed first"},
	{kind: chaos.Wipe, verb: "wiped", short: "Kill a node, delete its data, and start it with an empty directory"},
	{kind: chaos.CutTail, verb: "truncated files of", short: "Kill a node, remove the ends of its files, and start it again", files: true},
	{kind: chaos.FlipByte, verb: "damaged files of", short: "Kill a node, change one byte in each of its files, and start it again", files: true},
	{kind: chaos.Cut, verb: "stopped data", short: "Stop the delivery of data between two nodes; connections stay open", link: true},
	{kind: chaos.Delay, verb: "delayed data", short: "Delay all data between two nodes", link: true, timed: true},
	{kind: chaos.Drop, verb: "dropped connections", short: "Close connections between two nodes again and again, in the middle of messages", link: true},
	{kind: chaos.SlowDisk, verb: "slowed the disk of", short: "Delay each write and sync of a node", timed: true},
	{kind: chaos.FullDisk, verb: "filled the disk of", short: "Make each write of a node fail, because no space is left"},
}

func (a *app) faultCommand() *cobra.Command {
	commands := []*cobra.Command{a.faultHealCommand(), a.faultListCommand(), a.faultPowerOffCommand(), a.faultCorruptCommand()}
	for _, k := range faultKinds {
		commands = append(commands, a.faultInjectCommand(k))
	}
	return a.group("fault", "Kill, pause, disconnect and damage nodes of a cluster that runs with quorate dev --faults", commands...)
}

// faultFlags are the flags of commands that inject faults.
type faultFlags struct {
	limit  time.Duration
	dryRun bool
}

// register adds the flags to c. lasts is set if the fault lasts until it is ended.
func (f *faultFlags) register(c *cobra.Command, lasts bool) {
	registerDryRun(c, &f.dryRun)
	if lasts {
		c.Flags().DurationVar(&f.limit, "for", 0, "end the fault after this time, for example 5s")
	}
}

func (f *faultFlags) check(c *cobra.Command) error {
	if c.Flags().Changed("for") && f.limit <= 0 {
		return fmt.Errorf("--for is %v; it must be more than 0", f.limit)
	}
	return nil
}

// faultInjectCommand returns the command that injects a fault of this kind.
func (a *app) faultInjectCommand(k faultKind) *cobra.Command {
	var flags faultFlags
	oneWay := false
	takes, least, most := " NODE", 1, 1
	examples, long := []string{"2", "leader:orders-0"}, k.short+".\n\n"+faultNodes
	if k.link {
		takes, most = takes+" [PEER]", most+1
		examples, long = []string{"2 3", "active", "leader:orders-0 clients"}, long+"\n\n"+faultPeers
	}
	value := "" // the last argument in the examples
	if k.files {
		takes, least, most, value = takes+" PATTERN", least+1, most+1, " '*.log'"
		long += "\n\n" + faultFiles
	}
	if k.timed {
		takes, least, most, value = takes+" DURATION", least+1, most+1, " 100ms"
	}
	for i, names := range examples {
		examples[i] = "  quorate fault " + string(k.kind) + " " + names + value
	}
	c := &cobra.Command{Use: string(k.kind) + takes, Short: k.short, Long: long, Args: cobra.RangeArgs(least, most), Example: strings.Join(examples, "\n")}
	_, lasts := chaos.Fault{Kind: k.kind}.Undo()
	flags.register(c, lasts)
	if k.link {
		c.Flags().BoolVar(&oneWay, "one-way", false, "only for data from NODE to PEER")
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := flags.check(c); err != nil {
			return err
		}
		f, names := chaos.Fault{Kind: k.kind, OneWay: oneWay}, args
		if k.timed {
			var err error
			last := args[len(args)-1]
			if f.Delay, err = time.ParseDuration(last); err != nil || f.Delay <= 0 {
				return fmt.Errorf("DURATION is %q; it must be %s", last, kindOf("duration"))
			}
			names = args[:len(args)-1]
		}
		if k.files {
			f.Files, names = args[1], args[:1]
		}
		if f.Node = names[0]; len(names) > 1 {
			f.Peer = names[1]
		}
		return a.inject(c, args, flags, k.verb, f)
	}
	return c
}

// diskPeer is the argument of quorate fault heal that selects the disk of a node instead of a connection.
const diskPeer = "disk"

func (a *app) faultHealCommand() *cobra.Command {
	var flags faultFlags
	c := &cobra.Command{
		Use: "heal [NODE [PEER]]", Short: "End faults",
		Long: "End faults. Without an argument, all faults end, and nodes that have ended start again. With NODE, this applies to\n" +
			"one node: its connections, its disk and its process. With PEER, only the faults of the connections between the two end,\n" +
			"or, if PEER is disk, only those of the disk.",
		Example: "  quorate fault heal\n  quorate fault heal 2\n  quorate fault heal 2 3\n  quorate fault heal 2 disk",
		Args:    cobra.MaximumNArgs(2),
	}
	flags.register(c, false)
	c.RunE = func(c *cobra.Command, args []string) error {
		f := chaos.Fault{Kind: chaos.Heal}
		switch {
		case len(args) == 0:
			return a.inject(c, args, flags, "ended all faults", f)
		case len(args) == 1:
			f.Node = args[0]
			return a.inject(c, args, flags, "ended the faults of", f)
		case args[1] == diskPeer:
			f.Node = args[0]
			return a.inject(c, args, flags, "ended the faults of the disk of", f)
		}
		f.Node, f.Peer = args[0], args[1]
		return a.inject(c, args, flags, "ended the faults", f)
	}
	return c
}

// healLinksAndProcess ends the faults of a node's connections. It also resumes or starts the node if necessary.
func healLinksAndProcess(ctx context.Context, faults *dev.Faults, id string) error {
	if err := faults.Inject(ctx, chaos.Fault{Kind: chaos.Heal, Node: id, Peer: chaos.Everyone}); err != nil {
		return err
	}
	nodes, err := faults.Nodes(ctx)
	for _, n := range nodes {
		switch {
		case strconv.Itoa(n.ID) != id:
		case n.State == chaos.Paused:
			return faults.Inject(ctx, chaos.Fault{Kind: chaos.Resume, Node: id})
		case n.State == chaos.Ended:
			return faults.Inject(ctx, chaos.Fault{Kind: chaos.Restart, Node: id})
		}
	}
	return err
}

// inject injects a fault into the cluster that the flags select, and prints the result.
func (a *app) inject(c *cobra.Command, args []string, flags faultFlags, verb string, f chaos.Fault) error {
	return a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error {
		faults, err := a.connectFaults()
		if err != nil {
			return err
		}
		result, err := faults.Request(ctx, dev.FaultRequest{Fault: f, For: flags.limit, DryRun: flags.dryRun})
		if wholeNode := f.Kind == chaos.Heal && len(args) == 1; wholeNode && err == nil && !flags.dryRun {
			err = healLinksAndProcess(ctx, faults, result.Fault.Node) // by its id, because the role may have moved
		}
		if err != nil {
			return explainFault(err)
		}
		undo := ""
		if result.Undo != nil && !flags.dryRun {
			undo = a.faultCommandLine(*result.Undo)
		}
		if a.json() {
			o := object{{"fault", faultJSON(result.Fault)}, {"pid", result.Pid}}
			if p := result.Place; p != nil {
				o = append(o, field{"file", p.File}, field{"byte", p.Byte})
			}
			if undo != "" {
				o = append(o, field{"undo", faultJSON(*result.Undo)}, field{"undoCommand", undo})
			}
			a.print(o)
			return nil
		}
		if flags.dryRun {
			verb = "would have " + verb
		}
		a.printf("%s", verb+faultText(f, result))
		switch {
		case undo != "" && flags.limit > 0:
			a.printf("ends after %v; to end it earlier: %s", flags.limit, undo)
		case undo != "":
			a.printf("undo: %s", undo)
		}
		return nil
	})(c, args)
}

// faultText returns the text after the verb. asked is the fault as the user has named it.
func faultText(asked chaos.Fault, result dev.FaultResult) string {
	f := result.Fault
	if f.Node == "" {
		return ""
	}
	text := " " + nodeText(asked.Node, f.Node)
	if result.Pid != 0 {
		text += fmt.Sprintf(", pid %d", result.Pid)
	}
	if f.Peer != "" {
		format := " between%s and %s"
		if f.OneWay {
			format = " from%s to %s"
		}
		text = fmt.Sprintf(format, text, nodeText(asked.Peer, f.Peer))
	}
	if f.Delay > 0 {
		text += fmt.Sprintf(" by %v", f.Delay)
	}
	if result.Place != nil {
		text += damageText(f.Damage, *result.Place)
	}
	return text
}

// nodeText describes the node or the clients with this id. asked is the name that the user has given.
func nodeText(asked, id string) string {
	switch {
	case id == chaos.Everyone:
		return "all others"
	case id == chaos.Clients:
		return "its clients"
	case strings.Contains(id, ","):
		return "nodes " + id
	case asked == id || asked == chaos.Everyone:
		return "node " + id
	}
	return fmt.Sprintf("node %s (%s)", id, asked)
}

// connectFaults returns the connection to the supervisor of the cluster that the flags select.
func (a *app) connectFaults() (*dev.Faults, error) {
	controllers, err := a.addresses()
	if err != nil {
		return nil, err
	}
	faults, err := dev.Connect(a.env, controllers)
	if err != nil {
		return nil, explainFault(err)
	}
	return faults, nil
}

// explainFault converts an error of the supervisor into the failure that the program prints.
func explainFault(err error) error {
	var refused *dev.FaultError
	if errors.As(err, &refused) {
		return &failure{code: refused.Code, message: refused.Message, exit: exitRefused}
	}
	return err
}

// faultCommandLine returns the command that injects a fault into the same cluster.
func (a *app) faultCommandLine(f chaos.Fault) string {
	line := "quorate fault " + string(f.Kind)
	if f.Node != "" {
		line += " " + f.Node
	}
	switch {
	case f.Kind == chaos.Heal && f.Node != "" && f.Peer == "":
		line += " " + diskPeer
	case f.Peer != "" && f.Peer != chaos.Everyone:
		line += " " + f.Peer
	}
	switch {
	case a.clusterDir != "":
		line += " --cluster " + a.clusterDir
	case len(a.controllers) > 0:
		line += " --controllers " + strings.Join(a.controllers, ",")
	}
	return line
}

func faultJSON(f chaos.Fault) object {
	o := object{{"kind", string(f.Kind)}}
	for _, part := range []field{{"node", f.Node}, {"peer", f.Peer}, {"files", f.Files}, {"partition", f.Partition}, {"damage", string(f.Damage)}} {
		if part.value != "" {
			o = append(o, part)
		}
	}
	if f.Kind == chaos.Corrupt {
		o = append(o, field{"offset", f.Offset})
	}
	if f.OneWay {
		o = append(o, field{"oneWay", true})
	}
	if f.Delay > 0 {
		o = append(o, field{"delayMs", f.Delay.Milliseconds()})
	}
	return o
}

func (a *app) faultListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "Show the nodes and the faults that are in effect", Args: cobra.NoArgs}
	a.registerWatch(c)
	c.RunE = a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error {
		faults, err := a.connectFaults()
		if err != nil {
			return err
		}
		state, err := faults.State(ctx)
		if err != nil {
			return explainFault(err)
		}
		if a.json() {
			a.printFaultsJSON(state)
			return nil
		}
		t := a.newTable([]string{"NODE", "ROLE", "STATE"})
		for _, n := range state.Nodes {
			t.row(strconv.Itoa(n.ID), rolesOfNode(n), string(n.State))
		}
		t.print()
		t = a.newTable([]string{"FAULT", "UNDO"})
		for _, f := range state.Faults {
			undo, _ := f.Undo()
			t.row(faultSummary(f), a.faultCommandLine(undo))
		}
		t.print()
		return nil
	})
	return c
}

// faultSummary returns the arguments of the command that injects a fault.
func faultSummary(f chaos.Fault) string {
	text := string(f.Kind) + " " + f.Node
	if f.Peer != "" && f.Peer != chaos.Everyone {
		text += " " + f.Peer
	}
	if f.Delay > 0 {
		text += " " + f.Delay.String()
	}
	if f.OneWay {
		text += " --one-way"
	}
	return text
}

func rolesOfNode(n chaos.Node) string {
	switch {
	case n.Controller && n.Broker:
		return "controller,broker"
	case n.Controller:
		return "controller"
	}
	return "broker"
}

func (a *app) printFaultsJSON(state dev.FaultState) {
	nodes, active := list{}, list{}
	for _, n := range state.Nodes {
		nodes = append(nodes, object{{"id", n.ID}, {"controller", n.Controller}, {"broker", n.Broker}, {"state", string(n.State)}})
	}
	for _, f := range state.Faults {
		active = append(active, faultJSON(f))
	}
	a.print(object{{"nodes", nodes}, {"faults", active}})
}
