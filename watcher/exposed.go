package watcher

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Exposed returns a path below the directory from that is ignored and not indexed, and that would no
// longer be ignored if the directory were renamed to the path to. It returns "" if there is none.
// It reads the rule files from the disk, so it can be called before the first scan.
func (w *Watcher) Exposed(f vfs.FS, from, to id.Path) (id.Path, error) {
	x := exposure{fs: f, index: w.opts.Index, before: w.rulesAbove(f, from), after: w.rulesAbove(f, to)}
	if x.before.Empty() { // Rule files inside the directory move with it.
		return "", nil
	}
	return x.search(from, to)
}

// rulesAbove reads the rules that apply to p.
func (w *Watcher) rulesAbove(f vfs.FS, p id.Path) *ignore.Set {
	var set ignore.Set
	set.SetLocal(w.rules.local())
	for dir := p; dir != ""; {
		dir = dir.Dir()
		set.Put(dir, ReadRules(f, dir))
	}
	return &set
}

// exposure compares the rules of a directory's contents before and after a rename.
type exposure struct {
	fs            vfs.FS
	index         Index
	before, after *ignore.Set
}

func (x exposure) search(from, to id.Path) (id.Path, error) {
	names, err := x.fs.ReadDir(from)
	if err != nil {
		return "", nil // A scan cannot read it either.
	}
	if slices.Contains(names, ignore.Name) {
		rules := ReadRules(x.fs, from)
		x.before.Put(from, rules)
		x.after.Put(to, rules)
	}
	before, after := x.before.In(from), x.after.In(to)
	for _, name := range names {
		p, moved := from.Join(name), to.Join(name)
		st, err := x.fs.Lstat(p)
		if err != nil || st.Kind == vfs.Absent {
			continue
		}
		isDir := st.Kind == vfs.Dir
		if after.Match(moved, isDir).Ignored() {
			continue
		}
		if before.Match(p, isDir).Ignored() {
			_, indexed, err := x.index.Lookup(p)
			if err != nil {
				return "", indexError(p, err)
			}
			if !indexed {
				return p, nil
			}
		}
		if isDir {
			if found, err := x.search(p, moved); err != nil || found != "" {
				return found, err
			}
		}
	}
	return "", nil
}
