package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/security/acl"
)

// aclFlags are the flags with which the acl commands describe entries.
type aclFlags struct {
	principals, hosts, operations    []string
	topics, groups, transactionalIDs []string
	cluster, prefix, allow, deny     bool
}

// register adds the flags that all acl commands have. Names may contain commas, so only the operations are a list.
func (f *aclFlags) register(c *cobra.Command, hostUsage string) {
	flags := c.Flags()
	flags.StringArrayVar(&f.principals, "principal", nil, "`principal`, such as User:alice")
	flags.StringSliceVar(&f.operations, "operation", nil,
		"`operations`: read, write, create, delete, alter, describe, describe-configs, alter-configs, idempotent-write, cluster-action or all")
	flags.StringArrayVar(&f.topics, "topic", nil, "`name` of a topic")
	flags.StringArrayVar(&f.groups, "group", nil, "`name` of a consumer group")
	flags.StringArrayVar(&f.transactionalIDs, "transactional-id", nil, "transactional `id`")
	flags.BoolVar(&f.cluster, "on-cluster", false, "the resource is the cluster itself")
	flags.StringArrayVar(&f.hosts, "host", nil, hostUsage)
}

// registerFilter adds the flags of the commands that select existing entries.
func (f *aclFlags) registerFilter(c *cobra.Command) {
	f.register(c, "`host` exactly as it is in the ACL")
	c.Flags().BoolVar(&f.prefix, "prefix", false, "only ACLs for a prefix of names")
	c.Flags().BoolVar(&f.allow, "allow", false, "only ACLs that allow")
	c.Flags().BoolVar(&f.deny, "deny", false, "only ACLs that deny")
}

// filters returns one filter for each combination of the flags' values. A flag that is not given matches everything.
// named is the pattern type for a resource name without --prefix.
func (f *aclFlags) filters(named acl.PatternType) ([]acl.Filter, error) {
	base := acl.Everything()
	switch {
	case f.allow && f.deny:
		return nil, errors.New("--allow and --deny cannot be used together")
	case f.allow:
		base.Permission = acl.Allow
	case f.deny:
		base.Permission = acl.Deny
	}
	if f.prefix {
		base.Pattern, named = acl.Prefixed, acl.Prefixed
	}
	if f.operations != nil && len(f.operations) == 0 {
		return nil, errors.New("--operation is empty; name an operation")
	}
	var operations []acl.Operation
	for _, name := range f.operations {
		o, err := acl.ParseOperation(name)
		if err != nil {
			return nil, fmt.Errorf("--%w", err)
		}
		operations = append(operations, o)
	}
	filters := combine([]acl.Filter{base}, f.resources(), func(to *acl.Filter, r acl.Action) { to.Type, to.Name, to.Pattern = r.Type, &r.Name, named })
	filters = combine(filters, f.principals, func(to *acl.Filter, p string) { to.Principal = &p })
	filters = combine(filters, operations, func(to *acl.Filter, o acl.Operation) { to.Operation = o })
	return combine(filters, f.hosts, func(to *acl.Filter, h string) { to.Host = &h }), nil
}

// resources returns the resources in the flags, as actions without an operation.
func (f *aclFlags) resources() (resources []acl.Action) {
	add := func(t acl.ResourceType, names ...string) {
		for _, name := range names {
			resources = append(resources, acl.Action{Type: t, Name: name})
		}
	}
	add(acl.Topic, f.topics...)
	add(acl.Group, f.groups...)
	add(acl.TransactionalID, f.transactionalIDs...)
	if f.cluster {
		add(acl.Cluster, acl.ClusterName)
	}
	return resources
}

// combine returns a copy of each filter for each value. Without values, it returns the filters unchanged.
func combine[T any](filters []acl.Filter, values []T, set func(*acl.Filter, T)) (combined []acl.Filter) {
	if len(values) == 0 {
		return filters
	}
	for _, f := range filters {
		for _, v := range values {
			set(&f, v)
			combined = append(combined, f)
		}
	}
	return combined
}

// entries returns one valid entry for each combination of the flags' values.
func (f *aclFlags) entries() (entries []acl.Entry, err error) {
	if len(f.principals) == 0 || len(f.operations) == 0 || len(f.resources()) == 0 {
		return nil, errors.New("give --principal, --operation, and one of --topic, --group, --transactional-id and --on-cluster")
	}
	filters, err := f.filters(acl.Literal)
	for _, x := range filters {
		e := acl.Entry{Type: x.Type, Name: *x.Name, Pattern: x.Pattern, Principal: *x.Principal, Host: acl.Wildcard, Operation: x.Operation, Permission: acl.Allow}
		if x.Host != nil {
			e.Host = *x.Host
		}
		if f.deny {
			e.Permission = acl.Deny
		}
		if err := e.Check(); err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, err
}

func aclJSON(e acl.Entry) object {
	return object{
		{"resourceType", e.Type.String()}, {"resourceName", e.Name}, {"patternType", e.Pattern.String()}, {"principal", e.Principal},
		{"host", e.Host}, {"operation", e.Operation.String()}, {"permission", e.Permission.String()},
	}
}

// aclItem returns the result of a change for one entry. failed is nil if the change succeeded.
func aclItem(e acl.Entry, failed *failure) item {
	return item{name: e.String(), key: aclJSON(e), text: e.String(), fields: aclJSON(e), failed: failed}
}
