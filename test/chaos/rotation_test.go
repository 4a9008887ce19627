package chaos_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/test/cluster"
)

const (
	// probeWait limits one attempt to connect to a node, and probePause is the pause before the next one.
	probeWait, probePause = 5 * time.Second, time.Second
	// rotationMax limits the time to replace one CA.
	rotationMax = 3 * recoveryMax
)

// rotateCAs replaces the CA of a secure cluster again and again. stop waits until the current replacement is complete.
func rotateCAs(t *testing.T, c *cluster.Cluster) (stop func()) {
	var stopped atomic.Bool
	var done sync.WaitGroup
	r := rotation{t: t, cluster: c, env: env.OS(""), ca: dev.Authority(c.Dir)}
	done.Go(func() {
		for n := 1; n == 1 || !stopped.Load(); n++ {
			if err := r.replaceCA(fmt.Sprint("chaos ", n)); err != nil {
				t.Errorf("replace CA %d: %v", n, err)
				return
			}
			t.Logf("%s CA %d is retired: all nodes have new certificates and refuse an old one", time.Now().Format(time.TimeOnly), n)
		}
	})
	return func() { stopped.Store(true); done.Wait() }
}

// rotation changes the TLS files of a cluster as an operator would. It neither restarts nor signals a node.
type rotation struct {
	t       *testing.T
	cluster *cluster.Cluster
	env     *env.Env
	ca      certs.Directory
}

// replaceCA adds a CA, replaces all certificates, and removes the old CA. Each step begins when the previous one is in
// effect on all nodes.
func (r rotation) replaceCA(name string) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), rotationMax)
	defer cancel()
	old, err := r.ca.Authority(r.env.FS)
	if err != nil {
		return err
	}
	next, err := certs.NewAuthority(certs.AuthorityRequest{Name: name, Now: time.Now()})
	if err != nil {
		return err
	}
	if err := r.write(r.ca.Trust(), slices.Concat(old.CertificatePEM(), next.CertificatePEM())); err != nil {
		return err
	}
	if err := r.await(ctx, func(n cluster.Node) error { return r.probe(n, old, next) }); err != nil {
		return fmt.Errorf("the new CA is not trusted: %w", err)
	}
	if err := r.reissue(next); err != nil {
		return err
	}
	if err := r.await(ctx, func(n cluster.Node) error { return r.probe(n, next, old) }); err != nil {
		return fmt.Errorf("a new certificate is not in use: %w", err)
	}
	list, err := next.Revoke(time.Now())
	if err != nil {
		return err
	}
	if err := errors.Join(r.write(r.ca.Key(), next.KeyPEM()), r.write(r.ca.Revoked(), list), r.write(r.ca.Trust(), next.CertificatePEM())); err != nil {
		return err
	}
	return r.await(ctx, func(n cluster.Node) error {
		before, retired, after := r.probe(n, next, next), r.probe(n, next, old), r.probe(n, next, next)
		if retired == nil {
			return errors.New("a certificate of the retired CA is accepted")
		}
		return errors.Join(before, after) // a node with a fault refuses every certificate
	})
}

func (r rotation) write(path string, content []byte) error {
	return env.WriteFileAtomic(r.env.FS, path, content, 0o600)
}

// reissue replaces the keystore of every node and user. The new certificates have the same names.
func (r rotation) reissue(ca *certs.Authority) error {
	keystores, err := filepath.Glob(filepath.Join(string(r.ca), "*-*.pem"))
	for _, path := range keystores {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		chain, err := certs.ParseCertificates(data)
		if err != nil {
			return err
		}
		c := chain[0]
		pair, err := ca.Sign(&x509.Certificate{
			RawSubject: c.RawSubject, DNSNames: c.DNSNames, IPAddresses: c.IPAddresses, URIs: c.URIs,
			NotBefore: c.NotBefore, NotAfter: c.NotAfter, KeyUsage: c.KeyUsage, ExtKeyUsage: c.ExtKeyUsage,
		})
		if err != nil {
			return err
		}
		if err := r.write(path, pair.KeystorePEM()); err != nil {
			return err
		}
	}
	return err
}

// await waits until check has succeeded for each node.
func (r rotation) await(ctx context.Context, check func(cluster.Node) error) error {
	for _, n := range r.cluster.Nodes {
		for err := check(n); err != nil; err = check(n) {
			if !env.Sleep(ctx, probePause) {
				return fmt.Errorf("node %d: %w", n.ID, err)
			}
		}
	}
	return nil
}

// probe reads the status of a node on a new connection. The client trusts one CA, and has a certificate from issuer.
func (r rotation) probe(n cluster.Node, trusted, issuer *certs.Authority) error {
	pair, err := issuer.Issue(certs.Request{Name: dev.Admin, Now: time.Now()})
	if err != nil {
		return err
	}
	files := dev.Credentials{CA: filepath.Join(r.cluster.Dir, "probe-ca.pem"), Certificate: filepath.Join(r.cluster.Dir, "probe.pem")}
	if err := errors.Join(r.write(files.CA, trusted.CertificatePEM()), r.write(files.Certificate, pair.KeystorePEM())); err != nil {
		return err
	}
	store, err := files.TLS(r.env)
	if err != nil {
		return err
	}
	c, err := client.New(client.Config{Network: r.env.Network, Controllers: r.cluster.Controllers, TLS: store})
	if err != nil {
		return err
	}
	defer c.Close()
	conn, err := c.Conn(n.Addresses["grpc"])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), probeWait)
	defer cancel()
	_, err = controllerpb.NewReaderApiClient(conn).NodeStatus(ctx, &controllerpb.NodeStatusRequest{})
	return err
}
