package cluster_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/test/cluster"
)

// rowOf returns the row of a table that starts with a name.
func rowOf(table, name string) string {
	for line := range strings.Lines(table) {
		if strings.HasPrefix(line, name+" ") {
			return line
		}
	}
	return ""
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
