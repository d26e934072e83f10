// Package rules decides what a commit does to a folder's tree. It is pure and deterministic: [Apply]
// reads a [Tree] and returns the versions to add to it.
//
// Each change is first merged with the head of its entry, part by part (merge.go). The first
// matching row applies:
//
//	The head has the old value.                  The change applies.
//	The head has, or since had, the new value.   Nothing happens.
//	The content differs from both.               The change becomes a conflict copy.
//	The location or an attribute does.           The head stays.
//	One side deleted, and the other changed.     The entry survives with its last edit, where that side saw it.
//	The entry or a new entry's parent is unknown.  Nothing happens; the author creates it again.
//
// The tree is then repaired (repair.go). Moves that form a cycle are skipped, deleted directories
// that have children are restored, and each name goes to one entry. A new directory or identical
// file is redirected to the one that has its name. Any other latecomer gets a conflict name.
//
// Last, the times of live directories are set. The latest commit wins.
//
// # Invariants
//
//   - The parent of a live entry is a live directory, in which its name is unique.
//   - Parents never form a cycle, even through deleted entries.
//   - Content leaves the tree only through a change that has it as its old value, or if it is a
//     conflict copy that is kept only in history.
//
// The work depends on the number of changes and their depth, not on the size of a moved directory.
package rules

import (
	"errors"
	"fmt"
	"iter"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Tree is a folder before a commit. It must not change during a call. An implementation that fails
// to read must return zero values and remember the error, and its owner must discard the result.
type Tree interface {
	// Head returns an entry's newest version, or the zero Version if it is unknown.
	Head(entry.ID) entry.Version
	// Child returns the live entry at a location.
	Child(entry.Location) (entry.ID, bool)
	// Children yields the live entries of a directory in byte order of their names.
	Children(entry.ID) iter.Seq[entry.ID]
	// Versions yields an entry's retained versions, newest first.
	Versions(entry.ID) iter.Seq[entry.Version]
	// CanUndelete reports whether an entry is Deleted, and its last content is neither pruned nor purged.
	CanUndelete(entry.ID) bool
	// Alias returns the alias that an earlier Result had for a version.
	Alias(entry.VersionID) (Alias, bool)
}

// Commit is a set of changes from one node. It has at most one change per entry, in any order.
type Commit struct {
	Changes []entry.Change
	// Author, a node name, and Revision appear in conflict names.
	Author   string
	Revision id.Revision
	// Forget makes deleted entries Forgotten.
	Forget bool
	// HideCopies makes the losing file or symlink of a conflict Hidden, unless it was moved there.
	HideCopies bool
	// KeepLastEdit makes a deleted file come back with its last content, rather than with what the author
	// had, if the change that brings it back is not an edit.
	KeepLastEdit bool
	// MaxSteps, unless it is 0, makes Apply fail after following that many links to parents. A crafted
	// commit can need the square of its number of changes.
	MaxSteps int
}

// Result is what a commit adds to a Tree.
type Result struct {
	// Versions has the new head of each entry that changed.
	Versions  []entry.Version
	Aliases   []Alias
	Conflicts []Conflict
}

// Alias records that a version ended up in another entry, or under a conflict name. Changes based
// on that version follow it, so a series of offline edits makes one conflict copy.
type Alias struct {
	Version entry.VersionID
	ID      entry.ID
	// Proposed is where the author has the version, and Actual is where the rules put it.
	Proposed, Actual entry.Location
}

// ConflictKind says what collided. The values are part of the stored format.
type ConflictKind uint8

// Kinds of conflict. The first two have a copy and need the user. The rest are only recorded.
const (
	ContentConflict   ConflictKind = 1
	NameConflict      ConflictKind = 2
	DeleteConflict    ConflictKind = 3 // the entry survived a deletion
	MoveConflict      ConflictKind = 4 // a move was skipped
	AttributeConflict ConflictKind = 5 // a change of an attribute was skipped
)

// Conflict records concurrent changes.
type Conflict struct {
	Kind ConflictKind
	// ID is the entry that won or survived. Copy is the one that got a conflict name, if any. A
	// hidden copy is reported again each time that it is edited.
	ID, Copy entry.ID
	// Base is the version that the losing content was based on, in a ContentConflict.
	Base entry.VersionID
	// Automatic is true if the losing change asked to hide the copy, so the user is not needed.
	Automatic bool
}

var (
	// ErrInvalid means that a commit is malformed. A correct node never proposes one.
	ErrInvalid = errors.New("invalid commit")
	// ErrStale means that a transaction does not fit the head.
	ErrStale = errors.New("the folder has changed")
)

// Apply merges a commit into t. The only error is ErrInvalid.
func Apply(t Tree, c Commit) (Result, error) {
	d, err := newDraft(t, c)
	if err != nil {
		return Result{}, err
	}
	for _, change := range d.commit.Changes {
		if err := d.merge(change); err != nil {
			return Result{}, err
		}
	}
	d.repair()
	if d.exhausted() {
		return Result{}, fmt.Errorf("%w: its directories are nested too deeply", ErrInvalid)
	}
	return d.result(), nil
}

// Transact applies a commit exactly or not at all. It returns ErrStale unless every base is its
// entry's head and the result is a valid tree. Creating an entry that is no longer live restores it.
// Changes to only the time of a directory are exempt, and are handled as in Apply.
func Transact(t Tree, c Commit) (Result, error) {
	d, err := newDraft(t, c)
	if err != nil {
		return Result{}, err
	}
	for _, change := range d.commit.Changes {
		n := d.node(change.ID)
		missing := n.State == 0 && change.Old.Exists()
		if n.Version.Version != change.Base || n.State == entry.Redirected || missing {
			return Result{}, fmt.Errorf("%w: entry %s has another version", ErrStale, change.ID)
		}
		if err := checkKind(n, change); err != nil {
			return Result{}, err
		}
		d.edit(n, change)
		if change.New.Exists() {
			n.State = entry.Live
			n.Entry = change.New
		} else {
			n.State = d.deletedState()
		}
	}
	d.repair()
	for _, change := range d.commit.Changes {
		if len(d.conflicts) > 0 || !d.node(change.ID).hasValue(change.New) {
			return Result{}, fmt.Errorf("%w: the result would not be a valid tree", ErrStale)
		}
	}
	return d.result(), nil
}

// hasValue reports whether n is live with the given value, or is not live if the value is zero.
func (n *node) hasValue(value entry.Entry) bool {
	if !n.IsLive() {
		return !value.Exists()
	}
	return value.Exists() && n.Entry == value
}
