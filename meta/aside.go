package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// setAside applies the changes of a commit that has command.OriginSetAside.
func (c *commit) setAside(changes []entry.Change) error {
	result, err := rules.SetAside(c.tree, rules.Commit{Changes: changes, Revision: c.header.Revision})
	if err != nil {
		return err
	}
	for _, v := range result.Versions {
		if v.Kind == entry.Dir {
			c.header.DirTimes++
		}
	}
	return c.write(result)
}

// SetAside calls fn for each file and symlink that the revisions from newest down to oldest have set aside from root
// or from below it, newest first. The Path of a Version is where it can be read, at its own revision. From is where it
// was in the folder.
func (v *FolderView) SetAside(root id.Path, newest, oldest id.Revision, fn func(Version) error) error {
	t := v.paths()
	dirs := slices.DeleteFunc(t.AsideDirs(), func(dir history.Record) bool {
		return dir.Revision > newest || dir.Revision < oldest
	})
	return drain(t, t.SetAside(dirs, root), func(x history.Item) error { return fn(versionOf(x)) })
}

// HadContent reports whether a stored version has the kind and content of e, among those of the entries that have been at
// p and those that were set aside from p. Purged versions count.
func (v *FolderView) HadContent(p id.Path, e entry.Entry) (bool, error) {
	t := v.paths()
	entries := slices.Collect(t.EverAt(p))
	for x := range t.SetAside(t.AsideDirs(), p) {
		entries = append(entries, x.ID)
	}
	for _, i := range entries {
		for x := range t.Records(i, ^id.Revision(0)) {
			if isReadable(x) && x.SameContent(e) {
				return true, t.Close()
			}
		}
	}
	return false, t.Close()
}

// eraseSetAside deletes what the pruned revisions have set aside. Such a version is never replaced, so the sweep, which
// deletes the predecessors of a version, would keep it for ever.
func (p *sweeper) eraseSetAside() error {
	t := history.Open(p.t.db, p.folder, ^id.Revision(0))
	p.b = p.t.db.NewBatch()
	defer func() { p.b.Discard() }()
	for _, dir := range t.AsideDirs() {
		if _, isPruned := p.pruned.find(dir.Revision); !isPruned {
			continue
		}
		// One batch has the whole revision, because nothing could find the rest of it without its directory.
		for at := range t.Between(dir.Revision, dir.Revision) {
			t.Discard(p.b, at)
		}
		if t.Err() == nil {
			t.Fail(p.commit())
		}
	}
	return t.Close()
}

// redoSetAside is Redo for a commit that has command.OriginSetAside.
func redoSetAside(tree *history.Tree, c Commit) []command.CommitCmd {
	var changes []entry.Change
	// A node gives new entries ascending IDs, so each directory precedes its contents.
	for p := range tree.Between(c.Revision, c.Revision) {
		x := tree.Get(p)
		if x.Purged || x.Parent == entry.Root { // The rules make a new directory in the root.
			continue
		}
		changes = append(changes, entry.Change{ID: x.ID, Version: x.Version.Version, New: x.Entry, Saved: x.Saved})
	}
	return splitCommit(command.CommitCmd{Folder: c.Folder, Origin: c.Origin, Message: c.Message}, changes)
}
