package pull

import (
	"io"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// excludes reports whether this node leaves out what is at path.
func (p *Puller) excludes(path id.Path, st vfs.Stat) bool {
	return p.opts.Includes != nil && !p.opts.Includes(path, st.Kind == vfs.Dir)
}

// meetsIgnored reports whether t's path is taken by something ignored that a scan will leave alone.
func (p *Puller) meetsIgnored(f vfs.FS, t *task) bool {
	hasRowAtPath := t.Old.Exists() && t.Kind != reconcile.Move
	if p.opts.Rule == nil || hasRowAtPath {
		return false
	}
	st, err := f.Lstat(t.Path)
	if err != nil || st.Kind == vfs.Absent {
		return false
	}
	// An unusable ignore file is reported by itself, or is about to arrive.
	if m := p.opts.Rule(t.Path, st.Kind == vfs.Dir); !m.Ignored() || m.Rule.Unusable() {
		return false
	}
	if p.ws.IsForeign(t.New.ID) {
		return true
	}
	if st.Kind == vfs.Dir {
		return t.New.Kind != entry.Dir
	}
	return t.Kind == reconcile.Move || !isCopy(f, t.Path, st, t.New.Entry)
}

// removeCacheInWay removes this machine's own cache file from t's path, so that the next attempt succeeds. The folder
// can have such a file from a release that did not ignore it, and the user should not have to choose between the two.
func (p *Puller) removeCacheInWay(f vfs.FS, t *task) {
	if t.New.Kind != entry.File || !ignore.IsCache(t.Path) || p.ws.IsForeign(t.New.ID) || !p.meetsIgnored(f, t) {
		return
	}
	if m := p.opts.Rule(t.Path, false); m.Ignored() && m.Rule.BuiltIn() {
		_ = f.Unlink(t.Path) // What stays is reported as an obstacle.
	}
}

// isCopy reports whether a scan will recognize the ignored file or symlink at path as e.
func isCopy(f vfs.FS, path id.Path, st vfs.Stat, e entry.Entry) bool {
	if !watcher.Resembles(st, workspace.StatOf(e)) {
		return false
	}
	if st.Kind == vfs.Symlink {
		target, err := f.Readlink(path)
		return err == nil && target == e.Target
	}
	h, err := f.Open(path)
	if err != nil {
		return false
	}
	defer h.Close()
	hash := blake3.New()
	if _, err := io.Copy(hash, io.NewSectionReader(h, 0, st.Size)); err != nil {
		return false
	}
	return id.Digest(hash.Sum(nil)) == e.Hash
}

// checkExposure blocks t, which makes the change c, if that would take an ignored path away from its rule.
func (p *Puller) checkExposure(f vfs.FS, t *task, c watcher.Change) {
	why, err := p.exposure(f, c)
	if err != nil {
		t.fail(ioFailure(reason.StageFailed.Code(), err))
	} else if why != nil {
		t.fail(materialize.Result{State: materialize.Blocked, Reason: why})
	}
}
