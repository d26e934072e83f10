package meta

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Doubts has the entries of a folder that have had an entry.Change.Doubtful. Each value is the folder's head just
// before the entry's last such change. Up to that revision, its ID may have stood for another directory or file.
//
// The state has at most one doubt for each entry. A deleted entry keeps its doubt as it keeps its last version,
// because it can come back.
type Doubts map[entry.ID]id.Revision

// Doubts returns those of the folder that are about the revision since or a later one.
func (v *FolderView) Doubts(since id.Revision) (Doubts, error) { return v.d.doubts(v.folder, since) }

func (d reader) doubts(f id.Folder, since id.Revision) (Doubts, error) {
	doubts := Doubts{}
	prefix := folderKey(keyDoubt, f)
	err := d.prefix(prefix, func(key, value []byte) error {
		if len(key) != len(prefix)+len(entry.ID{}) || len(value) != 8 {
			return fmt.Errorf("%w: invalid doubt", ErrCorrupt)
		}
		if r := id.Revision(binary.BigEndian.Uint64(value)); r >= since {
			doubts[entry.ID(key[len(prefix):])] = r
		}
		return nil
	})
	return doubts, err
}

// store writes the doubts to the folder f.
func (d Doubts) store(t *txn, f id.Folder) {
	for i, r := range d {
		t.set(doubtKey(f, i), appendUint64(nil, uint64(r)))
	}
}

// Affects reports whether s shows the current state of a doubted entry. tree is that of the share's folder.
func (d Doubts) Affects(s Share, tree *history.Tree) bool {
	if s.Root == entry.Root || s.Revision != 0 {
		return false
	}
	root := tree.Head(s.Root)
	_, isDoubted := d[s.Root]
	_, isInDoubted := d[root.Parent]
	// A file is known only by its name, so it is as doubtful as its directory.
	isFileInDoubted := root.Kind == entry.File && isInDoubted
	return isDoubted || isFileInDoubted
}

// suspend suspends s if the doubts affect it.
func (d Doubts) suspend(s *Share, tree *history.Tree) {
	if d.Affects(*s, tree) {
		s.suspend()
		s.Replaced = true
	}
}

// Redo returns commands that raise the doubts in another history of the folder f, and change nothing else.
// tree is that of their own history. The caller must check tree.Err.
func (d Doubts) Redo(tree *history.Tree, f id.Folder, now entry.Time) (out []command.CommitCmd) {
	var changes []entry.Change
	for _, i := range sortedIDs(slices.Collect(maps.Keys(d))) {
		head := tree.Head(i)
		version := id.Sum(slices.Concat([]byte("doubt"), head.Version[:]))
		change := entry.Change{
			ID: i, Version: entry.VersionID(version[:]), Base: head.Version, Old: head.Entry, New: head.Entry,
			Saved: now, Doubtful: true,
		}
		if change.Check() == nil {
			changes = append(changes, change)
		}
	}
	return splitCommit(command.CommitCmd{Folder: f, Origin: command.OriginEdit}, changes)
}

// suspendDoubted records the Doubtful changes that the commit has applied, and suspends the logins and links for
// their entries. All happens in one log entry, so no machine ever serves the new files under the old rights.
func (c *commit) suspendDoubted(changes []entry.Change) error {
	doubts := Doubts{}
	for _, change := range changes {
		if !change.Doubtful {
			continue
		}
		target := mergedInto(c.after(change.ID), change.ID)
		if c.base.Head(target).Exists() { // Most new directories are merged with nothing.
			doubts[target] = c.head
		}
	}
	if len(doubts) == 0 {
		return nil
	}
	doubts.store(c.t, c.folder.ID)
	return shareWriter{txn: c.t}.updateShares(func(s *Share) {
		if s.Folder == c.folder.ID {
			doubts.suspend(s, c.base)
		}
	})
}

// mergedInto returns the entry that stands for i, whose newest version is head.
func mergedInto(head entry.Version, i entry.ID) entry.ID {
	if head.State == entry.Redirected {
		return head.Redirect
	}
	return i
}

// keepDoubts suspends the logins and links for each entry that either history has doubted since they parted, or that
// the merge has. Whichever history a share is from, the entry now has the files of both.
func (a *absorber) keepDoubts() error {
	for f, numbers := range a.revisions {
		if err := a.keepDoubtsOf(f, numbers); err != nil {
			return err
		}
	}
	return nil
}

func (a *absorber) keepDoubtsOf(f id.Folder, numbers renumbering) error {
	t := a.applier.txn
	doubts, err := reader{t}.doubts(f, numbers.shared)
	if err != nil {
		return err
	}
	onBranch, err := a.branch.State.In(f).Doubts(numbers.shared)
	if err != nil {
		return err
	}
	tree := history.Open(t.db, f, numbers.heads[len(numbers.heads)-1])
	for i, r := range onBranch {
		target := mergedInto(tree.Head(i), i)
		doubts[target] = max(doubts[target], numbers.of(r))
	}
	doubts.store(t, f)
	err = a.applier.shares.updateShares(func(s *Share) {
		if s.Folder == f && s.Revision == 0 {
			s.Root = mergedInto(tree.Head(s.Root), s.Root)
			doubts.suspend(s, tree)
		}
	})
	return closeTree(tree, err)
}
