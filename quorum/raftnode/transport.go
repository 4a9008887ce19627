package raftnode

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/settings"
)

const (
	// connectionsPooledMax is the number of idle connections that are kept for each member.
	connectionsPooledMax = 3
	// rpcsInFlightMax disables pipelining. With two requests in flight, a rejected AppendEntries request can block the
	// raft library's sender. The follower then gets heartbeats but no more entries (hashicorp/raft GH-611, GH-612).
	rpcsInFlightMax = 1
	// appendBytesMax limits the size of the entries in one AppendEntries request. The follower must receive and write
	// them within RPCTimeout. The raft library limits only the number of entries. Without this limit, a follower that
	// is far behind could get 128 MiB in one request. With a slow disk, this request would time out and be repeated for
	// ever.
	appendBytesMax = 8 * settings.MetadataEntryBytesMax
)

// transport is raft.NetworkTransport with one difference: the main loop of the raft library handles heartbeats like all
// other messages.
//
// NetworkTransport would pass heartbeats to a separate handler on the connection's goroutine. If an old leader receives
// a heartbeat from its successor, this handler adopts the successor's term immediately. The main loop may still act as
// leader, and then writes its next entry with the successor's term. The successor's entry at the same index has the
// same term, so the old leader ignores it as a duplicate. The logs would diverge (hashicorp/raft GH-695).
//
// The transport also records the followers' progress (progress.go) and limits the time of the message that transfers
// leadership.
type transport struct {
	*raft.NetworkTransport
	followers  followers
	timeoutNow time.Duration
	// own calls a function on a new goroutine. Close waits for the end of this goroutine. If the node has stopped, own
	// returns false and does not call the function.
	own func(func()) bool
	// acknowledged is called after a follower has responded to entries. It may be nil.
	acknowledged func()
	// heartbeats, replicatesTo and closing end the wait for a follower (outage.go). Without replicatesTo there is no wait.
	heartbeats   heartbeatAnswers
	replicatesTo func(id raft.ServerID, term uint64) bool
	closing      <-chan struct{}
	// silent is set while the leader must not send entries or heartbeats. It may be nil.
	silent *atomic.Bool
}

// SetHeartbeatHandler does nothing, so that the main loop handles heartbeats like all other messages.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// InstallSnapshot implements raft.Transport. See outage.go.
func (t *transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
	if err != nil {
		t.awaitFollower(id, args.Term)
	}
	return err
}

// errTimeoutNowLate is returned if the target of a leadership transfer did not answer in time. The target may still
// start an election.
var errTimeoutNowLate = errors.New("raftnode: the target did not answer in time")

// TimeoutNow implements raft.Transport. It asks a follower to start an election immediately. This is the last step of a
// leadership transfer.
//
// The raft library refuses all proposals until TimeoutNow returns. So TimeoutNow waits at most one election timeout for
// the response. If the transfer fails, this node remains the leader and can propose entries again.
func (t *transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	done := make(chan error, 1)
	reply := new(raft.TimeoutNowResponse)
	// The goroutine ends with its connection, after RPCTimeout, or when the node closes all connections.
	if !t.own(func() { done <- t.NetworkTransport.TimeoutNow(id, target, args, reply) }) {
		return ErrStopped
	}
	timer := time.NewTimer(t.timeoutNow)
	defer timer.Stop()
	select {
	case err := <-done:
		*resp = *reply
		return err
	case <-timer.C:
		return errTimeoutNowLate
	}
}

var (
	_ raft.Transport   = (*transport)(nil)
	_ raft.WithPreVote = (*transport)(nil)
	_ raft.WithClose   = (*transport)(nil)
)

// newTransport returns the transport. timeout limits each request, and timeoutNow the wait for the response to a
// leadership transfer. own runs a function on a goroutine for which [Node.Close] waits.
func newTransport(layer raft.StreamLayer, provider raft.ServerAddressProvider, clock env.Clock, timeout, timeoutNow time.Duration,
	own func(func()) bool, logger hclog.Logger,
) *transport {
	return &transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(networkTransportConfig(layer, provider, timeout, logger)),
		followers:        followers{clock: clock}, timeoutNow: timeoutNow, own: own,
	}
}

func networkTransportConfig(layer raft.StreamLayer, provider raft.ServerAddressProvider, timeout time.Duration, logger hclog.Logger) *raft.NetworkTransportConfig {
	return &raft.NetworkTransportConfig{
		ServerAddressProvider: provider,
		Logger:                logger,
		Stream:                layer,
		MaxPool:               connectionsPooledMax,
		MaxRPCsInFlight:       rpcsInFlightMax,
		Timeout:               timeout,
	}
}
