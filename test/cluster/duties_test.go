package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/cluster"
)

// TestDuties shows every duty of the active controller with the commands of an operator. Each function is one duty.
// Each line has a command, its exit code and the expected parts of its output.
func TestDuties(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Set: []string{
		"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500", "auto.leader.rebalance.enable=false",
	}})
	o := operator{t, c}
	createThreeWays(o)
	place(o)
	showStates(o)
	addPartitions(o)
	configure(o)
	reassign(o)
	elect(o)
	updateFeatures(o)
	deleteTopics(o)
	loseAndRegainABroker(o)
	electUncleanly(o)
	explain(o)
	c.SameDumps(t)
	changeTheQuorum(o)
}

// Topics are created with the command, with Kafka's CreateTopics, and by producing to them.
func createThreeWays(o operator) {
	o.t.Helper()
	o.does("topic create orders --replica-assignment 1:2:3,2:3:1 --config retention.ms=86400000 --dry-run", 0, "would have created topic orders", `Topic name="orders"`, "Partition ")
	o.does("topic list", 0)
	o.does("topic create orders --replica-assignment 1:2:3,2:3:1 --config retention.ms=86400000", 0, "created topic orders", "partitions=2 replicationFactor=3")

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := o.c.Client(o.t, kgo.AllowAutoTopicCreation())
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, 3, nil, "billing"); err != nil {
		o.t.Fatalf("CreateTopics: %v", err)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "clicks", Value: []byte("the first")}).FirstErr(); err != nil {
		o.t.Fatalf("produce to a topic that does not exist: %v", err)
	}
	o.does("topic list", 0, "billing", "clicks", "orders")
	o.does("topic describe billing clicks", 0, "TOPIC PARTITION LEADER REPLICAS ISR STATUS", "billing 2", "clicks 0")

	// Names, counts and collisions are checked, also between the topics of one request.
	o.does("topic create a.b a_b", 1, "created topic a.b", "error: INVALID_TOPIC_EXCEPTION: a_b: ")
	o.does("topic create orders", 1, "error: TOPIC_ALREADY_EXISTS")
	o.does("topic create no/slash", 1, "error: INVALID_TOPIC_EXCEPTION")
	o.does("topic create wide --replication-factor 4", 1, "error: INVALID_REPLICATION_FACTOR", "3")
	o.does("topic create huge --partitions 10001 --replication-factor 1", 1, "error: POLICY_VIOLATION", "10001 partitions", "metadata.max.records.per.batch is 10000")
	o.does("topic create odd --config foo=1", 1, `error: INVALID_CONFIG: topic config "foo" is unknown`)
}

// Replicas and leaders are spread evenly. (For racks see quorum/controller/placement_test.go. All nodes of "quorate
// dev" are in the same rack.)
func place(o operator) {
	o.t.Helper()
	o.does("topic create spread --partitions 6 --replication-factor 2", 0, "created topic spread", "partitions=6 replicationFactor=2")
	described := o.does("topic describe spread", 0)
	for broker := 1; broker <= 3; broker++ {
		if n := strings.Count(described, fmt.Sprintf(" %d %d,", broker, broker)); n != 2 {
			o.t.Errorf("broker %d leads %d of 6 partitions:\n%s", broker, n, described)
		}
	}
	o.does("topic delete spread", 0, "deleted topic spread")
	o.does("topic create far --replica-assignment 1:9", 1, "error: INVALID_REPLICA_ASSIGNMENT", "broker 9, which is not registered", "quorate broker list")
}

// The states of Kafka's older controller are derived from the metadata.
func showStates(o operator) {
	o.t.Helper()
	o.does("topic describe orders --states", 0, "0 1 1,2,3 1,2,3", "1:Online 2:Online 3:Online")
	o.does("topic describe --unhealthy", 0)
	o.does("topic list --deleting", 0)
}

