package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/migrate"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// placesMax is the number of places that the text output lists for one item, without -o wide.
const placesMax = 5

const moveSteps = "Stop all nodes, and run the command on each host, as the owner of its data directory. With several controllers, first run it\n" +
	"with --save DIR on each of them, which changes nothing. Then copy all these files to each host, and run it with --from DIR.\n\n" +
	"--dry-run lists what would be taken, and each setting or feature that cannot be honoured. Such an item stops the command,\n" +
	"unless --discard names it. Nothing changes before all checks have passed. If the command is interrupted, run it again."

func (a *app) importKafkaCommand() *cobra.Command {
	var o migrate.Options
	var brokers string
	c := a.moveCommand(&o, "import", migrate.Import, func() error {
		if o.KafkaBrokers = brokers == "kafka"; !o.KafkaBrokers && brokers != "quorate" {
			return fmt.Errorf("--brokers is %q; use quorate or kafka", brokers)
		}
		return nil
	})
	c.Short = "Continue from the data directory of a stopped node of Apache Kafka"
	c.Long = c.Short + " (KRaft, 3.9 to 4.4). Ids, epochs, offsets, groups,\ntransactions, users, ACLs and quotas stay, and no segment is copied. " +
		"Kafka cannot start on the directory afterwards.\n\n" + moveSteps
	c.Flags().StringVar(&brokers, "brokers", "quorate", "the brokers that run afterwards: quorate or kafka")
	return c
}

func (a *app) exportKafkaCommand() *cobra.Command {
	var o migrate.Options
	var release string
	c := a.moveCommand(&o, "export", migrate.Export, func() (err error) {
		if release != "" {
			if o.Level, err = image.KafkaRelease(release); err != nil {
				return fmt.Errorf("--release-version: %w", err)
			}
		}
		return nil
	})
	c.Short = "Let Apache Kafka continue from the data directory of a stopped node"
	c.Long = c.Short + ". Ids, epochs, offsets, groups, transactions,\nusers, ACLs and quotas stay, and no segment is copied. " +
		"Quorate cannot start on the directory afterwards.\n\n" + moveSteps
	c.Flags().StringVar(&release, "release-version", "", "the release of Kafka, for example 4.4 (default the one that the cluster has, or 4.0)")
	return c
}

// moveCommand returns a command that calls move. parse completes the options with the flags that the caller adds.
func (a *app) moveCommand(o *migrate.Options, verb string, move func(*env.Env, migrate.Options) (*migrate.Report, error), parse func() error) *cobra.Command {
	line := "  quorate " + verb + " kafka --config server.properties"
	c := &cobra.Command{
		Use: "kafka --config FILE", Args: cobra.NoArgs,
		Example: line + " --dry-run\n" + line + " --save /tmp/move\n" + line + " --from /tmp/move",
	}
	fl := c.Flags()
	fl.StringVar(&o.Sources.File, "config", "", "the node's properties file")
	fl.StringArrayVar(&o.Sources.Set, "set", nil, "key=value, overrides the file and the environment; may be repeated")
	fl.BoolVar(&o.DryRun, "dry-run", false, "check and list, but change nothing")
	fl.StringSliceVar(&o.Discard, "discard", nil, "name of an item that cannot be honoured and may be lost; may be repeated")
	fl.StringVar(&o.Save, "save", "", "directory in which a controller saves its metadata for the other nodes")
	fl.StringVar(&o.From, "from", "", "directory with the files that all controllers have saved")
	fl.Int32SliceVar(&o.Without, "without", nil, "id of a controller whose log is lost; give it on all nodes; may be repeated")
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case o.Sources.File == "":
			return errors.New("--config is required")
		case o.Save != "" && o.From != "":
			return errors.New("use --save first, and --from in a second run")
		}
		if err := parse(); err != nil {
			return err
		}
		return a.runE(func(context.Context, *cobra.Command, []string) error {
			env.CreatePrivately()
			o.Sources.Environ, o.Progress = a.environ, a.stepProgress()
			r, err := move(a.env, *o)
			if r == nil {
				return err
			}
			return a.finishMove(r, o, verb, err)
		})(c, args)
	}
	return c
}

// stepProgress returns a function that shows the progress of steps on stderr. A terminal gets one line for each step,
// which changes. Other outputs get a line at the start, at the end, and at most one each second.
func (a *app) stepProgress() migrate.Progress {
	var last string
	var shown, shownAt int64
	return func(step string, done, total int64) {
		percent, now := 100*done/max(total, 1), a.env.Now().UnixMilli()
		if step == last && (percent == shown || !a.terminal && percent < 100 && now-shownAt < 1000) {
			return
		}
		last, shown, shownAt = step, percent, now
		end := "\n"
		if a.terminal && percent < 100 {
			end = "\r"
		}
		fmt.Fprintf(a.stderr, "%s: %d %%%s", step, percent, end)
	}
}

