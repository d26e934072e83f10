package pull

import (
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// staleLockAge is the age from which a lock of Git probably needs the user.
const staleLockAge = 30 * time.Second

// gitLocks returns the lock files that Git would take to do what t does. Their holder has read the
// old file, so what it writes would pass for an edit of the new one.
func (t *task) gitLocks() (locks []id.Path) {
	if !t.changesInode() {
		return nil
	}
	for _, p := range []id.Path{t.Path, t.From} {
		if _, isObject := gitrepo.Classify(p); isObject || !ignore.HasGitLock(p) {
			continue
		}
		locks = append(locks, p+".lock")
		if dir, _, ok := strings.Cut(string(p), "/refs/"); ok && t.Kind == reconcile.Remove {
			locks = append(locks, id.Path(dir).Join("packed-refs.lock"))
		}
	}
	return locks
}

// checkGitLocks returns a failure and true if one of the locks exists.
func checkGitLocks(f vfs.FS, locks []id.Path) (materialize.Result, bool) {
	for _, lock := range locks {
		if st, err := f.Lstat(lock); err == nil && st.Kind == vfs.File {
			r := materialize.Result{State: materialize.Busy, Reason: reason.GitLocked(string(lock))}
			if time.Since(st.MTime.Time()).Abs() > staleLockAge {
				r.State = materialize.Blocked
			}
			return r, true
		}
	}
	return materialize.Result{}, false
}

// deferLocked fails the tasks whose files Git has locked.
func (j *Job) deferLocked(f vfs.FS) {
	for _, t := range j.tasks {
		if r, locked := checkGitLocks(f, t.gitLocks()); locked && t.pending() {
			t.fail(r)
		}
	}
}
