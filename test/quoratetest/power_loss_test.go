package quoratetest_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/test/quoratetest"
)

const (
	theController = 1001
	// checkpointed is a time after which the brokers have written their high watermarks.
	checkpointed = 6 * time.Second
)

// outage is a cluster with the partition orders-0 on all brokers.
type outage struct {
	*quoratetest.Cluster
	t       *testing.T
	brokers []int
	client  *client.Client
}

// inOutage runs a test with a cluster whose partition has 100 synced records.
func inOutage(t *testing.T, brokers, minISR int, test func(o *outage), options ...quoratetest.Option) {
	synctest.Test(t, func(t *testing.T) {
		o := &outage{t: t, brokers: []int{1, 2, 3}[:brokers], Cluster: quoratetest.New(t, append(options, quoratetest.Brokers(brokers),
			quoratetest.Set("default.replication.factor", fmt.Sprint(brokers)), quoratetest.Set("min.insync.replicas", fmt.Sprint(minISR)),
			quoratetest.Set("offsets.topic.num.partitions", "1"), quoratetest.Set("transaction.state.log.num.partitions", "1"))...)}
		access := o.Access()
		var err error
		if o.client, err = client.New(client.Config{Network: access.Network, Controllers: access.Controllers}); err != nil {
			t.Fatal(err)
		}
		defer o.client.Close()
		o.CreateTopic("orders", 1)
		o.write(0, 100)
		o.syncAll()
		test(o)
	})
}

// write produces the records with the offsets from first up to end.
func (o *outage) write(first, end int) {
	var values []string
	for i := first; i < end; i++ {
		values = append(values, fmt.Sprint("record ", i))
	}
	o.Produce("orders", values...)
}

// syncAll syncs all logs with a clean restart of the brokers.
func (o *outage) syncAll() {
	for _, id := range o.brokers {
		o.Stop(id)
		o.Restart(id)
		time.Sleep(10 * time.Second)
		o.WaitISR()
	}
}

// powerLoss ends all nodes. The kernels of the given brokers have written all records to disk by then.
func (o *outage) powerLoss(writtenBack ...int) {
	o.Kill(theController)
	for _, id := range writtenBack {
		o.Stop(id)
		o.Corrupt(id, quoratetest.File(".kafka_cleanshutdown", 0), quoratetest.Remove)
	}
	o.PowerOff()
}

// start starts nodes one after another, and lets the cluster settle after each.
func (o *outage) start(ids ...int) {
	for _, id := range ids {
		o.Restart(id)
		time.Sleep(12 * time.Second)
	}
}

// wantEnds checks that all replicas are in sync, and that their logs end at the offset.
func (o *outage) wantEnds(end int64) {
	o.t.Helper()
	o.WaitISR()
	read := inspect.Current(o.client)
	brokers, _, err := inspect.ReadBrokers(o.t.Context(), read)
	if err != nil {
		o.t.Fatal(err)
	}
	topics, err := inspect.ReadTopics(o.t.Context(), read, &controllerpb.DescribeTopicsRequest{Names: []string{"orders"}})
	if err != nil {
		o.t.Fatal(err)
	}
	for _, id := range o.brokers {
		key := inspect.ReplicaKey{TopicID: string(topics.Topics[0].GetTopicId()), Broker: int32(id)}
		if held, why := inspect.ReadReplicas(o.t.Context(), o.client, brokers, []inspect.ReplicaKey{key}).Find(key); held.GetLogEndOffset() != end {
			o.t.Errorf("the log of broker %d ends at %d, want %d %s", id, held.GetLogEndOffset(), end, why)
		}
	}
}

func (o *outage) status() *inspect.Status {
	o.t.Helper()
	answers := o.client.Statuses(o.t.Context())
	quorum, _ := inspect.NewQuorum(answers)
	s, err := inspect.ReadStatus(o.t.Context(), o.client, quorum, answers)
	if err != nil {
		o.t.Fatal(err)
	}
	return s
}

