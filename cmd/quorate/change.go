package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Values of --wait.
const (
	waitVisible = "visible"
	waitData    = "data"
)

// changeFlags are the flags of commands that change the cluster.
type changeFlags struct {
	wait   string
	noWait bool
	dryRun bool
	// data is set if the command supports --wait=data, which also waits until replicas are copied or deleted.
	data bool
}

// register adds the flags to c. The parameter data is a part of the help text. It describes when the command returns
// with --wait=data, for example "the moves are complete". If it is empty, the command does not support --wait=data.
func (f *changeFlags) register(c *cobra.Command, data string) {
	f.data = data != ""
	text := "return when every unfenced broker has applied the change"
	if f.data {
		text += "; --wait=data: when " + data
	}
	c.Flags().StringVar(&f.wait, "wait", waitVisible, text)
	c.Flags().Lookup("wait").NoOptDefVal = waitVisible
	c.Flags().BoolVar(&f.noWait, "no-wait", false, "return when the change is committed")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "change nothing; print the metadata records that would be written")
}

func (f *changeFlags) check(c *cobra.Command) error {
	switch {
	case f.noWait && c.Flags().Changed("wait"):
		return errors.New("--wait and --no-wait cannot be used together")
	case f.wait == waitData && !f.data:
		return errors.New("--wait=data: this command has no data to wait for")
	case f.wait != waitVisible && f.wait != waitData && !f.data:
		return fmt.Errorf("--wait is %q; this command supports --wait only without a value", f.wait)
	case f.wait != waitVisible && f.wait != waitData:
		return fmt.Errorf("--wait is %q; use --wait or --wait=data", f.wait)
	}
	return nil
}

// checkWaitValue returns an error for `--wait data` without an equals sign. The flag parser treats data as an argument
// of the command here, so `topic delete orders --wait data` would delete two topics.
func checkWaitValue(c *cobra.Command, args []string) error {
	if c.Flags().Lookup("wait") == nil {
		return nil
	}
	for i, arg := range args {
		if arg == "--" {
			break
		}
		if arg == "--wait" && i+1 < len(args) && (args[i+1] == waitData || args[i+1] == waitVisible) {
			return fmt.Errorf("%q after --wait is an argument of the command, not the value of --wait; write --wait=%s, or put --wait last", args[i+1], args[i+1])
		}
	}
	return nil
}

func (f *changeFlags) waits() bool { return !f.noWait && !f.dryRun }

func (f *changeFlags) waitsForData() bool { return f.wait == waitData }

// runRequest returns the RunE function of a command that changes the cluster. That function calls request to build the
// request from the arguments, and then send to send it. Errors of request are usage errors.
func runRequest[R any](a *app, request func(*cobra.Command, []string) (R, error), send func(context.Context, R) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		r, err := request(c, args)
		if err != nil {
			return err
		}
		return a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return send(ctx, r) })(c, args)
	}
}

// committed is the response to a request that changed the metadata. It has the metadata offset of the change, and the
// unfenced brokers, which must apply the change.
type committed interface {
	GetMetadataOffset() int64
	GetUnfencedBrokers() []int32
}

// waitForBrokers waits until the unfenced brokers have applied a change. It returns immediately if nothing changed, or
// if the flags disable waiting.
func (a *app) waitForBrokers(ctx context.Context, c *client.Client, change *changeFlags, resp committed, changed bool) error {
	if !changed || !change.waits() {
		return nil
	}
	return a.newWaiter(c, resp.GetMetadataOffset()).brokers(ctx, resp.GetUnfencedBrokers(), nil)
}

// item is the result of a change for one object, for example for one topic.
type item struct {
	name   string
	key    object // fields that identify the object in JSON if the change failed; nil means only its name
	text   string // text output after the verb
	fields object // JSON output if the change succeeded
	failed *failure
}

// changed is the result of a command that changes the cluster.
type changed struct {
	offset  int64
	items   []item
	records []*metadatapb.Record // records that a dry run would write
	verb    string
	list    string // JSON field with the items; topics if empty
	// outside is set for changes that are not stored in the metadata log. Their output has no metadata offset.
	outside bool
}

func (ch changed) anySucceeded() bool {
	return slices.ContainsFunc(ch.items, func(it item) bool { return it.failed == nil })
}

// resultFailure returns the failure of item i of a request, or nil if the item succeeded.
func resultFailure(results []*controllerpb.ItemResult, i int) *failure {
	if i >= len(results) {
		return explain(fmt.Errorf("the response has no result for item %d%s", i+1, outcomeText(true)))
	}
	return itemFailure(results[i].GetError())
}

// finish prints the result of each item. waited is the error from waiting for the brokers, or nil; finish prints it
// last. The returned error has the exit code of the first printed error.
func (a *app) finish(ch changed, dryRun bool, waited error) error {
	var first *failure
	verb := ch.verb
	if dryRun {
		verb = "would have " + verb
	}
	for _, it := range ch.items {
		if it.failed != nil {
			if len(ch.items) > 1 {
				it.failed.message = controllerpb.Echo(it.name) + ": " + it.failed.message
			}
			a.printError(it.failed)
			if first == nil {
				first = it.failed
			}
		} else if !a.json() {
			a.printf("%s %s", verb, it.text)
		}
	}
	if !a.json() {
		for _, r := range ch.records {
			a.printf("%s", record.String(r))
		}
	}
	if waited != nil {
		f := explain(waited)
		a.printError(f)
		if first == nil {
			first = f
		}
	}
	if a.json() {
		a.print(ch.json(dryRun, first))
	}
	if first != nil {
		return shown{first.exit}
	}
	return nil
}

func (ch changed) json(dryRun bool, first *failure) object {
	items := list{}
	for _, it := range ch.items {
		fields := it.fields
		if it.failed != nil {
			key := it.key
			if key == nil {
				key = object{{"name", it.name}}
			}
			fields = append(key, field{"error", it.failed.json()})
		}
		items = append(items, fields)
	}
	o := object{{"metadataOffset", ch.offset}, {cmp.Or(ch.list, "topics"), items}}
	if ch.outside {
		o = o[1:]
	} else if dryRun {
		records := list{}
		for _, r := range ch.records {
			records = append(records, record.String(r))
		}
		o = append(o, field{"records", records})
	}
	if first != nil {
		o = append(o, field{"error", first.json()})
	}
	return o
}
