//go:build simulation

package simulation

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/test/quoratetest"
)

// A run can report that the cluster has not recovered only if its clients stop without the cluster.
func TestPipelineStopsInATransactionThatCannotEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Brokers(1))
		c.CreateTopic("orders", 1)
		c.CreateTopic("copies", 1)
		c.Produce("orders", "first")
		access, step := c.Access(), make(chan struct{})
		access.Pace = func(context.Context) { <-step }
		pipeline := chaos.StartPipeline(access, "orders", "copies", 1)
		step <- struct{}{}
		<-time.After(10 * time.Second) // until the first transaction has ended
		c.Produce("orders", "second")
		<-time.After(time.Second) // until the client has fetched the record
		c.Kill(1)
		close(step)
		<-time.After(time.Second)
		pipeline.Stop()
	})
}

// A client repeats its first request while the coordinator cannot write the markers of an earlier transaction.
func TestPipelineStopsBeforeATransactionThatCannotBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		c := quoratetest.New(t, quoratetest.Brokers(3))
		c.CreateTopic("orders", 1)
		c.Produce("orders", "first")
		earlier, err := c.Access().Client(kgo.TransactionalID("orders-copies-0"))
		must(err)
		defer earlier.Close()
		_, err = kadm.NewClient(earlier).CreateTopic(t.Context(), 1, 1, nil, "copies")
		must(err)
		must(earlier.BeginTransaction())
		must(earlier.ProduceSync(t.Context(), &kgo.Record{Topic: "copies"}).FirstErr())
		leader, err := chaos.Resolve(t.Context(), c.Access(), "leader:copies-0")
		must(err)
		must(c.Inject(t.Context(), chaos.Fault{Kind: chaos.Kill, Node: leader}))
		pipeline := chaos.StartPipeline(c.Access(), "orders", "copies", 1)
		<-time.After(30 * time.Second)
		pipeline.Stop()
	})
}

// franz-go commits a transaction even if it has given up on some of its records. That would look like lost records.
func TestPipelineAbortsAfterAFailedRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Brokers(1))
		c.CreateTopic("orders", 1)
		c.Produce("orders", "first")
		pipeline := chaos.StartPipeline(c.Access(), "orders", "copies", 1)
		<-time.After(20 * time.Second) // the copy fails, because its topic does not exist
		c.CreateTopic("copies", 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := pipeline.Finish(ctx); err != nil {
			t.Error(err)
		}
	})
}
