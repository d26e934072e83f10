package materialize

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// shelter moves a plan's stages to kept/p-RANDOM/, if it replaces anything: an exchange
// leaves what it displaces where the stage was, and there it stays until it is swept.
// Where that cannot be done, for want of room perhaps, each displaced file is moved.
func (c *commit) shelter() {
	s := c.s
	if s.dir == "" || !slices.ContainsFunc(s.plan.steps, func(st step) bool {
		return st.op == opPut && !st.lifted && (st.expect.Kind == vfs.File || st.expect.Kind == vfs.Symlink)
	}) {
		return
	}
	to := keptDir.Join(s.dir.Base())
	if err := c.fs.Rename(s.dir, to, vfs.NoReplace); err != nil {
		c.x.without("stages stay where they are", err)
		return
	}
	for i := range s.at {
		st := &s.at[i]
		if st.path != "" && st.path.Within(s.dir) {
			st.path = st.path.Rebase(s.dir, to)
		}
		if st.tree != "" {
			st.tree = st.tree.Rebase(s.dir, to)
		}
	}
	s.dir = to
}

// without logs that something has failed which only saves work. If the disk has, that is a warning all the same.
func (x *Executor) without(what string, err error) {
	if errors.Is(err, syscall.EIO) {
		x.log.Warn(what, "error", err)
	} else {
		x.log.Debug(what, "error", err)
	}
}

// staysThere reports that what in's exchange displaces stays in the stage's place.
func (in *intent) staysThere() bool {
	return in.op == opPut && !in.lifted && in.stage.Below(keptDir)
}

// tidy removes a plan's stages that were not used from kept/p-RANDOM/, and leaves what was
// displaced there.
func (x *Executor) tidy(fsys vfs.FS, dir id.Path) error {
	return x.others(fsys, dir, func(p id.Path) error { return removeAll(fsys, p) })
}

// others calls f with each name in dir, which is below kept, that nothing displaced has;
// and removes dir if it is empty then.
func (x *Executor) others(fsys vfs.FS, dir id.Path, f func(id.Path) error) error {
	names, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // all is swept
	}
	if err != nil {
		return err
	}
	left := false
	for _, n := range names {
		p := dir.Join(n)
		x.mu.Lock()
		_, kept := x.kept[p]
		x.mu.Unlock()
		if kept {
			left = true
		} else if err := f(p); err != nil {
			return err
		}
	}
	if left {
		return nil // Sweep removes it
	}
	return ignoreGone(fsys.Rmdir(dir))
}

// ignoreGone is err, unless a directory to be removed was gone already or is still in use.
func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// unshelter makes leftovers of the stages that a crash has left in kept/p-RANDOM/. Where a
// batch's description is damaged nobody knows what is a stage: all stays.
func (x *Executor) unshelter(fsys vfs.FS, names []string) error {
	if slices.ContainsFunc(names, func(n string) bool { return strings.HasSuffix(n, damagedSuffix) }) {
		return nil
	}
	for _, n := range names {
		if !strings.HasPrefix(n, planPrefix) {
			continue
		}
		to := tmpDir.Join(leftPrefix + strings.TrimPrefix(n, planPrefix))
		made := false
		err := x.others(fsys, keptDir.Join(n), func(p id.Path) error {
			if !made {
				if err := fsys.Mkdir(to, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
					return err
				}
				made = true
			}
			return fsys.Rename(p, to.Join(p.Base()), vfs.NoReplace)
		})
		if err != nil {
			return fmt.Errorf("set aside stages: %w", err)
		}
	}
	return nil
}
