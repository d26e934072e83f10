package rejoin

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

const (
	peerRunsNote = "past" // key of Detector.seen in the local store
	// maxRuns is the number of runs remembered per member. Heartbeats of several runs
	// interleave when two daemons share a key.
	maxRuns = 4
	// saveInterval is the least time between two saves of the remembered runs.
	saveInterval = time.Second
	// greetTimeout limits how long GreetPeers delays a sole voter's first commit.
	greetTimeout = time.Second
)

// DetectorOptions holds the dependencies of a Detector.
type DetectorOptions struct {
	// Session identifies this run of the node.
	Session   id.Session
	Members   *cluster.Members
	Addresses *addrbook.Book
	Machine   *meta.StateMachine
	Local     *local.DB
	Peers     *peers.Presence
	Transport *transport.Transport
	Log       *slog.Logger
	// Fail stops the node with an error.
	Fail func(error)
	// Changed is called when Diverged may have changed. It must not block.
	Changed func()
}

// Detector detects stale or diverged Raft state. Members remember how far each other's logs
// have advanced, so they recognize a node whose home directory was restored from an old copy
// and exclude it from Raft. It is safe for concurrent use.
type Detector struct {
	opts    DetectorOptions
	started chan struct{} // closed by Start, which sets the next two fields
	raft    *raftnode.Node
	quorum  *cluster.Quorum
	// witnessed has an element once a peer has turned out to have history that this node forgot.
	witnessed chan struct{}

	mu    sync.Mutex // guards the fields below
	seen  map[id.Node][]peerRun
	dirty chan struct{} // has an element while seen has unsaved changes
	// accepted holds the members that have checked and accepted this run.
	accepted     map[id.Node]bool
	findings     map[id.Node]finding // from each member's latest heartbeat
	changed      chan struct{}       // closed and replaced when a member may have become allowed
	supersededAt time.Time           // when a peer first reported this session as superseded
}

// peerRun describes one run of a member. Before is the furthest log position of its earlier
// runs, and Now is that of this run. A run that started behind Before is stale (Old). Its
// progress is not recorded, so restarting it does not make it valid.
type peerRun struct {
	Session id.Session    `json:"session"`
	Before  raftnode.Mark `json:"before"`
	Now     raftnode.Mark `json:"now"`
	Old     bool          `json:"old,omitempty"`
}

// NewDetector returns a Detector with the log positions saved by earlier runs.
func NewDetector(opts DetectorOptions) (*Detector, error) {
	d := &Detector{
		opts: opts, started: make(chan struct{}), seen: make(map[id.Node][]peerRun), dirty: make(chan struct{}, 1),
		accepted: make(map[id.Node]bool), findings: make(map[id.Node]finding), changed: make(chan struct{}),
		witnessed: make(chan struct{}, 1),
	}
	var seen map[id.Node][]peerRun
	if _, err := d.opts.Local.ReadNote(peerRunsNote, &seen); err != nil {
		return nil, fmt.Errorf("load peers' log positions: %w", err)
	}
	maps.Copy(d.seen, seen)
	return d, nil
}

// Start activates the Detector once Raft is open. Until then it reports nothing, ignores
// heartbeats and keeps the gate closed.
func (d *Detector) Start(r *raftnode.Node, q *cluster.Quorum) {
	d.quorum = q
	d.raft = r
	close(d.started)
}

// findRun returns the record of a member's run, or nil. The caller must hold d.mu.
func (d *Detector) findRun(node id.Node, s id.Session) *peerRun {
	i := slices.IndexFunc(d.seen[node], func(r peerRun) bool { return r.Session == s })
	if i < 0 {
		return nil
	}
	return &d.seen[node][i]
}

// recordRun records the log position that a member reports. The caller must hold d.mu.
func (d *Detector) recordRun(node id.Node, h *peers.Lineage) *peerRun {
	r := d.findRun(node, h.Session)
	if r == nil {
		next := peerRun{Session: h.Session}
		for _, old := range d.seen[node] {
			for _, m := range []raftnode.Mark{old.Before, old.Now} {
				if next.Before.Less(m) {
					next.Before = m
				}
			}
		}
		next.Old = h.StartMark.Less(next.Before)
		all := append(d.seen[node], next)
		d.seen[node] = all[max(0, len(all)-maxRuns):]
		r = &d.seen[node][len(d.seen[node])-1]
		d.markDirty()
	}
	if !r.Old && r.Now.Less(h.Mark) {
		r.Now = h.Mark
		d.markDirty()
	}
	return r
}

