package peers

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

const (
	// maxStreams replaces streamsPerMember on the most distant links.
	maxStreams = 3 * streamsPerMember
	// rttPerStream is the round-trip time that justifies one connection.
	rttPerStream = 50 * time.Millisecond
	// minAhead and maxAhead bound reach.ahead.
	minAhead = time.Second
	maxAhead = 2 * time.Second
)

// A reach says what it takes to fill the link to a peer. The zero value is that of a nearby peer.
type reach struct {
	// rtt is the least round-trip time. The latest would include the queue that our own requests cause,
	// and so make them ever larger.
	rtt time.Duration
	// mayWiden allows more than streamsPerMember connections.
	mayWiden bool
}

func reachOf(link transport.LinkStatus) reach {
	// A relay carries only a few connections for each node.
	return reach{rtt: link.MinRTT, mayWiden: link.Route == transport.Direct}
}

// streams returns how many requests share the link. Each response is followed by a round trip of silence,
// and with such bursts, TCP takes half a minute to open a large window. Many small windows open sooner.
func (r reach) streams() int {
	if !r.mayWiden {
		return streamsPerMember
	}
	return min(max(int(r.rtt/rttPerStream), streamsPerMember), maxStreams)
}

// ahead returns how long the running requests together should take. It is short, so that the line is soon
// free for a pull with a higher priority. But a response that exceeds TCP's window takes two round trips,
// and if that counted as too long, neither the requests nor the window would grow.
func (r reach) ahead() time.Duration { return min(max(r.rtt*5/2, minAhead), maxAhead) }
