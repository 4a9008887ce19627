package raftnode

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

// Defaults of [Config].
const (
	DefaultElectionTimeout  = 300 * time.Millisecond
	DefaultCommitTimeout    = 50 * time.Millisecond
	DefaultRPCTimeout       = 2 * time.Second
	DefaultMaxAppendEntries = 128
	DefaultSnapshotEntries  = 8192
	DefaultSnapshotBytes    = 20 << 20
	DefaultSnapshotInterval = 15 * time.Second
	DefaultTrailingEntries  = 20000
	DefaultCacheEntries     = 1024
	DefaultCacheBytes       = 32 << 20
	DefaultStoreTimeout     = 5 * time.Second
	DefaultShutdownTimeout  = 10 * time.Second
)

// Config configures a [Node]. Zero durations and numbers mean their defaults.
type Config struct {
	// Env provides the network, the file system and the clock. But bbolt and the raft library's snapshot store access
	// their files through package os, unless Env.RaftStorage is set.
	Env *env.Env
	// Logger receives the log lines of the node and of the raft library.
	Logger *slog.Logger
	// FSM is the state machine that applies committed entries. If it returns an error for an entry, the proposer
	// receives the error in [Outcome].Response. A panic ends the process.
	FSM raft.FSM

	// ClusterID and ID come from meta.properties. Each Raft connection starts with a handshake that contains them.
	ClusterID string
	ID        ServerID
	// Dir contains the log, the votes and the snapshots. It is created if it does not exist.
	Dir string
	// ListenAddress is the host:port of this node's RAFT listener. AdvertisedAddress is the host:port in the Raft
	// configuration, to which the other members connect. Its default is ListenAddress.
	ListenAddress, AdvertisedAddress string
	// TLS is used for incoming and outgoing Raft connections. Nil means plain TCP.
	TLS *certs.Store
	// Audit receives the refusals of certificates. It may be nil.
	Audit *security.Audit

	// ElectionTimeout is the time without a leader after which a voter starts an election. The heartbeat and lease
	// timeouts have the same value. The leader sends a heartbeat after a random time between a tenth and a fifth of
	// this value. Default 300 ms: a failover then takes about 600 ms.
	ElectionTimeout time.Duration
	// CommitTimeout is the time without new entries after which the leader sends the commit index to a follower.
	// Default 50 ms, or a sixth of ElectionTimeout if that is longer.
	CommitTimeout time.Duration
	// RPCTimeout limits one AppendEntries request, including the follower's disk sync. It also limits a handshake.
	// Default 2 s.
	RPCTimeout time.Duration
	// MaxAppendEntries limits the number of entries in one AppendEntries request, in one disk write, and in the queue
	// of Apply. Default 128, at most 1024. It should be at least twice the number of entries that a controller has in
	// flight.
	MaxAppendEntries int

	// SnapshotEntries is the number of entries after which a new snapshot is taken. Default 8192.
	SnapshotEntries uint64
	// SnapshotBytes is the number of bytes of entries after which a new snapshot is taken. Default 20 MiB.
	SnapshotBytes uint64
	// SnapshotInterval is the time between two checks whether SnapshotEntries entries were logged. The raft library
	// waits a random time, from this value to twice this value. Default 15 s.
	SnapshotInterval time.Duration
	// TrailingEntries is the number of entries that stay in the log after a snapshot. Followers that were disconnected,
	// and brokers, can read these entries and then need no snapshot. Default 20000.
	TrailingEntries uint64

	// CacheEntries and CacheBytes limit the cache of the newest log entries. Without the cache, the leader would read
	// each entry from disk once for each follower. Defaults 1024 and 32 MiB.
	CacheEntries int
	CacheBytes   int

	// StoreTimeout limits each read and write of the log, the term and the vote. If a call takes longer, the node calls
	// Fatal. The time is counted in steps of 100 ms. Default 5 s.
	StoreTimeout time.Duration
	// StepDownTimeout is the time after which a leader lets another voter lead while such a call has not returned. It
	// should be shorter than StoreTimeout. 0 means never.
	StepDownTimeout time.Duration
	// ShutdownTimeout limits how long Close waits for the raft library to stop. Default 10 s.
	ShutdownTimeout time.Duration

	// Fatal must end the process, or call [Node.Halt]. The node calls it if it cannot continue safely, for example because a disk write has
	// failed or hangs. It is called at most once, from any goroutine, and must not wait for the node.
	Fatal func(error)

	// Removed reports whether the metadata log contains the removal of a server from the quorum. The RAFT listener
	// refuses such a server as soon as the committed configuration does not contain it any more. Nil means that no
	// server was removed. It is called from any goroutine and must not block.
	Removed func(ServerID) bool

	// Lineage returns the number of the log's lineage. A lineage is the history of the log since an offline recovery,
	// and 0 is the history before the first recovery. The number changes only when the FSM restores a snapshot. If two
	// controllers have different lineages, the one with the lower number must leave the quorum. Nil means 0. It is
	// called from any goroutine and must not block.
	Lineage func() int32

	// SnapshotHeader reads the header of a snapshot's content, to compare it with the snapshot's metadata. Nil means
	// that they are not compared.
	SnapshotHeader func(io.Reader) (SnapshotHeader, error)

	// Incarnation identifies this start of the process. Open stores it in Dir, unless it is zero.
	Incarnation Incarnation
	// Registered returns the incarnation (the id of one start of a server) in a server's newest registration in the
	// metadata log, or zero if the server is not registered. This includes registrations that are not applied yet. It
	// may read the log. It is called from any goroutine, but only after the newest snapshot was loaded into the FSM.
	// Nil means that no server is registered.
	Registered func(ServerID) Incarnation
	// Committed returns an index up to which all entries in the log are certainly committed. The node needs it after a
	// start, because Raft does not store the commit index. It is called from any goroutine. Nil means that only entries
	// that the raft library has applied since the start count as committed.
	Committed func() uint64
	// IsMember asks other controllers whether a server is a member of the quorum. The node calls it, from any
	// goroutine, for servers that are missing in its own configuration. It must return within RPCTimeout, the time
	// limit of a handshake. Nil means that every server is a member.
	IsMember func(ServerID) bool

	// Begun and Begin detect the loss of all files in Dir. The node calls Begin after it has stored its first entry or
	// snapshot, and before any peer receives a response about it. Begin must write a flag into a file outside Dir, and
	// sync the file. At later starts, the caller must set Begun if the file contains the flag. If Begun is set but Dir
	// contains neither entries nor a snapshot, Open returns an error. If Begin is nil, the loss of all files is not
	// detected.
	Begun bool
	Begin func() error

	// StoreFault is for tests. It is called before each read or write of a store. It may block. If it returns an error,
	// the read or write fails with this error.
	StoreFault func(StoreCall) error
	// ObserveStore is called after each read or write of a store, with its duration and its error. It must not block.
	ObserveStore func(call StoreCall, took time.Duration, err error)
}

