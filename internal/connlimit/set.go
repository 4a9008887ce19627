package connlimit

import (
	"net"
	"net/netip"
	"slices"

	"github.com/quorate/quorate/internal/security"
)

// Use is how useful a connection is.
type Use int

// The uses. Of equally large hosts, Evictee takes a Silent connection before a Normal one. It never takes a Busy one.
const (
	Busy Use = iota - 1
	Normal
	Silent
)

// Set holds connections with their hosts. The zero value is empty.
type Set[C comparable] struct {
	conns []C // oldest first
	hosts []netip.Prefix
}

// Add adds the connection of a peer.
func (s *Set[C]) Add(c C, peer net.Addr) {
	s.conns, s.hosts = append(s.conns, c), append(s.hosts, security.HostRange(security.AddressOf(peer)))
}

// Remove does nothing if the set does not contain c.
func (s *Set[C]) Remove(c C) {
	if i := slices.Index(s.conns, c); i >= 0 {
		s.conns, s.hosts = slices.Delete(s.conns, i, i+1), slices.Delete(s.hosts, i, i+1)
	}
}

// Len returns the number of connections.
func (s *Set[C]) Len() int { return len(s.conns) }

// All returns a copy of the connections, oldest first.
func (s *Set[C]) All() []C { return slices.Clone(s.conns) }

// Evictee returns the connection to close, or the zero value if all are Busy. A nil use means that all are Normal.
func (s *Set[C]) Evictee(use func(C) Use) (evictee C) {
	byHost, highest := map[netip.Prefix]int{}, 0
	for _, host := range s.hosts {
		byHost[host]++
	}
	for i, c := range s.conns {
		u := Normal
		if use != nil {
			u = use(c)
		}
		if rank := 2*byHost[s.hosts[i]] + int(u); u != Busy && rank > highest {
			evictee, highest = c, rank
		}
	}
	return evictee
}
