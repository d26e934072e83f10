package plain

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// ending is what a commit did to the two sides of its open records.
type ending struct {
	*folder
	was  id.Revision // the head before
	node id.Node
	// went is where what was at a path has been moved by the commit, "" if nowhere.
	went map[id.Path]id.Path
}

// settle says how x goes on after a commit: users resolve with rm and mv, and records follow renames.
func (e ending) settle(x meta.Conflict) meta.Conflict {
	path, copied := e.at(x.Path, e.head), e.at(x.CopyPath, e.head)
	to, at := e.went[x.Path], e.went[x.CopyPath]
	resolve := func(how string) meta.Conflict {
		x.State, x.Resolution, x.ResolvedBy, x.ResolvedAt = meta.ConflictResolved, how, e.node, e.head
		return x
	}
	switch {
	case path.rev <= e.was && copied.rev <= e.was && x.Loser <= e.was: // a copy that has come and gone at once has no version
		return x
	case to == x.CopyPath && to != "" && at == x.Path:
		return x // they have changed places
	case to == x.CopyPath && to != "":
		return resolve("current") // the copy was written over
	case copied.live():
		if to != "" {
			x.Path = to
		}
		return x
	case at == "": // deleted
		if to != "" {
			path = e.at(to, e.head)
		}
		if path.live() && path.e.SameContent(e.at(x.CopyPath, e.was).e) {
			return resolve("other")
		}
		return resolve("current")
	case at == x.Path:
		return resolve("other")
	case e.carried(x.CopyPath, at) || to != "" && sideBySide(x, to, at):
		x.CopyPath = at
		if to != "" {
			x.Path = to
		}
		return x
	}
	return resolve("both")
}

// carried: a directory above p was moved, and p with it.
func (e ending) carried(p, at id.Path) bool {
	for q := p.Dir(); q != ""; q = q.Dir() {
		if to := e.went[q]; to != "" && p.Rebase(q, to) == at {
			return true
		}
	}
	return false
}

// sideBySide: both went to one place, under their names.
func sideBySide(x meta.Conflict, to, at id.Path) bool {
	from, into := x.Path, to
	for from != "" && into != "" && from.Base() == into.Base() {
		from, into = from.Dir(), into.Dir()
	}
	return from != x.Path && x.CopyPath.Within(from) && at == x.CopyPath.Rebase(from, into)
}
