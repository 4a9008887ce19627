package cluster_test

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/quorate/quorate/test/cluster"
)

// secretsIn returns the sorted names of the secrets that a text contains: as bytes, escaped, in hexadecimal, in decimal,
// or in base64 at any offset.
func secretsIn(text string, secrets map[string][]byte) (found []string) {
	for name, s := range secrets {
		forms := []string{string(s), strings.Trim(fmt.Sprintf("%q", s), `"`), hex.EncodeToString(s), fmt.Sprintf("%X", s), strings.Trim(fmt.Sprint(s), "[]")}
		for offset := range 3 {
			part := s[offset : offset+15]
			forms = append(forms, base64.StdEncoding.EncodeToString(part), base64.URLEncoding.EncodeToString(part))
		}
		if slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(text, form) }) {
			found = append(found, name)
		}
	}
	slices.Sort(found)
	return found
}

// The nodes run again with debug logs, receive a credential with known values, and crash. Their data directories have the
// permissions of an earlier release.
func (c *secureDev) testPlantedSecrets(t *testing.T) {
	for i, n := range c.Nodes {
		noError(t, os.Chmod(n.DataDir, 0o755))
		noError(t, os.Chmod(filepath.Join(n.DataDir, "meta.properties"), 0o644))
		c.Nodes[i].Argv = append(n.Argv, "--log-level", "debug")
		c.Restart(t, n.ID)
	}
	c.await(t, c.Node(t, 1), identity{}, "/readyz", "200 OK")
	secrets := c.plantSecrets(t)
	c.shell(t, `for format in text wide json; do
		for command in "metadata dump" "metadata dump --node 1" "metadata log" "metadata history orders-0" "user list" "acl list" "config describe --broker 1" \
			"server --print-config --config broker-1/server.properties" "cert inspect tls/node-1.pem" "user create other --password-stdin --dry-run"; do
			quorate $command -o $format < password
		done
	done`, "[hidden]")
	for _, n := range c.Nodes {
		for _, path := range []string{"/", "/timeline", "/groups", "/metrics", "/debug/pprof/cmdline", "/debug/pprof/goroutine?debug=2", "/debug/pprof/heap?debug=1"} {
			c.await(t, n, c.admin, path, "200 OK\n")
		}
	}
	var stored strings.Builder
	for _, n := range c.Nodes {
		pid := strings.TrimSpace(textOf(t, n.DataDir, "pid"))
		c.Signal(t, n.ID, syscall.SIGABRT) // the runtime prints all stacks, as for a panic
		cluster.Eventually(t, time.Minute, "the node has crashed", func() error {
			if _, err := os.Stat("/proc/" + pid); err == nil {
				return fmt.Errorf("process %s runs", pid)
			}
			return nil
		})
		c.seen.WriteString(c.LogOf(t, n.ID) + textOf(t, n.Config))
		noError(t, filepath.Walk(n.DataDir, func(path string, info fs.FileInfo, err error) error {
			if err == nil && !info.IsDir() {
				stored.WriteString(strings.TrimRight(textOf(t, path), "\x00"))
			}
			return err
		}))
	}
	output := c.seen.String() + c.Output() + textOf(t, c.Dir, "cluster.json")
	for _, want := range []string{"level=DEBUG", "SIGABRT", "audit: login", "User:planted"} {
		if !strings.Contains(output, want) {
			t.Errorf("the searched output lacks %q", want)
		}
	}
	if found := secretsIn(output, secrets); len(found) > 0 {
		t.Errorf("the output contains %q", found)
	}
	// The metadata log must contain these three values. This also shows that the search works.
	if found := secretsIn(stored.String(), secrets); !slices.Equal(found, []string{"salt", "server key", "stored key"}) {
		t.Errorf("the data directories contain %q", found)
	}
	c.testPrivateFiles(t)
}

// plantSecrets creates a user and logs in, also with the password in the field for the name. It returns all known secrets
// of the cluster by their names.
func (c *secureDev) plantSecrets(t *testing.T) map[string][]byte {
	const password, salt = "correct-horse-battery-staple", "a-salt-that-is-easy-to-find"
	salted, err := pbkdf2.Key(sha512.New, password, []byte(salt), 4096, sha512.Size)
	noError(t, err)
	admin := kadm.NewClient(c.kafka(t, c.admin))
	for _, iterations := range []int32{1, 4096} { // the first request is refused
		_, err = admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "planted", Mechanism: kadm.ScramSha512, Iterations: iterations, Salt: []byte(salt), SaltedPassword: salted}})
		noError(t, err)
	}
	for _, who := range []identity{{user: "planted", password: password}, {user: password, password: "planted"}, {user: "admin", password: password}} {
		if err := c.kafka(t, who).Ping(t.Context()); (err == nil) != (who.user == "planted") {
			t.Errorf("login of %s: %v", who.user, err)
		}
		c.get(t, c.Node(t, 1), who, "/metrics")
	}
	key := func(name string) []byte {
		mac := hmac.New(sha512.New, salted)
		mac.Write([]byte(name))
		return mac.Sum(nil)
	}
	stored := sha512.Sum512(key("Client Key"))
	secrets := map[string][]byte{
		"password": []byte(password), "salt": []byte(salt), "salted password": salted, "client key": key("Client Key"), "stored key": stored[:],
		"server key": key("Server Key"), "password of admin": []byte(c.admin.password), "password of alice": []byte(c.alice.password),
	}
	for _, file := range []string{"ca.key", "node-1.pem", "node-1001.pem", "user-admin.pem"} {
		block, _ := pem.Decode([]byte(textOf(t, c.Dir, "tls", file)))
		secrets[file] = block.Bytes[48:68] // the part of the P-256 key that is in the second line of the PEM block
	}
	return secrets
}
