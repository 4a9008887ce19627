package client

import (
	"context"
	"fmt"
	"net/netip"

	"google.golang.org/grpc/metadata"

	"github.com/quorate/quorate/internal/security"
)

// The gRPC metadata with which a broker names the client whose request it forwards. Because of the suffix -bin, the
// values may contain any bytes.
const (
	principalKey = "quorate-principal-bin"
	// originKey has three values: the client's IP address, its listener and its client id. Brokers of earlier releases
	// do not send it.
	originKey = "quorate-origin-bin"
	// clientIDBytesMax is the length to which a client id is cut.
	clientIDBytesMax = 256
)

// LegacyAnonymous is the name that earlier releases forward and store for [security.Anonymous].
const LegacyAnonymous = "ANONYMOUS"

// Forward returns a context whose requests a broker sends on behalf of its client (KIP-590). The controller checks the
// client's rights and writes its name to the metadata log. If c is a node, the requests remain the broker's own.
func Forward(ctx context.Context, c security.Caller) context.Context {
	if c.IsNode() {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, principalKey, c.Principal,
		originKey, c.Host(), originKey, c.Listener, originKey, c.ClientID[:min(len(c.ClientID), clientIDBytesMax)])
}

// Forwarded returns the client that [Forward] has added to a request. ctx is the context of the gRPC method. ok is false
// if the request names no client, and err is set if it names an invalid one. The caller must check that a broker has sent
// the request.
func Forwarded(ctx context.Context) (c security.Caller, ok bool, err error) {
	principals, origin := metadata.ValueFromIncomingContext(ctx, principalKey), metadata.ValueFromIncomingContext(ctx, originKey)
	switch {
	case len(principals) == 0 && len(origin) == 0:
		return c, false, nil
	case len(principals) != 1:
		return c, true, fmt.Errorf("%d principals are given, but only one is permitted", len(principals))
	case len(origin) == 3:
		c.Listener, c.ClientID = origin[1], origin[2]
		if c.Address, err = netip.ParseAddr(origin[0]); err != nil && origin[0] != "" {
			return c, true, fmt.Errorf("%.64q is not an IP address", origin[0])
		}
		c.Address = c.Address.Unmap().WithZone("")
	case len(origin) != 0:
		return c, true, fmt.Errorf("%s has %d values instead of 3", originKey, len(origin))
	}
	if c.Principal = principals[0]; c.Principal == LegacyAnonymous {
		c.Principal = security.Anonymous
	}
	return c, true, security.CheckPrincipal(c.Principal)
}