func (c Config) withDefaults() Config {
	duration := func(d *time.Duration, value time.Duration) {
		if *d == 0 {
			*d = value
		}
	}
	number := func(n *int, value int) {
		if *n == 0 {
			*n = value
		}
	}
	count := func(n *uint64, value uint64) {
		if *n == 0 {
			*n = value
		}
	}
	duration(&c.ElectionTimeout, DefaultElectionTimeout)
	duration(&c.CommitTimeout, max(DefaultCommitTimeout, c.ElectionTimeout/6))
	duration(&c.RPCTimeout, DefaultRPCTimeout)
	duration(&c.SnapshotInterval, DefaultSnapshotInterval)
	duration(&c.StoreTimeout, DefaultStoreTimeout)
	duration(&c.ShutdownTimeout, DefaultShutdownTimeout)
	number(&c.MaxAppendEntries, DefaultMaxAppendEntries)
	number(&c.CacheEntries, DefaultCacheEntries)
	number(&c.CacheBytes, DefaultCacheBytes)
	count(&c.SnapshotEntries, DefaultSnapshotEntries)
	count(&c.SnapshotBytes, DefaultSnapshotBytes)
	count(&c.TrailingEntries, DefaultTrailingEntries)
	if c.AdvertisedAddress == "" {
		c.AdvertisedAddress = c.ListenAddress
	}
	return c
}

