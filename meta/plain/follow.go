package plain

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// follow is where a change of what the author had as r goes. other: what is there is not that.
func (c *commit) follow(r *ref) (p id.Path, other bool) {
	p = r.p
	s := c.now(p)
	gave := s.live() && c.gaveWay(*r, s)
	if s.live() && !gave {
		return p, false
	}
	if r.f != nil && r.rev != 0 && (gave || !c.knows(s, *r, p)) {
		f, end := c.heir(*r)
		if other = end.rev != 0 && end.to == ""; other {
			r.deleted = end.rev
		}
		if !other || end.took != 0 { // else it was deleted there, or a rollback took it
			p, other = f.at, c.now(f.at).f.is() != f
			if other {
				r.deleted = c.now(f.at).rev
			}
			r.along = !other && f.alone < end.rev
			if at := c.madeAnew(f, r.stood()); at != "" {
				p, other = at, false
			}
			r.copied = r.copied && p == r.p
		}
	}
	for range 64 {
		if c.now(p).live() {
			return p, other
		}
		next, beside := c.placed(p, *r)
		if next == p {
			return p, other
		}
		if p, other, r.copied = next, true, beside; beside {
			r.deleted, r.beside = 0, true
		}
	}
	return p, other
}

// madeAnew is the place that f had after the revision r and that a commit moved it away from and made something new
// at: for history that has f's place.
func (c *commit) madeAnew(f *thing, r id.Revision) id.Path {
	for i, x := range f.was {
		if x.rev <= r || i+1 == len(f.was) {
			continue
		}
		if s := c.at(x.p, f.was[i+1].rev); s.live() && s.rev == f.was[i+1].rev && s.took != s.rev {
			return x.p
		}
	}
	return ""
}

// heir is the thing that was last at r's place before that was left, by a deletion or a move: what a
// commit puts where it deletes or moves something is another state of the same, for history. end is
// what took it away, of revision 0 if it is still there.
func (c *commit) heir(r ref) (f *thing, end state) {
	f = r.f
	if s := c.then(r.p, r.stood()); (r.met || r.merged) && s.live() {
		f = s.f
	}
	for _, s := range c.past[r.p] {
		switch {
		case s.rev <= r.stood():
		case !s.live() || s.took == s.rev || s.back && c.elsewhere(f.is(), r.p, s.rev):
			return f.is(), s
		default:
			f = s.f
		}
	}
	if s := c.now(r.p); !s.live() && s.rev != 0 { // it was not there any more
		return c.then(r.p, s.rev-1).f.is(), s
	}
	return f.is(), state{}
}

// elsewhere reports whether f was at another path than p at a revision.
func (c *commit) elsewhere(f *thing, p id.Path, r id.Revision) bool {
	at := f.placeAt(r)
	return at != "" && at != p && c.at(at, r).f.is() == f
}

// gaveWay: others have moved what was at r's place elsewhere, and s into its place. Neither is a
// version of the other (decision 24), but that a backup's name is none.
func (c *commit) gaveWay(r ref, s state) bool {
	took := s.took
	for _, x := range slices.Backward(c.past[r.p]) { // or something was made there since, where that went on
		if x.rev <= r.stood() || !x.live() {
			break
		}
		took = max(took, x.took)
	}
	if r.rev == 0 || r.f == nil || took <= r.stood() || c.knows(s, r, c.naming) {
		return false
	}
	f, _ := c.heir(r)
	if f.at == r.p {
		return false
	}
	if !isBackup(r.p, cmp.Or(c.madeAnew(f, r.stood()), f.at)) {
		return true
	}
	at := r.p // names went round?
	for range 64 {
		f := c.now(at).f.is()
		if f == nil {
			return false
		}
		was := f.placeAt(r.rev)
		if was == "" || was == at {
			return false
		}
		if was == r.p {
			return true
		}
		at = was
	}
	return false
}

// isBackup: a name with something behind it is that of an old version, of a file or of a
// directory above it.
func isBackup(from, to id.Path) bool {
	for from != to && from.Base() == to.Base() {
		from, to = from.Dir(), to.Dir()
	}
	a, b := from.Base(), to.Base()
	return from != to && from.Dir() == to.Dir() && len(b) >= len(a) && b[:len(a)] == a
}

// placed is one step of finding a place for p, where nothing is: below a directory that others have
// moved it goes there; where a file is in the way, the topmost component goes beside that.
func (c *commit) placed(p id.Path, r ref) (at id.Path, copied bool) {
	for q := p.Dir(); q != ""; q = q.Dir() {
		s := c.now(q)
		switch {
		case s.e.Kind == meta.Dir:
			return p, false
		case s.live() && c.moves != "" && q.Below(c.moves):
			return p, false // it cannot go there, nor beside that
		case s.live():
			return c.dirBeside(q, p, s, r), true
		case s.to == "":
		case c.then(q, s.rev-1).e.Kind != meta.Dir: // a file had taken the directory's place, and took nothing along
			if f, end := c.heir(c.ref(q, c.seen)); f != nil && f.at != q && end.by != c.node && c.then(q, end.rev-1).e.Kind == meta.Dir {
				return p.Rebase(q, f.at), false
			}
		case s.by != c.node:
			return p.Rebase(q, s.to), false
		}
	}
	return p, false
}

// dirBeside makes a directory beside the file s at q, for what is to be at p below it, and returns the
// path there. The highest directory that the author has too goes there, by its name for it.
func (c *commit) dirBeside(q, p id.Path, s state, r ref) id.Path {
	at, name := p, c.naming
	for at != q && at.Base() == name.Base() && name.Dir() != "" {
		at, name = at.Dir(), name.Dir()
	}
	for _, x := range slices.Backward(c.a.names[name]) {
		if x.copied && c.now(x.p).e.Kind == meta.Dir { // an earlier proposal had to make one
			c.turned = append(c.turned, turned{name, x.p})
			return p.Rebase(at, x.p)
		}
	}
	to := c.beside(q, true)
	e, was := meta.Entry{Kind: meta.Dir, Mode: 0o755}, id.Revision(0)
	if b := c.at(q, r.rev); r.rev != 0 && b.e.Kind == meta.Dir {
		e.Mode, was = b.e.Mode, b.rev
	}
	f := new(thing)
	c.set(to, state{f: f, e: e, wrote: c.rev, copied: true})
	c.record(meta.Conflict{Kind: meta.ConflictKinds, Path: q, CopyPath: to, Base: was, Winner: s.rev, Loser: c.rev})
	if at != q {
		f = nil
	}
	c.calls(name, ref{f: f, p: at.Rebase(q, to), rev: c.rev, e: e, was: c.rev, copied: true})
	return p.Rebase(q, to)
}
