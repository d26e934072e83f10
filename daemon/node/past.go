package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

const (
	pastKey = "past" // a note in the local store: recall.seen
	// keptRuns is how many runs of a member are told apart: two daemons with one key take turns.
	keptRuns = 4
	// keepPast is how often what was heard is kept, where it has changed.
	keepPast = time.Second
	// greetTime bounds how long the only voter waits for the others before it commits.
	greetTime = time.Second
	// askEvery is how often a member that refuses this node is asked why.
	askEvery = 5 * time.Second
)

// recall is what nodes remember of each other's raft state, so that a home which was restored
// from an old copy is known when it comes back, and nobody takes part in raft with it. It
// is safe for concurrent use.
type recall struct {
	n       *Node
	session id.Session
	begun   chan struct{} // closed by begin, which sets raft and began
	raft    *raftnode.Node
	began   raftnode.Mark

	mu    sync.Mutex // guards the rest
	seen  map[id.Node][]seenRun
	dirty bool
	// met are the members that have judged this run, forked those with another log.
	met    map[id.Node]bool
	forked map[id.Node]bool
	same   map[folderOf]id.Digest // heads that were compared, and are this node's too
	news   chan struct{}          // closed and replaced when met grows
	ended  time.Time              // when others said first that another run counts
}

// seenRun is what was heard of one run of a member: how far its earlier runs were, and how
// far this one is. A run that began with less is old, and counts for nothing.
type seenRun struct {
	Session id.Session    `json:"session"`
	Before  raftnode.Mark `json:"before"`
	Now     raftnode.Mark `json:"now"`
	Old     bool          `json:"old,omitempty"`
}

func newRecall(n *Node) (*recall, error) {
	p := &recall{
		n: n, session: id.NewSession(), begun: make(chan struct{}), seen: make(map[id.Node][]seenRun),
		met: make(map[id.Node]bool), forked: make(map[id.Node]bool), same: make(map[folderOf]id.Digest), news: make(chan struct{}),
	}
	var seen map[id.Node][]seenRun
	if _, err := home.ReadNote(n.local, pastKey, &seen); err != nil {
		return nil, fmt.Errorf("read what is known of the members: %w", err)
	}
	maps.Copy(p.seen, seen)
	return p, nil
}

// begin is called once raft's state is open; until then nobody hears of it.
func (p *recall) begin(r *raftnode.Node) {
	p.raft, p.began = r, r.Held()
	close(p.begun)
}

// run returns what is known of a member's run, nil if nothing is. mu is held.
func (p *recall) run(node id.Node, s id.Session) *seenRun {
	i := slices.IndexFunc(p.seen[node], func(r seenRun) bool { return r.Session == s })
	if i < 0 {
		return nil
	}
	return &p.seen[node][i]
}

// judge takes in how far a member says that it is. mu is held.
func (p *recall) judge(node id.Node, h *peers.Past) *seenRun {
	r := p.run(node, h.Session)
	if r == nil {
		next := seenRun{Session: h.Session}
		for _, old := range p.seen[node] {
			for _, m := range []raftnode.Mark{old.Before, old.Now} {
				if next.Before.Less(m) {
					next.Before = m
				}
			}
		}
		next.Old = h.Began.Less(next.Before)
		all := append(p.seen[node], next)
		p.seen[node] = all[max(0, len(all)-keptRuns):]
		r, p.dirty = &p.seen[node][len(p.seen[node])-1], true
	}
	if !r.Old && r.Now.Less(h.Mark) {
		r.Now, p.dirty = h.Mark, true
	}
	return r
}

// tell is what another node is told of the past.
func (p *recall) tell(to id.Node) *peers.Past {
	select {
	case <-p.begun:
	default:
		return nil
	}
	out := &peers.Past{Session: p.session, Began: p.began, Mark: p.raft.Mark(), Entry: p.raft.Committed()}
	p.mu.Lock()
	defer p.mu.Unlock()
	if all := p.seen[to]; len(all) > 0 {
		r := all[len(all)-1]
		out.Of, out.Old = r.Session, r.Old
	}
	out.Forked = p.forked[to]
	return out
}

// answer is tell for who has just said h: about that very run of it.
func (p *recall) answer(to id.Node, h *peers.Past) *peers.Past {
	out := p.tell(to)
	if h == nil || out == nil {
		return out
	}
	p.mu.Lock()
	if r := p.run(to, h.Session); r != nil {
		out.Of, out.Old = r.Session, r.Old
	}
	p.mu.Unlock()
	v := p.n.machine.View()
	defer v.Close()
	ended, err := v.Ended(to, h.Session)
	out.Ended = err == nil && ended
	return out
}

