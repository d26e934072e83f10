package materialize

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// modeOverride describes a read-only directory that is writable for the current batch.
type modeOverride struct {
	ino            uint64
	mode, original uint32
}

// withWritableDirs runs f. On a permission error, it makes the read-only directories among dirs
// writable until the end of the batch and runs f again. Their modes are logged first so that
// Recover can restore them. If f is a rename, to is its target.
func (c *commit) withWritableDirs(dirs []id.Path, to id.Path, f func() error) error {
	err := f()
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	var list []intent
	var paths []id.Path
	was := map[id.Path]vfs.Stat{}
	for _, d := range dirs {
		st, serr := c.fs.Lstat(d)
		if _, overridden := c.overrides[d]; serr != nil || st.Kind != vfs.Dir || writable(st.Mode) || overridden || d == "" {
			continue
		}
		open := st
		open.Mode |= 0o300
		for _, p := range []id.Path{d, to} { // d itself may be what is renamed.
			in := intent{op: opDirMode, path: p, expect: open, new: st}
			if i, ok := c.staged.plan.byPath[p]; ok && c.item(i).Want.Kind == entry.Dir {
				in.new.Mode = c.item(i).Want.Mode
			}
			list = append(list, in)
		}
		paths = append(paths, d)
		was[d] = st
		c.overrides[d] = modeOverride{ino: st.Ino, mode: open.Mode, original: st.Mode}
	}
	if len(paths) == 0 {
		return err
	}
	p := tmpDir + "/" + intentsPrefix + id.Path(fmt.Sprintf("%s-%d", c.batch, len(c.intentLogs)))
	if werr := writeIntents(c.fs, p, withoutReserved(list)); werr != nil {
		for _, d := range paths {
			delete(c.overrides, d)
		}
		return errors.Join(err, werr)
	}
	c.intentLogs = append(c.intentLogs, p)
	if err := failpoint.Hit("materialize/before-writable"); err != nil {
		return err
	}
	for _, d := range paths {
		if cerr := c.fs.ChmodSame(d, was[d], c.overrides[d].mode); cerr != nil {
			delete(c.overrides, d)
			if classify(cerr) == Raced {
				return cerr // The directory has been changed or replaced.
			}
			return err
		}
	}
	return f()
}

// rebaseOverrides updates the paths in c.overrides after a rename.
func (c *commit) rebaseOverrides(from, to id.Path, m vfs.RenameMode) {
	now := make(map[id.Path]modeOverride, len(c.overrides))
	for d, o := range c.overrides {
		switch {
		case d.Within(from):
			now[d.Rebase(from, to)] = o
		case !d.Within(to):
			now[d] = o
		case m == vfs.Exchange:
			now[d.Rebase(to, from)] = o
		}
	}
	c.overrides = now
}

// withoutReserved filters out intents whose path is empty or inside .lockstep.
func withoutReserved(list []intent) []intent {
	out := list[:0]
	for _, in := range list {
		if in.path.Check() == nil {
			out = append(out, in)
		}
	}
	return out
}

// withOriginalMode returns st with any temporary mode override of p undone.
func (c *commit) withOriginalMode(p id.Path, st vfs.Stat) vfs.Stat {
	if o, ok := c.overrides[p]; ok && st.Kind == vfs.Dir && st.Ino == o.ino && st.Mode == o.mode {
		st.Mode = o.original
	}
	return st
}

// restoreModes reverts the batch's mode overrides, deepest directory first.
func (c *commit) restoreModes() {
	dirs := slices.Sorted(maps.Keys(c.overrides))
	for _, d := range slices.Backward(dirs) {
		o := c.overrides[d]
		st, err := c.fs.Lstat(d)
		if err == nil && st.Kind == vfs.Dir && st.Ino == o.ino && st.Mode == o.mode {
			if err = failpoint.Hit("materialize/before-mode-back"); err == nil {
				err = c.fs.ChmodSame(d, st, o.original)
			}
			c.markDirty(d)
		}
		if err != nil {
			c.exec.log.Warn("cannot restore directory permissions", "path", d, "mode", o.original, "err", err)
		}
	}
	clear(c.overrides)
}
