package acl

import (
	"fmt"
	"slices"
	"strings"
)

// Operation is what a principal does with a resource.
type Operation int8

// The operations have the numbers of the Kafka protocol.
const (
	AnyOperation Operation = iota + 1 // only in filters
	All                               // only in entries and filters
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
)

// ResourceType is the kind of a resource.
type ResourceType int8

// The resource types have the numbers of the Kafka protocol.
const (
	AnyResource ResourceType = iota + 1 // only in filters
	Topic
	Group
	Cluster
	TransactionalID
)

// PatternType defines how the name in an entry is compared with the name of a resource (KIP-290).
type PatternType int8

// The pattern types have the numbers of the Kafka protocol.
const (
	AnyPattern PatternType = iota + 1 // only in filters: entries with exactly the filter's name
	Match                             // only in filters: all entries that apply to the filter's name
	Literal                           // the equal name; the name "*" matches all names
	Prefixed                          // all names that start with the entry's name
)

// Permission is the effect of an entry.
type Permission int8

// The permissions have the numbers of the Kafka protocol.
const (
	AnyPermission Permission = iota + 1 // only in filters
	Deny
	Allow
)

// Kafka's names of the values, starting with the value 1.
var (
	operationNames = []string{"ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION",
		"DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE"}
	resourceNames   = []string{"ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID"}
	patternNames    = []string{"ANY", "MATCH", "LITERAL", "PREFIXED"}
	permissionNames = []string{"ANY", "DENY", "ALLOW"}
)

// String returns Kafka's name, for example DESCRIBE_CONFIGS.
func (o Operation) String() string { return nameOf(operationNames, int(o)) }

// String returns Kafka's name, for example TOPIC.
func (t ResourceType) String() string { return nameOf(resourceNames, int(t)) }

// String returns Kafka's name, for example PREFIXED.
func (p PatternType) String() string { return nameOf(patternNames, int(p)) }

// String returns Kafka's name, for example ALLOW.
func (p Permission) String() string { return nameOf(permissionNames, int(p)) }

func nameOf(names []string, value int) string {
	if value < 1 || value > len(names) {
		return fmt.Sprintf("UNKNOWN(%d)", value)
	}
	return names[value-1]
}

// ParseOperation returns the operation with the given name, which must not be ANY. It ignores case, hyphens and
// underscores, so it accepts describe-configs and DescribeConfigs.
func ParseOperation(name string) (Operation, error) {
	letters := strings.NewReplacer("-", "", "_", "").Replace
	for o := All; o <= IdempotentWrite; o++ {
		if strings.EqualFold(letters(o.String()), letters(name)) {
			return o, nil
		}
	}
	return 0, fmt.Errorf("operation %q is unknown: use one of %s", name, strings.Join(operationNames[1:], ", "))
}

var operationsByType = map[ResourceType][]Operation{
	Topic:           {Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs},
	Group:           {Read, Delete, Describe, DescribeConfigs, AlterConfigs},
	Cluster:         {Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite},
	TransactionalID: {Write, Describe},
}

// Operations returns the operations that exist for the resource type, in ascending order and without [All].
func (t ResourceType) Operations() []Operation { return slices.Clone(operationsByType[t]) }

// concrete reports whether resources of the type exist.
func (t ResourceType) concrete() bool { return Topic <= t && t <= TransactionalID }

// implies reports whether an entry that allows o also allows the other operation.
func (o Operation) implies(other Operation) bool {
	switch other {
	case Describe:
		return o == Read || o == Write || o == Delete || o == Alter
	case DescribeConfigs:
		return o == AlterConfigs
	}
	return false
}
