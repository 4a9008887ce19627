package raftnode

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
)

// A hello from controller 2 is answered only on a connection with the certificate of controller 2.
func TestHelloNeedsTheSendersCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, ca := faultenv.NewNetwork(), certstest.New(t, testCluster)
		defer network.Close()
		var lines bytes.Buffer
		audit := security.NewAudit(slog.New(slog.NewTextHandler(&lines, nil)), time.Now, false)
		l := testLayer(t, network, "n1", one, io.Discard, func(l *streamLayer) { l.tls, l.audit = ca.Store(t, certstest.Controller(1)), audit })
		defer l.Close()
		for name, c := range map[string]struct {
			store   *certs.Store
			audited string
		}{
			"controller 2":   {ca.Store(t, certstest.Controller(2)), ""},
			"plain text":     {nil, "node.security.protocol"},
			"no certificate": {ca.Store(t, certs.Request{}), "provide a certificate"},
			"a user":         {ca.Store(t, certs.Request{Name: "eve"}), "names no controller"},
			"broker 2":       {ca.Store(t, certstest.Broker(2)), "names no controller"},
			"another CA":     {ca.Client(t, certstest.New(t, testCluster).NewPair(t, certstest.Controller(2))), "unknown authority"},
			"controller 3":   {ca.Store(t, certstest.Controller(3)), "names controller 3, but the hello names controller 2"},
		} {
			conn, err := c.store.Network(network.Host("n2"), certs.Controller(1)).Dial(t.Context(), "n1:9292")
			if err != nil {
				t.Fatal(name, err)
			}
			conn.Write(mustHello(t, hello{purpose: askOnly, lineage: 99, clusterID: testCluster, from: two.String(), to: one.String()}))
			answer, _ := io.ReadAll(conn)
			conn.Close()
			synctest.Wait()
			audit.Flush()
			if (len(answer) > 0) != (c.audited == "") || !strings.Contains(lines.String(), c.audited) {
				t.Errorf("%s: answer %q, audit log %s", name, answer, &lines)
			}
			lines.Reset()
		}
	})
}

func TestDialerNeedsTheListenersCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, ca := faultenv.NewNetwork(), certstest.New(t, testCluster)
		defer network.Close()
		dialer := testLayer(t, network, "n2", two, io.Discard, func(l *streamLayer) { l.tls = ca.Store(t, certstest.Controller(2)) })
		defer dialer.Close()
		for i, certificate := range []certs.Request{certstest.Controller(1), certstest.Broker(1), certstest.Controller(3)} {
			l := testLayer(t, network, "n1", one, io.Discard, func(l *streamLayer) { l.tls = ca.Store(t, certificate) })
			_, err := dialer.Dial(raft.ServerAddress(l.self.String()), time.Second)
			if (err == nil) != (i == 0) || err != nil && !strings.Contains(err.Error(), "not controller 1") {
				t.Errorf("%+v: %v", certificate.Node, err)
			}
			l.Close()
		}
	})
}
