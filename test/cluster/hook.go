package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Hook kills a process with SIGKILL when it reaches a point in the code. A point is a call of the method At of env.Env,
// and has the name that is passed to At. After Arm, the first process that reaches the point is killed. The process
// must have been started with the environment variable from Env, and its program must have been built with the tag
// quorate_hooks.
type Hook struct {
	Point string
	guard string
}

var hooksMade atomic.Int64

// NewHook returns a hook that kills a process at a point in the code. The parameter point is the name of the point, or
// a pattern for several names (see [path.Match]). The hook has no effect before Arm is called.
func NewHook(t testing.TB, point string) *Hook {
	t.Helper()
	h := &Hook{Point: point, guard: filepath.Join(t.TempDir(), fmt.Sprintf("guard-%d", hooksMade.Add(1)))}
	if err := os.WriteFile(h.guard, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	return h
}

// Env returns the environment variable that a process needs for this hook.
func (h *Hook) Env() string { return "QUORATE_HOOK=" + h.Point + "=" + h.guard }

// Arm makes the hook kill the next process that reaches the point.
func (h *Hook) Arm(t testing.TB) {
	t.Helper()
	if err := os.Remove(h.guard); err != nil {
		t.Fatal(err)
	}
}

// Hit returns the pid of the process that the hook has killed, or 0 if it has not killed any process.
func (h *Hook) Hit(t testing.TB) int {
	t.Helper()
	_, pid := h.read(t)
	return pid
}

// Reached returns the name of the point at which the process was killed. It is useful if Point is a pattern for several
// points.
func (h *Hook) Reached(t testing.TB) string {
	t.Helper()
	point, _ := h.read(t)
	return point
}

// read returns the point and the pid that the process wrote to the file of the hook before it was killed.
func (h *Hook) read(t testing.TB) (point string, pid int) {
	t.Helper()
	data, err := os.ReadFile(h.guard)
	if errors.Is(err, os.ErrNotExist) || len(data) == 0 {
		return "", 0
	}
	if err != nil {
		t.Fatal(err)
	}
	text := strings.TrimSuffix(string(data), "\n")
	at := strings.LastIndexByte(text, ' ')
	if at < 0 || len(text) == len(data) {
		return "", 0 // the file is being written
	}
	point = text[:at]
	if matched, err := path.Match(h.Point, point); err != nil || !matched {
		return "", 0
	}
	if pid, err = strconv.Atoi(text[at+1:]); err != nil {
		return "", 0
	}
	return point, pid
}

// Alive reports whether a process still exists. A process that has reached the point may need some time to end.
func (h *Hook) Alive(pid int) bool { return !gone(pid) }

// AwaitKill waits until a process was killed at the point, and returns its pid.
func (h *Hook) AwaitKill(t testing.TB, limit time.Duration) int {
	t.Helper()
	pid := 0
	Eventually(t, limit, "a process is killed at "+h.Point, func() error {
		if pid = h.Hit(t); pid == 0 {
			return errors.New("the point was not reached")
		}
		if !gone(pid) {
			return fmt.Errorf("pid %d has reached the point and still runs", pid)
		}
		return nil
	})
	return pid
}

// NodeOf returns the id of the node to which a process belongs, or belonged before it ended.
func (c *Cluster) NodeOf(t testing.TB, pid int) int {
	t.Helper()
	for _, n := range c.Nodes {
		if c.pid(n) == pid {
			return n.ID
		}
	}
	t.Fatalf("no node had the pid %d", pid)
	return -1
}

// Readyz returns nil if a node is ready. Otherwise the error contains the reason.
func (c *Cluster) Readyz(t testing.TB, id int) error {
	t.Helper()
	if c.memory != nil {
		return c.memory.Ready(id)
	}
	if err := readyz(c.Node(t, id).Addresses["http"]); err != nil {
		return fmt.Errorf("node %d: %w", id, err)
	}
	return nil
}

// Ready returns an error unless the node answers that it is ready.
func (n Node) Ready() error { return readyz(n.Addresses["http"]) }

func readyz(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New(strings.TrimSpace(string(body)))
	}
	return err
}

// AwaitReady waits until a node is ready.
func (c *Cluster) AwaitReady(t testing.TB, id int, limit time.Duration) {
	t.Helper()
	Eventually(t, limit, fmt.Sprintf("node %d is ready", id), func() error { return c.Readyz(t, id) })
}

// AwaitInSync waits until a broker is ready and all its replicas of the given topics are in the ISR. It reads the ISRs
// from the metadata of this broker.
func (c *Cluster) AwaitInSync(t testing.TB, broker int, limit time.Duration, topics ...string) {
	t.Helper()
	client := c.Client(t, kgo.SeedBrokers(c.Node(t, broker).Addresses["kafka"]))
	defer client.Close()
	Eventually(t, limit, fmt.Sprintf("broker %d is in every ISR", broker), func() error {
		if err := c.Readyz(t, broker); err != nil {
			return err
		}
		return inSync(client.SeedBrokers()[0], int32(broker), topics)
	})
}

func inSync(asked *kgo.Broker, id int32, topics []string) error {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		request.Topics = append(request.Topics, topic)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	answer, err := asked.RetriableRequest(ctx, request)
	if err != nil {
		return err
	}
	for _, topic := range answer.(*kmsg.MetadataResponse).Topics {
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			return err
		}
		for _, p := range topic.Partitions {
			if slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id) {
				return fmt.Errorf("%s-%d: replicas %v, ISR %v", *topic.Topic, p.Partition, p.Replicas, p.ISR)
			}
		}
	}
	return nil
}
