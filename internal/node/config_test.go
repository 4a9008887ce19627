package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
)

const brokerFile = `
# a broker
process.roles=broker
node.id=1
log.dirs=/var/lib/quorate
listeners=KAFKA://:9092,GRPC://10.0.0.1:9195,HTTP://127.0.0.1:9395
advertised.listeners=KAFKA://b1.example:9092
controller.quorum.bootstrap.servers=c1:9192, c2:9193
`

func load(t *testing.T, text string, environ []string, set ...string) (*node.Config, []string, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return node.Load(env.OS("").FS, node.Sources{File: file, Set: set, Environ: environ})
}

func TestLoad(t *testing.T) {
	c, warnings, err := load(t, brokerFile, nil)
	if err != nil || len(warnings) != 0 {
		t.Fatal(err, warnings)
	}
	want := []image.Listener{
		{Name: "KAFKA", Host: "b1.example", Port: 9092}, {Name: "GRPC", Host: "10.0.0.1", Port: 9195}, {Name: "HTTP", Host: "127.0.0.1", Port: 9395},
	}
	if d := cmp.Diff(want, c.AdvertisedListeners); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"c1:9192", "c2:9193"}, c.BootstrapServers); d != "" {
		t.Error(d)
	}
	if c.NodeID != 1 || !c.Has(node.Broker) || c.Has(node.Controller) || c.Values().Duration("broker.session.timeout.ms") != 9*time.Second || c.Values().Int("retention.bytes") != -1 {
		t.Errorf("%+v", c)
	}
}

func TestPrecedence(t *testing.T) {
	text := brokerFile + "replica.lag.time.max.ms=1000\nnum.partitions=2\nretention.ms=3\n"
	environ := []string{"QUORATE_NUM_PARTITIONS=4", "QUORATE_RETENTION_MS=5", "QUORATE_CONTROLLERS=a:1", "QUORATE_NO_SUCH_KEY=1"}
	c, _, err := load(t, text, environ, "retention.ms=6")
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, s := range c.Settings() {
		got[s.Key] = s.Value + " " + s.Source
	}
	for key, want := range map[string]string{
		"replica.lag.time.max.ms": "1000 file", "num.partitions": "4 environment", "retention.ms": "6 --set", "segment.bytes": "1073741824 default",
	} {
		if got[key] != want {
			t.Errorf("%s: %s, want %s", key, got[key], want)
		}
	}
}

