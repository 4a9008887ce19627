package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
)

func (a *app) statusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show whether the cluster is healthy",
		Long: "Show whether the cluster is healthy, and for each problem a command that shows more.\n" +
			"Exit code 0: healthy. 1: something needs attention. 3: no controller answers.",
		Example: "  quorate status\n  quorate status --watch\n  quorate status -o json | jq .attention",
		Args:    cobra.NoArgs,
	}
	a.registerWatch(c)
	c.RunE = a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.status(ctx) })
	return c
}

func (a *app) status(ctx context.Context) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	answers := c.Statuses(ctx)
	quorum, ok := inspect.NewQuorum(answers)
	if !ok {
		return noStatus(answers)
	}
	s, err := inspect.ReadStatus(ctx, c, quorum, answers)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(s.Lost, func(p inspect.LostPartition) bool { return p.Pool == "" }) {
		a.addGroupsBeyondLosses(ctx, s)
	}
	if a.json() {
		a.print(statusJSON(s))
	} else {
		a.printStatus(s)
	}
	if len(s.Attention) > 0 {
		return shown{exitRefused}
	}
	return nil
}

// addGroupsBeyondLosses adds the groups that have read lost records. Only the brokers have the offsets of groups.
func (a *app) addGroupsBeyondLosses(ctx context.Context, s *inspect.Status) {
	ctx, cancel := context.WithTimeout(ctx, inspect.BrokerTimeout)
	defer cancel()
	if err := a.kafkaAdmin(ctx, s.AddGroupsBeyondLosses); err != nil {
		s.Attention = append(s.Attention, inspect.Problem{
			Problem: "groups may have committed offsets of lost records, but could not be read: " + explainKafka(err).message, Command: "quorate group list",
		})
	}
}

func (a *app) printStatus(s *inspect.Status) {
	voters, answering, lag := s.Voters()
	active := "none active"
	if s.Quorum.Active >= 0 {
		active = fmt.Sprintf("%d active", s.Quorum.Active)
	}
	disk := noValue
	if d, ok := s.Fullest(); ok {
		disk = fmt.Sprintf("%s free of %s on node %d, the fullest", inspect.Size(d.Free), inspect.Size(d.Size), d.Node)
	}
	p := s.Partitions
	details := [][2]string{
		{"Cluster", s.Quorum.ClusterID},
		{"Controllers", fmt.Sprintf("%d of %d answer, %s, largest lag %d records", answering, voters, active, lag)},
		{"Brokers", fmt.Sprintf("%d of %d in service", len(s.Brokers)-len(s.Fenced()), len(s.Brokers))},
		{"Partitions", fmt.Sprintf("%d, %d without leader, %d under-replicated, %d moving", p.Total, p.Leaderless, p.UnderReplicated, p.Moving)},
		{"Disk", disk},
	}
	for _, p := range s.Pools() {
		details = append(details, [2]string{"Pool " + poolText(p.Name), fmt.Sprintf("%d of %d brokers in service, leading %s", p.Registered-len(p.Fenced), p.Registered, withNoun(p.Leaders, "partition"))})
	}
	if text := s.InsecureText(); text != "" {
		details = append(details, [2]string{"Insecure", a.alert(text + ": other machines need no authentication")})
	}
	for _, repair := range s.Quorum.Repairs {
		details = append(details, [2]string{"Repaired", repair})
	}
	a.printDetails(details)
	a.printf("")
	if len(s.Attention) == 0 {
		a.printf("healthy")
		return
	}
	t := a.newTable([]string{"NEEDS ATTENTION", "SEE"})
	for _, n := range s.Attention {
		t.row(a.alert(n.Problem), n.Command)
	}
	t.print()
}

func statusJSON(s *inspect.Status) object {
	voters, answering, lag := s.Voters()
	disks, needs, insecure := list{}, list{}, list{}
	for _, e := range s.Insecure {
		insecure = append(insecure, object{{"node", e.Node}, {"listeners", e.Listeners}})
	}
	for _, d := range s.Disks {
		disks = append(disks, object{{"node", d.Node}, {"sizeBytes", d.Size}, {"freeBytes", d.Free}})
	}
	for _, n := range s.Attention {
		needs = append(needs, object{{"problem", n.Problem}, {"command", n.Command}})
	}
	p := s.Partitions
	return object{
		{"metadataOffset", s.Quorum.Offset}, {"clusterId", s.Quorum.ClusterID}, {"healthy", len(s.Attention) == 0},
		{"controllers", object{{"active", s.Quorum.Active}, {"voters", voters}, {"answering", answering}, {"lagRecords", lag}}},
		{"brokers", object{{"registered", len(s.Brokers)}, {"fenced", s.Fenced()}}},
		{"partitions", object{{"total", p.Total}, {"leaderless", p.Leaderless}, {"underReplicated", p.UnderReplicated}, {"moving", p.Moving}}},
		{"disks", disks}, {"attention", needs}, {"insecure", insecure}, {"pools", poolsJSON(s.Pools())},
	}
}