// Position returns this node's log position for a heartbeat, or nil before Start.
func (d *Detector) Position() *peers.Lineage {
	select {
	case <-d.started:
	default:
		return nil
	}
	return &peers.Lineage{
		Session: d.opts.Session, StartMark: d.raft.StartMark(), Mark: d.raft.Mark(), Entry: d.raft.Committed(),
		OnlyVoter: d.raft.OnlyVoter(),
	}
}

// Report returns a copy of a result of Position, with this node's verdict on the recipient's latest run.
func (d *Detector) Report(to id.Node, position *peers.Lineage) *peers.Lineage {
	if position == nil {
		return nil
	}
	out := new(*position)
	d.mu.Lock()
	defer d.mu.Unlock()
	if all := d.seen[to]; len(all) > 0 {
		d.addVerdict(out, to, all[len(all)-1])
	}
	return out
}

// addVerdict tells a member what this node thinks of one of its runs. The caller must hold d.mu.
func (d *Detector) addVerdict(out *peers.Lineage, to id.Node, run peerRun) {
	f, compared := d.findings[to]
	isOnlyVoter := out.OnlyVoter == d.opts.Members.Self()
	// A member that has no verdict waits. With one, it might give up history that the only voter has forgotten.
	mayBeWitness := !compared && isOnlyVoter
	if mayBeWitness || f.relation == forgotten {
		out.Of = id.Session{}
		out.Old = false
		out.Forked = false
		return
	}
	out.Of = run.Session
	out.Old = run.Old
	out.Forked = f.relation == forked && f.session == run.Session
}

// Reply is like Report, but the verdict is about the run that sent h.
func (d *Detector) Reply(to id.Node, position, h *peers.Lineage) *peers.Lineage {
	out := d.Report(to, position)
	if h == nil || out == nil {
		return out
	}
	d.mu.Lock()
	if r := d.findRun(to, h.Session); r != nil {
		d.addVerdict(out, to, *r)
	}
	d.mu.Unlock()
	v := d.opts.Machine.View()
	defer v.Close()
	ended, err := v.SessionEnded(to, h.Session)
	out.Ended = err == nil && ended
	return out
}

// Observe processes a heartbeat. It stops the node if the heartbeat shows that this node is
// stale, has diverged or has been superseded. If this node is the only voter and has forgotten
// history that the peer has, Witnesses acts on that instead.
func (d *Detector) Observe(from id.Node, beat peers.Heartbeat) {
	h := beat.Lineage
	select {
	case <-d.started:
	default:
		return
	}
	if h == nil { // the peer predates this check
		d.record(from, finding{relation: compatible, at: time.Now()})
		d.markAccepted(from)
		return
	}
	facts := d.gather(from, beat)
	found := finding{
		relation: facts.relation(), mayGiveWay: facts.mayGiveWay(), abandoned: facts.abandoned, session: h.Session, at: time.Now(),
	}
	d.mu.Lock()
	run := d.recordRun(from, h)
	if stale := facts.isStale(run.Old); stale != run.Old {
		run.Old = stale
		d.markDirty()
	}
	old := run.Old
	d.mu.Unlock()
	d.record(from, found)
	switch {
	case found.relation == forgotten:
		signal(d.witnessed)
	case old || h.Of != d.opts.Session:
	case h.Ended:
		if d.graceExpired() {
			d.opts.Fail(propose.ErrFenced)
		}
	case h.Old:
		d.opts.Fail(&cluster.FatalError{Remedy: cluster.Rejoin, Reason: reasonOldCopy})
	case found.relation == forked:
		if d.outvoted() {
			d.opts.Fail(&cluster.FatalError{Remedy: cluster.Rejoin, Reason: "its history diverged from that of most voters"})
		}
	default:
		d.markAccepted(from)
	}
}

const reasonOldCopy = "its home directory was restored from an old copy"

// finding is the result of comparing this node's history with that of one run of a member.
type finding struct {
	relation relation
	// mayGiveWay and abandoned are those of the facts.
	mayGiveWay bool
	abandoned  bool
	session    id.Session
	at         time.Time
}

// record replaces the finding about a member.
func (d *Detector) record(node id.Node, f finding) {
	d.mu.Lock()
	previous, compared := d.findings[node]
	d.findings[node] = f
	wasCurrent := compared && d.isCurrent(node, previous)
	if previous.relation != f.relation || !wasCurrent {
		d.notify()
	}
	d.mu.Unlock()
	if previous.relation == f.relation {
		return
	}
	if f.relation != compatible {
		d.opts.Log.Error("history differs from a peer's", "node", d.opts.Members.Name(node), "forgotten_here", f.relation == forgotten)
	}
	d.opts.Changed()
}

