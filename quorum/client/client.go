package client

import (
	"context"
	"strings"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

// Client sends requests to the active controller. Brokers and commands use the same type. Its methods are:
//   - CreateTopic(ctx, topic) creates a [Topic], and returns it with its ID and the cluster's defaults.
//   - DescribeTopic(ctx, name) returns the configs of a topic and the state of its partitions.
//   - AddPartitions(ctx, name, total) raises the number of partitions.
//   - ConfigureTopic(ctx, name, set, unset...) sets and removes configs in one step.
//   - DeleteTopic(ctx, name) deletes a topic. Its brokers remove the data afterwards.
//   - Invoke and NewStream implement grpc.ClientConnInterface.
//   - Do(ctx, repeat, request) runs a request with several calls or a streamed response.
//   - Active(ctx) returns the active [Controller], and Cached() the last known one without a request.
//   - Statuses(ctx) returns the [Answer] of each controller, and Known() their addresses.
//   - Conn(address) returns a connection to one node. The client owns it.
//   - Observe(active) records the active controller that a response has named.
//   - Close() closes all connections. Requests in flight fail.
type Client = client.Client

type (
	// Topic describes a topic. Only its Name is required. The other fields are ID, Partitions, ReplicationFactor, Pool
	// and Configs. Zero means the default of the cluster.
	Topic = client.Topic
	// Node is the argument of ConnTo, with which Quorate's packages require the certificate of a certain node. Other
	// programs use Conn.
	Node = certs.Target
	// Controller describes the active controller: its ID, Address, ControllerEpoch and Lineage.
	Controller = client.Controller
	// Answer contains the Address of a controller, and its Status or the error Err.
	Answer = client.Answer
	// Refusal is the error for a request that a node has refused. It contains Kafka's error Code and a Message.
	Refusal = client.Refusal
	// Repeat specifies how often Do repeats a request that was sent and not answered.
	Repeat = client.Repeat
)

// The values of Repeat.
const (
	RepeatNever  = client.RepeatNever  // for changes that must not be made twice
	RepeatOnce   = client.RepeatOnce   // for changes whose repetition has no effect
	RepeatAlways = client.RepeatAlways // for reads
)

// ProbeTimeout limits how long one controller may take to report which controller is active.
const ProbeTimeout = client.ProbeTimeout

var (
	// ErrNoController is returned if no active controller was found in time. The request was not executed.
	ErrNoController = client.ErrNoController
	// ErrOutcomeUnknown is returned if a change may or may not have been applied.
	ErrOutcomeUnknown = client.ErrOutcomeUnknown
	// ErrClosed is returned after Close.
	ErrClosed = client.ErrClosed
)

// AsRefusal returns the refusal that err contains, if any.
func AsRefusal(err error) (*Refusal, bool) { return client.AsRefusal(err) }

// WithPrincipal returns a context whose requests are made for another user, such as User:alice. Controllers with
// authentication accept this only from brokers. An empty principal has no effect.
func WithPrincipal(ctx context.Context, principal string) context.Context {
	if principal == "" {
		return ctx
	}
	if principal != client.LegacyAnonymous && !strings.HasPrefix(principal, security.UserPrefix) {
		principal = security.UserPrefix + principal // release 0.1.0 accepted a name without a type
	}
	return client.Forward(ctx, security.Caller{Principal: principal})
}