func addPartitions(o operator) {
	o.t.Helper()
	o.does("topic add-partitions orders --partitions 3 --replica-assignment 3:1:2 --dry-run", 0, "would have extended topic orders", "partition=2 replicas=[3,1,2]")
	o.does("topic add-partitions orders --partitions 3 --replica-assignment 3:1:2", 0, "extended topic orders partitions=3")
	o.does("topic add-partitions orders --partitions 3", 1, "error: INVALID_PARTITIONS: topic orders has 3 partitions")
	o.does("topic add-partitions nothing --partitions 3", 1, "error: UNKNOWN_TOPIC_OR_PARTITION")
}

// Values can be set for a topic, for one broker and for all brokers. Each is shown with its source.
func configure(o operator) {
	o.t.Helper()
	o.does("config describe --topic orders", 0, "retention.ms 86400000 DYNAMIC_TOPIC_CONFIG", "min.insync.replicas 2 DYNAMIC_DEFAULT_BROKER_CONFIG", "segment.bytes 1073741824 DEFAULT_CONFIG")
	o.does("config set --broker-defaults retention.bytes=1000000 --dry-run", 0, `Config resource_type=BROKER key="retention.bytes" value="1000000"`)
	o.does("config set --broker-defaults retention.bytes=1000000", 0)
	o.does("config describe --topic orders", 0, "retention.bytes 1000000 DYNAMIC_DEFAULT_BROKER_CONFIG")
	o.does("config set --topic orders retention.bytes=-1", 0)
	o.does("config describe --topic orders", 0, "retention.bytes -1 DYNAMIC_TOPIC_CONFIG")
	o.does("config unset --topic orders retention.bytes retention.ms --dry-run", 0, "would have unset topic orders")
	o.does("config unset --topic orders retention.bytes retention.ms", 0)
	o.does("config unset --broker-defaults retention.bytes", 0)
	o.does("config describe --topic orders", 0, "retention.bytes -1 DEFAULT_CONFIG", "retention.ms 604800000 DEFAULT_CONFIG")
	o.does("config set --broker 2 leader.replication.throttled.rate=1000", 0)
	o.does("config describe --broker 2", 0, "controlled.shutdown.max.wait.ms 10000 STATIC_BROKER_CONFIG")
	o.does("config set --topic orders min.insync.replicas=none", 1, "error: INVALID_CONFIG", "whole number from 1")
	o.does("config set --topic orders retention.mss=1", 1, `did you mean "retention.ms"?`)
}

// Replicas are moved with a command and with plan files in Kafka's format, and moved back.
func reassign(o operator) {
	o.t.Helper()
	plan := filepath.Join(o.t.TempDir(), "plan.json")
	write := func(text string) {
		o.t.Helper()
		if err := os.WriteFile(plan, []byte(text), 0o644); err != nil {
			o.t.Fatal(err)
		}
	}
	write(`{"version":1,"partitions":[{"topic":"billing","partition":0,"replicas":[1,2]},{"topic":"billing","partition":1,"replicas":[2,3]}]}`)
	o.does("partition reassign --plan "+plan+" --dry-run", 0, "would have reassigned partition billing-0 replicas=[1,2]", "PartitionChange ")
	o.does("partition reassign --plan "+plan+" --wait=data", 0, "reassigned partition billing-0", "reassigned partition billing-1")
	o.does("topic describe billing", 0, " 1,2 ", " 2,3 ")
	o.does("partition reassign billing-0 --replicas 2,3,1 --wait=data", 0)
	o.does("partition reassign billing-1 --replicas 2,3,1 --wait=data", 0)
	o.does("topic describe billing", 0, " 2,3,1 ", " 2,3,1 ")
	o.does("partition reassignments", 0)
	o.does("partition cancel billing-0 --dry-run", 1, "error: NO_REASSIGNMENT_IN_PROGRESS")

	// Errors in a plan contain the position in the file, or the name that occurs twice or does not exist.
	write("{\"version\":1,\"partitions\":[\n  {\"topic\":\"billing\",\"partition\":0,\"replicas\":[1,}]}")
	o.does("partition reassign --plan "+plan, 2, "line 2, column")
	write(`{"version":1,"partitions":[{"topic":"billing","partition":0,"replicas":[1,2]},{"topic":"billing","partition":0,"replicas":[2,1]}]}`)
	o.does("partition reassign --plan "+plan, 2, "billing-0")
	write(`{"version":1,"partitions":[{"topic":"nothing","partition":0,"replicas":[1]}]}`)
	o.does("partition reassign --plan "+plan, 1, "error: UNKNOWN_TOPIC_OR_PARTITION")
	o.does("partition reassign billing-0 --replicas 1,9", 1, "error: INVALID_REPLICA_ASSIGNMENT", "broker 9, which is not registered")
}

