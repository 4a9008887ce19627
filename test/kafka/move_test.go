package kafka_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/test/cluster"
	"github.com/quorate/quorate/test/kafka"
)

const movingClusterID = "q1Sh-9_ISia_zwGINzRvyQ"

// Kafka, then Kafka's brokers on Quorate's controllers, then only Quorate, then Kafka again. All use the same files.
func TestAClusterMovesInAndOut(t *testing.T) {
	c := newMovingCluster(t, kafka.Get(t, kafka.Newest), 3, 2)
	c.startKafka(c.controllers)
	c.controllers[0].AwaitLog(t, "Successfully wrote snapshot")
	c.controllers[0].Kill(t) // its log lacks all topics, so the import must take another one
	c.startKafka(c.brokers)
	w := newMovingWorkload(t, c, true)
	c.stopKafka(c.brokers)
	c.stopKafka(c.controllers)

	c.move("import", "--brokers", "kafka")
	c.mustNotStartKafka(c.controllers[1])
	stopControllers := c.startQuorate(c.controllers)
	c.startKafka(c.brokers)
	w.checkAndContinue("Kafka's brokers on Quorate's controllers")
	c.stopKafka(c.brokers)

	for _, b := range c.brokers {
		c.onHost(b, "import")
	}
	stopBrokers := c.startQuorate(c.brokers)
	w.checkAndContinue("Quorate")
	stopBrokers()
	stopControllers()

	c.move("export")
	c.startKafka(c.controllers)
	c.startKafka(c.brokers)
	w.checkAndContinue("Kafka again")
}

// One node with both roles and static voters is killed. The commands of the page move it in and out.
func TestAKilledNodeOfTheOldestReleaseMovesInAndOut(t *testing.T) {
	k := kafka.Get(t, kafka.OldestImport)
	c := newMovingCluster(t, k, 1, 0)
	node := c.hosts[0]
	c.startKafka(c.hosts)
	w := newMovingWorkload(t, c, false)
	if _, stderr, code := cluster.Run(t, "import", "kafka", "--config", node.Config); code != 1 || !strings.Contains(stderr, ".lock is locked") {
		t.Fatalf("an import while Kafka runs has the exit code %d: %s", code, stderr)
	}
	node.Kill(t)

	t.Log(k.RunPage(t, "Move a Kafka cluster to Quorate", filepath.Dir(node.Config)))
	c.mustNotStartKafka(node)
	stop := c.startQuorate(c.hosts)
	w.checkAndContinue("Quorate")
	stop()

	t.Log(k.RunPage(t, "Move back to Kafka", filepath.Dir(node.Config)))
	c.startKafka(c.hosts)
	w.checkAndContinue("Kafka again")
}

// movingCluster has one host for each node. Without brokers, the controllers have both roles.
type movingCluster struct {
	t                           *testing.T
	hosts, controllers, brokers []*kafka.Server
	// plain and sasl contain the addresses of the two listeners of the brokers.
	plain, sasl []string
}

// movingAddress returns a free address. Quorate's further listeners have a port that is 100 higher.
func movingAddress(t *testing.T) string {
	for {
		address := kafka.FreeAddress(t)
		if port, _ := strconv.Atoi(address[strings.LastIndex(address, ":")+1:]); port%200 < 100 {
			return address
		}
	}
}

