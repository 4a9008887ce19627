package metadata_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/quorum/quorumtest"
)

func startQuorum(t *testing.T) *quorumtest.Cluster {
	c := quorumtest.Start(t, quorumtest.Options{Logger: slog.New(slog.DiscardHandler)})
	c.RegisterBroker(t, 1)
	return c
}

func connect(t *testing.T, c *quorumtest.Cluster, clusterID string, addresses ...string) *client.Client {
	own, err := client.New(client.Config{Network: c.Network.Host("observer"), Controllers: addresses, ClusterID: clusterID})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { own.Close() })
	return own
}

// The caller is slow during the first update, so three changes arrive in one.
func TestWatchMergesUpdatesWithTheirCauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startQuorum(t)
		c.CreateTopic(t, "first", 1, 1)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var got []string
		for u, err := range metadata.Watch(ctx, c.Client) {
			var parts []string
			for _, p := range u.Changes().Partitions {
				leader, changed := p.Leader()
				parts = append(parts, fmt.Sprint(p.Topic, " ", leader, changed))
			}
			for _, cause := range u.Causes {
				parts = append(parts, cause.GetName())
			}
			got = append(got, fmt.Sprint(parts, err))
			if len(got) > 1 {
				cancel()
				continue
			}
			c.CreateTopic(t, "second", 1, 1)
			if err := errors.Join(c.Client.DeleteTopic(ctx, "first"), c.Client.ConfigureTopic(ctx, "second", map[string]string{"retention.ms": "9000"})); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		want := "[first 1 true] <nil>; [first -1 true second 1 true CreateTopics DeleteTopics AlterConfigs] <nil>; [] context canceled"
		if text := strings.Join(got, "; "); text != want {
			t.Errorf("got  %s\nwant %s", text, want)
		}
	})
}

// A watch that starts at a standby changes to the active controller, and returns if it cannot reach it.
func TestWatchPrefersTheActiveController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startQuorum(t)
		active := c.Active(t)
		standby := c.Members[(active.ID-1000)%3]
		for _, serving := range []*quorumtest.Member{active, standby} {
			for _, err := range metadata.Watch(t.Context(), connect(t, c, "", standby.Config.GRPCAddress)) {
				time.Sleep(5 * time.Second)
				if n := serving.Node.Metrics().WatchersOpen.Load(); err != nil || n != 1 {
					t.Errorf("controller %d has %d watchers: %v", serving.ID, n, err)
				}
				break
			}
			c.Network.Cut("observer", fmt.Sprintf("c%d", active.ID-1000))
			synctest.Wait()
		}
	})
}

func TestWatchEndsWithTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startQuorum(t)
		closed := connect(t, c, "", c.Client.Known()...)
		closed.Close()
		for _, tc := range []struct {
			client *client.Client
			is     error
			text   string
		}{
			{connect(t, c, "other", c.Client.Known()...), metadata.ErrForeignCluster, "cluster other, but this is cluster " + quorumtest.ClusterID},
			{connect(t, c, "other", append(c.Client.Known(), "c1:1")...), metadata.ErrForeignCluster, "INCONSISTENT_CLUSTER_ID"},
			{connect(t, c, "", "c1:1"), client.ErrNoController, "refused"},
			{closed, client.ErrClosed, "closed"},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			var errs []error
			for _, err := range metadata.Watch(ctx, tc.client) {
				errs = append(errs, err)
			}
			cancel()
			if len(errs) != 1 || !errors.Is(errs[0], tc.is) || !strings.Contains(errs[0].Error(), tc.text) {
				t.Errorf("got %v, want %v with %q", errs, tc.is, tc.text)
			}
		}
	})
}

func TestFollowerHasDefaultsAndRefusesANegativeID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startQuorum(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for want, cfg := range map[string]metadata.Config{"Config.ID is -1": {ID: -1, Controllers: c.Client.Known()}, "Config.Controllers": {}} {
			if err := metadata.New(cfg, metadata.Via(c.Client)).Run(ctx, image.NoPosition); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		if err := metadata.New(metadata.Config{Controllers: c.Client.Known(), CaughtUp: cancel}, metadata.Via(c.Client)).Run(ctx, image.NoPosition); err != nil {
			t.Error(err)
		}
	})
}