// heard takes in what another node says of the past, and ends this run where it cannot go on.
func (p *recall) heard(from id.Node, beat peers.Heartbeat) {
	h := beat.Past
	select {
	case <-p.begun:
	default:
		return
	}
	if h == nil { // an older version
		p.meet(from)
		return
	}
	forked := h.Forked || p.raft.Forked(h.Entry) || p.differs(from, beat.Folders)
	p.mu.Lock()
	old := p.judge(from, h).Old
	p.forked[from] = forked
	p.mu.Unlock()
	switch {
	case old || h.Of != p.session:
	case h.Ended:
		if p.longEnded() {
			p.n.end(propose.ErrFenced)
		}
	case h.Old:
		p.n.end(&cluster.FatalError{Remedy: cluster.Rejoin, Reason: "its home is an older copy of what it was"})
	case forked:
		if p.outvoted() {
			p.n.end(&cluster.FatalError{Remedy: cluster.Rejoin, Reason: "its history is another one than that of most voters"})
		}
	default:
		p.meet(from)
	}
}

// differs reports whether another node has another history of a folder, at a revision that
// both know.
func (p *recall) differs(from id.Node, folders []peers.FolderState) bool {
	v := p.n.machine.View()
	defer v.Close()
	for _, f := range folders {
		key := folderOf{from, f.Folder}
		p.mu.Lock()
		same := p.same[key] == f.Hash
		p.mu.Unlock()
		if same || f.Revision == 0 {
			continue
		}
		c, ok, err := v.Commit(f.Folder, f.Revision)
		if err != nil || !ok {
			continue // this node is behind, or lacks the folder
		}
		if c.Hash != f.Hash {
			p.n.log.Error("another node has another history of a folder", "node", from, "folder", f.Folder, "revision", uint64(f.Revision), "theirs", f.Hash, "here", c.Hash)
			return true
		}
		p.mu.Lock()
		p.same[key] = f.Hash
		p.mu.Unlock()
	}
	return false
}

// folderOf is a folder as a node has it.
type folderOf struct {
	node   id.Node
	folder id.Folder
}

// outvoted reports whether most voters have another log than this node.
func (p *recall) outvoted() bool {
	voters := p.n.quorum.Voters()
	p.mu.Lock()
	defer p.mu.Unlock()
	others := 0
	for _, v := range voters {
		if p.forked[v] {
			others++
		}
	}
	return 2*others > len(voters)
}

func (p *recall) meet(node id.Node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.met[node] {
		p.met[node] = true
		close(p.news)
		p.news = make(chan struct{})
	}
}

// may reports whether raft may speak with a member: it has judged this run, and what is
// known of it is no older than it was, and of the same log. The channel is closed when that
// may have changed.
func (p *recall) may(node id.Node) (bool, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.seen[node]
	old := len(all) > 0 && all[len(all)-1].Old
	return p.met[node] && !old && !p.forked[node], p.news
}

// greetAll has the only voter hear of the others that are there before it commits anything:
// nobody else could stop it if its home is an old copy.
func (p *recall) greetAll(ctx context.Context) {
	voters := p.n.quorum.Voters()
	if len(voters) != 1 || voters[0] != p.n.self {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, greetTime)
	defer cancel()
	var wg sync.WaitGroup
	for _, m := range p.n.members.Nodes() {
		wg.Go(func() { _ = p.n.peers.Greet(ctx, m) }) // who is not there says nothing
	}
	wg.Wait()
}

// Run keeps what is heard, and asks members that refuse this node why they do.
func (p *recall) Run(ctx context.Context) error {
	tick := time.NewTicker(keepPast)
	defer tick.Stop()
	asked := make(map[id.Node]time.Time)
	for {
		select {
		case <-ctx.Done():
			return p.keep()
		case <-tick.C:
		}
		if err := p.keep(); err != nil {
			return err
		}
		for _, m := range p.n.members.Nodes() {
			if !errors.Is(p.n.peers.LastError(m), transport.ErrRefused) || time.Since(asked[m]) < askEvery {
				continue
			}
			asked[m] = time.Now()
			if err := p.ask(ctx, m); err != nil {
				return err
			}
		}
	}
}

func (p *recall) keep() error {
	p.mu.Lock()
	if !p.dirty {
		p.mu.Unlock()
		return nil
	}
	p.dirty = false
	data, err := json.Marshal(p.seen)
	p.mu.Unlock()
	if err != nil {
		return fmt.Errorf("keep what is known of the members: %w", err)
	}
	return p.n.local.SetNote(pastKey, data, false)
}

// endedFor is how long this run goes on after others have said that another counts: the log tells it more
// exactly, unless it does not come here any more.
const endedFor = 10 * time.Second

func (p *recall) longEnded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended.IsZero() {
		p.ended = time.Now()
	}
	return time.Since(p.ended) >= endedFor
}

// ask asks a member how this node stands, and returns an error where it cannot go on.
func (p *recall) ask(ctx context.Context, m id.Node) error {
	address, ok := p.n.members.Address(m)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askEvery)
	defer cancel()
	st, err := join.Ask(ctx, p.n.ident, p.n.cfg.Cluster, join.Member{ID: m, Address: address})
	if err != nil {
		return nil // it is asked again
	}
	v := p.n.machine.View()
	defer v.Close()
	c, err := v.Cluster()
	switch {
	case err != nil:
		return err
	case st.Replaced:
		return p.n.propose.Fenced(ctx)
	case st.Lost && st.Recoveries > c.Recoveries:
		return &cluster.FatalError{Remedy: cluster.Rejoin, Reason: "the cluster was recovered on " + p.n.members.Name(m) + " without it"}
	}
	return nil
}
