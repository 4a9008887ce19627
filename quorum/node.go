package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/snapshot"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/reader"
	"github.com/quorate/quorate/internal/security/gate"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/eventloop"
	"github.com/quorate/quorate/quorum/membership"
	"github.com/quorate/quorate/quorum/metadatastream"
	"github.com/quorate/quorate/quorum/raftnode"
)

const (
	// snapshotIntervalMin and snapshotIntervalMax limit the time between two checks whether enough entries were logged
	// for a snapshot.
	snapshotIntervalMin = time.Second
	snapshotIntervalMax = 15 * time.Second
	// serverStopWait limits how long the node waits for running gRPC calls when it stops.
	serverStopWait = time.Second
	// stepDownMin is the shortest time for which the disk must not respond before the active controller steps down. A
	// follower with such a disk does not answer in time either.
	stepDownMin = raftnode.DefaultRPCTimeout
	// newLogEntriesMax is the length of a log without metadata: the initial configuration, and the entry of an election.
	newLogEntriesMax = 2
)

// stalledText describes a controller whose disk does not respond.
const stalledText = "a read or write of the Raft log does not return: check whether the file system is frozen or the disk has failed"

// Node is a controller. Create it with New. It works while Run runs.
type Node struct {
	cfg  Config
	life *life
	// managed reports whether the node has read its identity from the directory, and must lock it.
	managed     bool
	metrics     Metrics
	connections client.Connections
	fsm         *machine
	raft        *raftnode.Node
	loop        *eventloop.Loop
	membership  *membership.Manager
	streams     *metadatastream.Server
	server      *grpc.Server
	health      *health.Server
	client      *client.Client
	attached    *Attachment
	shared      func(context.Context, net.Listener) error // see Share
	// processes ends the sessions of brokers whose process has ended. It is set by Run.
	processes *brokerProcesses
	// replaying limits how many images are built from the log at the same time. It contains one element for each of
	// them.
	replaying chan struct{}
	// refusedAsRemoved reports whether the active controller refused this node's registration because the node was
	// removed from the quorum.
	refusedAsRemoved atomic.Bool
	// hasReplayed reports whether the node has caught up with the leader once since its start. See Ready.
	hasReplayed atomic.Bool
	// tail and members contain information about other controllers that is not in this node's image.
	tail    logTail
	members memberList
	// scrubbed contains the results of scrubFiles.
	scrubbed scrubReport
	// compared is closed when the node may serve requests, because it has searched for another quorum.
	compared chan struct{}
	// open reports whether Raft runs. Otherwise most methods of raft must not be called.
	open atomic.Bool
}

