package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/recovery"
)

type recoverFlags struct {
	config      string
	set         []string
	offline     bool
	directories []string
	withoutOwn  bool
	force       bool
	confirm     bool
	change      changeFlags
}

func (a *app) quorumRecoverCommand() *cobra.Command {
	f := &recoverFlags{}
	c := &cobra.Command{
		Use:   "recover (--config FILE --offline | --confirm)",
		Short: "Recover the quorum from one controller after the permanent loss of the majority",
		Long: "Recover the quorum from one controller after the permanent loss of the majority.\n\n" +
			"With --offline: stop the node, then run the command with its configuration. The node becomes the only voter of a new\n" +
			"lineage of the metadata log. The lineage starts from the most complete log among the node's own directory and those\n" +
			"given with --directory, which may be copies of other controllers' directories. Later changes that only the other\n" +
			"controllers have are lost. The command is refused while a majority of the controllers answers, and, without --force, if\n" +
			"it is unknown whether the others are lost. The previous state is copied first. Afterwards, start the node and add\n" +
			"controllers.\n\n" +
			"With --confirm: after a recovery, brokers delete neither topics nor replicas that the metadata does not contain, until\n" +
			"an operator has checked the recovered metadata and confirms it.",
		Example: "  quorate quorum recover --config server.properties --offline --directory /mnt/c2/data\n  quorate quorum recover --confirm",
		Args:    cobra.NoArgs,
	}
	fl := c.Flags()
	fl.StringVar(&f.config, "config", "", "the node's properties file")
	fl.StringArrayVar(&f.set, "set", nil, "key=value, overrides the file and the environment; may be repeated")
	fl.BoolVar(&f.offline, "offline", false, "recover the configured node, which must be stopped")
	fl.StringArrayVar(&f.directories, "directory", nil, "data directory of another controller, or a copy of it; may be repeated")
	fl.BoolVar(&f.withoutOwn, "without-own", false, "ignore the node's own log, because it is damaged")
	fl.BoolVar(&f.force, "force", false, "continue although it is unknown whether the other controllers are lost")
	fl.BoolVar(&f.confirm, "confirm", false, "confirm the recovered metadata, so that brokers delete data again")
	f.change.register(c, "")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := f.check(c); err != nil {
			return err
		}
		if f.confirm {
			return a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.confirmLineage(ctx, f) })(c, args)
		}
		return a.runE(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.recoverOffline(ctx, f) })(c, args)
	}
	return c
}

func (f *recoverFlags) check(c *cobra.Command) error {
	switch {
	case f.offline == f.confirm:
		return errors.New("use either --offline or --confirm")
	case f.offline && f.config == "":
		return errors.New("--offline requires --config")
	case f.offline && (c.Flags().Changed("wait") || f.change.noWait):
		return errors.New("--wait and --no-wait require --confirm, because an offline recovery changes only this node")
	case f.confirm && (f.config != "" || f.force || f.withoutOwn || len(f.directories)+len(f.set) > 0):
		return errors.New("--config, --set, --directory, --without-own and --force require --offline")
	case f.withoutOwn && len(f.directories) == 0:
		return errors.New("--without-own requires --directory")
	}
	return f.change.check(c)
}

func (a *app) recoverOffline(ctx context.Context, f *recoverFlags) error {
	cfg, err := a.load(node.Sources{File: f.config, Set: f.set})
	if err != nil {
		return err
	}
	env.CreatePrivately()
	r, err := node.Recover(ctx, a.env, node.RecoverOptions{Config: cfg, Directories: f.directories, WithoutOwn: f.withoutOwn, Force: f.force, DryRun: f.change.dryRun})
	var no *recovery.RefusedError
	switch {
	case errors.As(err, &no):
		return refused(controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, "%v", no)
	case err != nil:
		return err
	}
	if a.json() {
		a.print(recoverJSON(&r, f.change.dryRun))
		return nil
	}
	a.printRecovery(&r, f.change.dryRun)
	return nil
}

