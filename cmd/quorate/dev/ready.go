package dev

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Time and size limits for waiting until the cluster is ready.
const (
	readyWait     = 90 * time.Second
	readyPoll     = 50 * time.Millisecond
	readyzTimeout = time.Second
	readyzBytes   = 1024
)

// awaitReady waits until every node is ready and every broker is unfenced.
func (s *supervisor) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	for {
		if p := s.dead(); p != nil {
			return fmt.Errorf("%s; the end of its log:\n%s", p.why(), p.tail())
		}
		waiting := s.notReady(ctx)
		if waiting == "" {
			waiting = s.notUnfenced(ctx)
		}
		if waiting == "" {
			return nil
		}
		select {
		case <-ctx.Done():
			if context.Cause(ctx) != context.DeadlineExceeded {
				return ctx.Err()
			}
			return fmt.Errorf("not ready within %v: %s", readyWait, waiting)
		case <-time.After(readyPoll):
		}
	}
}

// notReady returns the first node that is not ready, with the reason. It returns "" if all nodes are ready.
func (s *supervisor) notReady(ctx context.Context) string {
	for _, n := range s.cluster.Nodes {
		if why := s.readyz(ctx, n.Addresses.HTTP); why != "" {
			return fmt.Sprintf("%s %d: %s", n.role(), n.ID, why)
		}
	}
	return ""
}

func (s *supervisor) readyz(ctx context.Context, address string) string {
	ctx, cancel := context.WithTimeout(ctx, readyzTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
	if err != nil {
		return err.Error()
	}
	network := s.tls.Network(s.env.Network, certs.AnyHost) // it adds TLS in a secure cluster
	transport := &http.Transport{
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) },
		DisableKeepAlives: true,
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "not serving yet"
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, readyzBytes))
	switch {
	case err != nil:
		return err.Error()
	case resp.StatusCode != http.StatusOK:
		return strings.TrimSpace(string(body))
	}
	return ""
}

// notUnfenced returns a message with the brokers that are still fenced according to the active controller. It returns
// "" if all brokers are unfenced.
func (s *supervisor) notUnfenced(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 2*client.ProbeTimeout)
	defer cancel()
	resp, err := controllerpb.NewReaderApiClient(s.client).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
	if err != nil {
		return "cannot list the brokers: " + err.Error()
	}
	var unfenced, missing []int
	for _, b := range resp.GetBrokers() {
		if r := b.GetRegistration(); !r.GetFenced() && !r.GetInControlledShutdown() {
			unfenced = append(unfenced, int(r.GetBrokerId()))
		}
	}
	for _, n := range s.cluster.Nodes {
		if n.isBroker() && !slices.Contains(unfenced, n.ID) {
			missing = append(missing, n.ID)
		}
	}
	if len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("brokers %v are fenced", missing)
}
