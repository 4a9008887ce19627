package security

import (
	"net/netip"
	"testing"
)

func TestHostRange(t *testing.T) {
	for address, want := range map[string]string{"192.0.2.7": "192.0.2.7/32", "2001:db8:0:1:2::3": "2001:db8:0:1::/64"} {
		if got := HostRange(netip.MustParseAddr(address)); got.String() != want {
			t.Errorf("HostRange(%s) = %v, want %s", address, got, want)
		}
	}
}
