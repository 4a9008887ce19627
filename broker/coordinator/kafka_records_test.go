package coordinator_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/group"
	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/coordinator/transaction"
)

// Both machines read each version of each record as Kafka writes it.
func TestRecordsOfKafka(t *testing.T) {
	text, err := os.ReadFile("testdata/kafka_records.txt")
	if err != nil {
		t.Fatal(err)
	}
	groups, transactions := group.New(group.Config{}), transaction.New(transaction.Config{})
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		var name string
		e := machine.Entry{Offset: int64(i), Producer: machine.NoProducer}
		if _, err := fmt.Sscanf(line, "%s %x %x", &name, &e.Key, &e.Value); err != nil {
			t.Fatal(err)
		}
		replay := groups.Replay
		if strings.HasPrefix(name, "txn-") {
			replay = transactions.Replay
		}
		if err := replay(e); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	got := groups.String()
	resp, _ := groups.Query(time.Time{}, machine.Call{Request: &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}})
	for _, m := range resp.(*kmsg.ConsumerGroupDescribeResponse).Groups[0].Members {
		got += fmt.Sprintf("%s type=%d topics=%v regex=%q\n", m.MemberID, m.MemberType, m.SubscribedTopics, *m.SubscribedTopicRegex)
	}
	for _, id := range []string{"e0", "e1", "p0", "p1"} {
		s := transactions.Describe(id)
		got += fmt.Sprintf("%s %s producer=%d/%d timeout=%d topics=%d\n", s.TransactionalID, s.State, s.ProducerID, s.ProducerEpoch, s.TimeoutMillis, len(s.Topics))
	}
	const want = `"c0" Stable generation=3 type=consumer protocol=range leader=m
  m assignment="x"
"c1" Stable generation=3 type=consumer protocol=range leader=m
  m assignment="x"
"c2" Stable generation=3 type=consumer protocol=range leader=m
  m assignment="x"
"c3" Stable generation=3 type=consumer protocol=range leader=m
  m instance=i assignment="x"
"c4" Stable generation=3 type=consumer protocol=range leader=m
  m instance=i assignment="x"
"e" Empty generation=4
"g" consumer epoch=5 assignment=5
  a epoch=5 assigned=[#1-0] waits target=[#1-0 #1-1]
  b instance=i epoch=4 assigned=[] revoking=[#1-1]
"o" Empty generation=0
  t-0 40 metadata="m"
  t-1 41 metadata="m" expires=2000
  t-2 42 metadata="m"
  t-3 43 leaderEpoch=7 metadata="m"
  t-4 44 leaderEpoch=7 metadata="m"
  t-5 45
a type=1 topics=[t] regex="t.*"
b type=0 topics=[t] regex=""
e0 Empty producer=7/2 timeout=60000 topics=0
e1 Empty producer=7/2 timeout=60000 topics=0
p0 PrepareCommit producer=8/3 timeout=60000 topics=1
p1 PrepareCommit producer=8/3 timeout=60000 topics=1
`
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("state (-want +got):\n%s", d)
	}
}
