package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// memberPoints contains the points at which the active controller is killed during a membership change, with the
// command that reaches the point and the expected voters at the end.
var memberPoints = []struct {
	point   string
	command []string
	voters  []int
}{
	{"controller.add.nonvoter", []string{"quorum", "add", "1004"}, []int{1001, 1002, 1003, 1004}},
	{"controller.remove.recorded", []string{"quorum", "remove", "1004"}, []int{1001, 1002, 1003}},
	{"controller.transfer.paused", []string{"quorum", "transfer"}, []int{1001, 1002, 1003}},
}

// The active controller is killed at each point of a membership change. The next one completes the change, the quorum
// continues to work, and the killed controller returns as a standby.
func TestKillInTheMiddleOfAMembershipChange(t *testing.T) {
	t.Parallel()
	h := cluster.NewHook(t, "controller.[art]*.*")
	c := cluster.Start(t, cluster.Options{Brokers: 1, Env: []string{h.Env()}})
	joiner := c.StartController(t, 1004)
	cluster.Eventually(t, time.Minute, "the new controller has registered", func() error {
		if _, errs, code := c.CLI(t, "quorum", "add", "1004", "--dry-run"); code != 0 {
			return fmt.Errorf("exit %d: %s", code, errs)
		}
		return nil
	})
	for i, p := range memberPoints {
		active := c.Active(t)
		if active == joiner.ID { // it runs without the hook
			c.Must(t, "quorum", "transfer", "1001")
			active = c.Active(t)
		}
		h.Arm(t)
		out, errs, code := c.CLI(t, append(slices.Clone(p.command), "--timeout", "20s")...)
		pid := h.AwaitKill(t, hitWait)
		if at := h.Reached(t); at != p.point {
			t.Fatalf("killed at %s, want %s", at, p.point)
		}
		dead := c.NodeOf(t, pid)
		t.Logf("controller %d was killed at %s; the command returned exit %d: %s%s", dead, p.point, code, out, errs)
		if dead != active {
			t.Errorf("controller %d was killed, want the active one", active)
		}
		if code != 0 && !strings.HasPrefix(errs, "error: ") {
			t.Errorf("exit %d: %s", code, errs)
		}
		c.Must(t, "topic", "create", fmt.Sprintf("without-%d", i))
		c.Restart(t, dead, h.Env())
		c.AwaitReady(t, dead, recoverWait)
		awaitVoters(t, c, p.voters)
	}
	awaitRemoved(t, c, joiner.ID)
	c.Kill(t, joiner.ID)
	if q, err := c.Quorum(t); err != nil || len(q.Removed) != 1 || q.Removed[0].ID != joiner.ID {
		t.Errorf("removed: %+v, %v", q, err)
	}
	c.Must(t, "topic", "create", "in-the-end")
	removedAlone(t, c, joiner)
}

// removedAlone starts a removed controller while no other controller runs. The status that it returns contains the
// removal and the last voters that it knew.
func removedAlone(t *testing.T, c *cluster.Cluster, n cluster.Node) {
	t.Helper()
	for _, id := range []int{1001, 1002, 1003} {
		c.Kill(t, id)
	}
	c.Restart(t, n.ID)
	cluster.Eventually(t, time.Minute, "the removed controller reports its removal", func() error {
		out, errs, code := cluster.Run(t, "quorum", "status", "--controllers", n.Addresses["grpc"])
		want := fmt.Sprintf("only controller %d answers, which is not part of the quorum", n.ID)
		columns := strings.Join(strings.Fields(out), " ")
		if code != 0 || !strings.Contains(errs, want) || !strings.Contains(columns, fmt.Sprintf("%d observer removed", n.ID)) ||
			!strings.Contains(columns, "1001 voter unreachable") {
			return fmt.Errorf("exit %d: %s%s", code, out, errs)
		}
		return nil
	})
}

var controllerPoint = regexp.MustCompile(`\.At\("(controller\.[^"]+)"\)`)

// Every kill point in the code is in a table of these tests, and every point in the tables exists in the code.
func TestKillPointsAreThoseOfTheCode(t *testing.T) {
	var code strings.Builder
	for _, dir := range []string{"quorum", "broker", "cmd", "internal"} {
		err := filepath.WalkDir(filepath.Join("..", "..", dir), func(name string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := os.ReadFile(name)
			code.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	var listed []string
	for _, points := range append([][]killPoint{controllerPoints, snapshotPoints}, brokerLanes...) {
		for _, p := range points {
			listed = append(listed, p.name)
		}
	}
	for _, p := range memberPoints {
		listed = append(listed, p.point)
	}
	for _, m := range controllerPoint.FindAllStringSubmatch(code.String(), -1) {
		if !slices.Contains(listed, m[1]) {
			t.Errorf("no test kills a controller at %s: add it to controllerPoints or memberPoints", m[1])
		}
	}
	for _, name := range listed {
		// The code builds some names from two parts.
		dot := strings.LastIndex(name, ".") + 1
		parts := []string{name, name[:dot], "." + name[dot:]}
		if !slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(code.String(), `"`+p+`"`) }) {
			t.Errorf("the code has no kill point %s", name)
		}
	}
}