// isCurrent reports whether f was made since the member last connected.
func (d *Detector) isCurrent(node id.Node, f finding) bool {
	return !f.at.Before(d.opts.Transport.Link(node).Since)
}

// notify wakes those that wait for a member to be allowed. The caller must hold d.mu.
func (d *Detector) notify() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// Diverged returns the online members whose history is not one with this node's. That ends when one side has
// given way, which it normally does by itself within seconds.
func (d *Detector) Diverged() []id.Node {
	return d.online(func(r relation) bool { return r != compatible })
}

// online returns the online members whose relation matches.
func (d *Detector) online(match func(relation) bool) []id.Node {
	var nodes []id.Node
	d.mu.Lock()
	for node, f := range d.findings {
		if match(f.relation) {
			nodes = append(nodes, node)
		}
	}
	d.mu.Unlock()
	return slices.DeleteFunc(nodes, func(n id.Node) bool { return !d.opts.Peers.Online(n) })
}

// outvoted reports whether this node's log has diverged from a majority of the voters, to whom it may give way.
func (d *Detector) outvoted() bool {
	voters := d.quorum.Voters()
	d.mu.Lock()
	defer d.mu.Unlock()
	others := 0
	for _, v := range voters {
		if f := d.findings[v]; f.relation == forked && f.mayGiveWay {
			others++
		}
	}
	return 2*others > len(voters)
}

func (d *Detector) markAccepted(node id.Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.accepted[node] {
		d.accepted[node] = true
		d.notify()
	}
}

// allowed reports whether Raft may talk to a member: it has accepted this run, and is neither
// stale nor diverged. The channel is closed when the answer may have changed.
func (d *Detector) allowed(node id.Node) (bool, <-chan struct{}) {
	isOnlyVoter := d.onlyVoter()
	d.mu.Lock()
	defer d.mu.Unlock()
	all := d.seen[node]
	old := len(all) > 0 && all[len(all)-1].Old
	f := d.findings[node]
	// A virtual machine that is restored with its memory remembers checks that were made before it went back.
	if isOnlyVoter && !d.isCurrent(node, f) {
		return false, d.changed
	}
	return d.accepted[node] && !old && f.relation == compatible, d.changed
}

// CheckProposer returns an error if a member's proposals must wait, because this node is the only voter and may have
// forgotten that member's session. The member would take the refusal for a sign that it is a copy.
func (d *Detector) CheckProposer(ctx context.Context, node id.Node) error {
	if !d.onlyVoter() {
		return nil
	}
	return d.Check(ctx, node)
}

// GreetPeers exchanges heartbeats with all reachable members if this node is the only voter.
// Call it before committing, because nothing else stops a sole voter with stale state.
func (d *Detector) GreetPeers(ctx context.Context) {
	if d.onlyVoter() {
		d.greetAll(ctx)
	}
}

func (d *Detector) onlyVoter() bool {
	select {
	case <-d.started:
		return d.raft.OnlyVoter() == d.opts.Members.Self()
	default:
		return false
	}
}

// greetAll exchanges heartbeats with the members that answer within greetTimeout.
func (d *Detector) greetAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, m := range d.opts.Members.Nodes() {
		wg.Go(func() { _ = d.opts.Peers.Refresh(ctx, m) }) // offline members are expected
	}
	wg.Wait()
}

// markDirty has Run save the remembered runs.
func (d *Detector) markDirty() { signal(d.dirty) }

// signal fills a channel of capacity 1.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run saves the peers' log positions until ctx is done.
func (d *Detector) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-d.dirty:
			if err := d.save(); err != nil {
				return err
			}
			_ = ctxutil.Sleep(ctx, saveInterval) // The loop notices the end of ctx.
		}
	}
	if len(d.dirty) == 0 {
		return nil
	}
	return d.save()
}

func (d *Detector) save() error {
	d.mu.Lock()
	data, err := json.Marshal(d.seen)
	d.mu.Unlock()
	if err != nil {
		return fmt.Errorf("encode peers' log positions: %w", err)
	}
	return d.opts.Local.SetNote(peerRunsNote, data, false)
}

// supersededGrace is how long the node keeps running after a peer reports a newer session with
// its key. The log is the more reliable source, but may no longer reach this node.
const supersededGrace = 10 * time.Second

func (d *Detector) graceExpired() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.supersededAt.IsZero() {
		d.supersededAt = time.Now()
	}
	return time.Since(d.supersededAt) >= supersededGrace
}
