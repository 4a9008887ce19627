package outside_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/test/cluster"
)

// printed lists the programs of docs/embedding.md. Lines include the imports, but neither blank lines nor a broker's storage.
var printed = []struct {
	name, heading string
	linesMax      int
}{
	{"operator", "Operator", 20}, {"observer", "Observer", 25}, {"broker", "Broker", 60}, {"controller", "Controller", 20}, {"node", "A whole node", 30},
}

// buildPrinted compiles the programs as packages of this module, and returns the directory with the executables.
func buildPrinted(t *testing.T) string {
	page, err := os.ReadFile("../../docs/embedding.md")
	if err != nil {
		t.Fatal(err)
	}
	dir, overlay := t.TempDir(), map[string]string{}
	args := []string{"build", "-ldflags=-s -w", "-overlay", filepath.Join(dir, "overlay.json"), "-o", dir}
	for _, p := range printed {
		_, section, _ := strings.Cut(string(page), "\n## "+p.heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		block := regexp.MustCompile("(?s)```go\n(package main\n.*?)```").FindStringSubmatch(section)
		if block == nil {
			t.Fatalf("the section %q has no program", p.heading)
		}
		counted, _, _ := strings.Cut(block[1], "\n// Storage")
		if lines := len(strings.FieldsFunc(counted, func(r rune) bool { return r == '\n' })); lines > p.linesMax {
			t.Errorf("the %s has %d lines, limit %d", p.name, lines, p.linesMax)
		}
		source := filepath.Join(dir, p.name+".go")
		if err := os.WriteFile(source, []byte(block[1]), 0o600); err != nil {
			t.Fatal(err)
		}
		overlay["printed/"+p.name+"/main.go"], args = source, append(args, "./printed/"+p.name)
	}
	text, _ := json.Marshal(map[string]any{"Replace": overlay}) // strings cannot fail
	if err := os.WriteFile(filepath.Join(dir, "overlay.json"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

// printedRun runs the programs in bin against one cluster.
type printedRun struct {
	*testing.T
	bin, dir, controller string
	// ca is the directory with the certificates. It is empty for a cluster without TLS.
	ca string
}

// start runs a program until the test ends. keystore is a file in r.ca. await waits until the output of the program matches a
// pattern, and returns the first group.
func (r printedRun) start(name, keystore string, args ...string) (await func(pattern string) string) {
	output, err := os.Create(filepath.Join(r.dir, name+".out"))
	if err != nil {
		r.Fatal(err)
	}
	defer output.Close()
	cmd := exec.CommandContext(r.Context(), filepath.Join(r.bin, name), args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = r.dir, []string{}, output, output
	if r.ca != "" {
		cmd.Env = []string{"QUORATE_TLS_CA=" + filepath.Join(r.ca, "ca.pem"), "QUORATE_TLS_CERT=" + filepath.Join(r.ca, keystore)}
	}
	if err := cmd.Start(); err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context has killed it
	return func(pattern string) (group string) {
		r.Helper()
		cluster.Eventually(r, time.Minute, name+" prints "+pattern, func() error {
			text, err := os.ReadFile(output.Name())
			match := regexp.MustCompile(pattern).FindStringSubmatch(string(text))
			if match == nil {
				return fmt.Errorf("its output is (%v):\n%s", err, text)
			}
			group = match[len(match)-1]
			return nil
		})
		return group
	}
}

// serve joins the broker, creates a topic for it and appends a value. It returns the await function of the observer.
func (r printedRun) serve() (observer func(string) string) {
	observer = r.start("observer", "user-admin.pem", r.controller)
	broker := r.start("broker", "node-7.pem", "7", filepath.Join(r.dir, "member"), r.controller)
	address := broker(`listens on (\S+)\n`)
	create := strings.Fields("topic create values --pool kv --partitions 1 --replication-factor 1 --config min.insync.replicas=1 --controllers " + r.controller)
	if r.ca != "" {
		create = append(create, "--tls-ca", filepath.Join(r.ca, "ca.pem"), "--tls-cert", filepath.Join(r.ca, "user-admin.pem"))
	}
	cluster.Eventually(r, time.Minute, "the pool has a broker", func() error {
		if _, stderr, code := cluster.Run(r, create...); code != 0 {
			return fmt.Errorf("exit code %d: %s", code, stderr)
		}
		return nil
	})
	observer("values-0: leader 7")
	broker("leading ")
	response, err := http.Post("http://"+address+"/append/values/hello", "", nil)
	if err != nil {
		r.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode != http.StatusOK {
		r.Errorf("append: %s", response.Status)
	}
	return observer
}

func TestPrintedPrograms(t *testing.T) {
	bin := buildPrinted(t)
	for name, secure := range map[string]bool{"dev": false, "dev --secure": true} {
		t.Run(name, func(t *testing.T) {
			c := cluster.Start(t, cluster.Options{Combined: true, Secure: secure})
			r := printedRun{T: t, bin: bin, dir: t.TempDir(), controller: c.Controllers[0]}
			if secure {
				r.ca = filepath.Join(c.Dir, "tls")
				if _, stderr, code := cluster.Run(t, "cert", "create", "--ca", r.ca, "--node", "7", "--role", "broker", "--cluster-id", c.ClusterID); code != 0 {
					t.Fatal(stderr)
				}
			}
			observer := r.serve()
			r.start("operator", "user-admin.pem", r.controller)("created shards ")
			observer(fmt.Sprintf("shards-3: leader %d", c.Nodes[0].ID))
			if log := c.LogOf(t, c.Nodes[0].ID); strings.Contains(log, "level=ERROR") {
				t.Errorf("the node has logged an error:\n%s", log)
			}
		})
	}
	for name, secure := range map[string]bool{"controller": false, "node": true} {
		t.Run(name, func(t *testing.T) {
			clusterID, addresses := quorum.NewClusterID(), unusedAddresses(t, 2)
			r := printedRun{T: t, bin: bin, dir: t.TempDir(), controller: addresses[0]}
			if secure {
				r.ca = certify(t, r.dir, clusterID)
			}
			r.start(name, "", "data", addresses[0], addresses[1], clusterID)
			r.serve()
			if secure {
				wantRights(t, r.ca, r.controller)
			}
		})
	}
}
