package vacate

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Remove deletes the plan's paths, except those that have changed since. No record may refer to them,
// and the folder's selection must exclude them until Remove returns.
func (p *Plan) Remove(ctx context.Context) (Report, error) {
	report := Report{Stayed: slices.Clone(p.Report.Stayed)}
	f, err := p.ws.Open()
	if err != nil {
		return report, err
	}
	defer f.Close()
	notEmpty := map[id.Path]bool{}
	for _, it := range p.items {
		if ctx.Err() != nil {
			return report, context.Cause(ctx)
		}
		if notEmpty[it.path] {
			notEmpty[it.path.Dir()] = true
			continue
		}
		err := remove(f, it)
		switch {
		case err == nil:
			report.count(it)
		case workspace.IsGone(err):
		case errors.Is(err, vfs.ErrChanged):
			report.Stayed = append(report.Stayed, Stayed{it.path, Changed})
			notEmpty[it.path.Dir()] = true
		default:
			report.Stayed = append(report.Stayed, Stayed{it.path, failure(err)})
			notEmpty[it.path.Dir()] = true
		}
	}
	return report, nil
}

func remove(f vfs.FS, it item) error {
	switch it.stat.Kind {
	case vfs.Dir:
		workspace.RemoveCaches(f, it.path)
		return withWritableParent(f, it.path, func() error { return f.Rmdir(it.path) })
	case vfs.File:
		return removeFile(f, it)
	}
	return removeUnchanged(f, it, func() bool { return true })
}

// removeFile holds a lease where the system has them, so that an open writer is noticed.
func removeFile(f vfs.FS, it item) error {
	h, err := f.Open(it.path)
	if err != nil {
		return err
	}
	defer h.Close()
	lease, err := h.Lease()
	if errors.Is(err, vfs.ErrNotSupported) {
		return removeUnchanged(f, it, func() bool { return true })
	}
	if err != nil {
		return err
	}
	defer lease.Release()
	return removeUnchanged(f, it, lease.Held)
}

// removeUnchanged moves a file aside and checks it again before it deletes it, because the user may
// save over it at any moment.
func removeUnchanged(f vfs.FS, it item, noWriter func() bool) error {
	st, err := f.Lstat(it.path)
	switch {
	case err != nil:
		return err
	case st.Kind == vfs.Absent:
		return fs.ErrNotExist
	}
	// Removing one name of a hard-linked file changes the ctime of the others.
	isSameLink := it.stat.Nlink > st.Nlink && st.SameIgnoringCTime(it.stat)
	if !st.Same(it.stat) && !isSameLink {
		return vfs.ErrChanged
	}
	if err := failpoint.Hit("vacate/checked"); err != nil {
		return err
	}
	aside := id.Path(id.ReservedName).Join("freeing-" + rand.Text())
	return withWritableParent(f, it.path, func() error {
		if err := f.Rename(it.path, aside, vfs.NoReplace); err != nil {
			return err
		}
		moved, err := f.Lstat(aside)
		if err == nil && moved.SameIgnoringCTime(st) && noWriter() {
			return f.Unlink(aside)
		}
		if err := f.Rename(aside, it.path, vfs.NoReplace); err != nil {
			return fmt.Errorf("it changed while it was being removed, and is now at %s: %s", aside, err.Error())
		}
		return vfs.ErrChanged
	})
}

// withWritableParent calls fn while the directory that contains p can be changed.
func withWritableParent(f vfs.FS, p id.Path, fn func() error) error {
	const ownerWrite = 0o200
	dir := p.Dir()
	st, err := f.Lstat(dir)
	if err != nil {
		return err
	}
	if dir == "" || st.Mode&ownerWrite != 0 {
		return fn()
	}
	if err := f.Chmod(dir, st.Mode|ownerWrite); err != nil {
		return err
	}
	err = fn()
	return errors.Join(err, f.Chmod(dir, st.Mode))
}
