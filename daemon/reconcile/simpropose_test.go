package reconcile

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// commit is what a simulated node is about to propose, with the records that go with it.
type commit struct {
	n                          *node
	own                        meta.Base
	dirs, moves, deletes, puts []meta.Change
	handled                    map[id.Path]bool
	rows                       map[id.Path]row // zero: none any more
}

func (n *node) commit() *commit {
	return &commit{n: n, own: meta.Base{Own: n.last + 1}, handled: make(map[id.Path]bool), rows: make(map[id.Path]row)}
}

// propose makes one commit of what was looked at, if it is still there as it was read, after
// one for each directory that was renamed.
func (n *node) propose() {
	for _, p := range n.looked {
		if n.disk[p].stat.Kind == vfs.Dir {
			n.commit().moveDir(p)
		}
	}
	c := n.commit()
	var here, gone []id.Path
	for i, p := range n.looked {
		switch now := n.disk[p]; {
		case now != n.read[i] && (now.stat.Kind != vfs.Dir || n.read[i].stat.Kind != vfs.Dir): // it is read again
		case now.stat.Kind == vfs.Absent:
			gone = append(gone, p)
		default:
			here = append(here, p)
		}
	}
	n.looked, n.read = n.looked[:0], n.read[:0]
	for _, p := range here {
		c.move(p)
	}
	for _, p := range here {
		if !c.handled[p] && n.rows[p].stat.Kind != vfs.Dir {
			c.put(p, false)
		}
	}
	for _, p := range here {
		if !c.handled[p] && n.rows[p].stat.Kind == vfs.Dir {
			stays := n.disk[p].stat.Kind != vfs.Dir && c.deleteBelow(p)
			c.put(p, stays)
		}
	}
	for _, p := range gone {
		if c.handled[p] {
			continue
		}
		if n.rows[p].stat.Kind == vfs.Dir && c.deleteWhole(p) {
			continue
		}
		if n.rows[p].stat.Kind == vfs.Dir && c.deleteBelow(p) {
			c.rows[p] = row{} // it comes back, for what never was on this disk
			continue
		}
		c.delete(p)
	}
	c.queue()
}

// queue makes the commit durable, with its records.
func (c *commit) queue() {
	n := c.n
	for p, r := range c.rows {
		if r == (row{}) {
			delete(n.rows, p)
		} else {
			n.rows[p] = r
		}
	}
	slices.SortStableFunc(c.deletes, func(a, b meta.Change) int { return cmp.Compare(b.Path.Depth(), a.Path.Depth()) })
	changes := slices.Concat(c.dirs, c.moves, c.deletes, c.puts)
	if len(changes) == 0 {
		return
	}
	n.last++
	body, err := meta.EncodeCommand(meta.CommitCmd{Folder: n.s.folder, Origin: meta.OriginEdit, Changes: changes, Acked: n.acked(), Seen: n.sure})
	check(err)
	n.queue = append(slices.Clone(n.queue), queued{n.last, body, changes})
	for _, x := range changes {
		if holds(x.Entry) {
			n.s.queued[content(x.Entry)] = true
		}
		n.s.tell("n%d: queues %d: %s %s %s, base %d own %d: %s", n.id[0], n.last, [...]string{"", "put", "delete", "move"}[x.Op], x.From, x.Path, x.Base.Revision, x.Base.Own, show(x.Entry))
	}
}

// acked is the newest own sequence whose outcome this node does not need any more.
func (n *node) acked() id.Sequence {
	low := n.last
	for _, q := range n.queue {
		low = min(low, q.sequence)
	}
	for _, r := range n.rows {
		if r.base.Own != 0 {
			low = min(low, r.base.Own)
		}
	}
	return low - 1
}

// move recognises a file by its inode.
func (c *commit) move(p id.Path) {
	n, t := c.n, c.n.disk[p]
	if t.stat.Kind != vfs.File || n.pending(p) != 0 || n.now().tree[p].Entry.SameContent(t.entry) {
		return
	}
	if _, had := n.rows[p]; had {
		return
	}
	from := id.Path("")
	for q, r := range n.rows {
		if q != p && r.stat.Kind == vfs.File && r.stat.Ino == t.stat.Ino && r.entry == t.entry && !c.handled[q] && (from == "" || q < from) {
			from = q
		}
	}
	if from == "" {
		return
	}
	if k := n.disk[from].stat.Kind; k != vfs.Absent && (k != vfs.Dir || n.now().tree[from].Entry.Kind != meta.Dir || n.pending(from) != 0) {
		return
	}
	base := n.rows[from].base
	if seq := n.pending(from); seq != 0 {
		base = meta.Base{Own: seq}
	}
	if base.IsNone() || base.Revision > n.now().head.Revision {
		return
	}
	c.moves = append(c.moves, meta.Change{Op: meta.OpMove, Path: p, From: from, Base: base, Mask: meta.MoveGivesWay})
	c.handled[from], c.handled[p] = true, true
	c.rows[from], c.rows[p] = row{}, row{c.own, t.entry, t.stat}
}

