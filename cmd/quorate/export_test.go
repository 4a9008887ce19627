package main

import (
	"bytes"
	"context"
	"io"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/test/quoratetest"
)

// RunInMemory runs a command line against a cluster in memory.
func RunInMemory(ctx context.Context, c *quoratetest.Cluster, args []string) (stdout, stderr string, code int) {
	var out, errs bytes.Buffer
	code = appOf(c, &out, &errs).run(ctx, args)
	return out.String(), errs.String(), code
}

// appOf returns the program with the network and the addresses of a cluster in memory.
func appOf(c *quoratetest.Cluster, stdout, stderr io.Writer) *app {
	e := env.OS("")
	e.Network = c.Access().Network
	return &app{stdout: stdout, stderr: stderr, environ: []string{"QUORATE_CONTROLLERS=" + strings.Join(c.Access().Controllers, ",")}, env: e, location: time.UTC}
}
