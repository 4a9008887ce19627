package connlimit

import (
	"net"
	"testing"
)

func TestEvictee(t *testing.T) {
	var s Set[string]
	for _, name := range []string{"a1", "b1", "b2", "b3"} {
		s.Add(name, &net.TCPAddr{IP: net.IPv4(192, 0, 2, name[0])})
	}
	for _, c := range []struct {
		uses map[string]Use
		want string
	}{
		{nil, "b1"},
		{map[string]Use{"a1": Silent, "b3": Silent}, "b3"},
		{map[string]Use{"b1": Busy}, "b2"},
		{map[string]Use{"b1": Busy, "b2": Busy, "b3": Busy}, "a1"},
	} {
		if got := s.Evictee(func(name string) Use { return c.uses[name] }); got != c.want {
			t.Errorf("%v: got %s, want %s", c.uses, got, c.want)
		}
	}
	s.Remove("b1")
	s.Remove("b2")
	if got := s.Evictee(nil); got != "a1" || s.Len() != 2 {
		t.Errorf("of %v: got %s, want the oldest", s.All(), got)
	}
}
