package security

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/security/acl"
)

// Rights is one row of the table of rights. It specifies who may send a request. The zero value allows no caller.
type Rights struct {
	// Open is set if every caller may send the request.
	Open bool
	// Controllers and Brokers are set if a node with this role may send the request on its own behalf.
	Controllers, Brokers bool
	// Forwarded is set if a broker may send the request on behalf of a client. The client needs the rights of a user.
	Forwarded bool
	// OnlySuperBrokers restricts Forwarded: a broker with a certificate must also be a super user.
	OnlySuperBrokers bool
	// Administrative is set if the audit log also records the request when it is allowed.
	Administrative bool
	// Lasting is set for a stream without an end. Its rights are checked again for each message that is sent.
	Lasting bool

	// Cluster contains the operations that a user needs on the cluster. If one is missing, the whole request is refused.
	Cluster []acl.Operation
	// Topic, Group and TransactionalID are the operations that a user needs on each resource of this type in the request
	// or the response. If a field is 0, all resources of its type are refused.
	Topic, Group, TransactionalID acl.Operation
	// BrokerConfig is the operation that a user needs on the cluster for the configuration of brokers in the request.
	BrokerConfig acl.Operation
	// OrCluster is an operation on the cluster that a user may have instead of Cluster, Topic and Group.
	OrCluster acl.Operation
}

// on returns the operation that a user needs for an item of a request, or 0.
func (r *Rights) on(t acl.ResourceType) acl.Operation {
	switch t {
	case acl.Topic:
		return r.Topic
	case acl.Group:
		return r.Group
	case acl.TransactionalID:
		return r.TransactionalID
	case acl.Cluster:
		return r.BrokerConfig
	}
	return 0
}

// PerItem reports whether the rights of a user depend on the resources in the request or the response.
func (r *Rights) PerItem() bool { return r.Topic|r.Group|r.TransactionalID|r.BrokerConfig != 0 }

// cluster returns a value for [Rights.Cluster].
func cluster(operations ...acl.Operation) []acl.Operation { return operations }

// table is the table of rights. Its keys are the names of Kafka APIs, gRPC methods and HTTP paths.
var table = joinRights(kafkaRights, grpcRights, httpRights)

func joinRights(parts ...map[string]Rights) map[string]Rights {
	all := map[string]Rights{}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	return all
}

// RightsOf returns the row for a request. ok is false if the table has none.
func RightsOf(request string) (r Rights, ok bool) {
	r, ok = table[request]
	return r, ok
}

// Requests returns the names of all rows in ascending order.
func Requests() []string { return slices.Sorted(maps.Keys(table)) }
