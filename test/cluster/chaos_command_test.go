package cluster_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/cluster"
)

// quorate chaos checks the guarantees with its own clients, or runs the user's command and exits with its code. It finds
// the credentials of a secure cluster by itself.
func TestChaosCommand(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Faults: true, Secure: true, Set: []string{
		"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
	}})
	out, errs, code := cluster.Run(t, "chaos", "--cluster", c.Dir, "--seed", "5", "--for", "1ms", "--faults", "restart", "-o", "json")
	var report struct {
		Command      string
		Acknowledged int
		Rounds       []struct{ Faults []struct{ Kind string } }
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil || code != 0 {
		t.Fatalf("exit %d, %v\n%s%s", code, err, out, errs)
	}
	if report.Acknowledged == 0 || len(report.Rounds) != 1 || len(report.Rounds[0].Faults) == 0 || !strings.HasPrefix(report.Command, "quorate chaos --seed 5 --for 1ms --faults restart") {
		t.Errorf("%s", out)
	}
	c.Must(t, "fault", "kill", "transaction:payments", "--dry-run")
	out, errs, code = cluster.Run(t, "chaos", "--cluster", c.Dir, "--faults", "pause", "--", "sh", "-c", "echo $KAFKA_BOOTSTRAP_SERVERS $KAFKA_SASL_USERNAME; exit 7")
	if want := strings.Join(c.Kafka, ",") + " admin\n"; code != 7 || out != want {
		t.Errorf("exit %d, want 7; stdout %q, want %q; stderr:\n%s", code, out, want, errs)
	}
}
