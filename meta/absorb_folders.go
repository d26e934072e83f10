package meta

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// This file has the steps of Absorb that concern folders and their revisions.

// renumbering says where the revisions of one folder of the branch are in the new history.
type renumbering struct {
	// shared is the last revision that both histories have.
	shared id.Revision
	// heads has the new history's head before the first revision after shared was merged, and then after each.
	heads []id.Revision
}

// of returns the first revision of the new history that includes the branch's revision r and all forgotten ones.
func (n renumbering) of(r id.Revision) id.Revision {
	if len(n.heads) == 0 {
		return 0
	}
	merged := int(max(r, n.shared) - n.shared)
	return n.heads[min(merged, len(n.heads)-1)]
}

// keepFolders adds the folders that were created on the branch.
func (a *absorber) keepFolders() error {
	folders, err := a.branch.State.Folders()
	if err != nil {
		return err
	}
	for _, onBranch := range folders {
		f, exists, err := a.base.Folder(onBranch.ID)
		if err != nil {
			return err
		}
		if !exists {
			f = onBranch
			if f.Name, err = a.freeFolderName(f); err != nil {
				return err
			}
		}
		// Stores and backups remember up to which purge they have erased, so the count must not fall.
		f.Purges = max(f.Purges, onBranch.Purges)
		a.applier.txn.set(folderKey(keyFolder, f.ID), packRow(f.row()))
		if err := a.endStep(); err != nil {
			return err
		}
	}
	return nil
}

// freeFolderName returns the first of NAME, NAME-2, NAME-3 and so on that no other folder has.
func (a *absorber) freeFolderName(f Folder) (string, error) {
	others, err := reader{a.applier.txn}.folders()
	if err != nil {
		return "", err
	}
	name := f.Name
	hasName := func(other Folder) bool { return other.Name == name && !other.Removed }
	for i := 2; slices.ContainsFunc(others, hasName); i++ {
		suffix := fmt.Sprintf("-%d", i)
		name = f.Name[:min(len(f.Name), id.MaxName-len(suffix))] + suffix
	}
	return name, nil
}

// keepRevisions merges the revisions that only the branch has, in their order.
func (a *absorber) keepRevisions() error {
	folders, err := a.branch.State.Folders()
	if err != nil {
		return err
	}
	names, err := a.branch.State.NodeNames()
	if err != nil {
		return err
	}
	for _, f := range folders {
		if err := a.keepRevisionsOf(f, names); err != nil {
			return fmt.Errorf("folder %q: %w", f.Name, err)
		}
	}
	return nil
}

func (a *absorber) keepRevisionsOf(f Folder, names map[id.Node]string) error {
	onBranch := a.branch.State.In(f.ID)
	last, err := onBranch.head()
	if err != nil {
		return err
	}
	head, err := a.base.In(f.ID).head()
	if err != nil {
		return err
	}
	shared, err := lastSharedRevision(onBranch, a.base.In(f.ID), min(last, head))
	if err != nil {
		return err
	}
	open, err := openConflictsOf(onBranch)
	if err != nil {
		return err
	}
	numbers := renumbering{shared: shared, heads: []id.Revision{head}}
	tree := onBranch.Entries()
	for r := shared + 1; r <= last; r++ {
		c, _, err := onBranch.Commit(r)
		if err != nil {
			return err
		}
		a.abandon(c.Hash)
		var commands []command.CommitCmd
		if !f.Destroyed() { // Otherwise the content is gone.
			commands = Redo(tree, c)
		}
		for _, cmd := range commands {
			created, err := a.merge(c, cmd, names[c.Node], open[r])
			if err != nil {
				return err
			}
			head = max(head, created)
		}
		numbers.heads = append(numbers.heads, head)
	}
	a.revisions[f.ID] = numbers
	return tree.Err()
}

// openConflictsOf returns a folder's open conflicts, by the revision that made their copies.
func openConflictsOf(f *FolderView) (map[id.Revision][]Conflict, error) {
	open := make(map[id.Revision][]Conflict)
	err := f.Conflicts(func(x Conflict) error {
		if x.State == ConflictOpen {
			open[x.Loser] = append(open[x.Loser], x)
		}
		return nil
	})
	return open, err
}

// reportAgain opens the branch's conflicts whose copies c creates. To the rules, such a copy is just a new file, and
// nothing would tell the user that an edit was set aside.
func reportAgain(c *commit, open []Conflict) {
	for _, x := range open {
		isReported := slices.ContainsFunc(c.conflicts.reported, func(found rules.Conflict) bool { return found.Copy == x.CopyID })
		createsCopy := c.record(x.CopyID) != nil && c.after(x.CopyID).IsLive()
		if isReported || !createsCopy || !c.after(x.ID).IsLive() {
			continue
		}
		kind := rules.NameConflict
		if x.Kind == command.ConflictEditEdit {
			kind = rules.ContentConflict
		}
		c.conflicts.reported = append(c.conflicts.reported, rules.Conflict{Kind: kind, ID: x.ID, Copy: x.CopyID})
	}
}