// The syntax of Java properties: other separators, continuation lines and escapes. ${…} is not replaced.
func TestJavaSyntax(t *testing.T) {
	text := "process.roles : broker\nnode.id 7\n! note\nlog.dirs=C\\:\\\\data\nlisteners=KAFKA://:9092,\\\n   GRPC://:9195\n" +
		"advertised.listeners=KAFKA://h:9092,GRPC://h:9195\nbroker.rack=${rack} \\u00e9\ncontroller.quorum.bootstrap.servers=c:1\n"
	c, _, err := load(t, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.NodeID != 7 || c.DataDir != `C:\data` || *c.Rack != "${rack} é" || len(c.Listeners) != 2 {
		t.Errorf("%+v rack %q", c, *c.Rack)
	}
}

func TestLoadRefuses(t *testing.T) {
	controller := "process.roles=controller\nnode.id=1001\nlog.dirs=/d\nlisteners=GRPC://h:9192,RAFT://h:9292\n"
	for _, c := range []struct{ name, text, want string }{
		{"unknown key", brokerFile + "num.partition=3", "unknown key num.partition; did you mean num.partitions?"},
		{"unknown key with a prefix of Kafka", brokerFile + "internal.topic.flush.messages=1", "did you mean internal.topics.flush.messages?"},
		{"unknown far key", brokerFile + "zzz=3", "unknown key zzz; quorate server --print-config lists all keys"},
		{"out of range under another name", brokerFile + "log.segment.bytes=3", `log.segment.bytes="3": must be a whole number from 61 to 2147483647`},
		{"not a number", brokerFile + "num.partitions=three", `num.partitions="three": must be a whole number from 1 to 2147483647`},
		{"out of range", brokerFile + "num.partitions=0", `num.partitions="0": must be a whole number from 1 to 2147483647`},
		{"not a bool", brokerFile + "unclean.leader.election.enable=yes", `unclean.leader.election.enable="yes": must be true or false`},
		{"authorization", brokerFile + "authorizer.class.name=a.B", "StandardAuthorizer"},
		{"authorizer without super users", brokerFile + "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users is not set"},
		{"super user without a type", brokerFile + "super.users=User:a;b", `super.users contains "b"`},
		{"every user as super user", brokerFile + "super.users=User:*", `super.users contains "User:*"`},
		{"super users with a comma", brokerFile + "super.users=User:a, User:b", "separate principals with a semicolon"},
		{"a secret", brokerFile + "ssl.key.password=hunter2", "ssl.key.password: cannot be set: keys and certificates are read from unencrypted PEM files"},
		{"authentication", brokerFile + "sasl.enabled.mechanisms=PLAIN", "listener KAFKA does not use SASL"},
		{"key of an unknown listener", brokerFile + "listener.name.kafak.ssl.client.auth=required", "listener kafak is neither in listeners nor"},
		{"private key in the file", brokerFile + "ssl.keystore.key=-----BEGIN PRIVATE KEY----- hunter2", "ssl.keystore.key contains a key or certificate"},
		{"nodes without certificates", brokerFile + "listener.name.grpc.ssl.client.auth=requested", "listener.name.grpc.ssl.client.auth must be required"},
		{"encryption between brokers", brokerFile + "security.inter.broker.protocol=SSL", "security.inter.broker.protocol is SSL, but nodes connect with PLAINTEXT"},
		{"encrypted listener", brokerFile + "listener.security.protocol.map=KAFKA:SASL_SSL", "sasl.enabled.mechanisms is not set"},
		{"durability", brokerFile + "log.flush.interval.messages=0", `log.flush.interval.messages="0": must be a whole number from 1 to`},
		{"compaction", brokerFile + "log.cleaner.enable=false", `log.cleaner.enable="false": must be true: compacted topics are always compacted`},
		{"session too short", brokerFile + "broker.session.timeout.ms=4000", "broker.session.timeout.ms is 4000; it must be more than twice broker.heartbeat.interval.ms (2000)"},
		{"no roles", "node.id=1", "process.roles is not set"},
		{"bad role", "process.roles=zookeeper", `"zookeeper" is neither controller nor broker`},
		{"no id", "process.roles=broker", "node.id is not set"},
		{"no directory", "process.roles=broker\nnode.id=1", "log.dirs is not set"},
		{"two directories", brokerFile + "log.dirs=/a,/b", "2 directories are set"},
		{"missing listener", strings.Replace(controller, ",RAFT://h:9292", "", 1), "listeners has no RAFT, which a controller needs"},
		{"listener without protocol", brokerFile + "listeners=EXTERNAL://h:1,GRPC://h:2", "EXTERNAL has no security protocol; add EXTERNAL:PLAINTEXT to listener.security.protocol.map"},
		{"protocol by name", brokerFile + "listeners=SASL_SSL://h:1,GRPC://h:2", "listener SASL_SSL uses SASL"},
		{"encrypted controllers", brokerFile + "listener.security.protocol.map=CONTROLLER:SSL", "GRPC in listener.security.protocol.map is SSL, but nodes connect with PLAINTEXT"},
		{"unknown protocol", brokerFile + "listener.security.protocol.map=KAFKA:TLS", `"KAFKA:TLS" is not NAME:PROTOCOL`},
		{"bad listener name", brokerFile + "listeners=A B://h:1", `listener name "A B" contains ' '`},
		{"no client listener", brokerFile + "listeners=GRPC://h:2\nadvertised.listeners=", "add KAFKA://host:port"},
		{"listener twice", strings.Replace(controller, "RAFT", "GRPC", 1), "listener GRPC is given twice"},
		{"same port", strings.Replace(controller, "9292", "9192", 1), "GRPC and RAFT share port 9192"},
		{"port 0", strings.Replace(controller, "9292", "0", 1), `port "0" is outside 1 to 65535`},
		{"nothing to advertise", strings.Replace(controller, "RAFT://h", "RAFT://", 1), "RAFT listens on all interfaces"},
		{"advertised wildcard", controller + "advertised.listeners=GRPC://0.0.0.0:1", "other machines cannot connect"},
		{"advertised unknown", controller + "advertised.listeners=KAFKA://h:1", "KAFKA is not in listeners"},
		{"no controllers", strings.Split(brokerFile, "controller.quorum")[0], "controller.quorum.bootstrap.servers is not set"},
		{"bad bootstrap", brokerFile + "controller.quorum.bootstrap.servers=c1", `"c1" is not host:port`},
		{"bad local address", brokerFile + "local.address=host", `"host" is not an IP address`},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, _, err := load(t, c.text, nil)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("%v\nwant %s", err, c.want)
			}
			if strings.Contains(err.Error(), "\n") {
				t.Errorf("more than one line: %v", err)
			}
		})
	}
	if _, _, err := load(t, brokerFile, nil, "node.id"); err == nil || !strings.Contains(err.Error(), "is not key=value") {
		t.Errorf("--set without a value: %v", err)
	}
}