// New checks the configuration, and reads the identity of a managed directory. It opens and changes nothing.
func New(cfg Config) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	managed := cfg.managed()
	if managed {
		if err := cfg.identify(); err != nil {
			return nil, err
		}
	}
	setDefault(&cfg.IncarnationID, image.UUID(raftnode.NewIncarnation()))
	n := &Node{cfg: cfg, life: newLife(), managed: managed, replaying: make(chan struct{}, replaysMax), members: memberList{lock: make(chan struct{}, 1)}}
	machineConfig := fsm.DefaultConfig()
	machineConfig.ClusterID, machineConfig.Logger, machineConfig.OnHalt = cfg.ClusterID, cfg.Logger, n.fatal
	machineConfig.VerifyEvery = cfg.VerifyEvery
	inner, err := fsm.New(machineConfig)
	if err != nil {
		return nil, err
	}
	n.fsm, n.compared = &machine{FSM: inner}, make(chan struct{})
	if err := n.makeHistory(); err != nil {
		return nil, err
	}
	n.raft = raftnode.New(raftnode.Config{
		Env: cfg.Env, Logger: cfg.Logger, FSM: n.fsm, ClusterID: cfg.ClusterID,
		ID:            raftnode.ServerID{NodeID: int32(cfg.NodeID), DirectoryID: cfg.DirectoryID.String()},
		Dir:           filepath.Join(cfg.DataDir, datadir.RaftDir),
		ListenAddress: cfg.RaftAddress, AdvertisedAddress: cfg.RaftAdvertised, TLS: cmp.Or(cfg.RaftTLS, cfg.TLS), Audit: cfg.Audit,
		ElectionTimeout: cfg.ElectionTimeout,
		StoreTimeout:    cfg.StoreTimeout, StepDownTimeout: min(cfg.StoreTimeout/2, max(stepDownMin, cfg.ElectionTimeout)),
		SnapshotInterval: snapshotInterval(cfg.SnapshotEntries),
		SnapshotEntries:  cfg.SnapshotEntries, SnapshotBytes: uint64(cfg.SnapshotBytes), TrailingEntries: cfg.TrailingEntries,
		Fatal: n.fatal, StoreFault: cfg.StoreFault, Removed: func(id raftnode.ServerID) bool { return membership.IsRemoved(n.fsm.Image(), id) },
		SnapshotHeader: snapshotHeader, Begun: cfg.RaftBegun, Begin: cfg.BeginRaft,
		Lineage:     func() int32 { return int32(n.fsm.Image().Lineage().Number) },
		Incarnation: raftnode.Incarnation(cfg.IncarnationID), Registered: n.registered, Committed: n.committed, IsMember: n.isMember,
	})
	n.loop = eventloop.New(eventloop.Config{
		ClusterID: cfg.ClusterID, NodeID: cfg.NodeID, DirectoryID: cfg.DirectoryID, IncarnationID: cfg.IncarnationID, Listeners: cfg.Listeners,
		ElectionTimeout: cfg.ElectionTimeout, HeartbeatInterval: cfg.HeartbeatInterval,
		LeaderRebalance: cfg.LeaderRebalance, ImbalanceCheckInterval: cfg.ImbalanceCheckInterval, UncleanCheckInterval: cfg.UncleanCheckInterval,
		Limits: cfg.Limits, Defaults: cfg.Defaults, Env: cfg.Env, Logger: cfg.Logger, Fatal: n.fatal, OutOfQuorum: n.raft.OutOfQuorum(),
		Activated: func() { n.processes.onActivated() }, Panics: cfg.Panics,
	}, n.raft, n.fsm)
	n.streams = metadatastream.New(metadatastream.Config{
		ClusterID: cfg.ClusterID, NodeID: cfg.NodeID, Logger: cfg.Logger, Stopped: n.loop.Done(),
	}, n, n.raft, inner)
	n.metrics = Metrics{n.loop.Metrics(), n.streams.Metrics()}
	n.membership = membership.New(membership.Config{NodeID: cfg.NodeID, ElectionTimeout: cfg.ElectionTimeout, Env: cfg.Env, Logger: cfg.Logger}, n.raft, n.loop, n.fsm)
	return n, nil
}

// snapshotHeader reads the header of a metadata snapshot.
func snapshotHeader(r io.Reader) (raftnode.SnapshotHeader, error) {
	h, err := snapshot.ReadHeader(r)
	if err != nil {
		return raftnode.SnapshotHeader{}, err
	}
	return raftnode.SnapshotHeader{Index: h.GetRaftIndex(), Term: h.GetClaimTerm(), ClusterID: h.GetClusterId()}, nil
}

// Attachment is a broker in the same process that uses this node's GRPC listener.
type Attachment struct {
	// Register registers the services that only a broker has.
	Register func(grpc.ServiceRegistrar)
	// Wait handles WaitMetadata requests. It returns when the broker has applied the metadata up to the requested
	// offset.
	Wait func(context.Context, *controllerpb.WaitMetadataRequest) (image.MetadataOffset, error)
	// Status adds the fields of a broker to the response to NodeStatus. It may be nil.
	Status func(*controllerpb.NodeStatusResponse)
}