// problems returns what quorate status lists, each with its command.
func (o *outage) problems() (list []string) {
	o.t.Helper()
	for _, p := range o.status().Attention {
		list = append(list, p.Problem+" → "+p.Command)
	}
	return list
}

func (o *outage) wantProblems(want ...string) {
	o.t.Helper()
	time.Sleep(2 * time.Second) // followers report losses once a second
	if got := o.problems(); !slices.Equal(got, want) {
		o.t.Errorf("status lists\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (o *outage) wantProblem(want string) {
	o.t.Helper()
	if got := o.problems(); !slices.Contains(got, want) {
		o.t.Errorf("status lists\n%s\nwant among them\n%s", strings.Join(got, "\n"), want)
	}
}

func (o *outage) electUnclean(topic string) {
	o.t.Helper()
	r, err := controllerpb.NewOperatorApiClient(o.client).ElectLeaders(o.t.Context(), &controllerpb.ElectLeadersRequest{
		Type: controllerpb.ElectionType_ELECTION_TYPE_UNCLEAN, Partitions: []*controllerpb.ElectablePartition{{Topic: topic}},
	})
	if err != nil || r.GetResults()[0].GetError() != nil {
		o.t.Fatal(r, err)
	}
}

const lost20 = "orders-0 has lost acknowledged records: offsets 100 to 119 → quorate partition confirm-loss orders-0"

func TestOnlyCopyLeadsAfterPowerLoss(t *testing.T) {
	for minISR := 1; minISR <= 2; minISR++ {
		for whole := 1; whole <= 3; whole++ {
			t.Run(fmt.Sprintf("min ISR %d, copy on %d", minISR, whole), func(t *testing.T) {
				inOutage(t, 3, minISR, func(o *outage) {
					o.write(100, 120)
					if whole != 2 { // with and without a checkpoint above the end of the short logs
						time.Sleep(checkpointed)
					}
					o.powerLoss(whole)
					o.start(theController)
					o.start(slices.DeleteFunc([]int{1, 2, 3}, func(id int) bool { return id == whole })...)
					o.wantProblem(fmt.Sprintf("orders-0: the election waits for broker %d; the command stops waiting, and may lose records"+
						" → quorate partition elect --unclean orders-0", whole))
					o.start(whole)
					o.wantEnds(120)
					o.wantProblems()
				})
			})
		}
	}
}

func TestLossIsReportedUntilConfirmed(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			inOutage(t, brokers, min(brokers, 2), func(o *outage) {
				o.write(100, 120)
				time.Sleep(checkpointed)
				o.powerLoss()
				o.Heal()
				time.Sleep(12 * time.Second)
				o.wantEnds(100)
				o.wantProblems(lost20)
				if _, err := controllerpb.NewOperatorApiClient(o.client).ConfirmLosses(o.t.Context(), &controllerpb.ConfirmLossesRequest{AllPartitions: true}); err != nil {
					o.t.Fatal(err)
				}
				o.syncAll()
				o.wantProblems()
			})
		})
	}
}

// The checkpoint of the high watermarks follows the short log within seconds.
func TestLossIsRememberedWhileTheRecoveryWaits(t *testing.T) {
	inOutage(t, 3, 1, func(o *outage) {
		o.write(100, 120)
		time.Sleep(checkpointed)
		o.powerLoss()
		o.Corrupt(3, quoratetest.File("replication-offset-checkpoint", 0), quoratetest.Remove)
		o.start(theController, 1, 2)
		o.Stop(1)
		o.PowerOff(2, theController)
		o.start(theController, 1, 2, 3)
		o.wantEnds(100)
		o.wantProblems(lost20)
	})
}

func TestFollowerKeepsAndReportsCommittedRecords(t *testing.T) {
	inOutage(t, 3, 1, func(o *outage) {
		o.write(100, 120)
		time.Sleep(time.Second) // the followers receive the high watermark
		o.powerLoss(2)
		o.start(theController, 1, 3)
		o.electUnclean("orders")
		o.start(2)
		o.wantEnds(100)
		o.wantProblems(lost20)
		var kept []byte
		for name, content := range o.Files(2) {
			if strings.HasSuffix(name, ".removed") {
				kept = append(kept, content...)
			}
		}
		if len(kept) < 8 || !bytes.Equal(kept[:8], []byte{0, 0, 0, 0, 0, 0, 0, 100}) {
			o.t.Errorf("broker 2 has kept %x, want the batch at offset 100", kept)
		}
	})
}

