package plain

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// remove is a deletion, of a directory with all that its author had seen in it.
func (c *commit) remove(ch meta.Change) {
	c.naming = ch.Path
	r := c.had(ch.Path, ch.Base)
	r.found = false
	p := r.p
	s := c.now(p)
	if !s.live() && s.to != "" || s.live() && c.gaveWay(r, s) { // others moved it
		if r.f == nil || r.rev == 0 || c.knows(s, r, ch.Path) {
			c.calls(ch.Path, ref{p: p, rev: c.rev})
			return
		}
		f, end := c.heir(r)
		r.f = f
		at := r.f.at
		if q := c.madeAnew(f, r.stood()); q != "" {
			r.from, r.p, r.theirs = r.origin(), q, true
			c.calls(ch.Path, r)
			return
		}
		if c.now(at).f.is() != r.f {
			if at == p {
				r = ref{p: p, rev: c.rev} // both deleted it
			}
			r.from, r.p, r.theirs, r.merged = r.origin(), at, true, true
			c.calls(ch.Path, r)
			return
		}
		if r.f.alone >= end.rev || c.origin == meta.OriginForget { // a move is an edit of its place, and the edit wins
			r.from, r.p, r.theirs = r.origin(), at, true
			c.calls(ch.Path, r)
			return
		}
		p, s, r.along = at, c.now(at), true // with its directory: the deletion goes there too
	}
	if !s.live() {
		c.calls(ch.Path, ref{p: p, rev: c.rev, copied: r.copied})
		return
	}
	kept := c.clearBut(p, r, ch.Path)
	for _, k := range kept {
		by := k.p.Rebase(p, ch.Path)
		if c.notMeant(k.p, p, r) { // what he makes there next is new
			c.calls(by, ref{p: by, spared: true})
			continue
		}
		had := c.hadIn(k.p, p, r)
		if had.rev != 0 && had.e.Kind != meta.Absent && !c.hasWon(k, k.p != p) { // an edit against a deletion wins
			c.a.won = append(c.a.won, winner{k.p, k.s.rev, c.seq})
			c.record(meta.Conflict{Kind: meta.ConflictEditDelete, Path: k.p, Base: had.was, Winner: k.s.rev, Loser: c.rev})
		}
		had.p, had.theirs, had.met = k.p, true, true
		c.calls(by, had)
	}
	if len(kept) == 0 {
		c.calls(ch.Path, ref{p: p, rev: c.rev, copied: r.copied})
	} else if s.e.Kind == meta.Dir {
		c.calls(ch.Path, ref{f: r.f, p: p, rev: r.rev, e: r.e, was: r.was, theirs: true, met: true, copied: r.copied})
	}
}

// away reports whether the author has s elsewhere than at p, by what its proposals say.
func (c *commit) away(s state, p id.Path) bool {
	x, said := c.a.things[s.f.is()]
	if said && slices.ContainsFunc(c.a.names[p], func(n ref) bool { return n.left() && n.seq > max(x.seq, c.a.told) }) {
		return true // he has moved away what he called so
	}
	if said && x.p == p || s.copied && s.by == c.node {
		return false
	}
above:
	for q := p; q != ""; q = q.Dir() { // he has moved away what he had there, though that stayed
		for _, x := range slices.Backward(c.a.names[q]) {
			switch {
			case x.seq <= c.a.told:
			case q == p && x.f != nil && x.f.is() == s.f.is():
				return false
			case x.left() && s.rev <= x.since:
				return true
			case q != p && x.f != nil && x.from != "" && !x.met: // he has given that name to the directory that it is in
				break above
			case q != p && x.f != nil && !x.theirs && s.came == x.since && c.now(x.p).came == s.came: // or brought it along with that
				break above
			}
		}
	}
	if !said {
		return false
	}
	if s.by == c.node && !s.unseen && s.rev > c.seen {
		return true
	}
	for q := p; q != ""; q = q.Dir() { // or it has moved that away, though it stayed
		if n, ok := c.a.name(q, c.seq); ok && n.left() {
			return true
		}
		if n, ok := c.a.name(q, x.seq); ok && n.left() && n.seq == x.seq {
			return true
		}
	}
	return false
}

// outside reports whether the author's last word of s, which is at what he calls p, is by a name outside of what he deletes.
func (c *commit) outside(s state, p id.Path) bool {
	if by := c.nameOf(s.f.at); s.by == c.node && s.rev > c.seen && !by.Within(c.naming) {
		return true // he has brought it there by another name
	}
	if x, ok := c.a.things[s.f.is()]; ok && !x.p.Within(c.naming) && (x.seq == c.seq || s.rev <= c.a.after[x.seq]) {
		return true // or given it one since
	}
	return false
}

// notMeant reports whether the author, who deletes r, which is at p, has what is at q by a name that he does not delete.
func (c *commit) notMeant(q, p id.Path, r ref) bool {
	s, name := c.now(q), q.Rebase(p, c.naming)
	if s.e.Kind == meta.Dir {
		return c.hasElsewhere(q, p, r)
	}
	return c.hasByItsName(s, q, r) || q != p && (c.outside(s, name) || c.away(s, name))
}

