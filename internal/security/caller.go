package security

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// UserPrefix is the start of every user's principal.
	UserPrefix = "User:"
	// Anonymous is the principal of a caller that has not authenticated, as in Kafka.
	Anonymous = UserPrefix + "ANONYMOUS"
	// NameBytesMax limits the name in a principal.
	NameBytesMax = 249
)

// Caller is the sender of a request: a user or a node. A listener makes it from the connection, never from fields of
// the request. If a broker forwards a request, the Caller is the broker's client, and Node is zero.
type Caller struct {
	// Principal is the authenticated name, such as "User:alice".
	Principal string
	// Node is set if the caller is a node of this cluster that acts on its own behalf.
	Node Node
	// Address is the caller's IP address. It is the zero value on a network without IP addresses.
	Address netip.Addr
	// Listener is the name of the listener that accepted the connection.
	Listener string
	// ClientID is chosen by the client. It appears in logs and selects quotas, but gives no rights.
	ClientID string
}

// Node is the identity of a node of the cluster. A node with both roles has one id.
type Node struct {
	ID                 int32
	Controller, Broker bool
}

// IsNode reports whether the caller is a node that acts on its own behalf.
func (c Caller) IsNode() bool { return c.Node.Controller || c.Node.Broker }

// Host returns the caller's IP address as text, or "" if the caller has none.
func (c Caller) Host() string {
	if !c.Address.IsValid() {
		return ""
	}
	return c.Address.String()
}

// AddressOf returns the IP address of a peer in the form that ACLs match: without a zone, and as IPv4 if a dual-stack
// socket reports an IPv4 peer. It returns the zero value if the peer has no IP address.
func AddressOf(peer net.Addr) netip.Addr {
	if peer == nil {
		return netip.Addr{}
	}
	address, _ := netip.ParseAddrPort(peer.String())
	return address.Addr().Unmap().WithZone("")
}

// CheckPrincipal returns an error unless principal can be the identity of a user. Every authenticator checks its
// result, so no client can become the wildcard "User:*". The error does not quote the name, which may be a password.
func CheckPrincipal(principal string) error {
	name, isUser := strings.CutPrefix(principal, UserPrefix)
	switch {
	case !isUser:
		return errors.New("a principal must have the form User:NAME")
	case name == "" || name == "*":
		return errors.New(`a user name must not be empty or "*"`)
	case len(name) > NameBytesMax:
		return fmt.Errorf("a user name may have at most %d bytes, this one has %d", NameBytesMax, len(name))
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return errors.New("a user name must be UTF-8 without control characters")
	}
	return nil
}

type callerKey struct{}

// WithCaller returns a context that contains the caller.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller that [WithCaller] stored in the context, or the anonymous user if there is none.
func CallerOf(ctx context.Context) Caller {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c
	}
	return Caller{Principal: Anonymous}
}

// HostRange returns the addresses that count as one host for limits of connections. An IPv6 host can freely use all
// addresses with the same first 64 bits.
func HostRange(address netip.Addr) netip.Prefix {
	hosts, _ := address.Prefix(min(address.BitLen(), 64))
	return hosts
}
