package cluster

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// Metric returns the sum of a metric over all controllers. It skips controllers that do not answer.
func (c *Cluster) Metric(t testing.TB, name string) float64 {
	t.Helper()
	sum := 0.0
	client := &http.Client{Timeout: 5 * time.Second}
	scheme := "http://"
	if c.Secure {
		e := env.OS("")
		store, err := dev.CredentialsOf(c.Dir, dev.Admin).TLS(e)
		if err != nil {
			t.Fatal(err)
		}
		scheme, client.Transport = "https://", &http.Transport{DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return store.Network(e.Network, certs.AnyHost).Dial(ctx, address)
		}}
	}
	defer client.CloseIdleConnections()
	for _, n := range c.Nodes {
		if !slices.Contains(n.Roles, "controller") {
			continue
		}
		response, err := client.Get(scheme + n.Addresses["http"] + "/metrics")
		if err != nil {
			t.Logf("metrics of %d: %v", n.ID, err)
			continue
		}
		lines := bufio.NewScanner(response.Body)
		for lines.Scan() {
			if value, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
				var v float64
				if _, err := fmt.Sscan(value, &v); err == nil {
					sum += v
				}
			}
		}
		response.Body.Close()
	}
	return sum
}
