package plain

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// thing is a file, a link or a directory under all its names.
type thing struct {
	at id.Path // where it is, or was last
	// alone is the last revision that moved it by itself, not along with a directory.
	alone id.Revision
	was   []place
	into  *thing // it was moved to where the same was already: the two are one since
}

type place struct {
	rev id.Revision
	p   id.Path
}

// placeAt is where f was at a revision, "" if it was not yet.
func (f *thing) placeAt(r id.Revision) (p id.Path) {
	for _, x := range f.was {
		if x.rev <= r {
			p = x.p
		}
	}
	return p
}

// is returns what f is now.
func (f *thing) is() *thing {
	for f != nil && f.into != nil {
		f = f.into
	}
	return f
}

// state is what a path is from a revision on.
type state struct {
	rev id.Revision // 0: the path never was
	by  id.Node     // who made it so; zero for what a rollback brought
	f   *thing      // nil: nothing is there
	e   meta.Entry
	// wrote is since when the entry is as it is, whatever its names were, and writer whose
	// user wanted it so.
	wrote  id.Revision
	writer id.Node
	unseen bool        // by's user had not seen what is in it
	came   id.Revision // which moved it here; 0: it was made here
	mover  id.Node     // who did
	named  bool        // he moved it itself, not along with a directory
	took   id.Revision // by a move, to a place that another move had left: which brought it
	copied bool        // to a place that its author did not choose
	back   bool        // a rollback has made it so
	to     id.Path     // where a move took what was here
}

func (s state) live() bool { return s.f != nil }

// folder is the history of one folder as the Judge has read it.
type folder struct {
	head    id.Revision
	past    map[id.Path][]state // oldest first
	tree    map[id.Path]bool    // what is live at the head
	open    map[uint64]meta.Conflict
	records uint64 // the newest record's number
	authors map[id.Node]*author
	nodes   []id.Node // by revision
}

// author is what the Judge knows of one node's proposals.
type author struct {
	names  map[id.Path][]ref           // what it has where, by its own proposals
	things map[*thing]called           // the names that it gave them last
	lost   map[id.Path]ref             // what it took along with directories, and others had moved before
	after  map[id.Sequence]id.Revision // the head after each
	joined map[*thing]bool             // directories that its moves have made one with others
	dirs   []directory
	won    []winner
	told   id.Sequence // up to here its disk has what became of them
}

// forget drops what outcomes up to s said, for the author has heard of them.
func (a *author) forget(s id.Sequence) {
	for p, all := range a.names {
		if all = slices.DeleteFunc(all, func(r ref) bool { return r.seq <= s }); len(all) == 0 {
			delete(a.names, p)
		} else {
			a.names[p] = all
		}
	}
	maps.DeleteFunc(a.lost, func(_ id.Path, r ref) bool { return r.seq <= s })
}

// brought drops the names that the author's proposals up to s gave, after the one by which he has said that he has heard of them.
func (a *author) brought(s id.Sequence) {
	maps.DeleteFunc(a.things, func(_ *thing, x called) bool { return x.seq <= s })
}

// sees is for a proposal s of a disk that holds all of the revision seen: what became of the author's proposals up to
// then is what it has. Their outcomes still say what own(sequence) is.
func (a *author) sees(s id.Sequence, seen id.Revision) {
	for s--; s > a.told; s-- {
		if r, ok := a.after[s]; ok && r <= seen {
			a.told = s
			maps.DeleteFunc(a.things, func(_ *thing, x called) bool { return x.seq <= s })
			maps.DeleteFunc(a.lost, func(_ id.Path, r ref) bool { return r.seq <= s })
		}
	}
}

// heard notes the head after the proposal s, which was to make the revision rev.
func (a *author) heard(f *folder, s id.Sequence, rev id.Revision, made bool) {
	a.after[s] = f.head
	for _, name := range sorted(a.names) {
		all := a.names[name]
		for i, r := range all {
			if now := f.at(r.p, f.head); r.rev == rev && r.f != nil && now.live() {
				if _, said := a.things[now.f]; r.seq == s && !r.theirs && (now.f != r.f.is() || said && name == r.p) {
					a.things[now.f] = called{name, s}
				}
				all[i].f = now.f // where equal things have changed places, nothing has
				if r.was == rev {
					all[i].was = now.rev
				}
			}
			if now := f.at(r.p, f.head); r.seq == s && !r.theirs && r.p != name && r.f != nil && now.live() && now.rev == rev {
				if _, said := a.things[now.f]; !said { // made again there, for what is in it
					a.things[now.f] = called{name, s}
				}
			}
			if !made {
				all[i].rev, all[i].since = min(r.rev, f.head), min(r.since, f.head)
			}
		}
	}
}

type called struct {
	p   id.Path
	seq id.Sequence
}

func newFolder() *folder {
	return &folder{past: map[id.Path][]state{}, tree: map[id.Path]bool{}, open: map[uint64]meta.Conflict{}, authors: map[id.Node]*author{}}
}

// at is what p was at a revision.
func (f *folder) at(p id.Path, r id.Revision) state {
	all := f.past[p]
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].rev <= r {
			return all[i]
		}
	}
	return state{}
}

