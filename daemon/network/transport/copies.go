package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// checkGap is the least time between two pings that check whether a run still answers. It keeps
	// many copies from making this node flood their original.
	checkGap = 200 * time.Millisecond
	// refusalMemory is how long a refusal as a copy counts. While the reason lasts, the next
	// refusal comes sooner.
	refusalMemory = 4 * fastRetry
)

var (
	// ErrCopy means that the remote node is connected to another run of this node's key.
	ErrCopy = errors.New("another machine with this machine's key is already connected")

	errOtherRun = errors.New("another run of the machine is already connected")
)

// runID tells apart the daemons that use one key. It is the serial number of the certificate,
// which is random for each Identity. Earlier versions always use 1.
type runID uint64

// runOf returns the run of the remote node. peerOf must have accepted cs.
func runOf(cs tls.ConnectionState) runID {
	return runID(cs.PeerCertificates[0].SerialNumber.Uint64())
}

// Copy describes the last contact with a second machine that has a member's key.
type Copy struct {
	Time time.Time
	// Address is its IP address and port, or empty if the connection was relayed.
	Address string
}

// Copies returns the copies that this node has met since it started, including copies of itself.
func (t *Transport) Copies() map[id.Node]Copy {
	t.links.mu.Lock()
	defer t.links.mu.Unlock()
	return maps.Clone(t.links.copies)
}

// Answers reports whether a member is running and reachable. It takes a round trip, or as long as a
// dead session needs to time out. If the member has just disconnected, it is briefly looked for.
func (t *Transport) Answers(ctx context.Context, node id.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, fastRetry)
	defer cancel()
	s, err := t.links.await(ctx, node)
	return err == nil && s.answers()
}

// FindOriginal returns one of the addresses at which another run of this node's key answers, or ""
// if there is none.
func (t *Transport) FindOriginal(ctx context.Context, addresses []string) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	found := make(chan string, len(addresses))
	var wg sync.WaitGroup
	for _, address := range addresses {
		wg.Go(func() {
			c, err := DialKey(ctx, t.identity, address, t.Self(), ProtoJoin)
			if err != nil {
				return
			}
			_ = c.Close()
			if c.run != t.identity.run {
				found <- address
				cancel()
			}
		})
	}
	wg.Wait()
	close(found)
	return <-found
}

// refuseCopy returns an error, and tells the remote node why, if another run of its key still
// answers. Every session passes this check before it starts.
func (t *Transport) refuseCopy(c *Conn) error {
	current := t.links.session(c.node)
	if current == nil || current.conn.run == c.run || !current.answers() {
		return nil
	}
	t.noteCopy(c)
	_ = c.writeHeader(header{purpose: purposeCopy}) // if it is lost, the copy tries again
	return errOtherRun
}

// noteCopy records that c leads to a copy.
func (t *Transport) noteCopy(c *Conn) {
	seen := Copy{Time: time.Now()}
	if c.route.direct() {
		seen.Address = c.RemoteAddr().String()
	}
	t.links.mu.Lock()
	previous := t.links.copies[c.node]
	t.links.copies[c.node] = seen
	t.links.mu.Unlock()
	if seen.Time.Sub(previous.Time) > time.Hour {
		t.log.Warn("refused a copy of a running machine", "node", c.node, "address", seen.Address)
	}
}

// answers reports whether the peer replies to a ping that is sent after the call. Data that merely
// arrives proves nothing, because a daemon may have sent it just before it ended.
func (s *session) answers() bool {
	asked := time.Now()
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	if s.checked.After(asked) {
		return true
	}
	if ctxutil.Sleep(s.ctx, checkGap-time.Since(s.checked)) != nil {
		return false
	}
	sent := time.Now()
	s.alive.wake() // which ends the session if there is no answer
	s.ping()
	if s.ctx.Err() != nil {
		return false
	}
	s.checked = sent
	return true
}

// refusals is a series of refusals of this node as a copy, by one member.
type refusals struct{ first, last time.Time }

// span returns how long the series has lasted, or zero if it has ended.
func (r refusals) span() time.Duration {
	if time.Since(r.last) > refusalMemory {
		return 0
	}
	return r.last.Sub(r.first)
}

// noteRefusal records that a member has refused this node as a copy.
func (t *linkTable) noteRefusal(node id.Node) {
	t.update(func() {
		r := &t.link(node).refusals
		now := time.Now()
		if now.Sub(r.last) > refusalMemory {
			r.first = now
		}
		r.last = now
	})
}
