package quorum_test

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/quorum/raftnode"
)

// A controller is emptied and formatted as the only voter of a new quorum.
func TestMemberFormattedAsANewQuorumRefuses(t *testing.T) {
	for name, o := range map[string]struct{ removed, sameDirectory bool }{
		"removed": {true, false}, "removed, old directory id": {true, true}, "not removed": {false, false}, "not removed, old directory id": {false, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := quorumtest.Start(t, quorumtest.Options{})
				c.RegisterBroker(t, 1)
				m := c.Members[0]
				if o.removed {
					quorumtest.Eventually(t, "the removal", func() error {
						_, err := controllerpb.NewOperatorApiClient(c.Client).RemoveController(soon(t), &controllerpb.RemoveControllerRequest{ControllerId: int32(m.ID)})
						return err
					})
				}
				_ = m.Stop()
				if m.Config.DataDir = t.TempDir(); !o.sameDirectory {
					m.Config.DirectoryID = image.UUID(raftnode.NewIncarnation())
				}
				self := raftnode.Server{ID: raftnode.ServerID{NodeID: int32(m.ID), DirectoryID: m.Config.DirectoryID.String()}, Address: m.Config.RaftAddress, Voter: true}
				if err := raftnode.Bootstrap(m.Config.Env, filepath.Join(m.Config.DataDir, "raft"), []raftnode.Server{self}); err != nil {
					t.Fatal(err)
				}
				c.Run(t, m)
				for range 50 {
					<-time.After(100 * time.Millisecond)
					if ready, _ := m.Node.Ready(); ready {
						t.Fatal("the second quorum is ready")
					}
				}
				if s := m.Node.Status(); s.GetState() != "foreign" || !strings.Contains(s.GetStateReason(), "another history") {
					t.Errorf("state %s: %s", s.GetState(), s.GetStateReason())
				}
				c.CreateTopic(t, "after", 1, 1)
				c.SameImages(t, m)
			})
		})
	}
}
