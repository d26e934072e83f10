package pull

import (
	"io"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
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

// changesRules reports whether t replaces or removes an ignore file, or adds one.
func (t *task) changesRules() bool { return t.Path.Base() == ignore.Name && t.changesInode() }

func isVacant(f vfs.FS, p id.Path) bool {
	st, err := f.Lstat(p)
	return err == nil && st.Kind == vfs.Absent
}

// holdBeforeItem holds the paths that an item that changes an ignore file would expose. The item fails if
// that is not possible.
func (j *Job) holdBeforeItem(f vfs.FS, item int) {
	t := j.items[item]
	var rules *ignore.Rules
	var err error
	if t.Kind == reconcile.Install {
		if j.staged.Err(item) != nil {
			return // The executor reports it.
		}
		if rules, err = watcher.RulesOf(f, j.staged.Path(item)); err != nil {
			t.fail(ioFailure(reason.StageFailed.Code(), err))
			return
		}
	}
	c := watcher.Change{Rules: map[id.Path]*ignore.Rules{t.Path.Dir(): rules}, Hostile: j.ws.HasOtherParty()}
	if err := j.puller.holdExposed(f, c); err != nil {
		t.fail(ioFailure(reason.WriteFailed.Code(), err))
	}
}

// holdBeforeMove holds the paths that the move t would take away from their rules.
func (p *Puller) holdBeforeMove(f vfs.FS, t *task, hostile bool) error {
	c := watcher.Change{From: t.From, To: t.Path, Rules: map[id.Path]*ignore.Rules{}, Hostile: hostile}
	if t.From.Base() == ignore.Name {
		c.Rules[t.From.Dir()] = nil
	}
	if t.Path.Base() == ignore.Name {
		rules, err := watcher.RulesOf(f, t.From)
		if err != nil {
			return err
		}
		c.Rules[t.Path.Dir()] = rules
	}
	movesOnlySyncedFile := t.Old.Kind != entry.Dir && len(c.Rules) == 0 && !hostile
	if movesOnlySyncedFile {
		return nil
	}
	return p.holdExposed(f, c)
}

func (p *Puller) holdExposed(f vfs.FS, c watcher.Change) error {
	if p.opts.HoldExposed == nil {
		return nil
	}
	return p.opts.HoldExposed(f, c)
}
