package transport

import (
	"net/netip"
	"testing"
	"time"
)

func TestAFloodShutsOutOnlyItsOwnNetwork(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		flood, caller string
		after         time.Duration
		want          bool
	}{
		{"192.0.2.1", "192.0.2.1", 0, false},
		{"192.0.2.1", "192.0.2.1", time.Second, true},
		{"192.0.2.1", "192.0.2.2", 0, true},
		{"2001:db8:0:1::1", "2001:db8:0:2::1", 0, false},
		{"172.17.0.1", "172.17.0.1", 0, true},
		{"127.0.0.1", "127.0.0.1", 0, true},
	} {
		var gate floodGate
		now := time.Now()
		for range maxArrivalRate {
			gate.admits(netip.MustParseAddr(tt.flood), now)
		}
		if gate.admits(netip.MustParseAddr(tt.caller), now.Add(tt.after)) != tt.want {
			t.Errorf("%+v: got the opposite", tt)
		}
	}
}
