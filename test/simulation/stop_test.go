//go:build simulation

package simulation

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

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
