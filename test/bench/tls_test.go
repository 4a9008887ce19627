package bench

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/test/cluster"
)

// BenchmarkTLSProduce measures records of 1 KiB with acks=all and three replicas in a cluster of `quorate dev --secure`. The
// reference is a cluster without security. The first figure is the time per record at full speed, in microseconds. The
// second one is the median time of a single record, in milliseconds.
func BenchmarkTLSProduce(b *testing.B) {
	secure, plain := startProducers(b, cluster.Options{Secure: true}), startProducers(b, cluster.Options{})
	secure.flood(b, secure.all)
	plain.flood(b, plain.all)
	var many, one Rounds
	for b.Loop() {
		many.Add(1e6/secure.flood(b, secure.all), 1e6/plain.flood(b, plain.all))
		one.Add(secure.singly(b, secure.all), plain.singly(b, plain.all))
	}
	many.Report(b)
	one.ReportAs(b, "one-")
}

// asAdmin returns the options with which a client logs in to a secure cluster.
func asAdmin(b *testing.B, c *cluster.Cluster) []kgo.Opt {
	e, credentials := env.OS(""), dev.CredentialsOf(c.Dir, dev.Admin)
	store, err := credentials.TLS(e)
	if err != nil {
		b.Fatal(err)
	}
	login, err := credentials.Login(e.FS)
	if err != nil {
		b.Fatal(err)
	}
	network := store.Network(e.Network, certs.AnyHost)
	return []kgo.Opt{
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) }),
		kgo.SASL(scram.Auth{User: dev.Admin, Pass: string(login.Password.Reveal())}.AsSha512Mechanism()),
	}
}

// BenchmarkTLSCommit measures the median time of a metadata change with one caller, in milliseconds, with TLS between the
// controllers and to the caller. The reference is a quorum without TLS.
func BenchmarkTLSCommit(b *testing.B) {
	secure, plain := startCommits(b, certstest.New(b, quorumtest.ClusterID)), startCommits(b, nil)
	secure()
	plain()
	var rounds Rounds
	for b.Loop() {
		rounds.Add(secure(), plain())
	}
	rounds.Report(b)
}

// startCommits starts a quorum, which uses TLS unless ca is nil. It returns a function that measures one round.
func startCommits(b *testing.B, ca *certstest.CA) (measure func() float64) {
	o := quorumtest.Options{RealNetwork: true, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}
	o.Configure = func(c *quorum.Config) {
		if c.VerifyEvery = 0; ca != nil { // 0 selects the default
			c.TLS = ca.Store(b, certstest.Controller(int32(c.NodeID)))
		}
	}
	if ca != nil {
		o.ClientTLS = ca.Store(b, certstest.Broker(1))
	}
	c := quorumtest.Start(b, o)
	api, request := controllerpb.NewBrokerApiClient(c.Client), &controllerpb.AllocateProducerIdsRequest{BrokerId: 1, BrokerEpoch: c.RegisterBroker(b, 1).Epoch}
	return func() float64 {
		side, err := drive(1, func() error {
			_, err := api.AllocateProducerIds(context.Background(), request)
			return err
		})
		if err != nil {
			b.Fatal(err)
		}
		return milliseconds(side.Median)
	}
}
