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

// withWritableDirs runs operation. On a permission error, it makes the read-only directories among dirs
// writable until the end of the batch and runs it again. Their modes are logged first so that Recover can
// restore them. If the operation is a rename, to is its target.
func (c *commit) withWritableDirs(dirs []id.Path, to id.Path, operation func() error) error {
	err := operation()
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	var intents []intent
	var readOnly []id.Path
	originals := map[id.Path]vfs.Stat{}
	for _, dir := range dirs {
		original, statErr := c.fs.Lstat(dir)
		isReadOnlyDir := statErr == nil && original.Kind == vfs.Dir && !writable(original.Mode)
		_, overridden := c.overrides[dir]
		if !isReadOnlyDir || overridden || dir == "" {
			continue
		}
		opened := original
		opened.Mode |= 0o300
		// dir itself may be what is renamed, so a crash can leave it at either path. Recover checks the inode.
		for _, p := range []id.Path{dir, to} {
			in := intent{op: opDirMode, path: p, expect: opened, new: original}
			// If the batch gives the directory a new mode, Recover sets that one.
			if i, ok := c.staged.plan.byPath[p]; ok && c.item(i).Want.Kind == entry.Dir {
				in.new.Mode = c.item(i).Want.Mode
			}
			intents = append(intents, in)
		}
		readOnly = append(readOnly, dir)
		originals[dir] = original
		c.overrides[dir] = modeOverride{ino: original.Ino, mode: opened.Mode, original: original.Mode}
	}
	if len(readOnly) == 0 {
		return err // The permission error has another cause.
	}
	// Without a log, a crash would leave the temporary mode, and a scan would take it for the user's
	// change.
	logPath := tmpDir + "/" + intentsPrefix + id.Path(fmt.Sprintf("%s-%d", c.batch, len(c.intentLogs)))
	if logErr := writeIntents(c.fs, logPath, withoutReserved(intents)); logErr != nil {
		for _, dir := range readOnly {
			delete(c.overrides, dir)
		}
		return errors.Join(err, logErr)
	}
	c.intentLogs = append(c.intentLogs, logPath)
	if err := failpoint.Hit("materialize/before-writable"); err != nil {
		return err
	}
	for _, dir := range readOnly {
		if chmodErr := c.fs.ChmodSame(dir, originals[dir], c.overrides[dir].mode); chmodErr != nil {
			delete(c.overrides, dir)
			if classify(chmodErr) == Raced {
				return chmodErr // The directory has been changed or replaced.
			}
			return err
		}
	}
	return operation()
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