// finishMove prints a report. stopped is the error about the items that were not discarded, or nil.
func (a *app) finishMove(r *migrate.Report, o *migrate.Options, verb string, stopped error) error {
	if !a.json() {
		a.printMove(r)
	}
	var failed *failure
	if stopped != nil {
		failed = refused(controllerpb.ErrorCode_ERROR_CODE_INVALID_CONFIG, "%v", stopped)
		a.printError(failed)
	} else if !a.json() {
		a.printf("%s", a.printable(moveResult(r, o, verb)))
	}
	return a.finishRead(moveJSON(r, o.DryRun), failed)
}

func (a *app) printMove(r *migrate.Report) {
	printf := func(format string, args ...any) { a.printf("%s", a.printable(fmt.Sprintf(format, args...))) }
	printf("node %d of cluster %s: %s, %d partition logs", r.Identity.NodeID, r.Identity.ClusterID, r.Dir, r.Logs)
	if m := r.Metadata; m != nil {
		var counts, features []string
		for _, c := range m.Counts() {
			counts = append(counts, fmt.Sprintf("%s=%d", c.Name, c.N))
		}
		for _, f := range moveFeatures(m) {
			features = append(features, fmt.Sprintf("%s=%d", f.key, f.value))
		}
		printf("metadata of controller %d: epoch=%d metadataOffset=%d chain=%v", m.Controller, m.Epoch, m.Image.Offset(), m.Image.Chain())
		printf("taken: %s nextProducerId=%d", strings.Join(counts, " "), m.Image.NextProducerID())
		printf("features: %s", strings.Join(features, " "))
		if len(m.Voters) > 0 {
			printf("voters: %s", image.FormatReplicas(ids(m.Voters)))
		}
	}
	for _, note := range r.Notes {
		printf("note: %s", note)
	}
	for _, item := range r.Items {
		state, places := "not honoured", item.Places
		if item.Discarded {
			state = "discarded"
		} else if item.Blocking {
			state = "refused"
		}
		if n := len(places); n > placesMax && !a.wide() {
			places = append(places[:placesMax:placesMax], fmt.Sprintf("and %d more, see -o wide", n-placesMax))
		}
		printf("%s: %s (%s): %s", state, item.Name, strings.Join(places, ", "), item.Why)
	}
	for _, dir := range r.Aside {
		printf("moved aside: %s to %s", dir.From, dir.To)
	}
}

func moveResult(r *migrate.Report, o *migrate.Options, verb string) string {
	next := "start the node with quorate server"
	if verb == "export" || r.StaysKafka {
		next = "start the node with Kafka"
	}
	switch {
	case r.Outcome == migrate.Checked:
		return "all checks have passed, and nothing was changed"
	case r.Outcome == migrate.Saved:
		return fmt.Sprintf("saved %s; next: copy the files of all controllers to each node, and run this command there with --from", r.File)
	case r.Outcome == migrate.Repeated && (o.DryRun || o.Save != ""):
		return fmt.Sprintf("the %s of this directory has passed its commit point; nothing was changed", verb)
	case r.Outcome == migrate.Repeated:
		return fmt.Sprintf("this directory was %sed before; next: %s", verb, next)
	}
	return fmt.Sprintf("%sed; next: %s", verb, next)
}

// moveFeatures returns the feature levels with Kafka's names.
func moveFeatures(m *migrate.Metadata) (levels object) {
	for name, level := range m.Image.Features() {
		if name, ok := image.FeatureToKafka(name); ok {
			levels = append(levels, field{name, level})
		}
	}
	return levels
}

func moveJSON(r *migrate.Report, dryRun bool) object {
	items, aside := list{}, list{}
	for _, dir := range r.Aside {
		aside = append(aside, object{{"from", dir.From}, {"to", dir.To}})
	}
	for _, item := range r.Items {
		items = append(items, object{{"name", item.Name}, {"places", item.Places}, {"reason", item.Why}, {"discardable", !item.Blocking}, {"discarded", item.Discarded}})
	}
	var metadata any
	if m := r.Metadata; m != nil {
		o := object{
			{"controller", int32(m.Controller)}, {"epoch", m.Epoch}, {"metadataOffset", int64(m.Image.Offset())}, {"chain", m.Image.Chain().String()},
			{"voters", m.Voters}, {"features", moveFeatures(m)}, {"nextProducerId", m.Image.NextProducerID()},
		}
		for _, c := range m.Counts() {
			o = append(o, field{c.Name, c.N})
		}
		metadata = o
	}
	return object{
		{"nodeId", int32(r.Identity.NodeID)}, {"clusterId", r.Identity.ClusterID}, {"dataDir", r.Dir}, {"outcome", string(r.Outcome)}, {"dryRun", dryRun},
		{"metadata", metadata}, {"partitionLogs", r.Logs}, {"items", items}, {"notes", r.Notes}, {"file", r.File}, {"movedAside", aside},
	}
}
