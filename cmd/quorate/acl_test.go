package main

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/quorum/quorumtest"
)

func TestACLCommands(t *testing.T) { goldenWithController(t, "acl.txt") }

func TestUserCommands(t *testing.T) { goldenWithController(t, "user.txt") }

// randomOutput matches generated passwords, and the lines of metadata log that have a checksum.
var randomOutput = regexp.MustCompile(`\b[A-Z2-7]{26}\b|.* chain [0-9a-f]{16}`)

// goldenWithController runs a transcript against a real controller without brokers. The first line of a directive is the
// command line, and the other lines are its standard input.
func goldenWithController(t *testing.T, name string) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1})
		m := c.Active(t)
		quorumtest.Eventually(t, "the registration, which shifts all offsets", func() error {
			if m.Node.Status().GetMembers()[0].GetGrpcAddress() == "" {
				return errors.New("not registered")
			}
			return nil
		})
		e := env.OS("")
		e.Network = c.Network.Host("operator")
		datadriven.RunTest(t, filepath.Join("testdata", name), func(t *testing.T, d *datadriven.TestData) string {
			var out, errs bytes.Buffer
			line, input, _ := strings.Cut(d.Input, "\n")
			a := &app{stdin: strings.NewReader(input), stdout: &out, stderr: &errs, environ: []string{"QUORATE_CONTROLLERS=" + m.Config.GRPCAddress}, env: e, location: time.UTC}
			code := a.run(t.Context(), strings.Fields(line))
			return fmt.Sprintf("exit %d\n%s%s", code, section("stdout", randomOutput.ReplaceAllString(out.String(), "RANDOM")), section("stderr", errs.String()))
		})
	})
}
