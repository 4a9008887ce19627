package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/node"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

type partitionElect struct {
	preferred, unclean, all, force bool
	candidate                      int32
	change                         changeFlags
	names                          []partitionName
}

func (a *app) partitionElectCommand() *cobra.Command {
	t := &partitionElect{}
	c := &cobra.Command{
		Use:   "elect (--preferred | --unclean) (TOPIC-PARTITION... | --all)",
		Short: "Elect preferred leaders, or leaders for partitions without one",
		Long: "Elect leaders. --preferred elects the first replica of each partition if it is in sync.\n" +
			"--unclean elects leaders for partitions that have none. If no in-sync replica can lead, it elects another one, and\n" +
			"acknowledged records may be lost. It asks the replicas for the ends of their logs, and selects the most complete log,\n" +
			"as the recovery after a power loss does. This also works for internal topics. The output shows the answers and the offset\n" +
			"from which records may be lost. If an unfenced replica does not answer, --candidate or --force is required.",
		Example: "  quorate partition elect --preferred --all\n  quorate partition elect --unclean orders-2 --candidate 3",
	}
	f := c.Flags()
	f.BoolVar(&t.preferred, "preferred", false, "elect the first replica of each partition")
	f.BoolVar(&t.unclean, "unclean", false, "elect leaders for partitions that have none, even replicas that are not in sync")
	f.BoolVar(&t.all, "all", false, "all partitions that need an election")
	f.Int32Var(&t.candidate, "candidate", noNode, "with --unclean and one partition: id of the new leader (default the broker with the most complete log)")
	f.Lookup("candidate").DefValue = "0" // the help text explains -1
	f.BoolVar(&t.force, "force", false, "with --unclean: continue although unfenced replicas do not answer")
	t.change.register(c, "")
	c.RunE = runRequest(a, t.request, func(ctx context.Context, request *controllerpb.ElectLeadersRequest) error {
		if t.unclean {
			return a.partitionElectUnclean(ctx, t)
		}
		return a.partitionElect(ctx, t, request)
	})
	return c
}

func (t *partitionElect) request(c *cobra.Command, args []string) (*controllerpb.ElectLeadersRequest, error) {
	if err := t.change.check(c); err != nil {
		return nil, err
	}
	named := c.Flags().Changed("candidate")
	switch {
	case t.preferred == t.unclean:
		return nil, errors.New("use either --preferred or --unclean")
	case t.all == (len(args) > 0):
		return nil, errors.New("use either TOPIC-PARTITION... or --all")
	case named && (!t.unclean || len(args) != 1):
		return nil, errors.New("--candidate requires --unclean and exactly one partition")
	case t.force && !t.unclean:
		return nil, errors.New("--force requires --unclean")
	case named && t.candidate < 0:
		return nil, fmt.Errorf("--candidate is %d; a broker id is 0 or more", t.candidate)
	}
	names, err := parsePartitions(args)
	if err != nil {
		return nil, err
	}
	t.names = names
	request := &controllerpb.ElectLeadersRequest{
		Type: controllerpb.ElectionType_ELECTION_TYPE_PREFERRED, AllPartitions: t.all, ValidateOnly: t.change.dryRun, RequestId: node.RandomUUID().String(),
	}
	for _, p := range names {
		request.Partitions = append(request.Partitions, &controllerpb.ElectablePartition{Topic: p.topic, Partition: p.partition})
	}
	return request, nil
}

// partitionElect elects the preferred replica of each partition as its leader.
func (a *app) partitionElect(ctx context.Context, t *partitionElect, request *controllerpb.ElectLeadersRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := controllerpb.NewOperatorApiClient(c).ElectLeaders(ctx, request)
	if err != nil {
		return err
	}
	done := changed{offset: resp.GetMetadataOffset(), records: resp.GetRecords(), verb: "elected", list: "partitions"}
	elected := false
	for _, r := range resp.GetResults() {
		p := partitionName{r.GetTopic(), r.GetPartition()}
		it := p.item(itemFailure(r.GetError()), fmt.Sprintf(" leader=%d", r.GetLeader()), object{{"leader", r.GetLeader()}, {"recordsMayBeLost", r.GetRecordsMayBeLost()}})
		elected = elected || it.failed == nil
		done.items = append(done.items, it)
	}
	return a.finishElection(done, t, a.waitForBrokers(ctx, c, &t.change, resp, elected))
}

// finishElection prints the elected leaders, or that no partition needed an election.
func (a *app) finishElection(done changed, t *partitionElect, waited error) error {
	if len(done.items) == 0 && t.all && waited == nil && !a.json() {
		a.printf("no partition needs an election, metadataOffset=%d", done.offset)
	}
	return a.finish(done, t.change.dryRun, waited)
}
