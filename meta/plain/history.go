package plain

import (
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// thing is a file or a link, or else a directory, under all its names.
type thing struct {
	steps []step // oldest first
	// of is the thing from which it has parted in the revision parted: a commit has moved that, and history has it stay.
	of     *thing
	parted id.Revision
}

// step is a move of a thing, or its end.
type step struct {
	rev   id.Revision
	to    id.Path // "": it was deleted
	alone bool    // not along with a directory
	into  *thing  // that was there, or came: the two are one since
}

// fate is what became of a thing between two revisions.
type fate struct {
	f       *thing
	at      id.Path     // where it is, or was last
	first   id.Revision // when it was first moved or deleted, 0 if never
	deleted id.Revision
	alone   bool
}

// between follows f, which was at p at the revision r, up to another.
func (f *thing) between(p id.Path, r, until id.Revision) fate {
	x := fate{f: f, at: p}
	for next := f; next != nil; {
		x.f, next = next, nil
		for _, s := range x.f.steps {
			if s.rev <= r || s.rev > until {
				continue
			}
			if x.first == 0 && s.to != x.at {
				x.first = s.rev
			}
			if s.to == "" {
				x.deleted = s.rev
				return x
			}
			if x.at, x.alone = s.to, x.alone || s.alone; s.into != nil {
				next, r = s.into, s.rev
				break
			}
		}
	}
	return x
}

// undo forgets what a revision has done to f, and returns that.
func (f *thing) undo(r id.Revision) (steps []step) {
	i := len(f.steps)
	for i > 0 && f.steps[i-1].rev == r {
		i--
	}
	steps, f.steps = slices.Clone(f.steps[i:]), f.steps[:i]
	return steps
}

// state is what a path is from a revision on.
type state struct {
	rev id.Revision // 0: the path never was
	f   *thing      // nil: nothing is there
	e   meta.Entry
	// wrote is since when the entry is as it is, whatever its names were.
	wrote id.Revision
	// own is who has made it so, and has it so, by this name; zero if nobody has.
	own   id.Node
	from  id.Path     // the commit has moved it from there, and done no more to it
	took  id.Revision // by a move, to a place that another move had left: which brought it
	left  bool        // a move has taken what was here
	back  bool        // a rollback has made it so
	birth int         // tells one entry from another across rollbacks, which make new things
}

func (s state) live() bool  { return s.f != nil }
func (s state) isDir() bool { return s.e.Kind == meta.Dir }

// folder is the history of one folder as the Judge has read it.
type folder struct {
	head    id.Revision
	past    map[id.Path][]state // oldest first
	tree    map[id.Path]bool    // what is live at the head
	open    map[uint64]meta.Conflict
	records uint64 // the newest record's number
	authors map[id.Node]author
	nodes   []id.Node // by revision
	births  int
}

func newFolder() *folder {
	return &folder{past: map[id.Path][]state{}, tree: map[id.Path]bool{}, open: map[uint64]meta.Conflict{}, authors: map[id.Node]author{}}
}

// at is what p was at a revision.
func (f *folder) at(p id.Path, r id.Revision) state {
	for _, s := range slices.Backward(f.past[p]) {
		if s.rev <= r {
			return s
		}
	}
	return state{}
}

// learn takes what a revision made from history, and says where that is not what the commit c, nil for another command, had to make.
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
	var next map[id.Path]state
	if c != nil {
		next, wrong = c.draft, differences(c.draft, made)
	}
	if c == nil || len(wrong) > 0 {
		next = f.guess(made, h)
	}
	for _, p := range sorted(next) {
		s, was := next[p], f.at(p, f.head)
		switch s.left = made[p].To != ""; {
		case s.back:
			s.birth = f.at(p, h.Target).birth
		case s.from != "":
			s.birth = f.at(s.from, f.head).birth
		case was.live() && s.took != s.rev:
			s.birth = was.birth
		default:
			f.births++
			s.birth = f.births
		}
		f.past[p] = append(f.past[p], s)
		if delete(f.tree, p); s.live() {
			f.tree[p] = true
		}
	}
	if h.Revision > f.head {
		f.nodes = append(f.nodes, h.Node)
	}
	f.head = h.Revision
	return wrong, nil
}

// differences tells the paths that have become something else than they had to.
func differences(draft map[id.Path]state, made map[id.Path]meta.Version) (wrong []string) {
	for _, p := range sorted(made) {
		if s, ok := draft[p]; !ok {
			wrong = append(wrong, string(p)+": is "+show(made[p].Entry)+", the rules leave it as it was")
		} else if s.e != made[p].Entry {
			wrong = append(wrong, string(p)+": is "+show(made[p].Entry)+", the rules make it "+show(s.e))
		}
	}
	for _, p := range sorted(draft) {
		if _, ok := made[p]; !ok {
			wrong = append(wrong, string(p)+": is as before, the rules make it "+show(draft[p].e))
		}
	}
	return wrong
}

// guess tells which things the versions of a revision are that the Judge has not worked out: of a rollback, say.
func (f *folder) guess(made map[id.Path]meta.Version, h meta.Commit) map[id.Path]state {
	next := map[id.Path]state{}
	for p, v := range made {
		s := state{rev: h.Revision, e: v.Entry, wrote: h.Revision, back: h.Origin == meta.OriginRollback}
		if ownWork(h.Origin) {
			s.own = h.Node
		}
		was, came := f.at(p, f.head), f.at(v.From, f.head)
		switch {
		case v.Entry.Kind == meta.Absent:
		case came.live() && came.e == v.Entry && made[v.From].To == p:
			s.f, s.from, s.wrote = came.f, v.From, came.wrote
		case was.live() && was.isDir() == s.isDir():
			s.f = was.f
		default:
			s.f = new(thing)
		}
		next[p] = s
	}
	for p, v := range made {
		if was := f.at(p, f.head); was.live() && was.f != next[p].f {
			was.f.undo(h.Revision)
			s := step{rev: h.Revision, to: v.To, alone: made[p.Dir()].To == ""}
			if there := next[v.To]; v.To != "" && there.f != was.f {
				if s.into = there.f; !there.live() {
					s.into = f.at(v.To, f.head).f
				}
			}
			was.f.steps = append(was.f.steps, s)
		}
	}
	return next
}

// ownWork reports whether commits of an origin are what a user did to his disk.
func ownWork(o meta.Origin) bool {
	return o == meta.OriginEdit || o == meta.OriginImport || o == meta.OriginForget
}

func show(e meta.Entry) string {
	switch e.Kind {
	case meta.File:
		return "file " + e.Content.Short()
	case meta.Symlink:
		return "-> " + e.Target
	}
	return e.Kind.String()
}

func sorted[T any](m map[id.Path]T) []id.Path { return slices.Sorted(maps.Keys(m)) }
