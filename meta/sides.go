package meta

import (
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Sides holds the versions involved in a conflict. A missing base or a deleted side has an
// Absent Entry. A hidden loser is returned with its Entry filled in.
type Sides struct {
	// Base is the common ancestor.
	Base Version
	// Current is the version at the conflict's path: at the head if the conflict is open, and
	// just before the resolution otherwise.
	Current Version
	// Other is the losing version, including later edits to the conflict copy.
	Other Version
}

// Sides returns the versions involved in conflict x.
func (v *View) Sides(x Conflict) (s Sides, err error) {
	head, err := v.head(x.Folder)
	if err != nil {
		return s, err
	}
	if x.Base != 0 {
		if s.Base, err = v.ancestorAt(x.Folder, x.Path, x.Base); err != nil {
			return s, err
		}
	}
	if x.State == ConflictAutomatic {
		return v.automaticSides(x, s)
	}
	until, changed := head, false
	if x.State == ConflictResolved {
		until, changed = min(head, x.ResolvedAt), x.Resolution != KeepWinner.String() && x.Resolution != KeepBoth.String()
	}
	if s.Current, err = v.newestOf(x.Folder, x.Path, until, func(y Version) bool {
		return !changed || y.Revision < x.ResolvedAt || y.Revision <= x.Loser
	}); err != nil {
		return s, err
	}
	s.Other, err = v.newestOf(x.Folder, x.CopyPath, until, func(y Version) bool {
		return x.Hidden && y.Lost.Kind != Absent || !x.Hidden && y.storedEntry().Kind != Absent
	})
	if s.Other.Lost.Kind != Absent {
		s.Other.Entry = s.Other.Lost
	}
	return s, err
}

// OriginalSides returns the winning and losing versions as they were when the conflict
// occurred.
func (v *View) Opened(x Conflict) (winner, loser Version, err error) {
	if winner, err = v.ancestorAt(x.Folder, x.Path, x.Winner); err != nil {
		return winner, loser, err
	}
	if !x.Hidden {
		loser, err = v.ancestorAt(x.Folder, x.CopyPath, x.Loser)
		return winner, loser, err
	}
	loser, err = v.newestOf(x.Folder, x.CopyPath, x.Loser, func(y Version) bool { return y.Lost.Kind != Absent })
	loser.Entry = loser.Lost
	return winner, loser, err
}

// automaticSides completes s for an automatically resolved conflict.
func (v *View) automaticSides(x Conflict, s Sides) (Sides, error) {
	var err error
	if x.Winner != 0 {
		if s.Current, err = v.ancestorAt(x.Folder, x.Path, x.Winner); err != nil {
			return s, err
		}
		if to := s.Current.To; to != "" { // the first of two renames
			y, _, err := v.d.at(x.Folder, to, x.Winner)
			if err != nil {
				return s, err
			}
			s.Current = y.Version
		}
	}
	if x.Kind == ConflictEditDelete { // the delete may have been dropped without creating a version
		s.Other = Version{Path: x.Path, Revision: x.Loser}
		return s, nil
	}
	if x.Loser != 0 {
		s.Other, err = v.ancestorAt(x.Folder, x.Path, x.Loser)
	}
	return s, err
}

// newestOf returns the newest version of p at or before until that satisfies want.
func (v *View) newestOf(f id.Folder, p id.Path, until id.Revision, want func(Version) bool) (out Version, err error) {
	return v.d.newestOf(f, p, until, want)
}

func (d reader) newestOf(f id.Folder, p id.Path, until id.Revision, want func(Version) bool) (out Version, err error) {
	out.Path = p
	err = d.versions(f, p, until, 0, func(y version) (bool, error) {
		if !want(y.Version) {
			return true, nil
		}
		out = y.Version
		return false, nil
	})
	return out, err
}

// ancestorAt returns the version at r of the entry that is now at p. It follows moves made
// since r, and earlier moves that a rollback has since undone.
func (v *View) ancestorAt(f id.Folder, p id.Path, r id.Revision) (Version, error) {
	head, err := v.head(f)
	if err != nil {
		return Version{}, err
	}
	pruned, err := v.pruned(f)
	if err != nil {
		return Version{}, err
	}
	return v.d.ancestorAt(f, p, r, head, pruned, func(id.Revision) {})
}

// ancestorAt implements View.ancestorAt. It calls visit with the revision of each version that
// the result depends on.
func (d reader) ancestorAt(f id.Folder, p id.Path, r, head id.Revision, pruned prunedSet, visit func(id.Revision)) (Version, error) {
	from := p
	for range maxHops {
		x, _, err := d.atChecked(f, p, r, pruned)
		if visit(x.Revision); err != nil || x.live() {
			return x.Version, err
		}
		move, err := d.newestOf(f, p, head, func(y Version) bool { return y.Entry.Kind != Absent && y.From != "" })
		if err != nil {
			return Version{}, err
		}
		if move.From == "" || move.Revision <= r {
			break
		}
		visit(move.Revision)
		p, head = move.From, move.Revision-1
	}
	x, _, err := d.atChecked(f, from, r, pruned)
	for i := 0; err == nil && !x.live() && x.To != "" && i < maxHops; i++ {
		visit(x.Revision)
		x, _, err = d.atChecked(f, x.To, r, pruned)
	}
	visit(x.Revision)
	return x.Version, err
}
