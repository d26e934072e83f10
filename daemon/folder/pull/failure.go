package pull

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

var (
	stale = failure(materialize.Stale, reason.ChangedDuringPull.Code())
	raced = failure(materialize.Raced, reason.ChangedDuringPull.Code())
)

func failure(s materialize.State, code reason.Code) materialize.Result {
	return materialize.Result{State: s, Reason: reason.New(code)}
}

// ioFailure describes err without its path, which is often a temporary one.
func ioFailure(code reason.Code, err error) materialize.Result {
	var pathErr *fs.PathError
	for errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	if workspace.IsDiskFull(err) || errors.As(err, new(*materialize.NoSpaceError)) {
		return materialize.Result{State: materialize.NoSpace, Reason: workspace.IOReason(reason.DiskFull.Code(), err)}
	}
	return materialize.Result{State: materialize.Blocked, Reason: workspace.IOReason(code, err)}
}

// failureLogInterval keeps a path that stays blocked from filling the log with its retries.
const failureLogInterval = 10 * time.Minute

// logIOFailure logs the job's first I/O error. The status shows it only until a retry succeeds.
func (j *Job) logIOFailure() {
	for _, t := range j.tasks {
		if t.Reason.Is(reason.WriteFailed) || t.Reason.Is(reason.StageFailed) {
			j.puller.failureLog.Do(func() {
				j.puller.ws.Log.Warn("cannot apply a change from another machine; retrying", "path", t.Path, "error", t.Reason.Detail)
			})
			return
		}
	}
}

// withReason adds the explanation for the user to a failure that the executor has reported.
func (t *task) withReason(r materialize.Result) materialize.Result {
	if t.refusal != nil {
		return materialize.Result{State: materialize.Blocked, Reason: t.refusal}
	}
	switch r.State {
	case materialize.Raced:
		r.Reason = reason.ChangedDuringPull()
	case materialize.Busy:
		r.Reason = reason.FileBusy()
	case materialize.Missing:
		r.Reason = t.whyMissing()
	default:
		return ioFailure(reason.WriteFailed.Code(), r.Err)
	}
	return r
}

// whyMissing says what it means that no peer has t's content.
func (t *task) whyMissing() *reason.Reason {
	switch {
	case t.New.Name != ignore.Name:
		return reason.ContentUnavailable()
	case t.previous().Old.Exists():
		return reason.IgnoreFileUnavailable("no online machine has the new version of this ignore file, so the previous rules still apply")
	}
	return reason.IgnoreFileUnavailable(
		"no online machine has this ignore file, so new files in and below its directory are not committed yet")
}

// unstorable returns why the filesystem cannot hold the result of t, or nil if it can.
func unstorable(c vfs.Capabilities, t *task) *reason.Reason {
	if c.NoSymlinks && t.New.Kind == entry.Symlink && t.writes() {
		return reason.Saying(`this filesystem cannot store symlinks; exclude it here with the folder's "only" setting`)
	}
	needsName := t.New.Name != t.Old.Name || t.Old.OffDisk()
	if err := c.CheckName(t.New.Name); err != nil && needsName {
		return reason.Sayingf("this filesystem cannot store the name (%s); rename it on another machine", err)
	}
	return nil
}

// resolveFailures examines the disk to give failed tasks their final results, and fails their dependents.
func (j *Job) resolveFailures() error {
	if !slices.ContainsFunc(j.tasks, func(t *task) bool { return t.State > materialize.Stale }) {
		return nil
	}
	f, err := j.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	var d dependencies
	for _, t := range j.tasks {
		switch {
		case d.unmet(t):
			t.fail(stale)
		case t.State == materialize.Busy && t.Old.Kind == entry.Dir && t.Kind != reconcile.Move:
			j.puller.resolveNotEmpty(f, t)
		case t.State == materialize.Raced || t.State == materialize.Blocked:
			j.puller.removeCacheInWay(f, t)
			if why := j.puller.obstacle(f, t); why != nil {
				t.fail(materialize.Result{State: materialize.Blocked, Reason: why})
			}
		}
		d.add(t)
	}
	return nil
}

// resolveNotEmpty handles a directory that could not be removed although it has no rows left in it.
func (p *Puller) resolveNotEmpty(f vfs.FS, t *task) {
	if p.opts.HasOnlyIgnored(f, t.Path) && !workspace.RemoveCaches(f, t.Path) {
		if install := t.partner; install != nil {
			install.Result = failure(materialize.Blocked, reason.IgnoredFilesInWay.Code())
			install.partner = nil
		}
		t.Result = materialize.Result{State: materialize.Done}
		t.partner = nil
		return
	}
	if p.opts.ReceiveOnly {
		t.fail(failure(materialize.Busy, reason.ContainsLocalFiles.Code()))
		return
	}
	t.fail(failure(materialize.Busy, reason.DirectoryNotEmpty.Code()))
	names, _ := f.ReadDir(t.Path) // The general reason will do after an error.
	for _, name := range names {
		child := t.Path.Join(name)
		cause := reason.NeverSynced()
		switch st, err := f.Lstat(child); {
		case st.Kind == vfs.Other:
			cause.Detail = "FIFOs, sockets and devices are never synced"
		case errors.Is(err, vfs.ErrMount):
			cause.Detail = "filesystems mounted inside the folder are never synced"
		default:
			continue
		}
		t.fail(materialize.Result{State: materialize.Blocked, Reason: reason.ChildBlocked(string(child), cause)})
		return
	}
}

// obstacle returns what is in t's way, if it is something that a scan would not resolve.
func (p *Puller) obstacle(f vfs.FS, t *task) *reason.Reason {
	for _, path := range slices.Compact([]id.Path{t.Path, t.Source()}) {
		switch st, err := f.Lstat(path); {
		case errors.Is(err, fs.ErrPermission), errors.Is(err, vfs.ErrMount):
			return inaccessible(f, path)
		case errors.Is(err, vfs.ErrPlaceholder):
			return reason.Placeholder()
		case st.Kind == vfs.Other:
			return reason.SpecialFileInWay()
		case st.Kind != vfs.Absent && !t.Old.Exists() && p.excludes(path, st):
			return reason.ExcludedFilesInWay()
		case t.State == materialize.Blocked && t.changesDirMode() && belongsToOther(f, st):
			return reason.NotOwner(fmt.Sprintf("%03o", vfs.WithoutSetID(t.New.Mode)))
		}
	}
	if t.Kind != reconcile.Move && t.previous().Old.Stat.Kind != vfs.Absent {
		return nil
	}
	if alias, _ := vfs.AliasOf(f, t.Path); alias != "" {
		return reason.NameCollision(string(alias))
	}
	// A scan adopts a directory that is in the place of a new one.
	adoptable := t.Kind == reconcile.Install && t.New.Kind == entry.Dir
	if st, _ := f.Lstat(t.Path); st.Kind == vfs.Dir && !adoptable && p.opts.HasOnlyIgnored(f, t.Path) {
		return reason.IgnoredFilesInWay()
	}
	if p.meetsIgnored(f, t) {
		return reason.IgnoredPathInWay()
	}
	return nil
}

// inaccessible names the ancestor whose mode locks out its owner, if there is one.
func inaccessible(f vfs.FS, path id.Path) *reason.Reason {
	for dir := path.Dir(); dir != ""; dir = dir.Dir() {
		if st, err := f.Lstat(dir); err == nil && st.Kind == vfs.Dir && st.Mode&0o100 == 0 {
			return reason.ParentMode(string(dir), fmt.Sprintf("%03o", st.Mode))
		}
	}
	return reason.Inaccessible()
}
