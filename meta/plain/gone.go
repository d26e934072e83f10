package plain

import (
	"maps"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// moveGone is a move of what others moved or deleted first.
func (c *commit) moveGone(ch meta.Change, r ref) {
	if r.f == nil {
		c.moveUnknown(ch)
		return
	}
	retyped := c.retyped(r, ch.From)
	c.renames(ch)
	_, ended := c.heir(r)
	end := max(ended.rev, retyped)
	if end == 0 {
		end = c.now(r.p).rev
	}
	at, path, deleted := r.f.at, r.p, end
	if end == 0 {
		if _, e := c.heir(ref{f: r.f, p: r.origin(), rev: r.rev}); e.rev != 0 {
			path, deleted, end = r.origin(), e.rev, e.rev
		}
	}
	now, stays := c.now(at), false
	if p := c.madeAnew(r.f, r.stood()); p != "" {
		at, now, stays = p, c.now(p), c.now(p).live()
	}
	if retyped == 0 && r.kindOf(now) && (stays || now.f.is() == r.f) { // the first move stays
		c.namesIn(at, ch.Path, r)
		if c.samePlace(ch.Path, at) {
			c.callsIt(ch, r, at)
			return
		}
		c.record(meta.Conflict{Kind: meta.ConflictRenameRename, Path: path, Base: r.was, Winner: end, Loser: c.rev})
		if now.e.Kind == meta.Dir || now.e.SameContent(r.e) {
			c.callsIt(ch, r, at)
			return
		}
	} else {
		c.record(meta.Conflict{Kind: meta.ConflictEditDelete, Path: path, Base: r.was, Winner: c.rev, Loser: deleted})
	}
	below := c.hadBelow(ch, r)
	c.putAs(meta.Change{Op: meta.OpPut, Path: ch.Path, Entry: r.e, Mask: meta.FieldsAll}, c.anew(ch.Path), false)
	for _, q := range sorted(below) {
		to := q.Rebase(r.origin(), ch.Path)
		c.putAs(meta.Change{Op: meta.OpPut, Path: to, Entry: below[q].e, Mask: meta.FieldsAll}, c.anew(to), false)
	}
	c.tookAlong(ch, c.redirected(ch.Path), r)
}

// callsIt notes what the author has by the new name of a move, though that is at at and stays there. If others have made it one
// with another of his directories, it has the name of that too, and keeps it.
func (c *commit) callsIt(ch meta.Change, r ref, at id.Path) {
	x, said := c.a.things[r.f.is()]
	c.calls(ch.Path, ref{f: r.f, p: at, rev: r.rev, e: r.e, was: r.was, from: r.origin(), theirs: said && x.p != ch.From})
}

// renames gives what the author has in a directory the names that follow from its move, though that stays.
func (c *commit) renames(ch meta.Change) {
	c.renameThings(ch)
	for _, q := range sorted(c.a.names) {
		if x, _ := c.a.name(q, c.seq); x.f != nil && q.Below(ch.From) {
			x.seq = c.seq
			to := q.Rebase(ch.From, ch.Path)
			c.a.names[to] = append(c.a.names[to], x)
			c.a.names[q] = append(c.a.names[q], ref{p: q, seq: c.seq, since: c.rev})
		}
	}
}

// renameThings gives each thing that the author has in a directory the name that follows from its move.
func (c *commit) renameThings(ch meta.Change) {
	for f, x := range c.a.things {
		if x.p.Below(ch.From) {
			c.a.things[f] = called{x.p.Rebase(ch.From, ch.Path), c.seq}
		}
	}
}

// namesIn gives what the author had in a directory that stays at at, though he has moved it to name, the names that follow
// from that: others may move some of it out again.
func (c *commit) namesIn(at, name id.Path, r ref) {
	for _, q := range c.under(at) {
		f := c.now(q).f.is()
		if _, said := c.a.things[f]; !said && c.hadIn(q.Rebase(at, r.origin()), r.origin(), r).f.is() == f {
			c.a.things[f] = called{q.Rebase(at, name), c.seq}
		}
	}
}

// hadBelow is what the author had in a directory that others moved or deleted, but for what they have
// elsewhere.
func (c *commit) hadBelow(ch meta.Change, r ref) map[id.Path]ref {
	below, his := map[id.Path]ref{}, map[id.Path]ref{}
	if r.e.Kind == meta.Dir {
		rev := c.seen
		until := max(c.seen, r.rev)
		if _, end := c.heir(ref{f: r.f, p: r.origin(), rev: r.rev}); end.rev != 0 {
			until = max(until, end.rev-1)
		}
		for q := range c.past {
			if !q.Below(r.origin()) {
				continue
			}
			x := c.lastHad(q, rev, c.rev)
			if x.f == nil || x.was > until {
				continue // what he did there after others had deleted it stays where it is
			}
			if s := c.then(q, x.was); s.unseen || s.copied {
				if name, said := c.a.things[x.f.is()]; said && name.p.Below(ch.Path) { // as he had it, by his name
					his[name.p.Rebase(ch.Path, r.origin())], _ = c.a.name(name.p, c.seq)
					continue
				}
				if _, ok := c.a.name(q, c.seq); s.unseen && ok {
					x = c.ref(q, rev)
				}
			}
			if x.f == nil {
				continue
			}
			if s := c.now(x.f.at); (x.f.at != q || s.came > x.rev) && s.f.is() == x.f && s.e.Kind != meta.Dir && s.e.SameContent(x.e) {
				continue // others have moved it, and that stays
			}
			below[q] = x
		}
	}
	maps.Copy(below, his)
	return below
}

// samePlace: both gave it one name, in the same directory wherever that is.
func (c *commit) samePlace(p, at id.Path) bool {
	if p == at || p.Base() != at.Base() || p.Dir() == "" {
		return p == at
	}
	d := c.redirected(p.Dir())
	s := c.now(d)
	for range 64 {
		if s.live() || s.to == "" {
			break
		}
		d = s.to
		s = c.now(d)
	}
	return s.live() && d == at.Dir()
}

// tookAlong notes what the author of a directory's move has in it that others had moved out before: he
// takes it along on his disk, and history does not know that name.
func (c *commit) tookAlong(ch meta.Change, p id.Path, r ref) {
	rev := c.seen
	if rev == 0 || r.e.Kind != meta.Dir && c.now(p).e.Kind != meta.Dir {
		return
	}
	for _, q := range sorted(c.a.lost) {
		if q.Below(ch.From) {
			x := c.a.lost[q]
			delete(c.a.lost, q)
			c.a.lost[q.Rebase(ch.From, ch.Path)] = x
		}
	}
	for q := range c.past {
		if !q.Below(r.origin()) {
			continue
		}
		x := c.ref(q, rev)
		if x.f == nil || x.f.at == q.Rebase(r.origin(), p) || !c.called(x.f, q) {
			continue
		}
		x.seq = c.seq
		c.a.lost[q.Rebase(r.origin(), ch.Path)] = x
	}
}

// forgets is for a directory, name for its author, that became one with what is at at: history does not say from where that came,
// so neither what he took along in it.
func (c *commit) forgets(name, at id.Path) {
	maps.DeleteFunc(c.a.lost, func(q id.Path, r ref) bool {
		if r.seq != c.seq || !q.Below(name) {
			return false
		}
		for d := q.Dir(); d.Below(name); d = d.Dir() {
			if c.now(d.Rebase(name, at)).came == c.rev {
				return false
			}
		}
		return true
	})
}

// moveUnknown is a move of what history does not know by that name: of what the author took along, the
// others' move stays.
func (c *commit) moveUnknown(ch meta.Change) {
	x, ok := c.a.lost[ch.From]
	if !ok || ch.Base.Own == 0 || x.since == 0 && c.seen == 0 { // or he does not say any more what he had seen
		c.calls(ch.Path, ref{p: ch.Path, unknown: true, mine: true})
		return
	}
	f, end := c.heir(x)
	if s := c.now(x.p); end.rev == 0 && s.live() && s.f.is() == f && s.e.Kind == x.e.Kind {
		c.moveFrom(ch, x, x.p) // nobody has moved it: it is beside what others have
		return
	}
	if s := c.now(f.at); s.f.is() != f || s.e.Kind != x.e.Kind || c.now(x.p).rev != end.rev {
		c.calls(ch.Path, ref{p: ch.Path, unknown: true, mine: true})
		return
	}
	if !c.samePlace(ch.Path, f.at) {
		c.record(meta.Conflict{Kind: meta.ConflictRenameRename, Path: x.p, Base: x.was, Winner: end.rev, Loser: c.rev})
		if !c.now(f.at).e.SameContent(x.e) {
			c.putAs(meta.Change{Op: meta.OpPut, Path: ch.Path, Entry: x.e, Mask: meta.FieldsAll}, c.anew(ch.Path), false)
			return
		}
	}
	x.from, x.p, x.f = x.p, f.at, f
	c.calls(ch.Path, x)
}
