package kafka

import (
	"net/netip"
	"slices"
)

// pendingLogins contains the connections that have not completed their TLS handshake or their first SASL login. It
// also contains the connections that exceed a quota, until they are closed.
//
// Any peer can open such connections. If a limit rejected new connections, one peer could lock out all clients. So at a
// limit, the server closes the oldest pending connection of the source that has the most of them.
type pendingLogins struct {
	bySource map[source][]*conn // oldest first
	count    int
}

// source is a listener together with an IPv4 address or an IPv6 subnet.
type source struct {
	listener string
	network  netip.Prefix
}

func (p *pendingLogins) add(c *conn) {
	p.bySource[c.source] = append(p.bySource[c.source], c)
	p.count++
}

// remove does nothing if the connection is not pending.
func (p *pendingLogins) remove(c *conn) {
	conns := p.bySource[c.source]
	i := slices.Index(conns, c)
	if i < 0 {
		return
	}
	p.count--
	if p.bySource[c.source] = slices.Delete(conns, i, i+1); len(conns) == 1 {
		delete(p.bySource, c.source)
	}
}

// largest returns the connections of the source that has the most. Among equal sources, it chooses any.
func (p *pendingLogins) largest() (most []*conn) {
	for _, conns := range p.bySource {
		if len(conns) > len(most) {
			most = conns
		}
	}
	return most
}
