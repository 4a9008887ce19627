package cluster_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/cluster"
)

// dockerfile is the file that the documentation shows to users.
const dockerfile = "../../docs/examples/Dockerfile"

// Addresses of the container and of the client, for documentation only (RFC 5737).
const (
	containerAddress = "192.0.2.2"
	clientAddress    = "192.0.2.1"
)

// The image of the Dockerfile runs without a container engine: its files are the root directory of a process with its
// own network, as the image's user. A client in another network reaches the broker through the advertised address.
func TestContainerImage(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ip"); err != nil || os.Getuid() != 0 {
		t.Skip("only root can create the networks of this test, with the program ip from the Debian package iproute2")
	}
	root := imageRoot(t)
	image := readDockerfile(t)
	container, client := newNamespace(t), newNamespace(t)
	container.run(t, "mount", "--make-rprivate", "/")
	container.run(t, "mount", "--bind", "/proc", filepath.Join(root, "proc"))
	container.run(t, "mount", "--bind", "/dev/null", filepath.Join(root, "dev", "null"))
	container.run(t, "ip", "link", "set", "lo", "up")
	client.run(t, "ip", "link", "add", "veth0", "type", "veth", "peer", "name", "eth0", "netns", fmt.Sprint(container.thread))
	for _, n := range []struct {
		namespace       *namespace
		address, device string
	}{{client, clientAddress, "veth0"}, {container, containerAddress, "eth0"}} {
		n.namespace.run(t, "ip", "address", "add", n.address+"/30", "dev", n.device)
		n.namespace.run(t, "ip", "link", "set", n.device, "up")
	}

	command := func(args []string) *exec.Cmd {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir, cmd.Env = "/", []string{}
		cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: image.user, Gid: image.user}}
		return cmd
	}
	address := containerAddress + ":9092"
	args := strings.ReplaceAll(strings.Join(append(image.entrypoint, image.command...), " "), "localhost:9092", address)
	server := command(strings.Fields(args))
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	server.Stdout, server.Stderr = output, output
	server.SysProcAttr.Cloneflags = syscall.CLONE_NEWPID // its process id is 1, as in a container
	container.do(func() { err = server.Start() })
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = server.Process.Signal(syscall.SIGTERM)
		if err := server.Wait(); err != nil {
			text, _ := os.ReadFile(output.Name())
			t.Errorf("%s: %v\n%s", args, err, text)
		}
	}()
	cluster.Eventually(t, 60*time.Second, "the container is healthy", func() (err error) {
		container.do(func() { err = command(image.health).Run() })
		return err
	})

	var status []byte
	container.do(func() { status, _ = command(append(image.entrypoint, "status")).CombinedOutput() })
	if !strings.Contains(string(status), "EXTERNAL on node 1") {
		t.Errorf("the status does not show the insecure listener:\n%s", status)
	}

	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.Dialer(func(ctx context.Context, _, address string) (nc net.Conn, err error) {
			client.do(func() { nc, err = new(net.Dialer).DialContext(ctx, "tcp", address) })
			return nc, err
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("first")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if fetches := cl.PollFetches(ctx); fetches.NumRecords() != 1 {
		t.Errorf("%d records, %v", fetches.NumRecords(), fetches.Err())
	}
}

// imageRoot returns a directory with the files of the image, and with the files that container engines add.
func imageRoot(t *testing.T) string {
	t.Helper()
	root := filepath.Join(t.TempDir(), "root")
	binary, err := os.ReadFile(cluster.Build(t))
	for _, dir := range []string{"", "data", "etc", "proc", "dev"} {
		err = errors.Join(err, os.Mkdir(filepath.Join(root, dir), 0o755))
	}
	err = errors.Join(err, os.WriteFile(filepath.Join(root, "quorate"), binary, 0o755), os.Chown(filepath.Join(root, "data"), int(readDockerfile(t).user), -1),
		os.WriteFile(filepath.Join(root, "etc", "hosts"), []byte("127.0.0.1 localhost\n"), 0o644), os.WriteFile(filepath.Join(root, "dev", "null"), nil, 0o644))
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// image contains the settings of the image.
type image struct {
	user                        uint32
	entrypoint, command, health []string
}

func readDockerfile(t *testing.T) (i image) {
	t.Helper()
	text, err := os.ReadFile(dockerfile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		instruction, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch instruction {
		case "USER":
			_, err = fmt.Sscan(strings.Split(value, ":")[0], &i.user)
		case "ENTRYPOINT":
			err = json.Unmarshal([]byte(value), &i.entrypoint)
		case "CMD":
			err = json.Unmarshal([]byte(value), &i.command)
		case "HEALTHCHECK":
			_, value, _ = strings.Cut(value, "CMD ")
			err = json.Unmarshal([]byte(value), &i.health)
		}
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	return i
}

// namespace is a thread with its own network and mounts. The processes that it starts use them too.
type namespace struct {
	thread int
	calls  chan func()
}

func newNamespace(t *testing.T) *namespace {
	t.Helper()
	n := &namespace{calls: make(chan func())}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		n.thread = syscall.Gettid()
		started <- syscall.Unshare(syscall.CLONE_NEWNET | syscall.CLONE_NEWNS)
		for call := range n.calls {
			call()
		}
	}()
	t.Cleanup(func() { close(n.calls) })
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	return n
}

// do calls f on the thread.
func (n *namespace) do(f func()) {
	done := make(chan struct{})
	n.calls <- func() { defer close(done); f() }
	<-done
}

// run runs a command on the thread.
func (n *namespace) run(t *testing.T, name string, args ...string) {
	t.Helper()
	n.do(func() {
		if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
			t.Errorf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
		}
	})
}
