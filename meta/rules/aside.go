package rules

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

// AsidePrefix starts the name of the hidden directory that SetAside creates in the root. The revision follows it.
const AsidePrefix = "aside-r"

// SetAside stores the new entries of a commit only in history. They all become Hidden, below a new hidden directory
// that stands for the root. No live entry changes, so the result is safe whatever has happened to t meanwhile.
//
// Each change must create an entry, and follow the change that creates its parent. An entry whose parent the commit
// lacks goes directly into the new directory. Entries that t already has are skipped. The only error is ErrInvalid.
func SetAside(t Tree, c Commit) (Result, error) {
	d, err := newDraft(t, c)
	if err != nil {
		return Result{}, err
	}
	if slices.ContainsFunc(c.Changes, func(x entry.Change) bool { return x.Old.Exists() }) {
		return Result{}, fmt.Errorf("%w: only new entries can be set aside", ErrInvalid)
	}
	var top *node
	for _, change := range c.Changes {
		if top == nil && d.node(change.ID).State == 0 {
			top = d.newAsideDir(change)
		}
		n := d.node(change.ID)
		if n.State != 0 {
			continue
		}
		parent := d.node(change.New.Parent)
		if !parent.isEdited || parent.Kind != entry.Dir {
			change.New.Parent = top.ID
		}
		d.put(n, change)
		n.State = entry.Hidden
	}
	return d.result(), nil
}

// newAsideDir creates the hidden directory for a commit whose first new entry is that of first.
func (d *draft) newAsideDir(first entry.Change) *node {
	name := fmt.Sprintf("%s%d", AsidePrefix, d.commit.Revision)
	for number := 2; ; number++ {
		// A hidden entry must not have the name of a live one, because the name index has one row for both.
		if _, taken := d.tree.Child(entry.Location{Name: name}); !taken {
			break
		}
		name = fmt.Sprintf("%s%d-%d", AsidePrefix, d.commit.Revision, number)
	}
	dir := d.node(d.derive("aside", first.ID, first.Version))
	for dir.State != 0 {
		dir = d.node(d.derive("aside", dir.ID, first.Version))
	}
	d.editIndirectly(dir, first.Saved)
	dir.State = entry.Hidden
	dir.Entry = entry.Entry{Kind: entry.Dir, Location: entry.Location{Name: name}}
	dir.Mode = 0o700
	return dir
}
