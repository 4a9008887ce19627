package quorate_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/quorate/quorate"
)

var quiet = quorate.Options{Logger: slog.New(slog.DiscardHandler)}

func listen(t *testing.T, address string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// combined returns the settings and the addresses of a node with both roles.
func combined(t *testing.T) (quorate.Settings, map[string]string) {
	addresses := map[string]string{}
	var listeners []string
	for _, name := range []string{"KAFKA", "GRPC", "RAFT", "HTTP"} {
		l := listen(t, "127.0.0.1:0")
		defer l.Close()
		addresses[name], listeners = l.Addr().String(), append(listeners, name+"://"+l.Addr().String())
	}
	return quorate.Settings{
		"process.roles": "controller,broker", "node.id": "1", "log.dirs": filepath.Join(t.TempDir(), "data"),
		"listeners": strings.Join(listeners, ","), "controller.quorum.bootstrap.servers": addresses["GRPC"],
	}, addresses
}

func format(t *testing.T, settings quorate.Settings, voters ...quorate.Voter) {
	t.Helper()
	if err := quorate.Format(settings, quorate.FormatOptions{ClusterID: quorate.NewClusterID(), Voters: voters}); err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, ctx context.Context, settings quorate.Settings) *quorate.Node {
	t.Helper()
	n, err := quorate.Start(ctx, settings, quiet)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return n
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestLifeOfANode(t *testing.T) {
	defer goleak.VerifyNone(t)
	settings, addresses := combined(t)
	format(t, settings, quorate.Voter{NodeID: 1, RaftAddress: addresses["RAFT"]})
	n := start(t, t.Context(), settings)
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, ok := n.Metadata().Broker(1); !ok {
		t.Error("the broker is not in the metadata")
	}
	if families, err := n.Metrics().Gather(); err != nil || !strings.Contains(fmt.Sprint(families), "quorate_controller_active") {
		t.Errorf("the controller has no metrics: %v", err)
	}
	_, err := quorate.Start(t.Context(), settings, quiet)
	wantError(t, err, "the node runs in this process")
	if err := errors.Join(n.Close(), n.Close(), n.Wait()); err != nil {
		t.Error(err)
	}
	if err := n.Ready(t.Context()); !errors.Is(err, quorate.ErrStopped) {
		t.Errorf("Ready after Close: %v", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	n = start(t, ctx, settings)
	cancel()
	if err := n.Wait(); err != nil {
		t.Errorf("after the end of the context: %v", err)
	}
}

func TestFailedStartLeavesNothing(t *testing.T) {
	defer goleak.VerifyNone(t)
	settings, addresses := combined(t)
	if _, err := quorate.Start(t.Context(), settings, quiet); !errors.Is(err, quorate.ErrNotFormatted) {
		t.Errorf("without Format: %v", err)
	}
	// The second voter never runs.
	absent := listen(t, "127.0.0.1:0")
	defer absent.Close()
	format(t, settings, quorate.Voter{NodeID: 1, RaftAddress: addresses["RAFT"]}, quorate.Voter{NodeID: 2, RaftAddress: absent.Addr().String()})
	for _, address := range addresses {
		taken := listen(t, address)
		_, err := quorate.Start(t.Context(), settings, quiet)
		wantError(t, err, address+": bind: address already in use")
		taken.Close()
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := quorate.Start(ended, settings, quiet); !errors.Is(err, context.Canceled) {
		t.Errorf("with an ended context: %v", err)
	}
	n := start(t, t.Context(), settings)
	wantError(t, n.Ready(ended), "the node is not ready: ")
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

func TestMisuse(t *testing.T) {
	for _, n := range []*quorate.Node{nil, {}} {
		for _, err := range []error{n.Ready(t.Context()), n.Wait(), n.Close()} {
			wantError(t, err, "use the result of Start")
		}
	}
	var noContext context.Context
	_, err := quorate.Start(noContext, nil, quorate.Options{})
	wantError(t, err, "the context is nil")
	_, err = quorate.Start(t.Context(), nil, quorate.Options{})
	wantError(t, err, "process.roles is not set")
	_, err = quorate.Start(t.Context(), quorate.Settings{"node.idd": "1"}, quorate.Options{})
	wantError(t, err, "did you mean node.id?")

	settings, addresses := combined(t)
	id := quorate.NewClusterID()
	wantError(t, quorate.Format(settings, quorate.FormatOptions{}), "NewClusterID")
	wantError(t, quorate.Format(settings, quorate.FormatOptions{ClusterID: id}), "either FormatOptions.Voters or FormatOptions.Join")
	wantError(t, quorate.Format(settings, quorate.FormatOptions{ClusterID: id, Voters: []quorate.Voter{{NodeID: 2, RaftAddress: addresses["RAFT"]}}}), "node 1 is not in")
	join := quorate.FormatOptions{ClusterID: id, Join: true}
	if first, second := quorate.Format(settings, join), quorate.Format(settings, join); first != nil || !errors.Is(second, quorate.ErrFormatted) {
		t.Errorf("first format: %v; second: %v", first, second)
	}
}

func TestReadSettings(t *testing.T) {
	path := filepath.Join(t.TempDir(), "server.properties")
	_, err := quorate.ReadSettings(path)
	wantError(t, err, path)
	if err := os.WriteFile(path, []byte("# a comment\nnode.id = 1 \r\nbroker.rack:west"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := quorate.ReadSettings(path); err != nil || !maps.Equal(got, quorate.Settings{"node.id": "1", "broker.rack": "west"}) {
		t.Errorf("got %v, %v", got, err)
	}
}