func newMovingCluster(t *testing.T, k *kafka.Release, controllers, brokers int) *movingCluster {
	c := &movingCluster{t: t}
	var addresses, initial []string
	for i := range controllers {
		addresses = append(addresses, movingAddress(t))
		initial = append(initial, fmt.Sprintf("%d@%s:%v", i+1, addresses[i], datadir.RandomUUID()))
	}
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(jaas, []byte("KafkaServer { org.apache.kafka.common.security.scram.ScramLoginModule required; };"), 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range controllers + brokers {
		var roles, listeners, format []string
		address, quorum, factor := "", "controller.quorum.bootstrap.servers="+strings.Join(addresses, ","), strconv.Itoa(max(brokers, 1))
		if i < controllers {
			address, roles, listeners = addresses[i], []string{"controller"}, []string{"CONTROLLER://" + addresses[i]}
			format = []string{"--initial-controllers", strings.Join(initial, ",")}
		}
		if i >= controllers || brokers == 0 {
			plain, sasl := movingAddress(t), movingAddress(t)
			roles, listeners = append(roles, "broker"), append(listeners, "CLIENT://"+plain, "USERS://"+sasl)
			c.plain, c.sasl = append(c.plain, plain), append(c.sasl, sasl)
		}
		if brokers == 0 {
			quorum, format = "controller.quorum.voters=1@"+address, nil
		}
		s := k.Configure(t, i+1, address, quorum, "process.roles="+strings.Join(roles, ","), "listeners="+strings.Join(listeners, ","),
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,CLIENT:PLAINTEXT,USERS:SASL_PLAINTEXT", "inter.broker.listener.name=CLIENT",
			"sasl.enabled.mechanisms=SCRAM-SHA-256", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
			"offsets.topic.num.partitions=2", "offsets.topic.replication.factor="+factor, "transaction.state.log.num.partitions=2",
			"transaction.state.log.replication.factor="+factor, "transaction.state.log.min.isr=1", "transaction.max.timeout.ms=3600000",
			"group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=500", "metadata.log.max.record.bytes.between.snapshots=2048",
			"controller.quorum.fetch.timeout.ms=10000", "controller.quorum.election.timeout.ms=3000", "initial.broker.registration.timeout.ms=300000",
			"broker.session.timeout.ms=12000", "controller.quorum.request.timeout.ms=10000")
		s.JVM = append(s.JVM, "-Djava.security.auth.login.config="+jaas)
		s.Format(t, movingClusterID, format...)
		c.hosts = append(c.hosts, s)
	}
	c.controllers, c.brokers = c.hosts[:controllers], c.hosts[controllers:]
	return c
}

func (c *movingCluster) startKafka(hosts []*kafka.Server) {
	for _, h := range hosts {
		h.Start(c.t)
	}
	for _, h := range hosts {
		h.AwaitReady(c.t)
	}
}

func (c *movingCluster) stopKafka(hosts []*kafka.Server) {
	for _, h := range hosts {
		h.Signal(syscall.SIGTERM)
	}
	for _, h := range hosts {
		h.AwaitExit(c.t)
	}
}

func (c *movingCluster) mustNotStartKafka(h *kafka.Server) {
	h.Start(c.t)
	h.AwaitLog(c.t, datadir.Imported)
	h.AwaitExit(c.t)
}

// startQuorate starts a node on each host, and returns the function that stops them.
func (c *movingCluster) startQuorate(hosts []*kafka.Server) (stop func()) {
	var nodes []*exec.Cmd
	stop = func() {
		for _, cmd := range nodes {
			_ = cmd.Process.Signal(syscall.SIGTERM)
			if err := cmd.Wait(); err != nil {
				c.t.Errorf("%v: %v", cmd, err)
			}
		}
		nodes = nil
	}
	c.t.Cleanup(stop)
	for _, h := range hosts {
		log, err := os.Create(h.Log + ".quorate")
		if err != nil {
			c.t.Fatal(err)
		}
		defer log.Close()
		cmd := exec.Command(cluster.Build(c.t), "server", "--config", h.Config)
		cmd.Stdout, cmd.Stderr = log, log
		if err := cmd.Start(); err != nil {
			c.t.Fatal(err)
		}
		nodes = append(nodes, cmd)
	}
	return stop
}

// onHost runs an import or an export while the directories of all other hosts are hidden.
func (c *movingCluster) onHost(h *kafka.Server, verb string, args ...string) {
	c.t.Helper()
	for _, other := range c.hosts {
		if dir := filepath.Dir(other.Config); other != h {
			if err := os.Rename(dir, dir+".hidden"); err != nil {
				c.t.Fatal(err)
			}
			defer os.Rename(dir+".hidden", dir)
		}
	}
	stdout, stderr, code := cluster.Run(c.t, slices.Concat([]string{verb, "kafka", "--config", h.Config}, args)...)
	if c.t.Logf("%s %v on host %d:\n%s", verb, args, h.ID, stdout); code != 0 {
		c.t.Fatalf("exit code %d: %s", code, stderr)
	}
}

// move runs both rounds. Only the saved files travel between the hosts.
func (c *movingCluster) move(verb string, args ...string) {
	files := c.t.TempDir()
	for _, h := range c.controllers {
		c.onHost(h, verb, append(args, "--save", files)...)
	}
	for _, h := range c.hosts {
		c.onHost(h, verb, append(args, "--from", files)...)
	}
}
