package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) checkStopCommand() *cobra.Command {
	var r readFlags
	var margin int32
	c := &cobra.Command{
		Use:   "stop ID",
		Short: "Check whether a node can be stopped now",
		Long: "Check whether a node can be stopped now.\n" +
			"Exit code 0: yes. 1: no; the output lists the partitions that would have no leader or too few in-sync replicas, or whose\n" +
			"last good copy may be on the node, or the number of controllers that would remain. 3: unknown.\n" +
			"The check of a broker uses the metadata of the active controller. The check of a controller counts the voters that\n" +
			"answer and have caught up. A node with both roles must pass both checks.",
		Example: "  quorate check stop 2 && kill 4711\n  quorate check stop 1001 --margin 1",
		Args:    cobra.ExactArgs(1),
	}
	c.Flags().Int32Var(&margin, "margin", 0, "additional in-sync replicas above min.insync.replicas, or controllers above the majority, that must remain")
	a.registerRead(c, &r)
	c.RunE = func(c *cobra.Command, args []string) error {
		id, err := parseBroker(args[0])
		if err != nil {
			return errors.New(args[0] + " is not a node id")
		}
		if margin < 0 {
			return fmt.Errorf("--margin is %d; it must be 0 or more", margin)
		}
		return a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.checkStop(ctx, &r, id, margin) })(c, args)
	}
	return c
}

// stopResult is the result of `quorate check stop`: whether a node can be stopped without harm.
type stopResult struct {
	id     int32
	answer *controllerpb.CheckStopResponse
	// voter is set if the node is a voter of the quorum. In this case, left is the number of other voters that have caught up,
	// and needs is the number of voters that must remain after the stop.
	voter       bool
	left, needs int
	// behind contains the other voters that answer, but have not caught up.
	behind []int32
	// voteless is set if the node is a controller without a vote, because it is still joining or was removed.
	voteless bool
}

func (v *stopResult) yes() bool {
	return v.answer.GetHarmedPartitions() == 0 && (!v.voter || v.left >= v.needs)
}

func (a *app) checkStop(ctx context.Context, r *readFlags, id, margin int32) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	v := &stopResult{id: id}
	err = a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) (err error) {
		v.answer, err = reader.CheckStop(ctx, &controllerpb.CheckStopRequest{Options: r.options(), BrokerId: id, Margin: margin})
		return err
	})
	if err != nil {
		f := explain(err)
		return unavailable(controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER, "cannot check whether node %d can be stopped: %s", id, f.message)
	}
	answers, committed := caughtUpStatuses(ctx, c, id)
	v.countVoters(answers, committed, margin)
	if !v.voter && !v.voteless && !v.answer.GetRegistered() {
		f := refused(controllerpb.ErrorCode_ERROR_CODE_BROKER_ID_NOT_REGISTERED,
			"cannot check whether node %d can be stopped: it is neither a registered broker nor a controller of this quorum; quorate broker list and quorate quorum status show all nodes", id)
		f.exit = exitUnavailable
		return f
	}
	a.printStopResult(v)
	if !v.yes() {
		return shown{exitRefused}
	}
	return nil
}

// countVoters sets the fields voter, left, needs and voteless from the status responses of the controllers. margin is
// the value of --margin: the number of voters that must remain in addition to a majority. A voter counts only if it has
// applied the Raft index committed.
func (v *stopResult) countVoters(answers []client.Answer, committed int64, margin int32) {
	view, ok := inspect.NewQuorum(answers)
	if !ok {
		return
	}
	for _, r := range view.Removed {
		v.voteless = v.voteless || r.GetControllerId() == v.id
	}
	voters := 0
	for _, n := range view.Nodes {
		if !n.Voter {
			v.voteless = v.voteless || n.ID == v.id
			continue
		}
		voters++
		switch {
		case n.ID == v.id:
			v.voter = true
		case (n.State == "leader" || n.State == "follower") && n.Index >= committed:
			v.left++
		case n.State == "follower":
			v.behind = append(v.behind, n.ID)
		}
	}
	v.needs = voters/2 + 1 + int(margin)
}

func (a *app) printStopResult(v *stopResult) {
	if a.json() {
		harms := list{}
		for _, h := range v.answer.GetHarms() {
			harm := object{{"topic", h.GetTopic()}, {"partition", h.GetPartition()}, {"leaderless", h.GetLeaderless()}, {"inSync", h.GetInSync()}, {"wanted", h.GetWanted()}}
			if len(h.GetLastCopy()) > 0 {
				harm = append(harm, field{"lastCopy", rangesJSON(offsetsOf(h.GetLastCopy()))})
			}
			harms = append(harms, harm)
		}
		o := object{
			{"metadataOffset", v.answer.GetMetadataOffset()}, {"id", v.id}, {"mayStop", v.yes()}, {"harmedPartitions", v.answer.GetHarmedPartitions()}, {"partitions", harms},
		}
		if v.voter {
			o = append(o, field{"votersLeft", v.left}, field{"votersWanted", v.needs})
		}
		a.print(o)
		return
	}
	if v.yes() {
		a.printf("yes, node %d may be stopped", v.id)
	} else {
		a.printf("%s, node %d must not be stopped now", a.alert("no"), v.id)
	}
	switch {
	case v.voter:
		a.printf("  controllers that would answer: %d, needed: %d", v.left, v.needs)
		for _, id := range v.behind {
			a.printf("  controller %d answers, but has not caught up", id)
		}
	case v.voteless:
		a.printf("  it is a controller without a vote")
	}
	for _, h := range v.answer.GetHarms() {
		harm := fmt.Sprintf("in-sync replicas left: %d, needed: %d", h.GetInSync(), h.GetWanted())
		if h.GetLeaderless() {
			harm = "no leader would be left"
		} else if len(h.GetLastCopy()) > 0 {
			harm = fmt.Sprintf("the node may have the last good copy of offsets %v", offsetsOf(h.GetLastCopy()))
		}
		a.printf("  partition %s-%d: %s", h.GetTopic(), h.GetPartition(), harm)
	}
	if more := int(v.answer.GetHarmedPartitions()) - len(v.answer.GetHarms()); more > 0 {
		a.printf("  and %d more", more)
	}
}