func TestUnsyncedRecordsAreNotTrustedAfterRemount(t *testing.T) {
	inOutage(t, 3, 2, func(o *outage) {
		first := o.Leader("orders", 0)
		others := slices.DeleteFunc([]int{1, 2, 3}, func(id int) bool { return id == first })
		o.Stop(others[1])
		time.Sleep(12 * time.Second)
		o.write(100, 120)
		o.DetachDisk(first)
		o.Stop(others[0])
		o.start(first, others[0], others[1])
		o.wantEnds(120)
		o.wantProblems()
	})
}

func TestNewDirectoryOfTheLastLeaderNeedsTheOperator(t *testing.T) {
	inOutage(t, 3, 1, func(o *outage) {
		o.write(100, 120)
		o.powerLoss(1, 2)
		o.start(theController, 1, 2)
		o.must(o.Inject(o.t.Context(), chaos.Fault{Kind: chaos.Wipe, Node: "3"}))
		o.start(3)
		o.wantProblem("orders-0: the last in-sync replica has lost its log; the command elects the most complete of the others" +
			" → quorate partition elect --unclean orders-0")
		o.electUnclean("orders")
		o.wantEnds(120)
	})
}

// Broker 3 is the last leader, and would win a tie.
func TestDamagedEndDoesNotWin(t *testing.T) {
	inOutage(t, 3, 1, func(o *outage) {
		o.write(100, 120)
		o.syncAll()
		o.powerLoss()
		o.Corrupt(3, quoratetest.Record("orders", 0, 119), quoratetest.Shorten)
		o.start(theController, 1, 2)
		o.Cut(3, 1) // no repair before the election
		o.Cut(3, 2)
		o.start(3)
		if leader := o.Leader("orders", 0); leader == 3 {
			o.t.Error("the replica with the damaged end leads")
		}
		o.Heal()
		time.Sleep(time.Minute)
		o.wantEnds(120)
		o.wantProblems()
	})
}

// No checkpoint knows the last records, and the shorter file ends with a whole batch. The machine has not restarted.
func TestEndThatIsMissingAfterAKillDoesNotWin(t *testing.T) {
	inOutage(t, 3, 2, func(o *outage) {
		first := o.Leader("orders", 0)
		others := slices.DeleteFunc([]int{1, 2, 3}, func(id int) bool { return id == first })
		o.Stop(others[1])
		time.Sleep(12 * time.Second)
		o.write(100, 120)
		o.Kill(others[0])
		o.Kill(first)
		o.Corrupt(first, quoratetest.Record("orders", 0, 100), quoratetest.Shorten)
		o.start(first, others[0], others[1])
		o.wantEnds(120)
		o.wantProblems()
	}, quoratetest.Set("replica.high.watermark.checkpoint.interval.ms", "3600000"))
}

// The topic id of a log without records is not synced. It can be lost although the broker has noticed no fault.
func TestEmptyLogWithoutItsTopicIDIsNotLost(t *testing.T) {
	for name, fault := range map[string]func(o *outage){
		"failed write-back": func(o *outage) {
			o.must(o.Inject(o.t.Context(), chaos.Fault{Kind: chaos.WriteError, Node: "1"}))
			o.must(o.Inject(o.t.Context(), chaos.Fault{Kind: chaos.Restart, Node: "1"}))
		},
		"power loss after a clean stop": func(o *outage) {
			o.Stop(1)
			o.PowerOff()
			o.start(theController, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inOutage(t, 1, 1, func(o *outage) {
				o.CreateTopic("idle", 1)
				time.Sleep(checkpointed)
				fault(o)
				time.Sleep(12 * time.Second)
				o.wantProblems()
				o.Produce("idle", "first")
			})
		})
	}
}
