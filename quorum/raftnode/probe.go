package raftnode

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/loglimit"
	"github.com/quorate/quorate/internal/security/certs"
)

const (
	// startAskMax limits how long a starting server waits for the answers of the other voters. It rarely waits so long,
	// because the host of a stopped server refuses the connection at once.
	startAskMax = time.Second
	// watchInterval is the time between two checks for voters from which no message has arrived recently. watchAskMax
	// limits how long a check waits for the answers of these voters.
	watchInterval = 2 * time.Second
	watchAskMax   = time.Second
)

// Prober finds out which server listens at a RAFT address, and whether it would accept Raft messages. It makes only the
// handshake and sends no Raft messages.
type Prober struct {
	Env *env.Env
	// TLS has the same meaning as in [Config].
	TLS       *certs.Store
	ClusterID string
	// From is the id of the server that asks. Lineage is the lineage of its log: the history since an offline recovery.
	// With [NoLineage], the listener does not compare lineages.
	From    ServerID
	Lineage int32
	// Registered returns the incarnation (the id of one start) in a server's newest registration. The server refuses
	// the handshake if its directory does not contain this incarnation. If Registered is nil or returns zero, the
	// server does not check this.
	Registered func(ServerID) Incarnation

	has func(Incarnation) bool // see streamLayer.has
}

// Probed is the answer of a listener to [Prober.Probe].
type Probed struct {
	// Listener is the id of the server that answered. Lineage is the newest lineage of the log (its history since an
	// offline recovery) that this server has learned of. It is [NoLineage] if the server's log is empty or if the
	// server belongs to another cluster.
	Listener string
	Lineage  int32
	// Refused is why the server would not exchange Raft messages with the asking server, or nil.
	Refused *HandshakeRefusedError

	said answer
}

// Is reports whether the server with this id answered.
func (p Probed) Is(id ServerID) bool { return p.Listener == id.String() }

// Probe asks the server that should listen at to.Address. It returns an answer even if another server listens there. An
// error means that no controller answered before the context ended.
func (p Prober) Probe(ctx context.Context, to Server) (Probed, error) {
	if err := to.ID.validate(); err != nil {
		return Probed{}, err
	}
	l := &streamLayer{
		clusterID: p.ClusterID, self: peerAddress{id: p.From}, network: p.Env.Network, tls: p.TLS, metrics: new(Metrics),
		refusals: loglimit.New(slog.New(slog.DiscardHandler), p.Env.Clock.Now, repeatInterval), lineage: func() int32 { return p.Lineage },
		has: p.has, registered: p.Registered,
	}
	peer := peerAddress{hostPort: to.Address, id: to.ID}
	conn, said, err := l.connect(ctx, peer, askOnly)
	if err != nil {
		return Probed{}, err
	}
	conn.Close()
	out := Probed{Listener: said.listener, Lineage: said.lineage, said: said}
	if said.verdict != accepted {
		out.Refused = l.refused(said, peer)
	}
	return out, nil
}

// Probe checks that a server listens at an address and accepts Raft messages from this node. The error is a
// [*HandshakeRefusedError] if another server answered, or if the server refuses.
func (n *Node) Probe(id ServerID, address string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(n.layer.ctx, timeout)
	defer cancel()
	said, err := n.prober().Probe(ctx, Server{ID: id, Address: address})
	if err == nil && said.Refused != nil {
		return said.Refused
	}
	return err
}

func (n *Node) prober() Prober {
	return Prober{
		Env: n.cfg.Env, TLS: n.cfg.TLS, ClusterID: n.cfg.ClusterID, From: n.cfg.ID, Lineage: n.lineage(),
		Registered: n.registered, has: n.hasIncarnation,
	}
}

// ProbeIncarnation checks that a member's directory is not stale. Each start of a member has an id, its [Incarnation],
// which the member stores in its directory. The directory must contain the given incarnation, and the one in the
// member's newest registration in the metadata log. The error is a [*HandshakeRefusedError] if one of them is missing,
// or if another server answers.
func (n *Node) ProbeIncarnation(ctx context.Context, member Server, id Incarnation) error {
	p := n.prober()
	for _, registered := range []func(ServerID) Incarnation{p.Registered, func(ServerID) Incarnation { return id }} {
		p.Registered = registered
		if said, err := p.Probe(ctx, member); err != nil {
			return err
		} else if said.Refused != nil {
			return said.Refused
		}
	}
	return nil
}

// askVoters asks other voters, all at the same time, whether this server may still take part in the quorum. The
// function who selects the voters: it returns true for each voter that must be asked.
//
// If an answer shows that this server may not take part, the server leaves the quorum and askVoters returns at once.
// Otherwise askVoters returns when all voters have answered or cannot be reached, and at the latest after the duration
// max. It returns the number of voters that accept this server.
func (n *Node) askVoters(ctx context.Context, max time.Duration, who func(Server) bool) (accepting int) {
	conf, err := n.GetConfiguration()
	if err != nil || n.Superseded() != nil || !conf.Has(n.cfg.ID) {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, max)
	defer cancel()
	p := n.prober()
	var asked sync.WaitGroup
	var accepted atomic.Int32
	for _, s := range conf.Servers {
		if s.ID == n.cfg.ID || !s.Voter || !who(s) {
			continue
		}
		asked.Go(func() {
			said, err := p.Probe(ctx, s)
			switch {
			case err != nil:
			case n.layer.checkVerdict(said.said, s.ID):
				cancel()
			case said.Refused == nil:
				accepted.Add(1)
			}
		})
	}
	asked.Wait()
	return int(accepted.Load())
}

// watchVoters regularly asks the voters from which no message has arrived recently whether this server may still take
// part in the quorum, until the context ends. So a server that was paused or disconnected during an offline recovery
// leaves the quorum as soon as it reaches one voter of the recovered quorum.
func (n *Node) watchVoters(ctx context.Context) {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for n.awaitTick(ctx, ticker) {
		n.askVoters(ctx, watchAskMax, func(s Server) bool { return !n.isInTouch(s.ID) })
	}
}

// isInTouch reports whether this node, as leader or as follower, has recently received Raft messages from a server. The
// server then need not be asked, because its connection has passed the handshake.
func (n *Node) isInTouch(id ServerID) bool {
	if p, ok := n.Progress(id); ok && p.Contact < watchInterval {
		return true
	}
	leader, _, ok := n.Leader()
	contact, known := n.LastContact()
	return ok && leader == id && known && contact < watchInterval
}
