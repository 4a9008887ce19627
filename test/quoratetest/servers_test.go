package quoratetest_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/waittest"
	"github.com/quorate/quorate/test/quoratetest"
)

// servers is a cluster whose tests use the listeners of single nodes.
type servers struct {
	*quoratetest.Cluster
	t *testing.T
}

func newServers(t *testing.T, options ...quoratetest.Option) servers {
	return servers{quoratetest.New(t, append([]quoratetest.Option{quoratetest.AsServers()}, options...)...), t}
}

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func wantText(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %.300v, want %q", got, want)
	}
}

func grpcOf(host string) string { return quoratetest.Address(host, cluster.GRPC) }

func (c servers) dial(store *certs.Store, address string) (net.Conn, error) {
	return store.Network(c.Access().Network, certs.AnyNode).Dial(c.t.Context(), address)
}

// get returns the whole response of a node's HTTP listener.
func (c servers) get(host, path string) string {
	conn, err := c.dial(nil, quoratetest.Address(host, cluster.HTTP))
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nHost: %s\r\n\r\n", path, host)
	response, _ := io.ReadAll(conn)
	return string(response)
}

func (c servers) awaitReady(host string) {
	c.t.Helper()
	waittest.For(c.t, time.Minute, host+" is ready", func() error {
		if response := c.get(host, "/readyz"); !strings.Contains(response, "200 OK") {
			return fmt.Errorf("got %s", response)
		}
		return nil
	})
}

// client returns a new client, like that of a command. Without addresses, it uses the controllers of the cluster.
func (c servers) client(store *certs.Store, controllers ...string) *client.Client {
	if len(controllers) == 0 {
		controllers = c.Access().Controllers
	}
	cl := orPanic(client.New(client.Config{Network: c.Access().Network, Controllers: controllers, TLS: store}))
	c.t.Cleanup(func() { cl.Close() })
	return cl
}
