package pull

import (
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// The checks in this file apply to folders that another party can change. They examine the disk just
// before an operation runs, when no other operation does, so no sequence of operations gets past them.

// errRefused makes the executor skip a move. task.refusal says why.
var errRefused = errors.New("the move is not allowed")

// moveCheck returns the materialize.Move.Check of t.
func (p *Puller) moveCheck(t *task) func(vfs.FS) error {
	return func(f vfs.FS) error {
		if p.changesLocalRepository(gitrepo.NewFinder(f), t) {
			t.refusal = reason.InLocalRepository()
			return errRefused
		}
		c := watcher.Change{From: t.From, To: t.Path, Rules: map[id.Path]*ignore.Rules{}, Hostile: true}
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
		var err error
		if t.refusal, err = p.exposure(f, c); t.refusal != nil {
			return errRefused
		}
		return err
	}
}

// exposure returns a reason if c would cause an ignored path to be sent.
func (p *Puller) exposure(f vfs.FS, c watcher.Change) (*reason.Reason, error) {
	if p.opts.Exposed == nil {
		return nil, nil
	}
	exposed, err := p.opts.Exposed(f, c)
	if err != nil || exposed == "" {
		return nil, err
	}
	if len(c.Rules) > 0 {
		return reason.RulesExposeIgnored(string(exposed)), nil
	}
	return reason.RenameExposesIgnored(string(exposed)), nil
}

// changesLocalRepository reports whether t would let an owner who is not trusted change a Git directory.
func (p *Puller) changesLocalRepository(repositories gitrepo.Finder, t *task) bool {
	if !p.ws.Guest || p.ws.Trusted || t.Kind == reconcile.Untrack {
		return false
	}
	return repositories.Covers(t.Path.Dir()) || repositories.Covers(t.Source().Dir())
}

// checkForeign fails the installs and removals that the other party must not cause.
func (j *Job) checkForeign() error {
	if !j.ws.Guest && !slices.ContainsFunc(j.items, j.changesRules) {
		return nil
	}
	f, err := j.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	repositories := gitrepo.NewFinder(f)
	var changing reconcile.Subtrees
	for i, t := range j.items {
		switch dir := t.Path.Dir(); {
		case !t.pending():
		case j.puller.changesLocalRepository(repositories, t):
			t.fail(failure(materialize.Blocked, reason.InLocalRepository.Code()))
		case !j.changesRules(t) || isVacant(f, dir):
		case changing.Overlaps(dir): // Two changes can expose what neither does alone.
			t.fail(stale)
		default:
			j.checkRules(f, i)
			if t.pending() {
				changing = append(changing, dir)
			}
		}
	}
	return nil
}

// changesRules reports whether t changes an ignore file, possibly on behalf of the other party. A guest
// cannot edit one, but it can move its directory to a place that this node leaves out.
func (j *Job) changesRules(t *task) bool {
	if t.Path.Base() != ignore.Name || !t.changesInode() {
		return false
	}
	if j.ws.Guest {
		return true
	}
	return t.Kind == reconcile.Remove && j.ws.IsForeign(t.Old.ID)
}

func isVacant(f vfs.FS, p id.Path) bool {
	st, err := f.Lstat(p)
	return err == nil && st.Kind == vfs.Absent
}

// checkRules blocks an item that changes an ignore file, if that would expose a path.
func (j *Job) checkRules(f vfs.FS, item int) {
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
	c := watcher.Change{Rules: map[id.Path]*ignore.Rules{t.Path.Dir(): rules}, Hostile: true}
	j.puller.checkExposure(f, t, c)
}

// guestMode returns the mode that t gives its entry on a guest. Modes are not shared, so what is on
// disk keeps its own. New content is executable only if the owner is trusted.
func (t *task) guestMode(mode uint32) uint32 {
	const executable = 0o111
	old := t.previous().Old
	if t.New.Kind == entry.File && !t.job.ws.Trusted {
		mode &^= executable
	}
	onDisk := old.Stat.Mode
	if old.OffDisk() {
		onDisk = old.Aside.Mode
	}
	if old.Kind != t.New.Kind || onDisk == 0 || old.Kind == entry.Symlink {
		return mode
	}
	ownerChangesMode := t.job.ws.Trusted && old.Mode != t.New.Mode
	keepsContent := old.Content == t.New.Content && !old.OffDisk()
	switch {
	case old.Kind == entry.Dir:
		return onDisk
	case keepsContent && !ownerChangesMode:
		return vfs.WithoutSetID(onDisk)
	case mode&executable != 0:
		return onDisk&0o666 | (onDisk&0o444)>>2
	}
	return onDisk & 0o666
}
