package image

import (
	"cmp"
	"strconv"
	"strings"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Listener is an address on which a node listens.
type Listener struct {
	// Name is GRPC, RAFT, HTTP, or the name of a listener for Kafka clients (see [IsClientListener]).
	Name string
	Host string
	Port uint16
	// SecurityProtocol is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL for a client listener. It is empty for other
	// listeners, and if the broker registered before the cluster had [SecurityMetadataVersion].
	SecurityProtocol string
}

// IsClientListener reports whether Kafka clients connect to the listener with this name. The names GRPC, RAFT and HTTP
// are reserved for the listeners with these protocols.
func IsClientListener(name string) bool { return name != "GRPC" && name != "RAFT" && name != "HTTP" }

// ClientAddress returns host:port of the KAFKA listener in a record, or of the first other client listener if there is no
// KAFKA listener.
func ClientAddress(list []*metadatapb.Listener) string {
	if a := RecordAddress(list, "KAFKA"); a != "" {
		return a
	}
	for _, l := range list {
		if IsClientListener(l.GetName()) {
			return hostPort(l.GetHost(), l.GetPort())
		}
	}
	return ""
}

// FeatureRange contains the lowest and the highest level of a feature that a node supports.
type FeatureRange struct {
	Name     string
	Min, Max int32
}

// Broker is the registration of a broker. Callers must not change its slices and pointers.
type Broker struct {
	ID            BrokerID
	IncarnationID UUID
	DirectoryID   UUID
	// Epoch is the metadata offset of the RegisterBroker record with which the broker's current incarnation started.
	Epoch BrokerEpoch
	// RegistrationOffset is the metadata offset of the newest RegisterBroker record of this broker. The controller
	// unfences the broker only after the broker has applied this record.
	RegistrationOffset MetadataOffset
	Listeners          []Listener
	// Rack is nil if the broker has none.
	Rack                 *string
	Features             []FeatureRange
	Fenced               bool
	InControlledShutdown bool
	// ControlledShutdownOffset is the metadata offset of the record that started the controlled shutdown, or
	// [NoOffset].
	ControlledShutdownOffset MetadataOffset
	// StopKind describes how the previous incarnation of the broker stopped.
	StopKind metadatapb.StopKind
	// PreviousEpoch is the epoch of the previous incarnation, as the broker has read it from its clean-shutdown marker.
	// It is [NoBrokerEpoch] without a marker.
	PreviousEpoch BrokerEpoch
	// LostReplicas is the number of replicas that the broker reported as lost when it registered.
	LostReplicas int32
	// ForeignLogs is set from the registration with a replaced or old data directory until the broker is unfenced. The
	// logs in such a directory never win an unclean recovery.
	ForeignLogs bool
	// StateSinceMs is the time at which the broker's current state began, in milliseconds since the Unix epoch. It
	// comes from the active controller's clock.
	StateSinceMs int64
	// Pool is the pool whose topics can have replicas on the broker. It is empty for the default pool (see [Pool]).
	Pool string
	// ProbeListener names the listener of [Broker.ProbeAddress]. Empty means GRPC.
	ProbeListener string
}

// ProbeAddress returns the address that refuses connections when the broker's process has ended, or "" if there is none.
func (b Broker) ProbeAddress() string { return b.Address(cmp.Or(b.ProbeListener, "GRPC")) }

// IsActive reports whether the broker may lead and join an ISR: it is neither fenced nor in controlled shutdown
// (KIP-841).
func (b Broker) IsActive() bool { return !b.Fenced && !b.InControlledShutdown }

// Listener returns the listener with this name.
func (b Broker) Listener(name string) (Listener, bool) { return findListener(b.Listeners, name) }

// Address returns host:port of the listener with this name, or "" if there is none.
func (b Broker) Address(listener string) string { return ListenerAddress(b.Listeners, listener) }

// Controller is the registration of a controller.
type Controller struct {
	ID            BrokerID
	IncarnationID UUID
	DirectoryID   UUID
	Listeners     []Listener
	Features      []FeatureRange
}

// Address returns host:port of the listener with this name, or "" if there is none.
func (c Controller) Address(listener string) string { return ListenerAddress(c.Listeners, listener) }

// ListenerAddress returns host:port of the listener with this name, or "" if there is none.
func ListenerAddress(list []Listener, name string) string {
	if l, ok := findListener(list, name); ok {
		return hostPort(l.Host, uint32(l.Port))
	}
	return ""
}

func findListener(list []Listener, name string) (Listener, bool) {
	for _, l := range list {
		if l.Name == name {
			return l, true
		}
	}
	return Listener{}, false
}

// RecordAddress is like [ListenerAddress] for the listeners in a record.
func RecordAddress(list []*metadatapb.Listener, name string) string {
	for _, l := range list {
		if l.GetName() == name {
			return hostPort(l.GetHost(), l.GetPort())
		}
	}
	return ""
}

// hostPort returns host:port, with brackets around an IPv6 address.
func hostPort(host string, port uint32) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(int(port))
}

// PendingReplica describes the replicas of one deleted topic on one broker.
type PendingReplica struct {
	Broker BrokerID
	// Partitions is the number of replicas of the topic on this broker. It is at least one.
	Partitions int32
	// Deleted is set when the broker has reported that it has removed all data of the topic.
	Deleted bool
	// Failure is the reason why the broker could not remove data of the topic. It is empty if nothing failed.
	Failure string
	// FailureSinceMs is the time at which the controller recorded this failure, in milliseconds since the Unix epoch.
	// It does not change when the broker reports the same failure again.
	FailureSinceMs int64
}

// PendingDeletion is a deleted topic that still has data on at least one broker. Callers must not change the elements
// of Replicas.
type PendingDeletion struct {
	TopicID TopicID
	// Name is the name that the topic had. Another topic may already use the same name.
	Name string
	// Partitions is the number of partitions that the topic had.
	Partitions int32
	// Replicas has one element for each broker that had replicas of the deleted topic, ordered by broker id. At least
	// one of these brokers has not yet reported that it has removed the data.
	Replicas []PendingReplica
}

// WaitsFor returns the topic's replicas on a broker. The second result reports whether the deletion still waits for
// this broker, because the broker has not yet reported that it has removed the data.
func (p PendingDeletion) WaitsFor(id BrokerID) (PendingReplica, bool) {
	for _, r := range p.Replicas {
		if r.Broker == id {
			return r, !r.Deleted
		}
	}
	return PendingReplica{}, false
}

// isOver reports whether every broker has reported that it has removed the data of the topic.
func (p *PendingDeletion) isOver() bool {
	for _, r := range p.Replicas {
		if !r.Deleted {
			return false
		}
	}
	return true
}
