package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

const (
	// maxHeartbeat bounds a heartbeat in bytes: about 5,000 folders.
	maxHeartbeat = 1 << 20
	// maxBeatFolders limits the folders in a heartbeat. A real entry takes about 200 bytes, but
	// 70 times as many empty ones would fit.
	maxBeatFolders = maxHeartbeat / 200
	// maxAddress is the maximum address length in bytes. A host name can have 253.
	maxAddress = 300
	// kickGap is the minimum interval between heartbeats to one peer when Kick is called
	// repeatedly.
	kickGap = 50 * time.Millisecond
	// goodbyeTimeout limits how long shutdown waits to notify peers.
	goodbyeTimeout = 500 * time.Millisecond
)

// A Heartbeat describes a node's state. It is sent periodically and after changes. Older
// versions omit the optional fields.
type Heartbeat struct {
	Node id.Node `json:"node"` // set by the receiver, from the connection's key
	// Version is the sender's program version.
	Version string `json:"version"`
	// Level is the highest feature level that the sender supports.
	Level uint32 `json:"level,omitempty"`
	// AppliedIndex is the last Raft index that the sender has applied.
	AppliedIndex uint64        `json:"applied_index"`
	Folders      []FolderState `json:"folders"`
	// Leaving is true if the sender is shutting down.
	Leaving bool `json:"leaving,omitempty"`
	// Sent is the sender's wall-clock time. It is used to report clock skew and to keep a fast
	// clock from expiring history or invites early.
	Sent time.Time `json:"sent,omitzero"`
	// Address is the HOST:PORT that the sender advertises. It has not been validated.
	Address string `json:"address,omitempty"`
	// AllowIdle permits the receiver to send fewer heartbeats while Raft messages are flowing.
	// The sender sets it if it can reach the receiver, and so can deliver its own changes.
	AllowIdle bool `json:"spare,omitempty"`
	// Lineage is used to detect restored home directories and diverged logs.
	Lineage *Lineage `json:"past,omitempty"`
	// Run is a random number chosen at startup, and Seq numbers the heartbeats within a run.
	// They let the receiver ignore reordered heartbeats.
	Run uint64 `json:"run,omitempty"`
	Seq uint64 `json:"said,omitempty"`
}

// before reports whether h was created earlier than o in the same run.
func (h Heartbeat) before(o Heartbeat) bool { return h.Run == o.Run && h.Seq < o.Seq }

// Lineage lets nodes detect that a home directory was rolled back or copied, or that their Raft
// logs have diverged. Changes to it do not trigger a heartbeat.
type Lineage struct {
	// Session identifies this run of the daemon. StartMark is the position of its Raft state at
	// startup, and Mark is the current position.
	Session   id.Session    `json:"session"`
	StartMark raftnode.Mark `json:"began"`
	Mark      raftnode.Mark `json:"mark"`
	// Entry is a committed entry of the sender's log.
	Entry raftnode.Entry `json:"entry"`
	// Of is the receiver's session as known to the sender, or zero. The flags describe that
	// session. Old means that it started with less state than an earlier session had, Ended
	// that a later session has started, and Forked that its log differs from the sender's.
	Of     id.Session `json:"of,omitzero"`
	Old    bool       `json:"old,omitempty"`
	Ended  bool       `json:"ended,omitempty"`
	Forked bool       `json:"forked,omitempty"`
}

// same reports whether h and o agree in the fields whose changes peers must learn promptly.
func (h Heartbeat) same(o Heartbeat) bool {
	return h.Version == o.Version && h.AppliedIndex == o.AppliedIndex && h.Leaving == o.Leaving &&
		h.Address == o.Address && slices.Equal(h.Folders, o.Folders)
}

// sorted returns a copy of h with its folders sorted by ID, for comparison.
func (h Heartbeat) sorted() Heartbeat {
	h.Folders = slices.Clone(h.Folders)
	slices.SortFunc(h.Folders, func(a, b FolderState) int { return bytes.Compare(a.Folder[:], b.Folder[:]) })
	return h
}

// FolderState is a node's progress in syncing one folder.
type FolderState struct {
	Folder id.Folder `json:"folder"`
	// Revision is the latest revision that the node knows, and Hash is its hash.
	Revision id.Revision `json:"revision"`
	Hash     id.Digest   `json:"hash"`
	// Applied is the revision that is on its disk, 0 if it does not sync the folder.
	Applied id.Revision `json:"applied"`
	// Blocked is the number of paths in Applied that could not be written because of a
	// permanent error.
	Blocked int `json:"blocked,omitempty"`
	// NoSpace is the number of paths that keep Applied from advancing until the user frees disk
	// space.
	NoSpace int `json:"lacking,omitempty"`
	// Halted is true if an error has stopped the folder. The node's status gives the reason.
	Halted bool `json:"halted,omitempty"`
	// Paused is true if the user has paused the folder. Older versions report one NoSpace path
	// instead.
	Paused bool `json:"paused,omitempty"`
	// Partial is true if the disk may differ from Applied beyond the Blocked paths, because the
	// node syncs a subset, is send-only or has local-only changes.
	Partial bool `json:"part,omitempty"`
}

