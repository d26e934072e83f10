package reconcile

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// thing is what a simulated disk has at a path.
type thing struct {
	entry meta.Entry
	stat  vfs.Stat
}

// row is a record of the local index.
type row struct {
	base  meta.Base
	entry meta.Entry
	stat  vfs.Stat
}

// queued is a proposal, durable before it is sent.
type queued struct {
	sequence id.Sequence
	body     meta.Body
	changes  []meta.Change
}

// item is a path that the follower has decided to bring, and from what.
type item struct {
	path   id.Path
	want   meta.Entry
	base   meta.Base
	expect vfs.Stat
	was    row
}

// node is one simulated node.
type node struct {
	s       *sim
	id      id.Node
	session id.Session

	// What outlives a crash.
	disk   map[id.Path]thing
	rows   map[id.Path]row
	queue  []queued
	last   id.Sequence
	placed *item // moved into place, and not recorded yet
	ino    uint64
	noted  int // the moment that the index speaks of

	// What does not.
	at     int       // the moment that its state machine has reached
	looked []id.Path // what was read and not proposed yet, and as what
	read   []thing
	staged []item
	sure   meta.Base // the newest revision that the whole disk was equal with

	stray []queued // sent by an earlier session, and still on their way
	late  id.Session
}

func (n *node) now() *moment { return &n.s.log[n.at] }

