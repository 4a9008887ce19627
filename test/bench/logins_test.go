package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/broker/sasl/sasltest"
	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/test/cluster"
)

const (
	stormLogins = 1000
	// stormHeartbeatPause is the time between two heartbeats. It is short, so that the longest delay is found.
	stormHeartbeatPause = 2 * time.Millisecond
)

// BenchmarkLoginStorm measures the slowest heartbeat of a group member while 1,000 clients log in to its broker at the
// same moment, with TLS and SCRAM-SHA-512. The reference is the slowest heartbeat in an equal time without logins.
func BenchmarkLoginStorm(b *testing.B) {
	c := cluster.Start(b, cluster.Options{Controllers: 1, Brokers: 1, Secure: true})
	c.Must(b, "topic", "create", "t", "--replication-factor", "1")
	e, credentials := env.OS(""), dev.CredentialsOf(c.Dir, dev.Admin)
	store, err := credentials.TLS(e)
	admin, adminErr := credentials.Login(e.FS)
	if err := errors.Join(err, adminErr); err != nil {
		b.Fatal(err)
	}
	member := c.Client(b, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"),
		kgo.SASL(scram.Auth{User: admin.User, Pass: string(admin.Password.Reveal())}.AsSha512Mechanism()),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			return store.Network(e.Network, certs.AnyHost).Dial(ctx, address)
		}))
	user := sasltest.NewUser("storm", image.ScramSHA512, "password")
	altered, err := kadm.NewClient(member).AlterUserSCRAMs(b.Context(), nil, []kadm.UpsertSCRAM{{
		User: user.Name, Mechanism: kadm.ScramSha512, Iterations: image.ScramIterationsMin, Salt: []byte(sasltest.Salt), SaltedPassword: user.SaltedPassword,
	}})
	if err := errors.Join(err, altered.Error()); err != nil {
		b.Fatal(err)
	}
	cluster.Eventually(b, time.Minute, "the member has joined", func() error { return groupHeartbeat(b.Context(), member) })

	var rounds Rounds
	for b.Loop() {
		s := &storm{Network: e.Network, start: make(chan struct{})}
		logins := s.prepare(b.Context(), store.Network(s, certs.AnyHost), c.Kafka[0], user)
		began := time.Now()
		during := slowestHeartbeat(b, member, func() error { close(s.start); return logins.Wait() })
		took := time.Since(began)
		rounds.Add(during, slowestHeartbeat(b, member, func() error { <-time.After(took); return nil }))
	}
	rounds.Report(b)
}

func groupHeartbeat(ctx context.Context, member *kgo.Client) error {
	req := &kmsg.HeartbeatRequest{Group: "g"}
	req.MemberID, req.Generation = member.GroupMetadata()
	resp, err := req.RequestWith(ctx, member)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// slowestHeartbeat sends heartbeats until work returns. The result is in milliseconds.
func slowestHeartbeat(b *testing.B, member *kgo.Client, work func() error) (slowest float64) {
	done := make(chan error, 1)
	go func() { done <- work() }()
	for {
		began := time.Now()
		if err := groupHeartbeat(b.Context(), member); err != nil {
			b.Fatal(err)
		}
		slowest = max(slowest, milliseconds(time.Since(began)))
		select {
		case <-time.After(stormHeartbeatPause):
		case err := <-done:
			if err != nil {
				b.Fatal(err)
			}
			return slowest
		}
	}
}

// storm is a network whose connections send their first message at the same moment.
type storm struct {
	env.Network
	prepared sync.WaitGroup
	start    chan struct{}
	// core is held by the one client that is not waiting. So the clients do not delay heartbeats within this process.
	core sync.Mutex
}

// prepare starts the clients, and returns when each of them is ready to send its first TLS message.
func (s *storm) prepare(ctx context.Context, network env.Network, address string, user sasltest.User) *errgroup.Group {
	var logins errgroup.Group
	s.prepared.Add(stormLogins)
	for range stormLogins {
		logins.Go(func() error {
			s.core.Lock()
			defer s.core.Unlock()
			conn, err := network.Dial(ctx, address)
			if err != nil {
				return err
			}
			defer conn.Close()
			return logIn(conn, user)
		})
	}
	s.prepared.Wait()
	return &logins
}

func (s *storm) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := s.Network.Dial(ctx, address)
	if err != nil {
		s.prepared.Done()
		return nil, err
	}
	return &stormConn{Conn: conn, s: s}, nil
}

type stormConn struct {
	net.Conn
	s     *storm
	first sync.Once
}

func (c *stormConn) Write(p []byte) (int, error) {
	c.first.Do(func() {
		c.s.core.Unlock()
		defer c.s.core.Lock()
		c.s.prepared.Done()
		<-c.s.start
	})
	return c.Conn.Write(p)
}

func (c *stormConn) Read(p []byte) (int, error) {
	c.s.core.Unlock()
	defer c.s.core.Lock()
	return c.Conn.Read(p)
}

// logIn does a SCRAM login. Unlike a client library, it does not hash the password again for each connection.
func logIn(conn net.Conn, user sasltest.User) error {
	if err := roundTrip(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: user.Mechanism.String()}, &kmsg.SASLHandshakeResponse{}); err != nil {
		return err
	}
	var resp kmsg.SASLAuthenticateResponse
	if err := roundTrip(conn, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(user.First())}, &resp); err != nil {
		return err
	}
	err := roundTrip(conn, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(user.Final(user.First(), string(resp.SASLAuthBytes)))}, &resp)
	return errors.Join(err, kerr.ErrorForCode(resp.ErrorCode))
}

// roundTrip sends a request in a version without tagged fields, and reads its response.
func roundTrip(conn net.Conn, req kmsg.Request, resp kmsg.Response) error {
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err != nil {
		return err
	}
	var header struct{ Size, CorrelationID int32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body := make([]byte, header.Size-4)
	if _, err := io.ReadFull(conn, body); err != nil {
		return err
	}
	return resp.ReadFrom(body)
}