// Attach adds a broker of the same process to the GRPC listener. It must be called before Run.
func (n *Node) Attach(a Attachment) { n.attached = &a }

// snapshotInterval returns how often Raft checks whether enough entries were logged for a snapshot. If snapshots are
// taken after few entries, the checks must be frequent.
func snapshotInterval(entries uint64) time.Duration {
	return min(max(time.Duration(entries)*time.Millisecond, snapshotIntervalMin), snapshotIntervalMax)
}

// run is Run in a directory that is locked.
func (n *Node) run(ctx context.Context) (err error) {
	listener, err := n.cfg.Env.Network.Listen(ctx, n.cfg.GRPCAddress)
	if err != nil {
		return fmt.Errorf("quorum: listen for GRPC on %s: %w; free the port or correct listeners", n.cfg.GRPCAddress, err)
	}
	listener = n.gate().Listen(listener, &n.connections, n.cfg.GRPCConnectionsMax)
	defer context.AfterFunc(n.life.halted, func() { _ = listener.Close() })() // also if Raft hangs while it opens
	n.client, err = client.New(client.Config{
		Network: n.cfg.Env.Network, TLS: n.cfg.TLS, Controllers: n.cfg.Bootstrap, ClusterID: n.cfg.ClusterID, Logger: n.cfg.Logger,
	})
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	endHistory := n.runHistory(ctx) // before Raft passes entries to the state machine
	defer endHistory()
	if err := n.raft.Open(ctx); err != nil {
		return errors.Join(err, n.client.Close(), listener.Close())
	}
	n.open.Store(true)
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	n.processes = n.newBrokerProcesses(running)
	var parts sync.WaitGroup
	parts.Go(n.processes.wait)
	isNew := n.fsm.Image().Offset() == image.NoOffset && n.raft.LastIndex() <= newLogEntriesMax
	parts.Go(func() { n.watchOtherQuorums(running, isNew) })
	parts.Go(func() { n.loop.Run(running) })
	parts.Go(func() { n.raft.Run(running) })
	parts.Go(func() { n.scrubFiles(running) })
	parts.Go(func() { n.keepRegistered(running) })
	parts.Go(func() { n.membership.Run(running) })
	failed := make(chan error, 1)
	n.serve(running, n.share(running, listener, &parts, failed), &parts, failed)
	select {
	case <-ctx.Done():
	case <-n.life.halted.Done():
	case err = <-failed:
	case <-n.raft.Stopped():
		err = raftnode.ErrStopped
	}
	return errors.Join(err, n.shutdown(stop, &parts))
}

func (n *Node) gate() gate.Gate {
	return gate.Gate{TLS: n.cfg.TLS, Authorizer: n.cfg.Authorizer, Audit: n.cfg.Audit, Panics: n.cfg.Panics, Image: n.fsm.Image, Replayed: n.isReplayed}
}

// serve starts the gRPC server.
func (n *Node) serve(ctx context.Context, listener net.Listener, parts *sync.WaitGroup, failed chan<- error) {
	options := append(n.gate().ServerOptions(), grpc.StatsHandler(n.processes),
		grpc.ChainUnaryInterceptor(n.guardUnary), grpc.ChainStreamInterceptor(n.guardStream))
	n.server = grpc.NewServer(options...)
	n.health = health.NewServer()
	controllerpb.RegisterBrokerApiServer(n.server, &brokerServer{n: n})
	controllerpb.RegisterOperatorApiServer(n.server, &operatorServer{n: n})
	controllerpb.RegisterControllerApiServer(n.server, &peerServer{n: n})
	controllerpb.RegisterMetadataStreamServer(n.server, n.streams)
	controllerpb.RegisterReaderApiServer(n.server, readerServer{reader.New(n), n})
	healthpb.RegisterHealthServer(n.server, n.health)
	if n.attached != nil {
		n.attached.Register(n.server)
	}
	reflection.Register(n.server)
	n.health.SetServingStatus("", healthpb.HealthCheckResponse_SERVING)
	parts.Go(func() {
		select {
		case <-n.raft.OutOfQuorum():
			if n.attached == nil { // otherwise its broker continues to serve
				n.health.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
			}
		case <-ctx.Done():
		}
	})
	parts.Go(func() {
		if err := n.server.Serve(listener); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			failed <- fmt.Errorf("quorum: serve GRPC: %w", err)
		}
	})
}