// An operator changes the order of the replicas and then requests a preferred election, which makes the first replica
// the leader.
func elect(o operator) {
	o.t.Helper()
	o.does("partition reassign orders-0 --replicas 2,3,1 --wait=data", 0)
	o.does("topic describe orders", 0, "0 1 2,3,1")
	o.does("partition elect --preferred orders-0 --dry-run", 0, "would have elected partition orders-0 leader=2", "reason=PREFERRED_ELECTION")
	o.does("partition elect --preferred --all", 0, "elected partition orders-0 leader=2")
	o.does("topic describe orders", 0, "0 2 2,3,1")
	o.does("partition elect --preferred orders-0", 1, "error: ELECTION_NOT_NEEDED")
	o.does("partition elect --unclean orders-0", 1, "error: ELECTION_NOT_NEEDED")
}

// Finalized feature levels are shown, lowered and raised. A refused update reports which nodes support which levels.
func updateFeatures(o operator) {
	o.t.Helper()
	const elr = "eligible.leader.replicas.version"
	o.does("feature describe", 0, elr+" 1 0-1 all nodes", "metadata.version 3 1-3 all nodes")
	o.does("feature upgrade metadata.version=4", 1, "error: INVALID_UPDATE_VERSION", "level 4 is supported by no node",
		"controllers 1001, 1002, 1003 support 1-3", "brokers 1, 2, 3 support 1-3")
	o.does("feature upgrade "+elr+"=0", 1, "request a downgrade")
	o.does("feature downgrade nosuch=0", 1, "error: INVALID_UPDATE_VERSION: feature nosuch: no node supports it", elr)
	o.does("feature downgrade "+elr+"=0 --dry-run", 0, "would have downgraded feature "+elr, "FeatureLevel ")
	o.does("feature downgrade "+elr+"=0", 0, "downgraded feature "+elr+" level=0")
	o.does("feature describe", 0, elr+" 0 ")
	o.does("feature upgrade "+elr+"=1", 0)
}

// A topic that is created again with the name of a deleted one has a new id. The data of the deleted topic is removed
// from all brokers.
func deleteTopics(o operator) {
	o.t.Helper()
	before := o.does("topic list -o wide", 0)
	o.does("topic delete clicks --dry-run", 0, "RemoveTopic ")
	o.does("topic delete clicks --wait=data", 0, "deleted topic clicks")
	o.does("topic describe clicks", 1, "error: UNKNOWN_TOPIC_OR_PARTITION")
	o.does("topic create clicks --partitions 1", 0)
	if after := o.does("topic list -o wide", 0); rowOf(after, "clicks") == rowOf(before, "clicks") {
		o.t.Errorf("the new topic has the id of the deleted one: %s", after)
	}
	o.does("topic delete clicks nothing --wait=data", 1, "deleted topic clicks", "error: UNKNOWN_TOPIC_OR_PARTITION: nothing: ")
}

