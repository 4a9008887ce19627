package chaos

import (
	"context"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// Cluster is a cluster in which faults can be injected. Its methods may be called from any goroutine.
type Cluster interface {
	// Access returns how clients connect to the cluster.
	Access() Access
	// Nodes returns all nodes, sorted by id.
	Nodes(ctx context.Context) ([]Node, error)
	// Inject injects a fault. It returns when the fault is in effect. The fault has ids of nodes, not names of roles.
	Inject(ctx context.Context, f Fault) error
}

// Access contains the addresses of a cluster, in the form host:port, and the network on which they can be reached.
type Access struct {
	ClusterID string
	// Kafka contains the addresses of the brokers for Kafka clients. Controllers contains the GRPC addresses of the
	// controllers.
	Kafka, Controllers []string
	Network            env.Network
	// TLS has the certificate of a super user, and SASL its login for Kafka requests. ObserverTLS has the certificate of
	// the broker [ObserverID]. All three are nil for a cluster without security.
	TLS, ObserverTLS *certs.Store
	SASL             sasl.Mechanism
	// Pace blocks until a client may take its next step, or until ctx ends. If it is nil, clients do not wait.
	Pace func(ctx context.Context)

	shared *sharedClients // see Share
}

// State is the state of a node's process.
type State string

// The states of a process.
const (
	Running State = "running"
	Paused  State = "paused"
	Ended   State = "ended"
)

// Node is a node of a cluster.
type Node struct {
	ID         int   `json:"id"`
	Controller bool  `json:"controller"`
	Broker     bool  `json:"broker"`
	State      State `json:"state"`
	// Crashed is set if the process has ended with a panic or a fatal error of the Go runtime.
	Crashed bool `json:"crashed,omitempty"`
}
