package discovery

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// The interval between queries doubles from firstQueryInterval to maxQueryInterval. Queries
	// are sent only at polls, so the first is a little less than pollInterval.
	firstQueryInterval = 900 * time.Millisecond
	maxQueryInterval   = time.Minute
	// counterQueryInterval stops two members from answering each other's queries with queries forever.
	counterQueryInterval = 5 * time.Second
)

// schedule decides when to send queries. The zero value queries as soon as a member is missing.
type schedule struct {
	routes   map[id.Node]transport.Route // at the last poll
	last     time.Time                   // of the last query
	interval time.Duration               // from last to the next query
}

// due reports whether to query now. The caller passes the route to each member, and whether a
// member's query has arrived since the last call. If the member is still not connected, its firewall
// may have dropped the unicast answer, but will usually let a multicast query in.
func (s *schedule) due(now time.Time, routes map[id.Node]transport.Route, asked bool) bool {
	missing := false
	for node, route := range routes {
		if route == transport.Direct {
			continue
		}
		missing = true
		if previous, known := s.routes[node]; !known || previous != route {
			s.interval = 0
		}
	}
	s.routes = routes
	wait := s.interval
	if asked {
		wait = min(wait, counterQueryInterval)
	}
	if !missing || now.Sub(s.last) < wait {
		return false
	}
	s.last = now
	s.interval = min(max(2*s.interval, firstQueryInterval), maxQueryInterval)
	return true
}