// A broker crashes. It is fenced, its partitions continue with other leaders, and unsafe operations are refused in the
// meantime. After its restart it catches up, and the leaders add it to every ISR again.
func loseAndRegainABroker(o operator) {
	o.t.Helper()
	o.does("broker list", 0, "ID STATE SINCE KAFKA", "1 UNFENCED", "3 UNFENCED")
	o.does("status", 0, "3 of 3 in service", "healthy")
	o.does("check stop 3", 0, "yes, node 3 may be stopped")
	o.does("check stop 3 --margin 1", 1, "partition orders-0: in-sync replicas left: 2, needed: 3")
	o.c.Kill(o.t, 3)
	o.c.AwaitBroker(o.t, 3, "FENCED")
	o.does("broker describe 3", 0, "State: FENCED", "metadata.version: levels 1 to 3")
	o.does("topic describe orders --states", 0, "3:Offline(is fenced)")
	if n := o.c.Metric(o.t, `quorate_metadata_replica_states{state="Offline"}`); n < 3 {
		o.t.Errorf("the metrics report %v offline replicas, want at least 3", n)
	}
	o.does("topic describe --unhealthy", 0, "under-replicated: broker 3 is fenced")
	o.does("status", 1, "2 of 3 in service", "broker 3 is fenced quorate broker list")
	o.does("check stop 2", 1, "no, node 2 must not be stopped now")
	o.does("partition reassign orders-0 --replicas 1,3", 0)
	o.does("partition reassignments", 0, "orders-0 ", " 1,3 ")
	o.does("partition reassign orders-0 --replicas 3,1", 0)
	o.does("partition reassignments orders", 0, "orders-0 ", " 3,1 ")
	o.does("partition cancel orders-0 --dry-run", 0, "would have cancelled the move of partition orders-0", "REASSIGNMENT_CANCELLED")
	o.does("partition cancel orders-0", 0, "cancelled the move of partition orders-0")
	o.does("topic describe orders", 0, " 2,3,1 ")
	o.does("topic delete billing", 0, "deleted topic billing")
	o.does("topic list --deleting", 0, "billing ", "3:DeletionIneligible(is fenced)")
	o.does("broker unregister 3 --dry-run", 0, "UnregisterBroker broker_id=3")
	o.c.Restart(o.t, 3)
	o.c.AwaitBroker(o.t, 3, "UNFENCED")
	o.c.WholeISRs(o.t, time.Minute, "orders")
	cluster.Eventually(o.t, time.Minute, "no partition is unhealthy", func() error {
		if out := o.does("topic describe --unhealthy", 0); out != "" {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	o.does("broker describe 3", 0, "State: UNFENCED", "Last stop: process-crash")
	cluster.Eventually(o.t, time.Minute, "all brokers have removed the data of the deleted topic", func() error {
		if out := o.does("topic list --deleting", 0); out != "" {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// The last in-sync replica fails while another replica runs. There is no leader until an operator permits an unclean
// election: for one partition with a command, for the other with the topic's configuration.
func electUncleanly(o operator) {
	o.t.Helper()
	o.does("topic create ledger --replica-assignment 2:3,2:3 --config min.insync.replicas=1", 0)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := o.c.Client(o.t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	produce := func(value string) {
		o.t.Helper()
		for p := range int32(2) {
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: "ledger", Partition: p, Value: []byte(value)}).FirstErr(); err != nil {
				o.t.Fatal(err)
			}
		}
	}
	produce("on both disks")
	o.c.Signal(o.t, 3, syscall.SIGTERM) // a controlled shutdown: the broker moves its leaderships and leaves every ISR
	o.c.AwaitGone(o.t, 3)
	o.does("topic describe ledger", 0, "0 2 2,3 2", "1 2 2,3 2")
	produce("on one disk")
	o.c.Kill(o.t, 2)
	o.c.AwaitBroker(o.t, 2, "FENCED")
	o.does("topic describe ledger", 0, "0 - 2,3", "1 - 2,3")
	o.c.Restart(o.t, 3)
	o.c.AwaitBroker(o.t, 3, "UNFENCED")
	o.does("broker describe 3", 0, "Last stop: clean")
	o.does("topic describe --unhealthy ledger", 0, "no leader", "broker 2 is fenced")
	o.does("partition elect --preferred ledger-0", 1, "error: PREFERRED_LEADER_NOT_AVAILABLE")
	o.does("partition elect --unclean ledger-0 --dry-run", 0, "does not answer", "shall lead", "would have elected partition ledger-0 leader=3", "UNCLEAN_ELECTION")
	o.does("partition elect --unclean ledger-0", 0, "elected partition ledger-0 leader=3 (acknowledged records from offset 1 on may be lost")
	o.does("config set --topic ledger unclean.leader.election.enable=true --dry-run", 0, "would have set topic ledger", "PartitionChange ", "leader=3")
	o.does("config set --topic ledger unclean.leader.election.enable=true", 0)
	o.does("topic describe ledger", 0, "0 3 2,3", "1 3 2,3")
	o.c.Restart(o.t, 2)
	o.c.AwaitBroker(o.t, 2, "UNFENCED")
	o.c.WholeISRs(o.t, time.Minute, "ledger", "orders")
	o.does("broker unregister 7", 1, "error: BROKER_ID_NOT_REGISTERED", "quorate broker list")
	o.does("broker unregister 3 --dry-run", 0, "would have unregistered broker 3", "UnregisterBroker broker_id=3")
}

// Controllers are added and removed, and the active role is transferred. (For crashes during these operations see
// membership_test.go, and for the loss of the majority recover_test.go.)
func changeTheQuorum(o operator) {
	o.t.Helper()
	o.does("quorum add 1004", 1, "error: BROKER_ID_NOT_REGISTERED: controller 1004", "--no-initial-controllers")
	o.c.StartController(o.t, 1004)
	cluster.Eventually(o.t, time.Minute, "the new controller has registered", func() error {
		if _, errs, code := o.c.CLI(o.t, "quorum", "add", "1004", "--dry-run"); code != 0 {
			return errors.New(errs)
		}
		return nil
	})
	o.does("quorum add 1004", 0, "added controller 1004")
	o.does("quorum status", 0, "1004 voter")
	o.does("check stop 1004", 0, "controllers that would answer: 3, needed: 3")
	o.does("check stop 1004 --margin 1", 1, "controllers that would answer: 3, needed: 4")
	o.does("quorum transfer 1004 --dry-run", 0, "would have transferred the active role", "to controller 1004")
	o.does("quorum transfer 1004", 0, "to controller 1004")
	o.does("quorum remove 1004 --dry-run", 0, "would have removed controller 1004", "RemovedController controller_id=1004")
	o.does("quorum remove 1004", 0, "removed controller 1004")
	o.does("quorum status", 0, "controller 1004 with directory")
	o.does("quorum remove 1009", 1, "error: VOTER_NOT_FOUND")
	o.does("quorum recover --confirm", 1, "it was never recovered")
	o.does("quorum recover --offline --config "+o.c.Node(o.t, 1001).Config, 1, "stop it first")
}

// The commands that show the quorum, the metadata log, the metadata image and the history of a partition.
func explain(o operator) {
	o.t.Helper()
	o.does("quorum status", 0, "1001 voter", "1002 voter", "1003 voter", "leader")
	o.does("check stop 1001", 0, "yes, node 1001 may be stopped")
	o.does("metadata log", 0, "CreateTopics: ", "CreatePartitions: ", "AlterConfigs: ", "AlterPartitionReassignments: ", "ElectLeaders: ",
		"UpdateFeatures: ", "DeleteTopics: ", "AlterPartition broker ")
	o.does("metadata log --from 3 --to 3", 0, "raft index ", " 3 ")
	o.does("metadata dump", 0, `"name":"orders"`, `"features":[{"name":"eligible.leader.replicas.version","level":1}`)
	o.does("metadata dump --at 4", 0, `{"metadataOffset":4,`, `"topics":[]`)
	o.does("metadata history orders-0", 0, "complete from metadata offset 0", "created the topic", "moved the replicas to [2,3,1]", "moved the replicas to [3,1] ",
		"requested the preferred leader", "cancelled the move", "broker 3 refuses connections")
	o.does("metadata history ledger-0", 0, "unclean")
}
