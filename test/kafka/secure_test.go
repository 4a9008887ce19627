package kafka_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/cluster"
	"github.com/quorate/quorate/test/kafka"
)

// secureQuorum is a quorum with TLS and ACLs. Its super user is admin. The user broker has only the rights of a broker.
type secureQuorum struct {
	*cluster.Cluster
	k *kafka.Release
	// tls is the directory of the CA.
	tls string
}

func startSecureQuorum(t *testing.T, k *kafka.Release, protocol string) secureQuorum {
	c := cluster.Start(t, cluster.Options{Secure: true, ReleaseVersion: k.Version, Set: []string{
		"listener.security.protocol.map=CONTROLLER:" + protocol, "broker.session.timeout.ms=60000", "default.replication.factor=3",
	}})
	q := secureQuorum{c, k, filepath.Join(c.Dir, "tls")}
	create := exec.Command("sh", "-c", `. "$0"/client.env && echo broker-secret | "$1" user create broker --password-stdin`, c.Dir, c.Binary)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	q.Must(t, "acl", "add", "--principal", "User:broker", "--operation", "cluster-action,create", "--on-cluster")
	return q
}

func scramLogin(user string) string {
	return fmt.Sprintf(`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%[1]s-secret";`, user)
}

// broker starts a broker whose clients log in with SCRAM. protocol is that of the controllers.
func (q secureQuorum) broker(t *testing.T, id int, protocol string, settings ...string) *kafka.Server {
	q.Must(t, "cert", "create", "--ca", q.tls, "--node", fmt.Sprint(id), "--role", "broker", "--cluster-id="+q.ClusterID, "--host", "127.0.0.1")
	return q.k.Broker(t, kafka.Quorum{ClusterID: q.ClusterID, Controllers: q.Controllers}, id, append([]string{
		"listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:" + protocol,
		"ssl.keystore.type=PEM", fmt.Sprintf("ssl.keystore.location=%s/node-%d.pem", q.tls, id), "ssl.truststore.type=PEM", "ssl.truststore.location=" + q.tls + "/ca.pem",
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512", "sasl.mechanism.controller.protocol=SCRAM-SHA-512",
		"listener.name.client.scram-sha-512." + scramLogin("broker"), "listener.name.controller.scram-sha-512." + scramLogin("broker"),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin", "offsets.topic.num.partitions=3",
	}, settings...)...)
}

// client returns the path of the configuration of a user who logs in with SCRAM.
func (q secureQuorum) client(t *testing.T, user string) string {
	return writeFile(t, "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", scramLogin(user), "ssl.truststore.type=PEM", "ssl.truststore.location="+q.tls+"/ca.pem")
}

func TestBrokersWithTLSAndSCRAMAndACLs(t *testing.T) {
	k := kafka.Get(t, kafka.Newest)
	q := startSecureQuorum(t, k, "SASL_SSL")
	brokers := []*kafka.Server{q.broker(t, 1, "SASL_SSL"), q.broker(t, 2, "SASL_SSL"), q.broker(t, 3, "SASL_SSL")}
	for _, b := range brokers {
		b.AwaitReady(t)
	}
	server, controllers := "--bootstrap-server "+brokers[0].Address, "--bootstrap-controller "+strings.Join(q.Controllers, ",")
	adminFile, shopFile := " --command-config "+filepath.Join(q.Dir, "client.properties"), " --command-config "+q.client(t, "shop")
	admin, shop := console{t, k, server + adminFile}, console{t, k, server + shopFile}

	admin.want(0, "kafka-configs @ --alter --user shop --add-config SCRAM-SHA-512=[password=shop-secret]")
	shop.await("kafka-topics @ --list")
	shop.want(1, "kafka-topics @ --create --topic orders", "User:shop needs the right CREATE")
	console{t, k, controllers + shopFile}.want(1, "kafka-metadata-quorum @ describe --status", "User:shop needs the right DESCRIBE|Cluster authorization failed")
	console{t, k, controllers + adminFile}.want(0, "kafka-acls @ --add --allow-principal User:shop --producer --consumer --topic orders --group billing")
	shop.want(0, "kafka-topics @ --create --topic orders --partitions 3")
	if history := q.Must(t, "metadata", "history", "orders-0", "-o", "json"); !strings.Contains(history, "User:shop") {
		t.Errorf("the history does not name the client: %s", history)
	}
	q.AwaitLogLine(t, "User:shop", "CreateTopics", "name=orders")

	produce := func(lines string) {
		if r := k.ToolWithInput(t, lines, "kafka-console-producer", strings.Fields(shop.connection+" --topic orders")...); r.Code != 0 || strings.Contains(r.Stderr, "ERROR") {
			t.Errorf("produce: %v", r)
		}
	}
	produce("first\n")
	q.Kill(t, q.Active(t)) // the brokers log in to another controller
	admin.await("kafka-topics @ --create --if-not-exists --topic private")
	produce("second\n")
	shop.want(0, "kafka-console-consumer @ --topic orders --group billing --from-beginning --max-messages 2 --timeout-ms 120000", "first", "second")
	shop.want(0, "kafka-console-consumer @ --topic private --group billing --timeout-ms 60000", "Not authorized to access topics")
	console{t, k, controllers + adminFile}.await("kafka-metadata-quorum @ describe --replication", `(?m)^1\s.*Observer`, `(?m)^2\s.*Observer`, `(?m)^3\s.*Observer`)

	q.Must(t, "user", "delete", "shop")
	shop.want(1, "kafka-topics @ --list", "Authentication failed")
}

// A broker with a certificate gets no metadata until its user has the right CLUSTER_ACTION.
func TestBrokerWithACertificate(t *testing.T) {
	k := kafka.Get(t, kafka.OldestBroker)
	q := startSecureQuorum(t, k, "SSL")
	q.Must(t, "cert", "create", "--ca", q.tls, "--user", "kafka")
	b := q.broker(t, 1, "SSL", "listener.name.controller.ssl.keystore.location="+q.tls+"/user-kafka.pem")
	b.AwaitLog(t, "ClusterAuthorizationException")
	b.AwaitExit(t)
	if brokers, err := q.Brokers(t); err != nil || len(brokers) > 0 {
		t.Errorf("without the right: brokers %v, %v", brokers, err)
	}
	q.Must(t, "acl", "add", "--principal", "User:kafka", "--operation", "cluster-action,create", "--on-cluster")
	b.Start(t)
	b.AwaitReady(t)
	console{t, k, "--bootstrap-server " + b.Address + " --command-config " + filepath.Join(q.Dir, "client.properties")}.want(0, "kafka-topics @ --create --topic orders --replication-factor 1")
	certificate := writeFile(t, "security.protocol=SSL", "ssl.keystore.type=PEM", "ssl.keystore.location="+q.tls+"/user-admin.pem",
		"ssl.truststore.type=PEM", "ssl.truststore.location="+q.tls+"/ca.pem")
	console{t, k, "--bootstrap-controller " + q.Controllers[0] + " --command-config " + certificate}.want(0, "kafka-acls @ --list", "User:kafka.*CLUSTER_ACTION")
}

func TestPageOfTheSecureListener(t *testing.T) {
	out := kafka.Get(t, kafka.Newest).RunPage(t, "Secure the controllers' listener", t.TempDir())
	if !strings.Contains(out, "Observer") {
		t.Errorf("the broker is not an observer:\n%s", out)
	}
}
