package meta

import (
	"maps"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// newDaemons is a world whose authors propose as daemons do: a directory in which one has changed something since all of his disk was
// level goes path by path. Tests tell its move or deletion as one all the same.
func newDaemons(t testing.TB) *world {
	t.Helper()
	w := newWorld(t)
	w.disks = make(map[id.Node]*disk)
	return w
}

// disk is what a node has: all of a revision, and what it has proposed since.
type disk struct {
	seen    Base
	entries map[id.Path]Entry
	changed map[id.Path]id.Sequence
}

// asDaemon returns c as the daemon of n proposes it.
func (w *world) asDaemon(n id.Node, c CommitCmd) CommitCmd {
	d, seq := w.disks[n], w.seqs[n][w.folder]+1
	if d == nil {
		d = &disk{entries: map[id.Path]Entry{}, changed: map[id.Path]id.Sequence{}}
		w.disks[n] = d
	}
	if c.Seen.Revision > d.seen.Revision {
		a := newAuthor(w, n, nil)
		a.syncTo(c.Seen)
		d.seen, d.entries = c.Seen, a.disk
		clear(d.changed)
	}
	var all []Change
	for _, ch := range c.Changes {
		for _, x := range d.pathByPath(ch) {
			d.apply(x, seq)
			all = append(all, x)
		}
	}
	c.Changes = all
	return c
}

func within[T any](m map[id.Path]T, p id.Path) []id.Path {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(q id.Path) bool { return !q.Within(p) })
}

func (d *disk) base(p id.Path) Base {
	if s := d.changed[p]; s != 0 {
		return own(s)
	}
	if _, ok := d.entries[p]; ok {
		return d.seen
	}
	return Base{}
}

func (d *disk) pathByPath(ch Change) []Change {
	p := ch.Path
	if ch.Op == OpMove {
		p = ch.From
	}
	if d.entries[p].Kind != Dir || ch.Entry.Kind == Dir || ch.Op != OpPut && len(within(d.changed, p)) == 0 {
		return []Change{ch}
	}
	var dirs, moves, deletes []Change
	for _, q := range within(d.entries, p) {
		to := q.Rebase(p, ch.Path)
		if e := d.entries[q]; ch.Op == OpMove && e.Kind != Dir {
			moves = append(moves, mv(q, to, d.base(q)))
			continue
		} else if ch.Op == OpMove {
			dirs = append(dirs, put(to, d.base(to), e))
		}
		deletes = append(deletes, rm(q, d.base(q)))
	}
	if ch.Op == OpPut {
		deletes[0] = ch
	}
	slices.Reverse(deletes)
	return slices.Concat(dirs, moves, deletes)
}

func (d *disk) apply(ch Change, s id.Sequence) {
	switch d.changed[ch.Path] = s; ch.Op {
	case OpPut:
		d.entries[ch.Path] = ch.Entry
	case OpDelete:
		for _, q := range within(d.entries, ch.Path) {
			delete(d.entries, q)
			d.changed[q] = s
		}
	case OpMove:
		for _, q := range within(d.entries, ch.From) {
			to := q.Rebase(ch.From, ch.Path)
			d.entries[to], d.changed[to], d.changed[q] = d.entries[q], s, s
			delete(d.entries, q)
		}
	}
}
