package kafka_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/test/cluster"
	"github.com/quorate/quorate/test/kafka"
)

// TestShortScenario is the test with Kafka that .ci/run runs. It must take less than a minute on an idle machine.
func TestShortScenario(t *testing.T) {
	k := kafka.Get(t, kafka.Newest)
	q := cluster.Start(t, cluster.Options{ReleaseVersion: k.Version, Set: []string{"broker.session.timeout.ms=60000"}})
	b := k.Broker(t, kafka.Quorum{ClusterID: q.ClusterID, Controllers: q.Controllers}, 1)
	broker, controllers := console{t, k, "--bootstrap-server " + b.Address}, console{t, k, "--bootstrap-controller " + strings.Join(q.Controllers, ",")}
	controllers.want(0, "kafka-features @ describe", `metadata.version\s.*FinalizedVersionLevel: 4.4-IV2`, `kraft.version\s.*FinalizedVersionLevel: 1`)
	b.AwaitReady(t)
	q.Kill(t, q.Active(t))
	broker.await("kafka-topics @ --create --if-not-exists --topic orders --replication-factor 1")
	if r := k.ToolWithInput(t, "first\n", "kafka-console-producer", "--bootstrap-server", b.Address, "--topic", "orders"); r.Code != 0 {
		t.Errorf("produce: %v", r)
	}
	broker.want(0, "kafka-console-consumer @ --topic orders --partition 0 --offset earliest --max-messages 1 --timeout-ms 60000", "(?m)^first$")
	controllers.await("kafka-metadata-quorum @ describe --replication", `(?m)^1\s.*Observer`)
	b.Stop(t)
	q.AwaitBroker(t, 1, "FENCED")
}
