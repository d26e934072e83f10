package meta

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Diff is like Compare but reports a move as one difference, with the old path in the first
// version and the new path in the second. Moves out of root are included. Only recorded moves
// count; similar content is never treated as a move.
//
// If a new entry was created at the old path, the two paths are reported separately, so that
// every differing path is accounted for.
func (v *View) Diff(f id.Folder, root id.Path, oldRev, newRev id.Revision, fn func(before, after Version) error) (err error) {
	t, err := v.tracer(f, oldRev, newRev)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	return v.Compare(f, root, t.oldRev, t.newRev, func(before, after Version) error {
		if after.Entry.Kind == Absent {
			to, err := t.forward(before.Path)
			if err != nil {
				return err
			}
			moved, err := t.moved(before.Path, to)
			switch {
			case err != nil:
				return err
			case moved && to.Within(root):
				return nil // reported at the destination
			case moved:
				x, _, err := t.at(to, t.newRev)
				if err != nil {
					return err
				}
				return fn(before, x.Version)
			}
			return fn(before, after)
		}
		from, err := t.origin(after.Path)
		if err != nil {
			return err
		}
		moved, err := t.moved(from, after.Path)
		if err != nil {
			return err
		}
		if moved {
			x, _, err := t.at(from, t.oldRev)
			if err != nil {
				return err
			}
			before = x.Version
		}
		return fn(before, after)
	})
}

// PathAt returns the path at oldRev of the entry that is at p at newRev, or "" if it did not
// exist yet.
func (v *View) PathAt(f id.Folder, p id.Path, oldRev, newRev id.Revision) (before id.Path, err error) {
	t, err := v.tracer(f, oldRev, newRev)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	return t.origin(p)
}

// MovesInto calls fn for each version of p, from revision newest down to oldest, that came from
// another path. If the move itself was pruned, PrunedMove returns its source. Other versions
// are skipped without being decoded.
func (v *View) MovesInto(f id.Folder, p id.Path, newest, oldest id.Revision, fn func(Version) error) error {
	head, err := v.head(f)
	newest, oldest = min(newest, head), max(oldest, 1)
	if err != nil || newest < oldest {
		return err
	}
	return v.d.each(versionKey(f, p, newest), versionKey(f, p, oldest-1), func(k, b []byte) error {
		if !hasMoveSource(b) {
			return nil
		}
		_, r, ok := parseVersionKey(k)
		if !ok {
			return fmt.Errorf("%w: version key %x", ErrCorrupt, k)
		}
		x, err := decodeVersion(p, r, b)
		if err != nil {
			return err
		}
		return fn(x.Version)
	})
}

// tracer follows entries along their moves between two revisions.
type tracer struct {
	*cursor
	oldRev, newRev id.Revision
	// claimed holds the sources of reported moves that no tombstone confirms. This happens when
	// one commit moves two entries away from the same path in turn.
	claimed map[id.Path]bool
}

func (v *View) tracer(f id.Folder, oldRev, newRev id.Revision) (tracer, error) {
	head, err := v.head(f)
	if err != nil {
		return tracer{}, err
	}
	c, err := v.d.cursor(f)
	return tracer{cursor: c, oldRev: min(oldRev, newRev, head), newRev: min(newRev, head), claimed: map[id.Path]bool{}}, err
}

// maxTrace is the maximum number of moves followed for one entry.
const maxTrace = 64

// moved reports whether Diff should report a move between the two paths.
func (t tracer) moved(from, to id.Path) (bool, error) {
	if from == "" || to == "" || from == to {
		return false, nil
	}
	if o, err := t.origin(to); err != nil || o != from {
		return false, err
	}
	before, _, err := t.at(to, t.oldRev)
	if err != nil {
		return false, err
	}
	after, _, err := t.at(to, t.newRev)
	if err != nil || before.Entry == after.Entry {
		return false, err // the destination is unchanged, so only the source differs
	}
	source, _, err := t.at(from, t.newRev)
	if err != nil {
		return false, err
	}
	if source.live() {
		old, _, err := t.at(from, t.oldRev)
		if err != nil || old.Entry == source.Entry {
			return false, err // the source is unchanged, so only the destination differs
		}
		if o, err := t.origin(from); err != nil || o == "" || o == from {
			return false, err
		}
	}
	switch dest, err := t.forward(from); {
	case err != nil || dest == to:
		return err == nil, err
	case dest != "" || t.claimed[from]:
		return false, nil
	}
	t.claimed[from] = true
	return true, nil
}

// origin returns the path at oldRev of the entry at p at newRev, or "" if it did not exist yet.
func (t tracer) origin(p id.Path) (id.Path, error) {
	newest := t.newRev
	for range maxTrace {
		var move version
		created := false
		err := t.versions(p, newest, t.oldRev+1, func(x version) (bool, error) {
			if x.gapMoveFrom != "" { // the move was pruned
				x.From, x.Revision = x.gapMoveFrom, x.gapMoveRev
			}
			created = !x.live() || x.left != "" && x.From == ""
			if !created && x.From != "" {
				move = x
			}
			created = created || x.discontinuous && x.From == "" // older versions may be a different file
			return !created && x.From == "", nil
		})
		if err != nil || created {
			return "", err
		}
		if move.From == "" {
			x, _, err := t.at(p, t.oldRev)
			if err != nil || !x.live() {
				return "", err
			}
			return p, nil
		}
		source, _, err := t.at(move.From, move.Revision)
		if err != nil || source.live() && source.Revision < move.Revision {
			return "", err // a conflict copy, so the original did not move
		}
		p, newest = move.From, move.Revision-1
	}
	return "", nil
}

// forward returns the path at newRev of the entry at p at oldRev, or "" if it was deleted.
func (t tracer) forward(p id.Path) (id.Path, error) {
	since := t.oldRev
	for range maxTrace {
		var end version
		err := t.versions(p, t.newRev, since+1, func(x version) (bool, error) {
			if !x.live() || x.From != "" || x.left != "" {
				end = x
			}
			if x.discontinuous && (x.gapMoveFrom == "" || x.gapMoveRev > since) { // unless the pruned move is the one being followed
				end = version{Version: Version{Path: p, Revision: x.Revision}}
			}
			return true, nil
		})
		switch {
		case err != nil:
			return "", err
		case end.Path == "":
			return p, nil
		case end.movedTo() == "":
			return "", nil
		}
		p, since = end.movedTo(), end.Revision
	}
	return "", nil
}

func errNoVersion(p id.Path, r id.Revision) error {
	return fmt.Errorf("%w: no version of %q at revision %s", ErrCorrupt, string(p), r)
}