// lastSharedRevision returns the newest revision up to newest that has the same hash in both folders, or 0.
func lastSharedRevision(a, b *FolderView, newest id.Revision) (id.Revision, error) {
	for r := newest; r > 0; r-- {
		inA, _, err := a.Commit(r)
		if err != nil {
			return 0, err
		}
		inB, _, err := b.Commit(r)
		if err != nil {
			return 0, err
		}
		if inA.Hash == inB.Hash {
			return r, nil
		}
	}
	return 0, nil
}

// merge commits cmd, which repeats the branch's commit original. open has the conflicts that original caused, and that
// are still open. It returns the new revision, or 0 if there is none.
func (a *absorber) merge(original Commit, cmd command.CommitCmd, authorName string, open []Conflict) (id.Revision, error) {
	t := a.applier.txn
	if id.CheckName(authorName) != nil { // The author has left since.
		authorName = original.Node.Short()
	}
	changes, err := a.newChanges(cmd)
	if err != nil || len(changes) == 0 {
		return 0, err
	}
	isShutOut, err := a.isShutOutOf(cmd.Folder, original.Node)
	if err != nil {
		return 0, err
	}
	if isShutOut {
		a.result.LeftOut = append(a.result.LeftOut, authorName)
		return 0, nil
	}
	byGuest, err := a.branch.State.d.isGuest(original.Node)
	if err != nil {
		return 0, err
	}
	branch := history.Open(a.branch.State.Rows(), cmd.Folder, original.Revision)
	defer branch.Close()
	cmd.Changes = changes
	cmd.KeepLastEdit = true
	e := a.entry
	e.env = Envelope{Node: original.Node, Lane: cmd.Folder, Sequence: original.Sequence}
	header := Commit{
		Folder: cmd.Folder, Origin: cmd.Origin, Message: cmd.Message, Move: cmd.Move,
		Saved: original.SavedAt(), Carrier: original.Carrier, ID: original.ID,
	}
	out, err := a.applier.revisions.runCommit(e, header, func(c *commit) error {
		c.authorName = authorName
		c.authors = a.branch.State.Shares() // Those that were added on the branch have not been kept yet.
		if err := c.merge(cmd); err != nil {
			return err
		}
		reportAgain(c, open)
		c.markAbsorbed(branch, byGuest)
		if err := branch.Err(); err != nil {
			return err
		}
		return c.suspendDoubted(cmd.Changes)
	})
	if err != nil {
		return 0, err
	}
	if out.Kind == Refused {
		a.result.LeftOut = append(a.result.LeftOut, authorName)
		return 0, nil
	}
	if !original.ID.IsZero() { // The author or a carrier may still have it queued.
		t.set(commitIDKey(cmd.Folder, original.ID), []byte{})
	}
	if out.Revision != 0 {
		a.result.Saves++
		if byGuest {
			t.set(guestRevisionKey(cmd.Folder, e.timestamp(), out.Revision), []byte{})
		}
	}
	return out.Revision, a.endStep()
}

// newChanges returns the changes of cmd that the new history lacks. It can have some already, because a save that was
// queued when the voter's disk was copied is committed on both branches.
func (a *absorber) newChanges(cmd command.CommitCmd) ([]entry.Change, error) {
	if err := a.endStep(); err != nil { // A Tree reads only the store.
		return nil, err
	}
	state, err := reader{a.applier.txn}.state(cmd.Folder)
	if err != nil {
		return nil, err
	}
	tree := history.Open(a.applier.txn.db, cmd.Folder, id.Revision(state.Revision))
	var changes []entry.Change
	for _, change := range cmd.Changes {
		if hasVersion(tree, change) {
			continue
		}
		// The version that created the entry was purged or left out. The rules would ignore a change to it.
		if tree.Head(change.ID).State == 0 && change.New.Exists() {
			change.Old = entry.Entry{}
			change.Base = entry.VersionID{}
		}
		changes = append(changes, change)
	}
	return changes, tree.Close()
}

// hasVersion reports whether tree has the version that a change creates. A new time of a directory creates none.
func hasVersion(tree *history.Tree, change entry.Change) bool {
	if change.Version == change.Base {
		return false
	}
	if _, moved := tree.Alias(change.Version); moved {
		return true
	}
	for v := range tree.Versions(change.ID) {
		switch v.Version {
		case change.Version:
			return true
		case change.Base: // Older versions cannot be the result of this change.
			return false
		}
	}
	return false
}

// keepTags moves the tags of the branch's own revisions to the merged ones, unless their names are taken.
func (a *absorber) keepTags() error {
	for f, numbers := range a.revisions {
		tags, err := a.branch.State.In(f).Tags()
		if err != nil {
			return err
		}
		for _, tag := range tags {
			_, taken, err := a.base.In(f).Tag(tag.Name)
			if err != nil {
				return err
			}
			revision := numbers.of(tag.Revision)
			if taken || tag.Revision <= numbers.shared || revision == 0 {
				continue
			}
			row := rowTag{Revision: uint64(revision), Time: wire.Nanos(tag.Time), Node: wire.PutFixed(tag.Node)}
			a.applier.txn.set(tagKey(f, tag.Name), packRow(&row))
		}
	}
	return nil
}