// HasComplete reports whether the node has fully applied revision r or a later one.
func (s FolderState) HasComplete(r id.Revision) bool {
	return s.Applied >= r && s.Blocked == 0 && !s.Partial
}

// Suspended reports whether Applied cannot advance without action by the user.
func (s FolderState) Suspended() bool { return s.Paused || s.Halted || s.NoSpace > 0 }

// Kick sends heartbeats promptly. Call it after a state change that peers may be waiting for.
func (p *Peers) Kick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.kick)
	p.kick = make(chan struct{})
}

func (p *Peers) kicked() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kick
}

// runHeartbeats runs a heartbeatLoop for each peer until ctx is canceled.
func (p *Peers) runHeartbeats(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := make(map[*link]context.CancelFunc)
	defer func() {
		for _, cancel := range running {
			cancel()
		}
	}()
	next := time.NewTimer(p.interval)
	defer next.Stop()
	for {
		current := make(map[*link]bool)
		links, silent := p.refreshLinks()
		next.Reset(silent)
		for _, l := range links {
			current[l] = true
			if running[l] == nil {
				lctx, cancel := context.WithCancel(ctx)
				running[l] = cancel
				wg.Go(func() { p.heartbeatLoop(lctx, l) })
			}
		}
		for l, cancel := range running {
			if !current[l] {
				cancel()
				delete(running, l)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		case <-p.kicked(): // the membership may have changed
		}
	}
}

// heartbeatLoop sends heartbeats to one peer until ctx is canceled.
func (p *Peers) heartbeatLoop(ctx context.Context, l *link) {
	for ctx.Err() == nil {
		kick := p.kicked()
		started := time.Now()
		p.exchange(ctx, l)
		p.waitUntilDue(ctx, l, started, kick)
	}
}

// waitUntilDue blocks until the next heartbeat to l is due.
func (p *Peers) waitUntilDue(ctx context.Context, l *link, started time.Time, kick <-chan struct{}) {
	due := started.Add(p.interval)
	suppressed := p.suppressedAt(l, started)
	for {
		// Take over after 2.25 intervals of silence, which is early enough that neither side
		// appears offline.
		if other := suppressed.Add(2*p.interval + p.interval/4); other.After(due) {
			due = other
		}
		wait := time.NewTimer(time.Until(due))
		select {
		case <-ctx.Done():
			wait.Stop()
			return
		case <-kick:
			wait.Stop()
			pause(ctx, time.Until(started.Add(kickGap)))
			return
		case <-wait.C:
		}
		next := p.suppressedAt(l, started)
		if !next.After(suppressed) {
			return
		}
		suppressed = next
	}
}

// suppressedAt returns the time of the last contact that makes a heartbeat to l unnecessary, or
// zero if there is none. started is when the previous heartbeat was sent.
//
// Normally the node with the lower ID sends heartbeats and the other responds. If neither
// side's state is changing and the peer allows it, Raft messages replace all but one heartbeat
// per idleInterval. A failed heartbeat is always retried after idleInterval, so that recovery
// of this direction is noticed.
func (p *Peers) suppressedAt(l *link, started time.Time) time.Time {
	p.mu.Lock()
	now := time.Now()
	idle := l.last.AllowIdle && p.alive(l, now) && now.Sub(l.changedAt) >= idleAfter*p.interval && now.Sub(l.seen) < p.idleInterval
	contact, inbound, sent := p.lastContact(l), l.lastInbound, l.sent
	retry := l.err != nil && now.Sub(started) >= p.idleInterval
	p.mu.Unlock()
	if retry {
		return time.Time{}
	}
	if idle && p.backend.State(l.node).sorted().same(sent) {
		return contact
	}
	if self := p.transport.Self(); bytes.Compare(l.node[:], self[:]) < 0 {
		return inbound
	}
	return time.Time{}
}

// reaches reports whether the last heartbeat to node was answered.
func (p *Peers) reaches(node id.Node) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.links[node]
	return l != nil && l.err == nil && !l.sent.Node.IsZero()
}