// printRecovery prints what an offline recovery has done, or would do in a dry run, and which changes may be lost.
func (a *app) printRecovery(r *node.RecoverResult, dryRun bool) {
	verb := "recovered"
	switch {
	case dryRun:
		verb = "would have recovered"
	case r.Repeated:
		verb = "had recovered"
	}
	a.printf("%s controller %d as the only voter of lineage %d, metadataOffset=%d", verb, r.Identity.NodeID, r.Lineage.Number, r.MetadataOffset)
	if p := r.Plan; p != nil {
		a.printf("most complete log: %s raftTerm=%d raftIndex=%d metadataOffset=%d chain=%v", p.Furthest.Path, p.Furthest.LastTerm, p.Furthest.LastIndex,
			p.Before.State.Offset, p.Before.State.Chain)
		a.printf("raised: next metadata offset %d, raft term %d, leader epochs, partition epochs and producer ids", p.Before.State.Offset+1+fsm.RecordsSkipped, p.Term)
		for _, s := range p.Sources {
			for _, d := range s.Damaged {
				a.printf("damaged: %s: %s", s.Path, plain(d.Err.Error()))
			}
		}
		for _, m := range p.Members {
			if m.ID.NodeID != int32(r.Identity.NodeID) || m.ID.DirectoryID != r.Identity.DirectoryID.String() {
				a.printf("excluded: controller %s at %s, %s", m.ID, m.Address, m.Found)
			}
		}
		if p.IsComplete() {
			a.printf("nothing is lost: the directories of a majority of the controllers were given, so that log contains all committed changes, unless a directory is an older copy")
		} else {
			a.printf("may be lost: changes that the excluded controllers committed after raft index %d (metadata offset %d), such as topics, configs and elected leaders; "+
				"records that were acknowledged in a lost leader epoch may be truncated", p.Furthest.LastIndex, p.Before.State.Offset)
		}
		if n := p.Uncertain(); n > 0 {
			a.printf("now committed: the last %d records of that log, metadata offsets %d to %d, which may not have been committed before", n, p.Certain.Offset+1, p.Before.State.Offset)
		}
		if r.Copy != "" {
			a.printf("the previous state was copied to %s", r.Copy)
		}
		if dryRun {
			a.printf("%s", record.String(r.Lineage.Record()))
			return
		}
	}
	a.printf("next: start the node, and the brokers that ended because of the new lineage; check `quorate topic list` and `quorate broker list`; add controllers with `quorate quorum add`; " +
		"then run `quorate quorum recover --confirm`, because brokers delete nothing before. Format excluded controllers again before you add them")
}

func recoverJSON(r *node.RecoverResult, dryRun bool) object {
	o := object{
		{"nodeId", int32(r.Identity.NodeID)}, {"directoryId", r.Identity.DirectoryID.String()}, {"lineage", int32(r.Lineage.Number)},
		{"metadataOffset", int64(r.MetadataOffset)}, {"repeated", r.Repeated}, {"dryRun", dryRun},
	}
	p := r.Plan
	if p == nil {
		return o
	}
	members, damaged := list{}, list{}
	for _, s := range p.Sources {
		for _, d := range s.Damaged {
			damaged = append(damaged, object{{"directory", s.Path}, {"raftTerm", d.Term}, {"raftIndex", d.Index}, {"error", withoutPackages(d.Err.Error())}})
		}
	}
	for _, m := range p.Members {
		members = append(members, object{{"id", m.ID.NodeID}, {"directoryId", m.ID.DirectoryID}, {"address", m.Address}, {"found", string(m.Found)}})
	}
	return append(o,
		field{"furthest", object{{"directory", p.Furthest.Path}, {"raftTerm", p.Furthest.LastTerm}, {"raftIndex", p.Furthest.LastIndex},
			{"metadataOffset", int64(p.Before.State.Offset)}, {"chain", p.Before.State.Chain.String()}}},
		field{"raftTerm", p.Term}, field{"certainOffset", int64(p.Certain.Offset)}, field{"uncertainRecords", p.Uncertain()},
		field{"members", members}, field{"copy", r.Copy}, field{"damagedSnapshots", damaged}, field{"complete", p.IsComplete()})
}

func (a *app) confirmLineage(ctx context.Context, f *recoverFlags) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := controllerpb.NewOperatorApiClient(c).ConfirmLineage(ctx, &controllerpb.ConfirmLineageRequest{
		ValidateOnly: f.change.dryRun, RequestId: node.RandomUUID().String(),
	})
	if err != nil {
		return err
	}
	return a.finish(confirmed(resp), f.change.dryRun, a.awaitConfirmed(ctx, c, f, resp))
}

func confirmed(resp *controllerpb.ConfirmLineageResponse) changed {
	name := fmt.Sprintf("lineage %d", resp.GetNumber())
	return changed{
		offset: resp.GetMetadataOffset(), records: resp.GetRecords(), verb: "confirmed", list: "lineages",
		items: []item{{name: name, text: name, fields: object{{"number", resp.GetNumber()}}}},
	}
}

func (a *app) awaitConfirmed(ctx context.Context, c *client.Client, f *recoverFlags, resp *controllerpb.ConfirmLineageResponse) error {
	if !f.change.waits() {
		return nil
	}
	return a.newWaiter(c, resp.GetMetadataOffset()).brokers(ctx, resp.GetUnfencedBrokers(), nil)
}

// warnUnconfirmed prints a warning that the operator must still confirm an offline recovery. Each recovery begins a new
// lineage (history) of the metadata log, and lineage is its number.
func (a *app) warnUnconfirmed(lineage int32) {
	a.warn("%s", image.Lineage{Number: image.LineageNumber(lineage)}.Notice())
}
