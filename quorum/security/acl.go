package security

import "github.com/quorate/quorate/internal/security/acl"

type (
	// Policy contains the rules of authorization that are not in the metadata.
	Policy = acl.Policy
	// ACL allows or denies an operation on resources to a principal.
	ACL = acl.Entry
	// ACLs is an immutable set of ACLs.
	ACLs = acl.Set
	// Filter selects ACLs.
	Filter = acl.Filter
	// Action is an operation on one resource.
	Action = acl.Action
	// Decision is the result of an authorization, and Reason its cause.
	Decision = acl.Decision
	Reason   = acl.Reason
	// Operation is what a principal does with a resource.
	Operation = acl.Operation
	// ResourceType is the kind of a resource.
	ResourceType = acl.ResourceType
	// PatternType defines how the name in an ACL is compared with the name of a resource.
	PatternType = acl.PatternType
	// Permission is the effect of an ACL.
	Permission = acl.Permission
)

// The values of Operation.
const (
	AnyOperation    = acl.AnyOperation
	All             = acl.All
	Read            = acl.Read
	Write           = acl.Write
	Create          = acl.Create
	Delete          = acl.Delete
	Alter           = acl.Alter
	Describe        = acl.Describe
	ClusterAction   = acl.ClusterAction
	DescribeConfigs = acl.DescribeConfigs
	AlterConfigs    = acl.AlterConfigs
	IdempotentWrite = acl.IdempotentWrite
)

// The values of ResourceType.
const (
	AnyResource     = acl.AnyResource
	Topic           = acl.Topic
	Group           = acl.Group
	Cluster         = acl.Cluster
	TransactionalID = acl.TransactionalID
)

// The values of PatternType.
const (
	AnyPattern = acl.AnyPattern
	Match      = acl.Match
	Literal    = acl.Literal
	Prefixed   = acl.Prefixed
)

// The values of Permission.
const (
	AnyPermission = acl.AnyPermission
	Deny          = acl.Deny
	Allow         = acl.Allow
)

// The values of Reason.
const (
	NoEntry     = acl.NoEntry
	ByEntry     = acl.ByEntry
	SuperUser   = acl.SuperUser
	Unprotected = acl.Unprotected
)