func pause(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

// exchange sends a heartbeat and processes the response. Tests use the failpoint to simulate
// delayed heartbeats. It does not affect Refresh.
func (p *Peers) exchange(ctx context.Context, l *link) {
	if failpoint.Hit("peers/heartbeat") != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*p.interval)
	defer cancel()
	response, err := p.sendState(ctx, l.node, false)
	if ctx.Err() != nil && errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	p.mu.Lock()
	if l.err != nil && err == nil {
		p.reconnected(l)
	}
	l.err = err
	p.mu.Unlock()
	if err != nil {
		p.log.Debug("heartbeat failed", "node", l.node, "err", err)
		return
	}
	p.recordReceived(l.node, response, false)
	p.backend.Heartbeat(l.node, response)
}

// Refresh exchanges heartbeats with node now. If it succeeds, Last returns a state that is no
// older than the call.
func (p *Peers) Refresh(ctx context.Context, node id.Node) error {
	response, err := p.sendState(ctx, node, false)
	if err != nil {
		return err
	}
	p.recordReceived(node, response, false)
	p.backend.Heartbeat(node, response)
	return nil
}

// Ping sends node a heartbeat and reports whether it responds before ctx is done. Unlike
// Online, it detects a crashed node immediately.
func (p *Peers) Ping(ctx context.Context, node id.Node) bool {
	_, err := p.sendState(ctx, node, false)
	return err == nil
}

// newHeartbeat numbers a heartbeat and then calls state for its content. This order ensures
// that a state from before a Refresh never replaces that Refresh's result. Of two concurrent
// heartbeats, the one with newer content may be ignored, which the next heartbeat corrects.
func (p *Peers) newHeartbeat(state func() Heartbeat) Heartbeat {
	seq := p.seq.Add(1)
	h := state().sorted()
	h.Run, h.Seq = p.run, seq
	return h
}

func (p *Peers) sendState(ctx context.Context, node id.Node, leaving bool) (Heartbeat, error) {
	h := p.newHeartbeat(func() Heartbeat { return p.backend.State(node) })
	h.Node, h.Leaving, h.Sent, h.AllowIdle = p.transport.Self(), leaving, p.now(), p.reaches(node)
	body, err := json.Marshal(h)
	if err != nil {
		return Heartbeat{}, fmt.Errorf("encode heartbeat: %w", err)
	}
	start := p.now()
	data, err := p.call(ctx, p.beats, node, heartbeatPath, bytes.NewReader(body), maxHeartbeat)
	if err != nil {
		return Heartbeat{}, err
	}
	now := p.now()
	p.recordSent(node, h)
	response, err := decodeHeartbeat(node, data)
	if err == nil {
		p.recordClock(node, response.Sent, start, now)
	}
	return response, err
}

func decodeHeartbeat(from id.Node, data []byte) (h Heartbeat, err error) {
	type plain Heartbeat
	w := struct {
		plain
		Folders beatFolders `json:"folders"` // shadows plain.Folders
	}{}
	if err := json.Unmarshal(data, &w); err != nil {
		return Heartbeat{}, fmt.Errorf("heartbeat of node %s: %w", from.Short(), err)
	}
	h = Heartbeat(w.plain)
	h.Folders = w.Folders
	if len(h.Version) > 64 {
		return Heartbeat{}, fmt.Errorf("heartbeat of node %s: version of %d bytes", from.Short(), len(h.Version))
	}
	if len(h.Address) > maxAddress {
		return Heartbeat{}, fmt.Errorf("heartbeat of node %s: address of %d bytes", from.Short(), len(h.Address))
	}
	h.Node = from
	return h.sorted(), nil
}

// beatFolders enforces maxBeatFolders during decoding.
type beatFolders []FolderState

// UnmarshalJSON implements json.Unmarshaler.
func (f *beatFolders) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	if t, err := d.Token(); t != json.Delim('[') || err != nil {
		return err // null means no folders
	}
	for d.More() {
		if len(*f) == maxBeatFolders {
			return fmt.Errorf("over %d folders", maxBeatFolders)
		}
		var s FolderState
		if err := d.Decode(&s); err != nil {
			return err
		}
		*f = append(*f, s)
	}
	return nil
}

// sendGoodbye notifies the online peers that this node is shutting down.
func (p *Peers) sendGoodbye() {
	ctx, cancel := context.WithTimeout(context.Background(), p.goodbyeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	links, _ := p.refreshLinks()
	for _, l := range links {
		if p.Online(l.node) {
			wg.Go(func() { _, _ = p.sendState(ctx, l.node, true) })
		}
	}
	wg.Wait()
}