// hasByItsName reports whether a deletion of r, which has followed others' move of a directory, finds at q what its author
// has put there himself, by that name.
func (c *commit) hasByItsName(s state, q id.Path, r ref) bool {
	x, ok := c.a.name(q, c.seq)
	return r.along && !q.Within(c.naming) && ok && x.found && x.f == s.f.is()
}

// winner is a version that is on record for it stayed against a deletion.
type winner struct {
	p   id.Path
	rev id.Revision
	seq id.Sequence // of the deletion
}

// hasWon reports whether k is on record already, by this proposal or, if it is below what is deleted, by one that the author may not have heard of.
func (c *commit) hasWon(k keeper, below bool) bool {
	return slices.ContainsFunc(c.a.won, func(w winner) bool { return w.p == k.p && (below && w.rev == k.s.rev || w.seq == c.seq) })
}

type keeper struct {
	p id.Path
	s state
}

// hadIn is what the author had at q, within p, of which it had r: for what is below a directory the
// commit says what was seen. Without that its own work alone counts.
func (c *commit) hadIn(q, p id.Path, r ref) ref {
	rev := c.seen
	switch {
	case q == p:
		return r
	case rev == 0:
		return ref{p: q, mine: true}
	}
	x, s := c.ref(q, rev), c.now(q)
	var was ref
	for at := s; at.came > rev && at.mover == c.node; { // it has moved it there itself
		from := at.f.is().placeAt(at.came - 1)
		was = c.ref(from, rev)
		at = c.at(from, at.came-1)
	}
	if was.f != nil && (was.f == s.f.is() || s.writer != c.node || s.wrote <= rev) { // else he has made it since, where another thing was
		x = was
	}
	if x.f == nil && r.origin() != p {
		x = c.ref(q.Rebase(p, r.origin()), rev)
	}
	return x
}

// knowsIn is knows for what is within p.
func (c *commit) knowsIn(q, p id.Path, r ref, name id.Path) bool {
	s, by, from := c.now(q), q.Rebase(p, name), r.origin()
	x := c.hadIn(q, p, r)
	if q == p {
		return c.knows(s, x, by)
	}
	if c.madeThere(s, q, by) {
		return true
	}
	along := r.along || c.moves != "" // he may have had it by the directory's older name
	if from != p && name != p && !along && !q.Below(from) {
		return false // it was in no directory of that name, for the author
	}
	for _, came := range append(slices.Clone(c.past[q]), s) {
		if came.rev > x.rev && came.by == c.node && came.unseen && came.came == came.rev && came.f.is() == s.f.is() {
			return false // it came along with what the author gave that name, which was of something else before
		}
	}
	if x.rev != 0 {
		if x = c.ref(q, x.rev); x.f == nil && along {
			x = c.ref(q.Rebase(p, from), x.rev)
		}
	}
	if at := s.f.is().placeAt(s.wrote); s.by != c.node && s.wrote > x.rev && at != q && at != q.Rebase(p, from) {
		return false // what he wrote went elsewhere, and others have moved it here
	}
	if c.knows(s, x, by) {
		return true
	}
	if !c.called(s.f, by) {
		return false
	}
	past := c.past[q]
	if along {
		past = append(slices.Clone(past), c.past[q.Rebase(p, from)]...)
	}
	for _, x := range past { // or it has put it there itself, whoever took it along since; of older work Seen tells
		if x.rev > c.seen && x.by == c.node && !x.unseen && !x.copied && x.f.is() == s.f.is() && s.wrote <= x.rev {
			return true
		}
	}
	return false
}

// madeThere reports whether s, which is at q, is the author's own work that it calls name, also where that had to go
// beside what others have.
func (c *commit) madeThere(s state, q, name id.Path) bool {
	return s.by == c.node && !s.unseen && c.nameOf(q) == name
}

// clearBut removes what is within p, but for what the author had not seen and the directories
// above that, and returns what it keeps.
func (c *commit) clearBut(p id.Path, r ref, name id.Path) (kept []keeper) {
	up := map[id.Path]bool{}
	all := append([]id.Path{p}, c.under(p)...)
	for _, q := range all {
		s, had := c.now(q), c.hadIn(q, p, r)
		his := s.e.Kind == meta.Dir && (had.e.Kind == meta.Dir || (q != p || r.own && r.rev != 0) && (c.madeAgain(s.f, q.Rebase(p, name)) || s.by == c.node && !s.unseen))
		back := q != p && s.came == s.rev && s.came > c.seen && s.mover != c.node && c.then(p, s.came).rev != s.came // his disk may have it elsewhere
		if !c.notMeant(q, p, r) && (his || c.knowsIn(q, p, r, name) && !back) {
			continue
		}
		kept = append(kept, keeper{q, s})
		for d := q; d != "" && d.Within(p); d = d.Dir() {
			up[d] = true
		}
	}
	for _, q := range all {
		if !up[q] {
			c.set(q, state{})
		}
	}
	return kept
}
