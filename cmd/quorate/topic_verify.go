package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/client"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// verifiedPerRequest is the largest number of partitions that brokers accept in one request.
const verifiedPerRequest = 1000

func (a *app) topicVerifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "verify [TOPIC...]",
		Short: "Check the files of topics now, and compare their replicas",
		Long: "Read all replicas of the topics from the disks, check them, and compare their committed records. Without a name, all\n" +
			"topics of the default pool are checked. The brokers repair the damage that they find. The check has no rate limit, so it\n" +
			"competes with clients for the disks. --timeout limits the time without an answer from a broker, not the whole check.\n" +
			"Exit code 0: all replicas are whole and equal. 1: damage or a difference was found. 3: a replica could not be checked.",
		Example: "  quorate topic verify orders\n  quorate topic verify -o json",
	}
	c.RunE = a.runE(func(ctx context.Context, _ *cobra.Command, args []string) error { return a.verify(ctx, args) })
	return c
}

func (a *app) verify(ctx context.Context, names []string) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	checks, brokers, err := a.planVerify(ctx, c, names)
	if err != nil {
		return err
	}
	byBroker, total := map[int32][]*replicaCheck{}, int64(0)
	for _, p := range checks {
		for _, r := range p.replicas {
			if r.unchecked == "" {
				byBroker[r.broker], total = append(byBroker[r.broker], r), total+r.bytes
			}
		}
	}
	bar := &progressBar{out: a.stderr, total: total, visible: a.terminal}
	var g errgroup.Group
	g.SetLimit(inspect.BrokersAtOnceMax)
	for _, b := range brokers {
		g.Go(func() error {
			for part := range slices.Chunk(byBroker[b.GetRegistration().GetBrokerId()], verifiedPerRequest) {
				a.verifyOn(ctx, c, grpcAddress(b.GetRegistration()), part, bar)
			}
			return nil
		})
	}
	_ = g.Wait() // errors are stored with the replicas
	bar.clear()
	return a.printVerified(checks, total)
}

// planVerify returns the partitions of the topics, each with the ranges of offsets in which its replicas are compared.
func (a *app) planVerify(ctx context.Context, c *client.Client, names []string) ([]*partitionCheck, []*controllerpb.BrokerDescription, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, a.timeout, timeoutError{})
	defer cancel()
	topics, err := inspect.ReadTopics(ctx, inspect.Current(c), &controllerpb.DescribeTopicsRequest{Names: names})
	if err != nil {
		return nil, nil, err
	}
	if len(topics.Unknown) > 0 {
		return nil, nil, refused(controllerpb.ErrorCode_ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION, "no topic has the name %q: quorate topic list shows all", topics.Unknown[0])
	}
	brokers, _, err := inspect.ReadBrokers(ctx, inspect.Current(c))
	if err != nil {
		return nil, nil, err
	}
	var checks []*partitionCheck
	var keys []inspect.ReplicaKey
	for _, t := range topics.Topics {
		if t.GetPool() != "" && len(names) == 0 {
			continue
		}
		for _, d := range t.GetPartitions() {
			p := &partitionCheck{name: partitionName{t.GetName(), d.GetState().GetPartition()}, topicID: t.GetTopicId()}
			for _, id := range d.GetState().GetReplicas() {
				p.replicas = append(p.replicas, &replicaCheck{partition: p, broker: id})
				keys = append(keys, p.key(id))
			}
			checks = append(checks, p)
		}
	}
	held := inspect.ReadReplicas(ctx, c, brokers, keys)
	for _, p := range checks {
		p.plan(held.Find)
	}
	return checks, brokers, nil
}

// verifyOn lets one broker check its replicas, and stores the result or the error with each of them.
func (a *app) verifyOn(ctx context.Context, c *client.Client, address string, replicas []*replicaCheck, bar *progressBar) {
	request := &brokerpb.VerifyReplicasRequest{BrokerId: replicas[0].broker}
	for _, r := range replicas {
		p := r.partition
		request.Partitions = append(request.Partitions, &brokerpb.VerifiedPartition{TopicId: p.topicID, Partition: p.name.partition, Compared: p.compared.Records()})
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(a.timeout, func() { cancel(fmt.Errorf("no answer for %v", a.timeout)) })
	defer silence.Stop()
	receive := func() error {
		cc, err := c.Conn(address)
		if err != nil {
			return err
		}
		stream, err := brokerpb.NewRepairApiClient(cc).VerifyReplicas(ctx, request)
		if err != nil {
			return err
		}
		return inspect.Receive(stream, func(piece *brokerpb.VerifyReplicasResponse) error {
			silence.Reset(a.timeout)
			bar.add(piece.GetBytes())
			for _, result := range piece.GetReplicas()[:min(len(replicas), len(piece.GetReplicas()))] {
				replicas[0].result, replicas[0].unchecked = result, result.GetError().GetMessage()
				replicas = replicas[1:]
			}
			return nil
		})
	}
	err := receive()
	if err == nil || ctx.Err() != nil {
		err = errors.Join(context.Cause(ctx), errors.New("the check has not ended"))
	}
	for _, r := range replicas {
		r.unchecked = explain(err).message
	}
}

func (a *app) printVerified(checks []*partitionCheck, bytes int64) error {
	partitions, t := list{}, a.newTable([]string{"PARTITION", "BROKER", "RESULT"})
	replicas, found, unchecked := 0, 0, 0
	for _, p := range checks {
		compared, different := p.compare()
		partitions = append(partitions, p.json(compared, different))
		for _, r := range p.replicas {
			if text := r.text(); text != "" {
				t.row(p.name.String(), strconv.Itoa(int(r.broker)), a.alert(text))
			}
			if r.unchecked != "" {
				unchecked++
				continue
			}
			replicas++
			found += len(r.result.GetFound())
		}
		if found += len(different); len(different) > 0 {
			t.row(p.name.String(), noValue, a.alert(p.differenceText(different)))
		}
	}
	switch {
	case a.json():
		a.print(object{{"whole", found+unchecked == 0}, {"sizeBytes", bytes}, {"partitions", partitions}})
	case found+unchecked == 0:
		a.printf("checked %s of %s, %s: no damage and no difference", withNoun(replicas, "replica"), withNoun(len(checks), "partition"), inspect.Size(bytes))
	case found == 0:
		t.print()
		a.printf("")
		a.printf("checked %s of %s; %s could not be checked", withNoun(replicas, "replica"), withNoun(len(checks), "partition"), withNoun(unchecked, "replica"))
	default:
		t.print()
		a.printf("")
		a.printf("checked %s of %s, %s; quorate status shows what is not repaired", withNoun(replicas, "replica"), withNoun(len(checks), "partition"), inspect.Size(bytes))
	}
	if found > 0 {
		return shown{exitRefused}
	}
	if unchecked > 0 {
		return shown{exitUnavailable}
	}
	return nil
}