// covered reports whether the newest revision that the whole disk was equal with names what
// the user saw of everything within a directory: then one change stands for all of it.
func (n *node) covered(dir id.Path) bool {
	if n.sure.Revision == 0 {
		return false
	}
	for _, q := range n.queue {
		for _, c := range q.changes {
			if c.Path.Within(dir) || c.From != "" && c.From.Within(dir) || n.pending(dir) != 0 {
				return false
			}
		}
	}
	for p, r := range n.rows {
		if !p.Within(dir) {
			continue
		}
		head := n.now().tree[p].Entry
		if r.base.Own != 0 || r.base.Revision > n.sure.Revision || r.entry != head && r.entry.SameContent(head) {
			return false
		}
	}
	sure := slices.IndexFunc(n.s.log, func(m moment) bool { return m.head.Revision == n.sure.Revision })
	for p, v := range n.s.log[sure].tree {
		if _, had := n.rows[p]; !had && p.Within(dir) && v.Entry.Kind != meta.Absent {
			return false
		}
	}
	return true
}

// moveDir recognises a renamed directory, and proposes that by itself: all that was recorded
// below it goes along, and what was changed there is found at its new path.
func (c *commit) moveDir(p id.Path) {
	n := c.n
	if _, had := n.rows[p]; had || n.pending(p) != 0 || n.now().tree[p].Entry.Kind != meta.Absent {
		return
	}
	from := id.Path("")
	for q, r := range n.rows {
		if r.stat.Kind == vfs.Dir && r.stat.Ino == n.disk[p].stat.Ino {
			from = q
		}
	}
	if from == "" || n.disk[from].stat.Kind != vfs.Absent || p.Within(from) || !n.covered(from) || !c.newParents(p) {
		return
	}
	c.moves = append(c.moves, meta.Change{Op: meta.OpMove, Path: p, From: from, Base: n.sure, Mask: meta.MoveGivesWay})
	for q, r := range n.rows {
		if q.Within(from) {
			r.base = c.own
			c.rows[q], c.rows[q.Rebase(from, p)] = row{}, r
		}
	}
	c.queue()
}

// newParents takes the new directories above p along. It is false where history has
// something else in their places.
func (c *commit) newParents(p id.Path) bool {
	n := c.n
	for d := p.Dir(); d != ""; d = d.Dir() {
		r, had := n.rows[d]
		head, under := n.now().tree[d].Entry.Kind, n.pending(d)
		switch {
		case had && r.stat.Kind != vfs.Dir:
			return false
		case had || under == 0 && head == meta.Dir:
			slices.Reverse(c.dirs)
			return true
		case n.disk[d].stat.Kind != vfs.Dir || under == 0 && head != meta.Absent:
			return false
		}
		c.dirs = append(c.dirs, meta.Change{Op: meta.OpPut, Path: d, Base: meta.Base{Own: under}, Entry: n.disk[d].entry, Mask: meta.FieldsAll})
		c.rows[d] = row{c.own, n.disk[d].entry, n.disk[d].stat}
	}
	slices.Reverse(c.dirs)
	return true
}

// deleteWhole deletes a directory by one change, if that can stand for all that was in it.
func (c *commit) deleteWhole(dir id.Path) bool {
	n := c.n
	if !n.covered(dir) || slices.ContainsFunc(c.moves, func(m meta.Change) bool { return m.From.Within(dir) }) {
		return false
	}
	d := n.decide(dir, Disk{})
	if d.Action != Propose {
		return false
	}
	d.Change.Base, d.Change.Mask = n.sure, 0
	c.deletes = append(c.deletes, d.Change)
	for q := range n.rows {
		if q.Within(dir) {
			c.handled[q], c.rows[q] = true, row{}
		}
	}
	return true
}

// put decides on something that is there. Unseen: it took the place of a directory in which
// there is something that never was on this disk.
func (c *commit) put(p id.Path, unseen bool) {
	n, t := c.n, c.n.disk[p]
	switch d := n.decide(p, Disk{Stat: t.stat, Entry: t.entry, Hashed: true}); d.Action {
	case Adopt:
		c.rows[p] = row{d.Base, d.Entry, t.stat}
	case Propose:
		if unseen {
			d.Change.Base = meta.Base{}
		}
		c.rows[p] = row{c.own, d.Change.Entry, t.stat}
		if t.stat.Kind == vfs.Dir && n.rows[p].stat.Kind != vfs.Dir {
			c.dirs = append(c.dirs, d.Change)
		} else {
			c.puts = append(c.puts, d.Change)
		}
	}
}

// delete decides on something that is gone.
func (c *commit) delete(p id.Path) {
	switch d := c.n.decide(p, Disk{}); d.Action {
	case Propose:
		c.deletes = append(c.deletes, d.Change)
		c.handled[p], c.rows[p] = true, row{}
	case Adopt, Materialize:
		c.handled[p], c.rows[p] = true, row{}
	}
}

// deleteBelow deletes what was recorded below a directory that is gone, but for directories
// that hold something which never was on this disk: its user cannot have meant to delete
// that. It reports whether the directory is one.
func (c *commit) deleteBelow(dir id.Path) bool {
	stay := make(map[id.Path]bool)
	for p, v := range c.n.now().tree {
		if v.Entry.Kind == meta.Absent || !p.Below(dir) || c.handled[p] || c.n.pending(p) != 0 {
			continue
		}
		if r, had := c.n.rows[p]; !had || r.base.Own == 0 && r.base.Revision < v.Revision {
			for d := p.Dir(); d.Within(dir) && d != ""; d = d.Dir() {
				stay[d] = true
			}
		}
	}
	for _, p := range c.n.paths(false) {
		if _, had := c.n.rows[p]; !had || !p.Below(dir) || c.handled[p] {
			continue
		}
		if stay[p] && c.n.rows[p].stat.Kind == vfs.Dir {
			c.handled[p], c.rows[p] = true, row{}
		} else {
			c.delete(p)
		}
	}
	return stay[dir]
}
