// Package clients_test runs client libraries against a cluster. It is a module of its own, so that their dependencies
// stay out of the program.
package clients_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// limit is the time limit for every condition that a test waits for, also on a machine with a high load.
const limit = time.Minute

// seeds are the addresses of the cluster's brokers. console is the address of its web console, with the token for faults.
var (
	seeds   []string
	console string
)

// TestMain starts one cluster for all tests. If KAFKA contains addresses of brokers, the tests use that cluster, for
// example one of Apache Kafka.
func TestMain(m *testing.M) {
	if other := os.Getenv("KAFKA"); other != "" {
		seeds = strings.Split(other, ",")
		os.Exit(m.Run())
	}
	stop, err := start()
	if err != nil {
		fmt.Fprintln(os.Stderr, "start the cluster:", err)
		os.Exit(1)
	}
	code := m.Run()
	if err := stop(); err != nil {
		fmt.Fprintln(os.Stderr, "stop the cluster:", err)
		code = 1
	}
	os.Exit(code)
}

// start builds the program and runs `quorate dev`. It returns when the cluster is ready.
func start() (stop func() error, err error) {
	dir, err := os.MkdirTemp("", "quorate-clients")
	if err != nil {
		return nil, err
	}
	binary := filepath.Join(dir, "quorate")
	build := exec.Command("go", "build", "-o", binary, "./cmd/quorate")
	build.Dir = filepath.Join("..", "..")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, out)
	}
	data := filepath.Join(dir, "cluster")
	dev := exec.Command(binary, "dev", "--dir", data, "--port-base", "0", "--faults")
	dev.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	ready := make(chan string)
	output := &readyWriter{ready: ready}
	dev.Stdout, dev.Stderr = output, output
	if err := dev.Start(); err != nil {
		return nil, err
	}
	exited := make(chan error, 1)
	go func() { exited <- dev.Wait() }()
	select {
	case console = <-ready:
	case err := <-exited:
		return nil, fmt.Errorf("quorate dev has ended: %v\n%s", err, &output.text)
	}
	var cluster struct{ Kafka []string }
	state, err := os.ReadFile(filepath.Join(data, "cluster.json"))
	if err == nil {
		err = json.Unmarshal(state, &cluster)
	}
	seeds = cluster.Kafka
	return func() error {
		_ = dev.Process.Signal(syscall.SIGTERM)
		if err := <-exited; err != nil {
			return fmt.Errorf("%w\n%s", err, &output.text)
		}
		return os.RemoveAll(dir)
	}, err
}

// readyWriter collects the output of `quorate dev`. When the cluster is ready, it sends the address of the web console.
type readyWriter struct {
	text  bytes.Buffer
	ready chan string
}

func (w *readyWriter) Write(p []byte) (int, error) {
	w.text.Write(p)
	if w.ready != nil {
		if _, line, ok := strings.Cut(w.text.String(), "\nconsole "); ok && strings.Contains(line, "\n") { // the last line
			w.ready <- strings.TrimSpace(line)
			w.ready = nil
		}
	}
	return len(p), nil
}

// newAdmin returns a client with which the tests prepare topics and check groups.
func newAdmin(t *testing.T) *kadm.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

func createTopic(t *testing.T, admin *kadm.Client, topic string, partitions int32) {
	t.Helper()
	if _, err := admin.CreateTopic(t.Context(), partitions, -1, nil, topic); err != nil {
		t.Fatalf("create topic %s: %v", topic, err)
	}
}

// eventually waits until check returns nil.
func eventually(t *testing.T, what string, check func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	pause := time.NewTicker(20 * time.Millisecond)
	defer pause.Stop()
	for {
		err := check(ctx)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s: not within %v: %v", what, limit, err)
		case <-pause.C:
		}
	}
}
