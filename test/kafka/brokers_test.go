package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/cluster"
	"github.com/quorate/quorate/test/kafka"
)

// brokersWait limits each step of a test with Kafka's brokers.
const brokersWait = 2 * time.Minute

// onQuorate is a cluster of Kafka's brokers on Quorate's controllers.
type onQuorate struct {
	*cluster.Cluster
	t       *testing.T
	k       *kafka.Release
	brokers []*kafka.Server
	// written is the number of records in the topic orders.
	written int
}

func startOnQuorate(t *testing.T, version string, controllers, brokers int) *onQuorate {
	c := &onQuorate{t: t, k: kafka.Get(t, version)}
	c.Cluster = cluster.Start(t, cluster.Options{Controllers: controllers, ReleaseVersion: version, Set: []string{
		"broker.session.timeout.ms=60000", "controller.quorum.election.timeout.ms=1000", "super.users=User:ANONYMOUS",
	}})
	for id := 1; id <= brokers; id++ {
		c.brokers = append(c.brokers, c.broker(id))
	}
	for _, b := range c.brokers {
		b.AwaitReady(t)
	}
	return c
}

func (c *onQuorate) broker(id int, settings ...string) *kafka.Server {
	return c.k.Broker(c.t, kafka.Quorum{ClusterID: c.ClusterID, Controllers: c.Controllers}, id, append(settings,
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "group.initial.rebalance.delay.ms=0",
		"broker.heartbeat.interval.ms=500", "initial.broker.registration.timeout.ms=180000")...)
}

func (c *onQuorate) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.brokers[0].Address), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		c.t.Fatal(err)
	}
	return client
}

// want runs a command of Quorate, and checks its exit code and its output.
func (c *onQuorate) want(code int, command string, patterns ...string) {
	c.t.Helper()
	stdout, stderr, got := c.CLI(c.t, strings.Fields(command)...)
	for _, p := range append(patterns, "") {
		if got != code || !regexp.MustCompile(p).MatchString(stdout+stderr) {
			c.t.Errorf("quorate %s: want exit code %d and %q, got %d\n%s%s", command, code, p, got, stdout, stderr)
		}
	}
}

// roundTrip commits a transaction and aborts another one. A new group must then read exactly the committed records.
func (c *onQuorate) roundTrip() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), brokersWait)
	defer cancel()
	producer := c.client(kgo.TransactionalID("writer"), kgo.DefaultProduceTopic("orders"))
	defer producer.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		err := producer.BeginTransaction()
		for i := range 10 {
			err = errors.Join(err, producer.ProduceSync(ctx, kgo.KeyStringRecord(fmt.Sprint(i), fmt.Sprint(end))).FirstErr())
		}
		if err := errors.Join(err, producer.EndTransaction(ctx, end)); err != nil {
			c.t.Fatal(err)
		}
	}
	c.written += 10
	consumer := c.client(kgo.ConsumerGroup(fmt.Sprint("readers-", c.written)), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer consumer.Close()
	read := 0
	for read < c.written && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if read++; string(r.Value) != "true" {
				c.t.Errorf("an aborted record is visible at offset %d", r.Offset)
			}
		})
	}
	if err := consumer.CommitUncommittedOffsets(ctx); err != nil || read != c.written {
		c.t.Fatalf("read %d of %d records: %v", read, c.written, err)
	}
}

// create creates a topic through a broker.
func (c *onQuorate) create(name string, replicas int16) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(c.t.Context(), 2, replicas, nil, name); err != nil {
		c.t.Fatal(err)
	}
}

// noFaults fails the test if a broker could not use what a controller has sent.
func (c *onQuorate) noFaults() {
	for _, b := range c.brokers {
		if line := regexp.MustCompile(`.*(Encountered .* fault|Unexpected error \w+ in FETCH).*`).FindString(b.Output(c.t)); line != "" {
			c.t.Errorf("broker %d: %.1000s", b.ID, line)
		}
	}
}

func TestBrokersOnQuorate(t *testing.T) {
	for _, version := range []string{kafka.Newest, kafka.OldestBroker} {
		t.Run(version, func(t *testing.T) {
			c := startOnQuorate(t, version, 3, 2)
			c.create("orders", 2)
			c.roundTrip()
			c.testCommands()
			c.testAdministration()
			c.testReplacedController()
			c.testRestarts()
			c.noFaults()
		})
	}
}

func (c *onQuorate) testCommands() {
	c.WholeISRs(c.t, brokersWait)
	c.want(0, "status", "healthy")
	c.want(0, "broker list", `(?m)^2\s.*`+c.brokers[1].Address)
	c.want(0, "broker describe 1")
	c.want(0, "feature describe", "kafka.metadata.version")
	c.want(0, "check stop 1")
	c.want(0, "metadata history orders-0", "operator User:ANONYMOUS created the topic")
	c.want(0, "topic create dry --dry-run", "dry")
	c.want(0, "topic describe orders")
	c.want(0, "group describe readers-10", "orders")
	c.want(0, "transaction list", "writer")
	c.want(0, "topic create brief --replica-assignment 1:2")
	if _, err := os.Stat(filepath.Join(c.brokers[1].DataDir, "brief-0")); err != nil {
		c.t.Errorf("the command has not waited for the broker: %v", err)
	}
	c.want(0, "topic delete brief")
	for _, page := range []string{"/", "/topics/orders", "/topics/orders/0", "/groups", "/timeline"} {
		if code, text := httpGet(c.t, "http://"+c.Nodes[0].Addresses["http"]+page); code != 200 || strings.Contains(text, "GRPC") {
			c.t.Errorf("the console's page %s has the status %d:\n%s", page, code, text)
		}
	}
}

