package materialize

import (
	"maps"

	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// hasKindOf reports whether a staged file or symlink can take over the metadata of the entry with the stat st.
func (it *Item) hasKindOf(st vfs.Stat) bool {
	switch st.Kind {
	case vfs.File:
		return it.Want.Kind == entry.File
	case vfs.Symlink:
		return it.Want.Kind == entry.Symlink
	}
	return false
}

// findDefaults determines what each new entry inherits, and whether the staging directory provides it.
func (s *Staged) findDefaults(fsys vfs.FS) {
	cache := map[id.Path]attrs.Defaults{}
	of := func(dir id.Path) attrs.Defaults {
		if _, ok := cache[dir]; !ok {
			cache[dir], _ = attrs.DefaultsOf(fsys, dir) // Commit reports an inaccessible directory.
		}
		return cache[dir]
	}
	for i, r := range s.plan.roles {
		it, st := &s.plan.items[i], &s.entries[i]
		if r.stage == entry.Absent || it.hasKindOf(it.Expect) {
			continue
		}
		st.defaults = of(s.plan.items[r.owner].Path.Dir())
		st.inherited = st.defaults == of(s.dir) && st.path == st.treePath
		if it.LocalMode {
			it.Want.Mode &= st.defaults.Permitted()
		}
		if r.stage == entry.Dir {
			it.Want.Mode |= st.defaults.DirMode
		}
	}
}

// stageMetadata gives a staged entry its owner, ACL and extended attributes, and a symlink its time. It
// may narrow the item's mode, which the caller must set afterwards.
func (s *Staged) stageMetadata(fsys vfs.FS, i int) error {
	it, st := &s.plan.items[i], &s.entries[i]
	model, modelStat, preserve := it.Path, it.Expect, it.hasKindOf(it.Expect)
	if !preserve && it.CopyOf != "" {
		model = it.CopyOf
		modelStat, _ = fsys.Lstat(model)
		preserve = it.hasKindOf(modelStat)
	}
	if preserve && it.LocalMode && it.Want.Kind == entry.File {
		it.Want.Mode = vfs.WithoutSetID(modelStat.Mode)
	}
	if !preserve && st.inherited && it.Adjust == nil && it.Want.Kind != entry.Symlink {
		return nil
	}
	if preserve && it.Adjust == nil && s.wasCreatedLike(fsys, i, model, modelStat) {
		return nil
	}
	return attrs.With(fsys, st.path, func(n vfs.Inode) (err error) {
		if preserve {
			err = attrs.WithSame(fsys, model, modelStat, func(old vfs.Inode) (err error) {
				it.Want.Mode, err = attrs.Preserve(old, n, it.Want.Mode)
				return err
			})
			if classify(err) == Raced {
				err = ErrChanged
			}
		} else if !st.inherited {
			err = st.defaults.Apply(n)
		}
		if it.Adjust != nil {
			it.Adjust(n)
		}
		if it.Want.Kind == entry.Symlink && !it.Want.ModTime.IsZero() {
			_ = n.SetMTime(it.Want.ModTime) // Not every filesystem can do this.
		}
		return err
	})
}

// localMetadata is what attrs.Preserve copies. The zero value stands for metadata that is not known.
type localMetadata struct {
	stat   vfs.Stat
	xattrs map[string]string
}

// readMetadata returns the metadata of p, or zero if it cannot be read.
func readMetadata(fsys vfs.FS, p id.Path) localMetadata {
	n, err := fsys.OpenInode(p)
	if err != nil {
		return localMetadata{}
	}
	defer n.Close()
	st, err := n.Stat()
	if err != nil {
		return localMetadata{}
	}
	xattrs, err := n.Xattrs()
	if err != nil {
		return localMetadata{}
	}
	return localMetadata{st, xattrs}
}

// matches reports whether m and o belong to files, and neither has anything to copy to the other.
func (m localMetadata) matches(o localMetadata) bool {
	areFiles := m.stat.Kind == vfs.File && o.stat.Kind == vfs.File
	return areFiles && m.stat.UID == o.stat.UID && m.stat.GID == o.stat.GID && maps.Equal(m.xattrs, o.xattrs)
}

// wasCreatedLike reports whether creating the staged file of item i has given it the metadata of model,
// as is usual. All files that are created in the staging directory start alike, so only one is examined.
// It must be called before the staged file's metadata is changed.
func (s *Staged) wasCreatedLike(fsys vfs.FS, i int, model id.Path, modelStat vfs.Stat) bool {
	st := &s.entries[i]
	if modelStat.Kind != vfs.File || st.reused || st.path.Dir() != s.dir {
		return false
	}
	s.readInitial.Do(func() { s.initial = readMetadata(fsys, st.path) })
	old := readMetadata(fsys, model)
	return old.stat.Ino == modelStat.Ino && old.matches(s.initial)
}

// adjustInPlace calls Item.Adjust for the entry that has the stat st.
func (c *commit) adjustInPlace(it *Item, st vfs.Stat) error {
	if it.Adjust == nil {
		return nil
	}
	return attrs.WithSame(c.fs, it.Path, st, func(n vfs.Inode) error {
		it.Adjust(n)
		return nil
	})
}
