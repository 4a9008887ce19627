package acl

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// Wildcard matches all hosts. As the name of a literal pattern, it matches all resources of the type.
	Wildcard = "*"
	// AllUsers is the principal that matches all principals, including User:ANONYMOUS.
	AllUsers = "User:*"
	// ClusterName is the name of the only resource of the type [Cluster].
	ClusterName = "kafka-cluster"
	// MaxNameBytes limits the length of a resource name, a host, and each of the two parts of a principal.
	MaxNameBytes = 249
)

// Action is an operation on one resource.
type Action struct {
	Operation Operation
	Type      ResourceType
	Name      string
}

// OnCluster returns the action of an operation on the cluster.
func OnCluster(o Operation) Action { return Action{o, Cluster, ClusterName} }

// String returns a text such as: READ on TOPIC "orders".
func (a Action) String() string { return fmt.Sprintf("%v on %v %q", a.Operation, a.Type, a.Name) }

// Check returns an error unless the resource can exist and the operation is [All] or exists for its type.
func (a Action) Check() error {
	switch {
	case !a.Type.concrete():
		return fmt.Errorf("the resource type is %v: use TOPIC, GROUP, CLUSTER or TRANSACTIONAL_ID", a.Type)
	case a.Operation != All && !slices.Contains(operationsByType[a.Type], a.Operation):
		return fmt.Errorf("the resource type %v has no operation %v: use one of %v", a.Type, a.Operation, operationsByType[a.Type])
	case a.Type == Cluster && a.Name != ClusterName:
		return fmt.Errorf("the name of the cluster resource is %.40q: use %q", a.Name, ClusterName)
	}
	return CheckName("resource name", a.Name)
}

// Entry allows or denies an operation. An entry has no id: it is identified by all its fields.
type Entry struct {
	Type    ResourceType
	Name    string
	Pattern PatternType
	// Principal has the form TYPE:NAME. It is compared exactly, unless it is [AllUsers].
	Principal string
	// Host is [Wildcard], an IP address, or a range such as 10.0.0.0/8 (KIP-1276). A host name matches no client.
	Host       string
	Operation  Operation
	Permission Permission
}

// String returns a text such as: ALLOW READ on TOPIC prefix "shop-" for User:alice from *.
func (e Entry) String() string {
	prefix := ""
	if e.Pattern == Prefixed {
		prefix = "prefix "
	}
	return fmt.Sprintf("%v %v on %v %s%q for %s from %s", e.Permission, e.Operation, e.Type, prefix, e.Name, e.Principal, e.Host)
}

// Concrete reports whether the resource type, pattern type, operation and permission can be stored in a [Set].
func (e Entry) Concrete() bool {
	return e.Type.concrete() && (e.Pattern == Literal || e.Pattern == Prefixed) &&
		All <= e.Operation && e.Operation <= IdempotentWrite && (e.Permission == Allow || e.Permission == Deny)
}

// Check returns an error if the entry may not be created. Unlike Kafka, it rejects an operation that does not exist for
// the resource type, because such an entry would never match.
func (e Entry) Check() error {
	if err := cmp.Or(Action{e.Operation, e.Type, e.Name}.Check(), CheckPrincipal(e.Principal), CheckName("host", e.Host)); err != nil {
		return err
	}
	switch {
	case e.Pattern != Literal && e.Pattern != Prefixed:
		return fmt.Errorf("the pattern type is %v: use LITERAL or PREFIXED", e.Pattern)
	case e.Permission != Allow && e.Permission != Deny:
		return fmt.Errorf("the permission is %v: use ALLOW or DENY", e.Permission)
	case strings.Contains(e.Host, "/") && !HostRange(e.Host).IsValid():
		return fmt.Errorf("the host %.60q is not a valid address range: write it like 10.0.0.0/8", e.Host)
	}
	return nil
}

// CheckPrincipal returns an error unless the principal has the form TYPE:NAME and both parts pass [CheckName].
func CheckPrincipal(principal string) error {
	kind, name, ok := strings.Cut(principal, ":")
	if !ok {
		return fmt.Errorf("the principal %.60q has no type: write it like User:alice", principal)
	}
	return cmp.Or(CheckName("type of the principal", kind), CheckName("name of the principal", name))
}

// CheckName returns an error if a name is empty, longer than [MaxNameBytes], or not safe to print. The error refers to
// the name as what.
func CheckName(what, name string) error {
	switch {
	case name == "" || len(name) > MaxNameBytes:
		return fmt.Errorf("the %s has %d bytes: use 1 to %d", what, len(name), MaxNameBytes)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("the %s %.60q contains a control character or invalid UTF-8: remove it", what, name)
	}
	return nil
}

// HostRange returns the addresses that the host of an entry matches. The result is invalid for [Wildcard] and for host
// names. IPv4 addresses in IPv6 form are converted to IPv4.
func HostRange(host string) netip.Prefix {
	if address, err := netip.ParseAddr(host); err == nil {
		return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen())
	}
	const mappedBits = 96 // length of the prefix ::ffff:0:0
	p, _ := netip.ParsePrefix(host)
	if p.Addr().Is4In6() {
		return netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappedBits)
	}
	return p
}

// Compare orders entries by resource type, principal, name and then the other fields.
func (e Entry) Compare(o Entry) int {
	return cmp.Or(cmp.Compare(e.Type, o.Type), strings.Compare(e.Principal, o.Principal), strings.Compare(e.Name, o.Name),
		cmp.Compare(e.Pattern, o.Pattern), cmp.Compare(e.Permission, o.Permission), cmp.Compare(e.Operation, o.Operation),
		strings.Compare(e.Host, o.Host))
}

// covers reports whether the entry's pattern matches the name of a resource.
func (e *Entry) covers(name string) bool {
	if e.Pattern == Prefixed {
		return strings.HasPrefix(name, e.Name)
	}
	return e.Name == name || e.Name == Wildcard
}