// paths are those of the disk, the index and, if asked, the head, in order.
func (n *node) paths(head bool) []id.Path {
	out := make([]id.Path, 0, 2*len(n.disk)+8)
	for p := range n.disk {
		out = append(out, p)
	}
	for p := range n.rows {
		out = append(out, p)
	}
	if head {
		for p, v := range n.now().tree {
			if v.Entry.Kind != meta.Absent {
				out = append(out, p)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// pending is the newest own change under way that touches a path.
func (n *node) pending(p id.Path) (seq id.Sequence) {
	for _, q := range n.queue {
		for _, c := range q.changes {
			if p == c.Path || c.Op != meta.OpPut && p.Within(c.Path) || c.Op == meta.OpMove && p.Within(c.From) {
				seq = q.sequence
			}
		}
	}
	return seq
}

// outcome is what this node's state machine says of an own proposal.
func (n *node) outcome(seq id.Sequence) (meta.Outcome, bool) {
	for i := 1; i <= n.at; i++ {
		if m := &n.s.log[i]; m.node == n.id && m.out.Sequence == seq {
			return m.out, true
		}
	}
	return meta.Outcome{}, false
}

// decide asks the function that all this is about.
func (n *node) decide(p id.Path, disk Disk) Decision {
	m := n.now()
	r, had := n.rows[p]
	rec := Recorded{}
	if had {
		rec = Recorded{Lineage: Held, Base: r.base, Entry: r.entry, Stat: r.stat}
		if r.base.Own == 0 && r.base.Revision > m.head.Revision {
			rec.Lineage = Ahead
		}
	}
	h := Head{Revision: m.head.Revision, Hash: m.head.Hash.Prefix(), Entry: m.tree[p].Entry}
	return Decide(p, h, Queue{Sequence: n.pending(p)}, rec, disk)
}

// look is the watcher: it reads what is not as recorded, or some of it. New directories above
// something are told with it; of what is gone, the top, or what took its place.
func (n *node) look(all bool) {
	n.looked, n.read = n.looked[:0], n.read[:0]
	for _, p := range n.paths(false) {
		if n.rows[p].stat.Same(n.disk[p].stat) || !all && n.s.chance(3) {
			continue
		}
		gone := n.disk[p].stat.Kind == vfs.Absent
		for d := p.Dir(); d != ""; d = d.Dir() {
			r, had := n.rows[d]
			if here := n.disk[d].stat.Kind == vfs.Dir; gone && had && r.stat.Kind == vfs.Dir && !here {
				p = d
			} else if !gone && r.stat.Kind != vfs.Dir {
				n.looked = append(n.looked, d)
			}
		}
		n.looked = append(n.looked, p)
	}
	slices.Sort(n.looked)
	n.looked = slices.Compact(n.looked)
	for _, p := range n.looked {
		n.read = append(n.read, n.disk[p])
	}
}

// outcomes takes what became of own proposals: records get the revision that their
// version became. What went to another path keeps its sequence, so that what is built on it
// goes the same way.
func (n *node) outcomes() {
	for len(n.queue) > 0 {
		q := n.queue[0]
		out, ok := n.outcome(q.sequence)
		if !ok {
			return
		}
		for p, r := range n.rows {
			if r.base.Own == q.sequence {
				n.rebase(p, r, out)
			}
		}
		n.queue, n.noted = slices.Clone(n.queue[1:]), n.at
	}
}

// rebase gives a record that names an own proposal the revision that it became.
func (n *node) rebase(p id.Path, r row, out meta.Outcome) {
	r.base = meta.Base{Revision: out.Revision, Hash: out.Hash}
	last := make(map[id.Path]meta.ChangeOutcome, len(out.Changes))
	for _, x := range out.Changes {
		last[x.Proposed] = x
	}
	for q := p; q != ""; q = q.Dir() {
		x, ok := last[q]
		if !ok {
			continue
		}
		switch {
		case x.Kind == meta.Refused:
			delete(n.rows, p) // not in history: the bytes count as new
			return
		case x.Path != "" && x.Path != q, x.BasePath != "" && x.BasePath != q, q != p && (x.Kind == meta.Dropped || x.Kind == meta.Unchanged):
			return
		case q == p:
			r.base = x.Base
		}
		break
	}
	if r.base.Revision != 0 {
		n.rows[p] = r
	}
}

// follow compares everything with the head, and lists what is to be brought. It reports
// whether nothing is left to do.
func (n *node) follow() (rest bool) {
	n.outcomes()
	n.staged = n.staged[:0]
	m, rest := n.now(), true
	for _, p := range n.paths(true) {
		t, r := n.disk[p], n.rows[p]
		d := Disk{Stat: t.stat}
		if k := t.stat.Kind; k == vfs.Dir || k == vfs.Symlink { // known by looking
			d.Entry, d.Hashed = t.entry, true
		}
		switch got := n.decide(p, d); got.Action {
		case Nothing:
			if r.base.Own != 0 { // what is built on it from here is built on the head
				r.base = m.head.Base()
				n.rows[p] = r
			}
		case Adopt:
			if r.base.Own != 0 && r.stat.Kind == vfs.File && !r.stat.Same(t.stat) { // perhaps it was renamed: then what lost gets that name
				rest = false
				break
			}
			n.adopt(p, got, t.stat)
			rest = rest && got.Entry == m.tree[p].Entry
		case Materialize:
			n.staged = append(n.staged, item{path: p, want: m.tree[p].Entry, base: m.head.Base(), expect: t.stat, was: r})
			rest = false
		case Propose:
			if r.stat.Same(t.stat) {
				delete(n.rows, p) // the watcher finds the bytes, and has them proposed
			}
			rest = false
		default:
			rest = false
		}
	}
	// What is in a directory goes before it, and comes after it.
	slices.SortStableFunc(n.staged, func(a, b item) int {
		x, y := a.want.Kind == meta.Absent, b.want.Kind == meta.Absent
		switch {
		case x && y:
			return cmp.Compare(b.path, a.path)
		case x:
			return -1
		case y:
			return 1
		}
		return cmp.Compare(a.path, b.path)
	})
	if rest {
		n.sure = m.head.Base()
	}
	return rest
}

func (n *node) adopt(p id.Path, d Decision, st vfs.Stat) {
	if d.Entry.Kind == meta.Absent {
		delete(n.rows, p)
		return
	}
	n.rows[p] = row{base: d.Base, entry: d.Entry, stat: st}
}

// place moves the next staged item into place, if nothing has happened to its path since.
func (n *node) place() {
	it := n.staged[0]
	n.staged = n.staged[1:]
	now := n.disk[it.path]
	if n.rows[it.path] != it.was || n.pending(it.path) != 0 || !now.stat.Same(it.expect) {
		return
	}
	if d := it.path.Dir(); it.want.Kind != meta.Absent && d != "" && n.disk[d].stat.Kind != vfs.Dir {
		return // its directory is not here, or the user has removed it
	}
	if now.stat.Kind == vfs.Dir && it.want.Kind != meta.Dir && n.holdsSome(it.path) {
		return
	}
	if holds(now.entry) && !it.want.SameContent(now.entry) && !n.s.queued[content(now.entry)] {
		fail("n%d: %s is written over, and nobody has what it was: %s", n.id[0], it.path, show(now.entry))
	}
	n.s.tell("n%d: %s becomes %s", n.id[0], it.path, show(it.want))
	if it.want.Kind == meta.Absent {
		delete(n.disk, it.path)
	} else {
		ino := now.stat.Ino
		if !it.want.SameContent(now.entry) {
			ino = 0
		}
		n.set(it.path, it.want, ino)
	}
	it.expect = n.disk[it.path].stat
	n.placed = &it
}

// record notes what was placed.
func (n *node) record() {
	if n.placed == nil {
		return
	}
	it := *n.placed
	n.placed, n.noted = nil, n.at
	if it.want.Kind == meta.Absent {
		delete(n.rows, it.path)
		return
	}
	n.rows[it.path] = row{base: it.base, entry: it.want, stat: it.expect}
}

// bring places and records all that is staged.
func (n *node) bring() {
	for len(n.staged) > 0 {
		n.place()
		n.record()
	}
}

func (n *node) holdsSome(dir id.Path) bool {
	for p := range n.disk {
		if p.Below(dir) {
			return true
		}
	}
	return false
}

// set puts something on the disk: in a new inode if none is given.
func (n *node) set(p id.Path, e meta.Entry, ino uint64) {
	n.s.clock++
	if ino == 0 {
		n.ino++
		ino = n.ino
	}
	st := statOf(e, ino)
	st.CTime = n.s.clock
	n.disk[p] = thing{e, st}
}

// crash ends the node at once, and starts it again. The log is applied as far as the index
// speaks of it before anything else; what was placed and not recorded is told by its inode.
func (n *node) crash() {
	n.looked, n.read, n.staged, n.sure = n.looked[:0], n.read[:0], n.staged[:0], meta.Base{}
	if n.at > n.noted {
		n.at = n.noted + n.s.rng.IntN(n.at-n.noted+1)
	}
	if it := n.placed; it != nil {
		now := n.disk[it.path].stat
		n.placed = nil
		switch {
		case it.want.Kind == meta.Absent || now.Ino != it.expect.Ino:
			delete(n.rows, it.path)
		default:
			it.expect.CTime = 0 // it is read again: the user may have changed it
			n.rows[it.path] = row{base: it.base, entry: it.want, stat: it.expect}
		}
	}
	if !n.session.IsZero() {
		n.stray, n.late = slices.Clone(n.queue), n.session
	}
	n.session = id.Session{}
	n.s.tell("n%d: crash", n.id[0])
}