// Validate returns an error that names the first invalid field.
func (c Config) Validate() error {
	c = c.withDefaults()
	switch {
	case c.Env == nil:
		return fmt.Errorf("raftnode: Env is missing")
	case c.Logger == nil:
		return fmt.Errorf("raftnode: Logger is missing")
	case c.FSM == nil:
		return fmt.Errorf("raftnode: FSM is missing")
	case c.Fatal == nil:
		return fmt.Errorf("raftnode: Fatal is missing")
	case c.ClusterID == "" || len(c.ClusterID) > 255:
		return fmt.Errorf("raftnode: ClusterID %q: want 1 to 255 bytes", c.ClusterID)
	case c.Dir == "":
		return fmt.Errorf("raftnode: Dir is missing")
	}
	if err := c.ID.validate(); err != nil {
		return fmt.Errorf("raftnode: ID: %w", err)
	}
	if _, _, err := net.SplitHostPort(c.ListenAddress); err != nil {
		return fmt.Errorf("raftnode: ListenAddress: %w", err)
	}
	if _, _, err := net.SplitHostPort(c.AdvertisedAddress); err != nil {
		return fmt.Errorf("raftnode: AdvertisedAddress: %w", err)
	}
	return c.validateLimits()
}

func (c Config) validateLimits() error {
	for _, at := range []struct {
		name             string
		value, low, high time.Duration
	}{
		{"ElectionTimeout", c.ElectionTimeout, 5 * time.Millisecond, time.Minute},
		{"CommitTimeout", c.CommitTimeout, time.Millisecond, time.Minute},
		{"RPCTimeout", c.RPCTimeout, time.Millisecond, time.Hour},
		{"SnapshotInterval", c.SnapshotInterval, 5 * time.Millisecond, 24 * time.Hour},
		{"StoreTimeout", c.StoreTimeout, watchdogTick, time.Hour},
		{"ShutdownTimeout", c.ShutdownTimeout, time.Millisecond, time.Hour},
	} {
		if at.value < at.low || at.value > at.high {
			return fmt.Errorf("raftnode: %s %v: want %v to %v", at.name, at.value, at.low, at.high)
		}
	}
	for _, at := range []struct {
		name             string
		value, low, high int
	}{
		{"MaxAppendEntries", c.MaxAppendEntries, 1, 1024},
		{"CacheEntries", c.CacheEntries, 1, 1 << 20},
		{"CacheBytes", c.CacheBytes, 1, 1 << 40},
	} {
		if at.value < at.low || at.value > at.high {
			return fmt.Errorf("raftnode: %s %d: want %d to %d", at.name, at.value, at.low, at.high)
		}
	}
	return nil
}

// raftConfig returns the configuration of the raft library for this node.
func (c Config) raftConfig(notify chan<- bool) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = c.ID.Raft()
	rc.HeartbeatTimeout = c.ElectionTimeout
	rc.ElectionTimeout = c.ElectionTimeout
	// Heartbeats wait for the follower's main loop, so the default of half the timeout is too short. electFirst needs
	// the difference.
	rc.LeaderLeaseTimeout = c.ElectionTimeout - 1
	rc.CommitTimeout = c.CommitTimeout
	rc.MaxAppendEntries = c.MaxAppendEntries
	rc.BatchApplyCh = true      // otherwise each entry of a single caller needs its own disk sync
	rc.ShutdownOnRemove = false // a removed node must report its removal
	rc.SnapshotInterval = c.SnapshotInterval
	rc.SnapshotThreshold = c.SnapshotEntries
	rc.TrailingLogs = c.TrailingEntries
	rc.NoLegacyTelemetry = true
	rc.PreVoteDisabled = false
	rc.RestoreCommittedLogs = false // broken in v1.8.0: it loses the peers, or NewRaft never returns
	rc.NotifyCh = notify
	rc.Logger = newHCLog(c.Logger, c.Env.Clock)
	return rc
}
