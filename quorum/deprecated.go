package quorum

import (
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/settings"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/eventloop"
	"github.com/quorate/quorate/quorum/reader"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

var (
	// Deprecated: Use [eventloop.ErrGivenUp].
	ErrGivenUp = eventloop.ErrGivenUp
	// Deprecated: Use [eventloop.ErrNotActive].
	ErrNotActive = eventloop.ErrNotActive
	// Deprecated: Use [eventloop.ErrOutcomeUnknown].
	ErrOutcomeUnknown = eventloop.ErrOutcomeUnknown
	// Deprecated: Use [eventloop.ErrQueueBytesFull].
	ErrQueueBytesFull = eventloop.ErrQueueBytesFull
	// Deprecated: Use [eventloop.ErrQueueFull].
	ErrQueueFull = eventloop.ErrQueueFull
	// Deprecated: Use [eventloop.ErrStopped].
	ErrStopped = eventloop.ErrStopped
)

// PrincipalAnonymous is the name that release 0.1.0 used for a caller without authentication.
//
// Deprecated: Causes in the metadata log now contain User:ANONYMOUS.
const PrincipalAnonymous = client.LegacyAnonymous

// Heard returns the last heartbeat of a broker.
//
// Deprecated: Use [Node.LastHeartbeat].
func (n *Node) Heard(id image.BrokerID) reader.Heard { return n.LastHeartbeat(id) }

// Settings returns the node's configuration.
//
// Deprecated: Use [Node.Setting].
func (n *Node) Settings() reader.Settings { return nodeSettings{n} }

// nodeSettings implements [reader.Settings].
type nodeSettings struct{ node *Node }

func (s nodeSettings) Static(key string) (string, bool) { return s.node.Setting(key) }
func (nodeSettings) Default(key string) (string, bool)  { return settings.Default(key) }

func (nodeSettings) Keys(t metadatapb.ResourceType) []string {
	if t == metadatapb.ResourceType_RESOURCE_TYPE_BROKER {
		return settings.NamesIn(settings.Cluster | settings.Broker)
	}
	return settings.NamesIn(settings.Topic)
}
