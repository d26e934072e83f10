package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// reachTimeout limits the dial of a connectivity check.
	reachTimeout = 5 * time.Second
	// maxReach is the maximum size of a reachResponse in bytes.
	maxReach = 4 << 10
)

// reachResponse is the result of dialing the requesting node.
type reachResponse struct {
	Error string `json:"error,omitempty"`
}

// Reach checks that a new connection can be made to a peer's registered address.
func (p *Peers) Reach(ctx context.Context, node id.Node) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	c, err := p.transport.DialPeer(ctx, node)
	if err != nil {
		return err
	}
	return c.Close()
}

// DialBack asks a peer to dial this node's registered address. dialErr is the result of that
// attempt. err is set if the request itself failed.
func (p *Peers) DialBack(ctx context.Context, node id.Node) (dialErr, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*reachTimeout)
	defer cancel()
	data, err := p.call(ctx, p.beats, node, reachPath, bytes.NewReader(nil), maxReach)
	if err != nil {
		return nil, err
	}
	var a reachResponse
	if err := json.Unmarshal(data, &a); err != nil {
		return nil, fmt.Errorf("decode response from node %s: %w", node.Short(), err)
	}
	if a.Error != "" {
		return errors.New(a.Error), nil
	}
	return nil, nil
}

// serveReach dials the caller. It uses the registered address, so that a peer cannot make this
// node connect to arbitrary hosts.
func (p *Peers) serveReach(w http.ResponseWriter, r *http.Request) {
	if _, ok := readBody(w, r, 0); !ok {
		return
	}
	var a reachResponse
	if err := p.Reach(r.Context(), caller(r)); err != nil {
		a.Error = err.Error()
		if len(a.Error) > maxReach/2 {
			a.Error = a.Error[:maxReach/2]
		}
	}
	_ = json.NewEncoder(w).Encode(a) // fails only if the client has disconnected
}

// Clock is the offset of a peer's clock from the local one.
type Clock struct {
	// Ahead is positive if the peer's clock is ahead.
	Ahead time.Duration
	// Within is the uncertainty of Ahead, which is half the round-trip time. It is zero if the
	// estimate comes from a one-way heartbeat.
	Within time.Duration
}

// Clock returns the latest estimate of node's clock offset, or false if there is none.
func (p *Peers) Clock(node id.Node) (Clock, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || l.clock == (Clock{}) {
		return Clock{}, false
	}
	return l.clock, true
}

// LastInbound returns when node last initiated a heartbeat, which proves that it can reach this
// node. It returns zero if that has not happened since startup.
func (p *Peers) LastInbound(node id.Node) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[node]; l != nil {
		return l.lastInbound
	}
	return time.Time{}
}

const (
	// maxClockRTT is the longest round trip that gives a valid clock sample. A longer one
	// suggests that this machine was suspended or its clock was set.
	maxClockRTT = 30 * time.Second
	// clockSampleTTL is how long a round-trip sample takes precedence over one-way samples,
	// which a suspend can delay undetectably.
	clockSampleTTL = time.Minute
)

// recordClock records a peer's timestamp that was taken between the local times start and now.
// For a one-way heartbeat, start equals now.
func (p *Peers) recordClock(node id.Node, sent, start, now time.Time) {
	took := now.Round(0).Sub(start.Round(0)) // wall-clock time, which includes suspends
	if sent.IsZero() || took < 0 || took > maxClockRTT {
		return
	}
	half := took / 2
	c := Clock{Ahead: sent.Round(0).Sub(start.Add(half).Round(0)), Within: half}
	if c == (Clock{}) {
		c.Within = 1 // the zero Clock means unknown
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	if l == nil || took == 0 && !l.clockSampled.IsZero() && time.Since(l.clockSampled) < clockSampleTTL {
		return
	}
	l.clock = c
	if took > 0 {
		l.clockSampled = time.Now()
	}
}
