package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
	"github.com/quorate/quorate/test/kafka"
)

// console runs Kafka's tools with the same options for the connection.
type console struct {
	t *testing.T
	k *kafka.Release
	// connection replaces the word @ of a command.
	connection string
}

// want runs a command, and checks its exit code and that its output matches the regular expressions.
func (c console) want(code int, command string, patterns ...string) string {
	c.t.Helper()
	out, err := c.check(code, command, patterns...)
	if err != nil {
		c.t.Error(err)
	}
	return out
}

// await repeats a command until it succeeds with the wanted output.
func (c console) await(command string, patterns ...string) {
	c.t.Helper()
	cluster.Eventually(c.t, time.Minute, command, func() error { _, err := c.check(0, command, patterns...); return err })
}

func (c console) check(code int, command string, patterns ...string) (string, error) {
	c.t.Helper()
	words := strings.Fields(strings.Replace(command, " @", " "+c.connection, 1))
	r := c.k.Tool(c.t, words[0], words[1:]...)
	for _, p := range append(patterns, "") {
		if r.Code != code || !regexp.MustCompile(p).MatchString(r.Stdout+r.Stderr) {
			return r.Stdout, fmt.Errorf("%s: want exit code %d and %q, got %v", strings.Join(words, " "), code, p, r)
		}
	}
	return r.Stdout, nil
}