// below are the live paths below p at the head, in order.
func (f *folder) below(p id.Path) (out []id.Path) {
	for q := range f.tree {
		if q.Below(p) {
			out = append(out, q)
		}
	}
	slices.Sort(out)
	return out
}

func (f *folder) author(n id.Node) *author {
	a := f.authors[n]
	if a == nil {
		a = &author{names: map[id.Path][]ref{}, things: map[*thing]called{}, lost: map[id.Path]ref{}, joined: map[*thing]bool{},
			after: map[id.Sequence]id.Revision{}}
		f.authors[n] = a
	}
	return a
}

// learn takes what a revision made from history. What the Judge has worked out of it (which thing
// is where) counts where it is the same.
func (f *folder) learn(after *meta.View, in id.Folder, c *commit) (wrong []string, err error) {
	h, err := after.Head(in)
	if err != nil {
		return nil, err
	}
	made := map[id.Path]meta.Version{}
	if h.Revision > f.head {
		if err := after.Changes(in, h.Revision, func(v meta.Version) error { made[v.Path] = v; return nil }); err != nil {
			return nil, err
		}
	}
	by := h.Node
	if h.Origin != meta.OriginEdit && h.Origin != meta.OriginImport && h.Origin != meta.OriginForget {
		by = id.Node{}
	}
	draft := map[id.Path]state{}
	if c != nil {
		draft = c.draft
	}
	next := map[id.Path]state{}
	stays := map[*thing]id.Path{} // what a commit put where its equal was has not moved
	for _, p := range slices.Sorted(maps.Keys(made)) {
		v := made[p]
		s, ok := draft[p]
		if !ok || s.e != v.Entry {
			if c != nil {
				wrong = append(wrong, string(p)+": is "+show(v.Entry)+", the rules make it "+show(s.e)+map[bool]string{false: " (untouched)"}[ok])
			}
			s = f.guess(v, made, h, by)
		}
		s.rev, s.to = h.Revision, v.To // not what it was within the commit
		next[p] = s
	}
	for _, p := range slices.Sorted(maps.Keys(draft)) {
		was := f.at(p, f.head)
		if _, ok := made[p]; ok {
			continue
		}
		if s := draft[p]; s.e != was.e {
			wrong = append(wrong, string(p)+": is as before, the rules make it "+show(s.e))
		}
		if was.live() {
			was.f.at, was.f.into = p, nil
			stays[was.f] = p
		}
	}
	for _, p := range sorted(draft) {
		if is, f := f.at(p, f.head).f, draft[p].f.is(); is != nil && f != nil && stays[is] == p && stays[f] == "" {
			f.into = is // it came to where its equal was: for history that has stayed
		}
	}
	for p, s := range next {
		if at := stays[s.f]; s.live() && at != "" && at != p {
			s.f = new(thing) // and this is its equal
		}
		f.past[p] = append(f.past[p], s)
		delete(f.tree, p)
		if s.live() {
			if _, ok := made[s.f.placeAt(f.head).Dir()]; s.came == h.Revision && !ok {
				s.f.alone = h.Revision // directories that are equal have not changed places, what is in them has
			}
			if s.back && s.f.at != p && s.f.at != "" {
				s.f.alone = h.Revision
			}
			s.f.at, f.tree[p] = p, true
			if s.f.placeAt(h.Revision) != p {
				s.f.was = append(s.f.was, place{h.Revision, p})
			}
		}
	}
	if h.Revision > f.head {
		f.nodes = append(f.nodes, h.Node)
	}
	f.head = h.Revision
	return wrong, nil
}

// guess tells which thing a version is where the Judge has not worked it out: of a rollback, say.
func (f *folder) guess(v meta.Version, made map[id.Path]meta.Version, h meta.Commit, by id.Node) state {
	was := f.at(v.Path, f.head)
	s := state{by: by, e: v.Entry, to: v.To, wrote: h.Revision, writer: by, back: h.Origin == meta.OriginRollback}
	if v.Entry.Kind == meta.Absent {
		return s
	}
	came := f.at(v.From, f.head)
	gone, ok := made[v.From]
	switch {
	case h.Origin == meta.OriginRollback && f.at(v.Path, h.Target).live():
		if s.f = f.at(v.Path, h.Target).f.is(); s.f.at != v.Path && f.at(s.f.at, f.head).f == s.f {
			if _, ok := made[s.f.at]; !ok {
				s.f = new(thing) // the one that was there goes on elsewhere
			}
		}
	case v.From != "" && came.live() && ok && (gone.To == v.Path || gone.Entry.Kind != meta.Absent && came.e.SameContent(v.Entry)):
		s.f, s.came, s.mover, s.wrote, s.writer = came.f, h.Revision, by, came.wrote, came.writer
	case was.live():
		s.f = was.f
	default:
		s.f = new(thing)
	}
	return s
}

func show(e meta.Entry) string {
	switch {
	case e.Kind == meta.File:
		return "file " + e.Content.Short()
	case e.Kind == meta.Symlink:
		return "-> " + e.Target
	}
	return e.Kind.String()
}

func sorted[T any](m map[id.Path]T) []id.Path { return slices.Sorted(maps.Keys(m)) }
