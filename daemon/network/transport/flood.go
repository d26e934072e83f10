package transport

import (
	"net/netip"
	"time"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

// maxArrivalRate is how many connections a second are served for one network on the internet.
const maxArrivalRate = 256

// floodGate finds the connections to close unread. Evicting them later costs so much that everyone else would wait
// behind them in the kernel's queue. Its zero value is ready for use by one goroutine.
type floodGate struct {
	since  time.Time
	counts map[netip.Prefix]int
}

// admits counts a new connection, and reports whether to serve it.
func (g *floodGate) admits(from netip.Addr, now time.Time) bool {
	// A local address may be that of a tunnel or a container runtime, which members share with the flood.
	if !from.IsGlobalUnicast() || from.IsPrivate() {
		return true
	}
	if now.Sub(g.since) >= time.Second {
		g.since = now
		g.counts = make(map[netip.Prefix]int)
	}
	network := connlimit.NetworkAt(from)
	g.counts[network]++
	return g.counts[network] <= maxArrivalRate
}