func writeFile(t *testing.T, lines ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestToolsOnControllers(t *testing.T) {
	for _, version := range []string{kafka.Newest, kafka.OldestBroker} {
		t.Run(version, func(t *testing.T) {
			k := kafka.Get(t, version)
			q := cluster.Start(t, cluster.Options{Controllers: 3, Brokers: 2, Set: []string{"super.users=User:ANONYMOUS"}})
			q.Must(t, "topic", "create", "orders", "--replica-assignment", "1:2")
			for i, address := range q.Controllers { // two of them are not active
				c := console{t, k, "--bootstrap-controller " + address}
				c.await("kafka-metadata-quorum @ describe --status", "ClusterId: +"+q.ClusterID, fmt.Sprint(`LeaderId: +`, q.Active(t)),
					`CurrentVoters: .*"id": 1001.*"id": 1002.*"id": 1003`, `CurrentObservers: .*"id": 1,.*"id": 2,`)
				c.want(0, fmt.Sprint("kafka-configs @ --alter --topic orders --add-config retention.ms=100", i))
				console{t, k, "--bootstrap-server " + q.Kafka[0]}.want(0, "kafka-configs @ --describe --topic orders", fmt.Sprint("retention.ms=100", i))
			}
			c := console{t, k, "--bootstrap-controller " + strings.Join(q.Controllers, ",")}
			c.await("kafka-metadata-quorum @ describe --replication", `(?m)^100\d\s+\S+\s+\d+\s+0\s.*Leader`, `(?m)^100\d\s.*Follower`, `(?m)^2\s+\S+\s+\d+\s+0\s.*Observer`)
			c.want(0, "kafka-cluster cluster-id @", q.ClusterID)
			c.want(0, "kafka-cluster list-endpoints @", `1003 +127.0.0.1 +`+strings.TrimPrefix(q.Controllers[2], "127.0.0.1:")+` .*controller`)
			if version == kafka.Newest { // older tools do not send the request to controllers
				c.want(1, "kafka-cluster unregister @ --id 77", "not registered")
			}
			testFeatures(c)
			testFeatures(console{t, k, "--bootstrap-server " + q.Kafka[0]})
			testConfigs(c)
			testACLs(c)
			testReplicas(c, q)
			c.want(0, "kafka-features @ upgrade --release-version "+version[:3])
			c.want(0, "kafka-features @ describe", `metadata.version\s.*FinalizedVersionLevel: `+version[:3])
		})
	}
}

func testFeatures(c console) {
	c.want(0, "kafka-features @ describe", `metadata.version\s.*FinalizedVersionLevel: 4.0-IV3`, `kraft.version\s.*FinalizedVersionLevel: 1`)
	c.want(0, "kafka-features @ upgrade --dry-run --release-version "+c.k.Version[:3], "metadata.version can be upgraded")
	c.want(1, "kafka-features @ downgrade --feature kraft.version=0", "keep level 1")
}

func testConfigs(c console) {
	c.want(0, "kafka-configs @ --alter --broker-defaults --add-config log.retention.ms=123456")
	c.want(0, "kafka-configs @ --describe --broker-defaults", "log.retention.ms=123456")
	c.want(0, "kafka-configs @ --describe --all --broker 1002", "node.id=1002")
	c.want(0, "kafka-configs @ --alter --broker-logger 1002 --add-config root=DEBUG")
	c.want(0, "kafka-configs @ --describe --broker-logger 1002", "root=DEBUG")
}

func testACLs(c console) {
	c.want(0, "kafka-acls @ --add --allow-principal User:alice --operation Read --topic orders")
	c.want(0, "kafka-acls @ --list", "principal=User:alice, host=\\*, operation=READ")
	c.want(0, "kafka-acls @ --remove --force --allow-principal User:alice --operation Read --topic orders")
	if out := c.want(0, "kafka-acls @ --list"); strings.Contains(out, "alice") {
		c.t.Errorf("after the removal: %s", out)
	}
}

func testReplicas(c console, q *cluster.Cluster) {
	plan := func(replicas string) string {
		return "--reassignment-json-file " + writeFile(c.t, `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[`+replicas+`]}]}`)
	}
	broker := console{c.t, c.k, "--bootstrap-server " + q.Kafka[0]}
	broker.want(0, "kafka-reassign-partitions @ --execute "+plan("2,1"))
	broker.want(0, "kafka-leader-election @ --election-type preferred --topic orders --partition 0", "Successfully completed")
	if leader := q.Leader(c.t, "orders", 0); leader != 2 {
		c.t.Errorf("the leader is %d after the election", leader)
	}
	q.Must(c.t, "topic", "create", "moving", "--replica-assignment", "1")
	q.Pause(c.t, 2)
	defer q.Resume(c.t, 2)
	move := "--reassignment-json-file " + writeFile(c.t, `{"version":1,"partitions":[{"topic":"moving","partition":0,"replicas":[2]}]}`)
	q.Must(c.t, "partition", "reassign", "moving-0", "--replicas", "2", "--no-wait")
	c.want(0, "kafka-reassign-partitions @ --list", `moving-0: replicas: .* adding: 2. removing: 1`)
	c.want(0, "kafka-reassign-partitions @ --cancel --preserve-throttles "+move, "Successfully cancelled")
	c.want(0, "kafka-reassign-partitions @ --list", "No partition reassignments found")
}

func TestToolsChangeVoters(t *testing.T) {
	k := kafka.Get(t, kafka.Newest)
	q := cluster.Start(t, cluster.Options{Controllers: 3, Brokers: 1})
	for i, connection := range []string{"--bootstrap-server " + q.Kafka[0], "--bootstrap-controller " + strings.Join(q.Controllers, ",")} {
		c, id := console{t, k, connection}, 1004+i
		n := q.StartController(t, id)
		config, err := os.ReadFile(n.Config)
		if err != nil {
			t.Fatal(err)
		}
		c.await("kafka-metadata-quorum @ --command-config "+writeFile(t, string(config), "controller.listener.names=GRPC")+" add-controller", fmt.Sprint("Added controller ", id))
		remove := []int{id, q.Active(t)}[i] // the active controller hands over first, and the tool repeats the request
		row := regexp.MustCompile(fmt.Sprintf(`(?m)^%d\s+(\S+)`, remove)).FindStringSubmatch(c.want(0, "kafka-metadata-quorum @ describe --replication", fmt.Sprintf(`(?m)^%d\s.*(Follower|Leader)`, id)))
		if row == nil {
			t.Fatalf("controller %d is not a voter", remove)
		}
		c.want(0, fmt.Sprintf("kafka-metadata-quorum @ remove-controller --controller-id %d --controller-directory-id=%s --unregister", remove, row[1]), "Removed", "nregistered")
		if voters, err := q.VotersOf(t, q.Active(t)); err != nil || len(voters) != 3 || strings.Contains(fmt.Sprint(voters), fmt.Sprint(remove)) {
			t.Errorf("voters %v after the removal of %d: %v", voters, remove, err)
		}
	}
}

func TestPageOfTheTools(t *testing.T) {
	out := kafka.Get(t, kafka.Newest).RunPage(t, "Kafka's tools", t.TempDir())
	for _, want := range []string{"Observer", "4.0-IV3", "Added controller 1004", "Removed KRaft controller 1004"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output does not contain %q:\n%s", want, out)
		}
	}
}