// testAdministration sends each kind of change through a broker, which must then describe it from its own metadata.
func (c *onQuorate) testAdministration() {
	tools := console{c.t, c.k, "--bootstrap-server " + c.brokers[0].Address}
	for _, change := range [][2]string{
		{"--topic orders", "preallocate=true"}, {"--broker-defaults", "log.retention.ms=86400001"}, {"--broker 1", "num.replica.fetchers=2"},
		{"--group readers", "consumer.session.timeout.ms=50000"}, {"--client-metrics all", "interval.ms=60000"}, {"--user alice", "producer_byte_rate=1000"},
	} {
		tools.want(0, "kafka-configs @ --alter "+change[0]+" --add-config "+change[1])
		tools.await("kafka-configs @ --describe "+change[0], change[1])
	}
	c.want(0, "config describe --broker 1", `num.replica.fetchers\W+2`, "is a broker of Apache Kafka")
	c.want(0, "config set --broker 1 num.io.threads=4", `^set broker 1 num.io.threads=4\n$`)
	tools.want(0, "kafka-configs @ --alter --user alice --add-config SCRAM-SHA-512=[password=secret]")
	tools.await("kafka-configs @ --describe --user alice", "SCRAM-SHA-512=iterations=4096")
	tools.want(1, "kafka-topics @ --create --topic tiered --config remote.storage.enable=true", "there is no tiered storage")
	tools.want(0, "kafka-topics @ --alter --topic orders --partitions 3")
	tools.await("kafka-features @ describe", `kraft.version.*FinalizedVersionLevel: 1`, `metadata.version.*FinalizedVersionLevel: `+c.k.Version[:3])
	c.want(0, "topic create moving --replica-assignment 1")
	for _, replicas := range []string{"1,2", "2,1", "2"} {
		plan := writeFile(c.t, `{"version":1,"partitions":[{"topic":"moving","partition":0,"replicas":[`+replicas+`]}]}`)
		tools.want(0, "kafka-reassign-partitions @ --execute --reassignment-json-file "+plan)
		tools.await("kafka-reassign-partitions @ --verify --reassignment-json-file "+plan, "is completed")
		if replicas == "2,1" {
			tools.want(0, "kafka-leader-election @ --election-type preferred --topic moving --partition 0", "Successfully")
		}
	}
	tools.await("kafka-topics @ --describe --topic moving", `Leader: 2\s+Replicas: 2\s+Isr: 2`)
}

// testReplacedController makes a controller active that is not in the brokers' configuration.
func (c *onQuorate) testReplacedController() {
	killed := c.Active(c.t)
	c.Kill(c.t, killed)
	c.create("after-kill", 2)
	c.StartController(c.t, 1004)
	c.want(0, "quorum add 1004")
	c.want(0, fmt.Sprint("quorum remove ", killed))
	c.want(0, "quorum transfer 1004")
	c.create("after-replacement", 2)
}

func (c *onQuorate) testRestarts() {
	b := c.brokers[1]
	b.Stop(c.t)
	b.Start(c.t)
	b.AwaitReady(c.t)
	c.AwaitLogLine(c.t, "broker 2", "stopped cleanly")
	c.WholeISRs(c.t, brokersWait)

	b.Kill(c.t)
	c.AwaitLogLine(c.t, "broker 2", "refuses connections")
	c.roundTrip()
	if err := os.RemoveAll(filepath.Join(b.DataDir, "__cluster_metadata-0")); err != nil {
		c.t.Fatal(err)
	}
	b.Start(c.t)
	b.AwaitReady(c.t)
	c.WholeISRs(c.t, brokersWait)
	c.brokers[0].Stop(c.t)
	c.brokers[0], c.brokers[1] = b, c.brokers[0]
	c.roundTrip()
}

func TestRefusedBrokerLogsTheReason(t *testing.T) {
	c := startOnQuorate(t, kafka.Newest, 1, 0)
	const reason = "the broker has 2 log directories, but only one is supported"
	c.broker(1, "log.dirs="+t.TempDir()+","+t.TempDir()).AwaitLog(t, reason)
	c.AwaitLogLine(t, reason)
}

func TestPageKafkaBrokers(t *testing.T) {
	if out := kafka.Get(t, kafka.Newest).RunPage(t, "Kafka's brokers", t.TempDir()); !strings.Contains(out, "Created topic orders") {
		t.Errorf("the output is\n%s", out)
	}
}

func httpGet(t *testing.T, url string) (int, string) {
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}
