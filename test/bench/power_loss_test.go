package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/test/cluster"
)

// BenchmarkPowerLoss ends all nodes of a cluster with 10,000 partitions, and starts them as after a reboot. It measures the
// milliseconds from the registration of the last broker until every partition has a leader. This includes the time in which
// the broker loads its logs. The reference lists the directory of each log of one broker.
func BenchmarkPowerLoss(b *testing.B) {
	l := startLeaders(b, 10_000)
	c, err := client.New(client.Config{Network: env.OS("").Network, Controllers: l.Controllers})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	list := func() (*controllerpb.ListBrokersResponse, error) {
		return controllerpb.NewReaderApiClient(c).ListBrokers(b.Context(), &controllerpb.ListBrokersRequest{})
	}
	var rounds Rounds
	for b.Loop() {
		l.WholeISRs(b, 5*time.Minute)
		before, err := list()
		if err != nil {
			b.Fatal(err)
		}
		l.KillMachines(b)
		for _, n := range l.Nodes {
			l.Restart(b, n.ID)
		}
		var registered time.Time // when the last registration was first seen
		cluster.Eventually(b, 5*time.Minute, "every partition has a leader", func() error {
			now, err := list()
			if err != nil {
				return err
			}
			led := 0
			for _, broker := range now.GetBrokers() {
				r := broker.GetRegistration()
				if r.GetBrokerEpoch() <= before.GetMetadataOffset() {
					return fmt.Errorf("broker %d has not registered", r.GetBrokerId())
				}
				led += int(broker.GetLeaders())
			}
			for _, broker := range now.GetBrokers() {
				if since := time.UnixMilli(broker.GetRegistration().GetStateSinceMs()); broker.GetRegistration().GetFenced() && since.After(registered) {
					registered = since
				}
			}
			if led < l.partitions {
				return fmt.Errorf("%d of %d", led, l.partitions)
			}
			return nil
		})
		if registered.IsZero() {
			b.Fatal("the time of the last registration was not seen")
		}
		rounds.Add(milliseconds(time.Since(registered)), listLogs(b, l.Node(b, l.leader).DataDir))
	}
	rounds.Report(b)
}

// listLogs returns the milliseconds that it takes to list all directories in dir.
func listLogs(b *testing.B, dir string) float64 {
	began := time.Now()
	if err := filepath.WalkDir(dir, func(_ string, _ os.DirEntry, err error) error {
		if os.IsNotExist(err) { // a checkpoint was replaced
			return nil
		}
		return err
	}); err != nil {
		b.Fatal(err)
	}
	return milliseconds(time.Since(began))
}