// shutdown first transfers leadership, so that a planned stop interrupts the cluster for milliseconds and not for an
// election.
func (n *Node) shutdown(stop context.CancelFunc, parts *sync.WaitGroup) error {
	n.health.Shutdown()
	if n.fault() != nil {
		n.raft.Halt() // again, for a fault while Raft opened
		stop()
		n.server.Stop()
	} else if n.raft.Leadership().Leader && n.hasPeers() {
		ctx, cancel := context.WithTimeout(context.Background(), membership.TransferMax)
		if err := n.raft.TransferLeadership(ctx); err != nil {
			n.cfg.Logger.Warn("leadership not handed over", "error", err)
		}
		cancel()
	}
	stop()
	graceful := time.AfterFunc(serverStopWait, n.server.Stop)
	n.server.GracefulStop()
	graceful.Stop()
	parts.Wait()
	n.open.Store(false)
	return errors.Join(n.client.Close(), n.raft.Close())
}

// hasPeers reports whether there is another voter for a transfer of leadership.
func (n *Node) hasPeers() bool {
	configuration, err := n.raft.GetConfiguration()
	voters := 0
	for _, s := range configuration.Servers {
		if s.Voter {
			voters++
		}
	}
	return err == nil && voters > 1
}

// Notice returns a message for operators if an offline recovery of the quorum is not confirmed yet, or "". The node
// works in both cases.
func (n *Node) Notice() string { return n.fsm.Image().Lineage().Notice() }

// Ready reports whether the node takes part in the quorum and has applied all entries that are known to be committed.
// It is false while no leader is known.
//
// After a start, the node does not know the commit index. So it must first apply the entry with which the current
// leader became the active controller. All entries that were committed before precede this entry.
func (n *Node) Ready() (ok bool, reason string) {
	if !n.open.Load() {
		return false, "the node is starting or stopping"
	}
	if err := n.fault(); err != nil {
		return false, err.Error()
	}
	if n.raft.Stalled() {
		return false, stalledText
	}
	select {
	case <-n.compared:
	default:
		return false, "the bootstrap servers are asked whether the cluster already has a quorum"
	}
	_, _, known := n.raft.Leader()
	isMember, removed, why := n.memberState()
	if removed || !isMember && !known {
		return false, why
	}
	if !known {
		return false, "no Raft leader is known"
	}
	if !n.hasReplayed.Load() {
		// The commit index is unknown directly after a start. So this checks whether the node has applied the entry
		// with which the current leader became the active controller.
		if claimed, term := n.fsm.State().ClaimTerm, n.raft.CurrentTerm(); claimed != term {
			return false, fmt.Sprintf("the log is replayed: the newest claim applied is of Raft term %d, the leader's is %d", claimed, term)
		}
		// The node is not ready before its current incarnation is registered. Without this registration, the other
		// controllers could not detect that the node's directory is an older copy. A rolling restart stops the next
		// node as soon as this one is ready, so the registration must come first.
		if n.loop.Active() == nil && isMember && !n.isRegistered() {
			return false, "this incarnation of the controller is not registered in the metadata yet"
		}
		n.hasReplayed.Store(true)
	}
	if applied, committed := n.fsm.AppliedIndex(), n.raft.CommitIndex(); applied < committed {
		return false, fmt.Sprintf("applied Raft index %d is behind commit index %d", applied, committed)
	}
	return true, ""
}
