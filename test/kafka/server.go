package kafka

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// serverWait limits the start and the stop of a server. A busy machine may need it.
const serverWait = 3 * time.Minute

// Quorum describes the controllers of a cluster, of either system.
type Quorum struct {
	ClusterID string
	// Controllers contains their addresses as host:port.
	Controllers []string
}

// Server is a broker or a controller of Apache Kafka. Only one goroutine may use it at a time.
type Server struct {
	// Release is used by the next start.
	Release *Release
	ID      int
	// Address is the address of the first listener.
	Address string
	// Config is the path of server.properties, DataDir the value of log.dirs, and Log the file with all output.
	Config, DataDir, Log string
	// JVM contains the options of the JVM. The default saves CPU time and memory, and is not for measurements.
	JVM []string

	cmd    *exec.Cmd
	exited chan struct{}
	// logStart is the size of the log before the last start.
	logStart int
}

// Broker formats and starts a broker with one listener, named CLIENT. It does not wait for the broker. The settings have
// the form key=value, and replace the defaults.
func (r *Release) Broker(t testing.TB, q Quorum, id int, settings ...string) *Server {
	t.Helper()
	address := FreeAddress(t)
	s := r.Configure(t, id, address, append([]string{
		"process.roles=broker", "controller.quorum.bootstrap.servers=" + strings.Join(q.Controllers, ","),
		"listeners=CLIENT://" + address, "inter.broker.listener.name=CLIENT",
	}, settings...)...)
	s.Format(t, q.ClusterID)
	s.Start(t)
	return s
}

// Controllers formats and starts a quorum of Kafka's controllers, with static voters. It does not wait for them.
func (r *Release) Controllers(t testing.TB, clusterID string, ids []int, settings ...string) (Quorum, []*Server) {
	t.Helper()
	q := Quorum{ClusterID: clusterID}
	var voters []string
	for i, id := range ids {
		q.Controllers = append(q.Controllers, FreeAddress(t))
		voters = append(voters, fmt.Sprintf("%d@%s", id, q.Controllers[i]))
	}
	var servers []*Server
	for i, id := range ids {
		s := r.Configure(t, id, q.Controllers[i], append([]string{
			"process.roles=controller", "controller.quorum.voters=" + strings.Join(voters, ","), "listeners=CONTROLLER://" + q.Controllers[i],
		}, settings...)...)
		s.Format(t, clusterID)
		s.Start(t)
		servers = append(servers, s)
	}
	return q, servers
}

// Configure writes the configuration of a server into a new directory. The settings must contain the roles, the listeners
// and the quorum. The server is killed when the test ends.
func (r *Release) Configure(t testing.TB, id int, address string, settings ...string) *Server {
	t.Helper()
	dir, err := os.MkdirTemp("", fmt.Sprintf("quorate-kafka-%d-", id))
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{
		Release: r, ID: id, Address: address, JVM: append(slices.Clone(quickStart), "-Xmx384m"),
		Config: filepath.Join(dir, "server.properties"), DataDir: filepath.Join(dir, "data"), Log: filepath.Join(dir, "log"),
	}
	t.Cleanup(func() {
		if s.Kill(t); t.Failed() {
			t.Logf("data and log of Kafka's node %d are kept in %s", id, dir)
			return
		}
		os.RemoveAll(dir)
	})
	s.Set(t, append([]string{
		fmt.Sprint("node.id=", id), "log.dirs=" + s.DataDir, "controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,CLIENT:PLAINTEXT", "log.cleaner.dedupe.buffer.size=4194304",
	}, settings...)...)
	return s
}

// Set appends settings to the configuration. The last value of a key applies at the next start.
func (s *Server) Set(t testing.TB, settings ...string) {
	t.Helper()
	old, _ := os.ReadFile(s.Config)
	if err := os.WriteFile(s.Config, fmt.Appendln(old, strings.Join(settings, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Format runs `kafka-storage format` with further arguments.
func (s *Server) Format(t testing.TB, clusterID string, args ...string) {
	t.Helper()
	s.Release.Must(t, "kafka-storage", append([]string{"format", "--cluster-id=" + clusterID, "--config", s.Config}, args...)...)
}

// Start starts the process, also after it has ended. It does not wait for the server.
func (s *Server) Start(t testing.TB) {
	t.Helper()
	log, err := os.OpenFile(s.Log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	s.logStart = len(s.Output(t))
	cmd, exited := s.Release.Java(append(slices.Clone(s.JVM), "kafka.Kafka", s.Config)...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	s.cmd, s.exited = cmd, exited
	go func() { _ = cmd.Wait(); close(exited) }()
}

// AwaitReady waits until the server has completed its start. A broker is then unfenced.
func (s *Server) AwaitReady(t testing.TB) {
	t.Helper()
	s.AwaitLog(t, "Kafka Server started")
}

// AwaitLog waits until the server has logged a text since its last start. The test fails if the process ends first.
func (s *Server) AwaitLog(t testing.TB, text string) {
	t.Helper()
	cluster.Eventually(t, serverWait, fmt.Sprintf("Kafka's node %d logs %q", s.ID, text), func() error {
		running, log := s.IsRunning(), s.Output(t)[s.logStart:]
		if strings.Contains(log, text) {
			return nil
		}
		err := fmt.Errorf("its log ends with\n%s", log[max(0, len(log)-4000):])
		if !running {
			t.Fatalf("Kafka's node %d has ended: %v", s.ID, err)
		}
		return err
	})
}

// Output returns the log of all starts.
func (s *Server) Output(t testing.TB) string {
	t.Helper()
	log, err := os.ReadFile(s.Log)
	if err != nil {
		t.Fatal(err)
	}
	return string(log)
}

// IsRunning reports whether the process was started and has not ended.
func (s *Server) IsRunning() bool {
	select {
	case <-s.exited:
		return false
	default:
		return s.cmd != nil
	}
}

// PID returns the id of the last process.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Signal sends a signal to the process, if it runs.
func (s *Server) Signal(sig syscall.Signal) {
	if s.cmd != nil {
		_ = s.cmd.Process.Signal(sig)
	}
}

// Stop starts a controlled shutdown, and waits until the process has ended.
func (s *Server) Stop(t testing.TB) {
	t.Helper()
	s.Signal(syscall.SIGTERM)
	s.AwaitExit(t)
}

// Kill kills the process, and waits until it has ended.
func (s *Server) Kill(t testing.TB) {
	t.Helper()
	s.Signal(syscall.SIGKILL)
	s.AwaitExit(t)
}

// AwaitExit waits until the process has ended.
func (s *Server) AwaitExit(t testing.TB) {
	t.Helper()
	if s.cmd == nil {
		return
	}
	select {
	case <-s.exited:
	case <-time.After(serverWait):
		t.Fatalf("Kafka's node %d still runs after %v: see %s", s.ID, serverWait, s.Log)
	}
}

// usedPorts contains the ports that FreeAddress has returned. A JVM opens its ports seconds later.
var usedPorts sync.Map

// FreeAddress returns a loopback address with a free port. The ports are below those of outgoing connections and of
// package cluster, so that they stay free while a server is down.
func FreeAddress(t testing.TB) string {
	t.Helper()
	for range 100 {
		port := 10000 + rand.IntN(2000)
		if _, used := usedPorts.LoadOrStore(port, true); used {
			continue
		}
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			defer l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal("no free port")
	return ""
}