// A broker can have several client listeners. As in Kafka, names are in upper case, and each has its own advertised
// address.
func TestSeveralClientListeners(t *testing.T) {
	c, _, err := load(t, brokerFile+`
listeners=KAFKA://127.0.0.1:9092,internal://:9094,EXTERNAL://:9095,GRPC://10.0.0.1:9195
advertised.listeners=INTERNAL://b1:9094,External://example.org:19095
listener.security.protocol.map=INTERNAL:PLAINTEXT,external:PLAINTEXT,UNUSED:SSL
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []image.Listener{
		{Name: "INTERNAL", Host: "b1", Port: 9094}, {Name: "EXTERNAL", Host: "example.org", Port: 19095},
		{Name: "KAFKA", Host: "127.0.0.1", Port: 9092}, {Name: "GRPC", Host: "10.0.0.1", Port: 9195},
	}
	if d := cmp.Diff(want, c.AdvertisedListeners); d != "" {
		t.Error(d)
	}
}

// stockFile has the keys of the server.properties that Apache Kafka 4.4 comes with.
const stockFile = `
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=2
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`

// Kafka's own file works. There is one warning for each key without effect, with the reason.
func TestStockKafkaFile(t *testing.T) {
	c, warnings, err := load(t, stockFile, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(warnings) != 8 || warnings[1] != "num.io.threads has no effect: the number of threads adapts to the load" {
		t.Errorf("%d warnings:\n%s", len(warnings), strings.Join(warnings, "\n"))
	}
	want := []image.Listener{
		{Name: "KAFKA", Host: "localhost", Port: 9092}, {Name: "GRPC", Host: "localhost", Port: 9093}, {Name: "RAFT", Host: "localhost", Port: 9193},
	}
	if d := cmp.Diff(want, c.AdvertisedListeners); d != "" {
		t.Error(d)
	}
	if age := c.Values().Duration("retention.ms"); age != 7*24*time.Hour {
		t.Errorf("retention %v", age)
	}

	c, _, err = load(t, "process.roles=broker\nnode.id=2\nlog.dirs=/d\nlisteners=PLAINTEXT://b2:9092\ncontroller.quorum.bootstrap.servers=localhost:9093\n", nil)
	if err != nil {
		t.Fatal(err)
	}
	if l, ok := c.Listener("GRPC"); !ok || l.Port != 9192 || l.Host != "b2" {
		t.Errorf("GRPC of a broker: %+v", l)
	}
}

// Kafka has several names for some settings. The precedence of sources comes before the precedence of names.
func TestNamesOfOneSetting(t *testing.T) {
	for _, c := range []struct {
		file, set, want string
	}{
		{"log.retention.hours=1\nlog.retention.minutes=2", "", "120000"},
		{"log.retention.ms=3\nlog.retention.hours=1", "", "3"},
		{"log.retention.ms=3", "log.retention.hours=1", "3600000"},
	} {
		var set []string
		if c.set != "" {
			set = append(set, c.set)
		}
		got, _, err := load(t, brokerFile+c.file, nil, set...)
		if err != nil {
			t.Fatal(err)
		}
		if v := got.Values().Text("retention.ms"); v != c.want {
			t.Errorf("%q, --set %q: %s, want %s", c.file, c.set, v, c.want)
		}
	}
}

func TestOtherRolesKeysAreAccepted(t *testing.T) {
	c, _, err := load(t, "process.roles=controller\nnode.id=1001\nlog.dirs=/d\nlisteners=GRPC://h:9192,RAFT://h:9292\nreplica.lag.time.max.ms=5\nbroker.rack=r\n", nil)
	if err != nil || c.Values().Duration("replica.lag.time.max.ms") != 5*time.Millisecond {
		t.Fatalf("%+v, %v", c, err)
	}
}
