package restore

import (
	"errors"
	"io/fs"

	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// adaptTemp gives a temporary file the local metadata of the file that it replaces, or else that of a
// new file in its directory. It then applies the attributes from history. It may narrow x.mode.
func (w *restorer) adaptTemp(x *staged) error {
	st, err := x.h.Stat()
	if err != nil {
		return err
	}
	if w.scratch != nil {
		return nil
	}
	return attrs.WithSame(w.fs, x.temp, st, func(n vfs.Inode) (err error) {
		if old, _ := w.fs.Lstat(x.path); x.replace && old.Kind == vfs.File {
			err = attrs.WithSame(w.fs, x.path, old, func(old vfs.Inode) (err error) {
				x.mode, err = attrs.Preserve(old, n, x.mode)
				return err
			})
		} else if defaults, dirErr := attrs.DefaultsOf(w.fs, x.path.Dir()); dirErr == nil { // install reports that error.
			err = defaults.Apply(n)
		}
		return errors.Join(err, w.applyShared(n, x))
	})
}

// applyShared applies the owner and extended attributes from history, as far as the options allow.
func (w *restorer) applyShared(n vfs.Inode, x *staged) error {
	want := attrs.Values{User: x.state.User, Group: x.state.Group, Xattrs: string(x.state.Xattrs)}
	if w.opts.Privileged {
		_ = want.Content.UnmarshalText([]byte(x.state.Content)) // Only files have content.
		_, err := w.syncer.Apply(n, want.Scope(), attrs.Values{}, want)
		return err
	}
	_, err := w.syncer.Apply(n, want.Scope()&attrs.UserXattrs, attrs.Values{}, want)
	return vfs.UnlessUnstorable(err)
}

// finishLater schedules finishEntry for when nothing more is written, if x is in place.
func (w *restorer) finishLater(x *staged) {
	plainFile := x.state.Kind == "file" && x.state.User == "" && len(x.state.Xattrs) == 0
	if w.opts.DryRun || w.scratch != nil || plainFile {
		return
	}
	if st, err := w.fs.Lstat(x.path); err == nil && st.Kind.String() == x.state.Kind {
		w.unfinished = append(w.unfinished, staged{path: x.path, from: x.from, state: x.state, stat: st})
	}
}

// finishEntry applies the attributes from history to an entry that had no temporary file. It also sets
// the time of a directory or symlink.
func (w *restorer) finishEntry(x *staged) error {
	if err := failpoint.Hit("cli/before-metadata"); err != nil {
		return err
	}
	err := attrs.WithSame(w.fs, x.path, x.stat, func(n vfs.Inode) error {
		if err := w.applyShared(n, x); err != nil {
			return err
		}
		if x.state.MTime == nil || x.stat.Kind == vfs.File {
			return nil
		}
		return vfs.UnlessUnstorable(n.SetMTime(filetime.Of(*x.state.MTime)))
	})
	if errors.Is(err, vfs.ErrChanged) || errors.Is(err, fs.ErrNotExist) {
		return nil // The user has replaced it.
	}
	return err
}
