package main_test

import (
	"testing"

	main "github.com/quorate/quorate/cmd/quorate"
	"github.com/quorate/quorate/test/cluster"
)

// scenario runs a test of a whole cluster in virtual time, or with processes for `make acceptance`.
func scenario(t *testing.T, o cluster.Options, test func(*testing.T, *cluster.Cluster)) {
	t.Helper()
	cluster.Scenario(t, o, main.RunInMemory, test)
}

// operator runs commands and reads their output.
type operator struct {
	t *testing.T
	c *cluster.Cluster
}

func (o operator) does(line string, code int, texts ...string) string {
	o.t.Helper()
	return o.c.Does(o.t, line, code, texts...)
}
