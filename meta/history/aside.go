package history

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// IsSetAside reports whether rules.SetAside created x. Every other hidden version has lost a conflict.
func (x *Record) IsSetAside() bool { return x.State == entry.Hidden && x.CopyOf == entry.Root }

// AsideDirs returns the directories that rules.SetAside has created in the root, newest first.
func (t *Tree) AsideDirs() (dirs []Record) {
	name := t.nextName(entry.Root, rules.AsidePrefix)
	for strings.HasPrefix(name, rules.AsidePrefix) {
		// The user may have given the name to a file since, so all of its rows are read.
		at := entry.Location{Name: name}
		for row := t.binding(at, t.head); row.revision != 0; row = t.binding(at, row.revision-1) {
			if x := t.At(row.id, row.revision); x.IsSetAside() {
				dirs = append(dirs, x)
			}
		}
		name = t.nextName(entry.Root, name+successor)
	}
	slices.SortFunc(dirs, func(a, b Record) int { return cmp.Compare(b.Revision, a.Revision) })
	return dirs
}

// SetAside yields the files and symlinks of dirs that were set aside from root or from below it. dirs is a result of
// AsideDirs, or a part of it. The Path of an Item is where it can be read, and From is where it was in the folder.
func (t *Tree) SetAside(dirs []Record, root id.Path) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		for _, dir := range dirs {
			x := dir
			for name := range strings.FieldsFuncSeq(string(root), isSlash) {
				x = t.hiddenChild(x, name)
			}
			if x.State == entry.Hidden && !t.walkAside(id.Path(dir.Name), root, x, yield) {
				return
			}
		}
	}
}

func isSlash(r rune) bool { return r == '/' }

// hiddenChild returns the entry that was set aside together with dir and has the given name in it, or zero.
func (t *Tree) hiddenChild(dir Record, name string) Record {
	if dir.State != entry.Hidden {
		return Record{}
	}
	row := t.binding(entry.Location{Parent: dir.ID, Name: name}, dir.Revision)
	return t.At(row.id, dir.Revision)
}

// walkAside yields x, which was set aside from p into the directory top, or else what it contains. It reports whether
// to continue.
func (t *Tree) walkAside(top, p id.Path, x Record, yield func(Item) bool) bool {
	if x.State != entry.Hidden || len(p) > id.MaxPath {
		return true
	}
	if x.Kind != entry.Dir {
		return yield(Item{Record: x, Path: top + "/" + p, From: p})
	}
	for name := t.nextName(x.ID, ""); name != ""; name = t.nextName(x.ID, name+successor) {
		if !t.walkAside(top, p.Join(name), t.hiddenChild(x, name), yield) {
			return false
		}
	}
	return true
}
