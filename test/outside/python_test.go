package outside_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/test/cluster"
)

const pythonExample = "../../docs/examples/watch.py"

func TestPythonProgramIsShortAndInTheManual(t *testing.T) {
	program := string(succeed(os.ReadFile(pythonExample)))
	if n := strings.Count(program, "\n"); n > 15 || !strings.Contains(string(succeed(os.ReadFile("../../docs/embedding.md"))), "```python\n"+program+"```") {
		t.Errorf("%s has %d lines; it may have 15, and docs/embedding.md must contain it", pythonExample, n)
	}
}

// QUORATE_PYTHON selects the interpreter. .ci/python prepares one.
func TestPythonFollowsASecureCluster(t *testing.T) {
	python, stubs := cmp.Or(os.Getenv("QUORATE_PYTHON"), "python3"), t.TempDir()
	if err := exec.Command(python, "-c", "import grpc, grpc_tools").Run(); err != nil {
		t.Skipf("%s lacks grpcio or grpcio-tools (%v); run: export QUORATE_PYTHON=$(.ci/python)", python, err)
	}
	generate := []string{"-m", "grpc_tools.protoc", "-I../../proto", "--python_out=" + stubs, "--grpc_python_out=" + stubs}
	if out, err := exec.Command(python, append(generate, succeed(filepath.Glob("../../proto/*/v1/*.proto"))...)...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c := cluster.Start(t, cluster.Options{Combined: true, Secure: true})
	files := client.Files{CA: filepath.Join(c.Dir, "tls", "ca.pem"), Certificate: filepath.Join(c.Dir, "tls", "user-admin.pem")}
	operator := succeed(client.New(client.Config{Controllers: c.Controllers, Files: files}))
	defer operator.Close()
	create := func(name string) { succeed(operator.CreateTopic(t.Context(), client.Topic{Name: name})) }

	// watch runs the program until it has printed the wanted lines, and returns its last token. It ignores progress
	// messages. After the marker, it creates the topic live.
	watch := func(token, live string, want ...string) string {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		program := exec.CommandContext(ctx, python, pythonExample, c.Controllers[0], token)
		program.Env = append(os.Environ(), "PYTHONPATH="+stubs, "QUORATE_TLS_CA="+files.CA, "QUORATE_TLS_CERT="+files.Certificate, "no_grpc_proxy=127.0.0.1")
		program.Stderr = t.Output()
		lines := bufio.NewScanner(succeed(program.StdoutPipe()))
		if err := program.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { cancel(); _ = program.Wait() }()
		for len(want) > 0 && lines.Scan() {
			kind, rest, _ := strings.Cut(lines.Text(), " ")
			if token = strings.TrimSpace(rest); kind == "WATCH_KIND_PROGRESS" {
				continue
			}
			if !strings.Contains(lines.Text(), want[0]) {
				t.Fatalf("got %q, want %q", lines.Text(), want[0])
			}
			if want = want[1:]; kind == "WATCH_KIND_SYNCED" && live != "" {
				create(live)
			}
		}
		if len(want) > 0 {
			t.Fatalf("the program has ended before %q", want)
		}
		return token
	}
	create("a")
	token := watch("", "b", "a-0: leader 1", "STATE", "SYNCED", "b-0: leader 1 CreateTopics", "CHANGE")
	create("c")
	create("d")
	watch(token, "", "c-0: leader 1 CreateTopics", "CHANGE", "d-0: leader 1 CreateTopics", "CHANGE")

	for i := range 1024 { // a controller keeps the images of this many entries
		if err := operator.ConfigureTopic(t.Context(), "a", map[string]string{"retention.bytes": fmt.Sprint(1 + i)}); err != nil {
			t.Fatal(err)
		}
	}
	watch(token, "", "RESET  the position of the watch has expired", "a-0", "b-0", "c-0", "d-0", "STATE", "SYNCED")
}
