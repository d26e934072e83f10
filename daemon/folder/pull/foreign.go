package pull

import (
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// The checks in this file and in ignored.go examine the disk just before an operation runs, when no other
// operation does, so no sequence of operations gets past them.

// errRefused makes the executor skip a move. task.refusal says why.
var errRefused = errors.New("the move is not allowed")

// moveCheck returns the materialize.Move.Check of t. hostile is as in watcher.Change.
func (p *Puller) moveCheck(t *task, hostile bool) func(vfs.FS) error {
	return func(f vfs.FS) error {
		if p.changesLocalRepository(gitrepo.NewFinder(f), t) {
			t.refusal = reason.InLocalRepository()
			return errRefused
		}
		return p.holdBeforeMove(f, t, hostile)
	}
}

// changesLocalRepository reports whether t would let an owner who is not trusted change a Git directory.
func (p *Puller) changesLocalRepository(repositories gitrepo.Finder, t *task) bool {
	if !p.ws.Guest || p.ws.Trusted || t.Kind == reconcile.Untrack {
		return false
	}
	return repositories.Covers(t.Path.Dir()) || repositories.Covers(t.Source().Dir())
}

// checkItems fails the installs and removals that the other party must not cause, and holds the ignored paths
// that the rest would expose.
func (j *Job) checkItems() error {
	if !j.ws.Guest && !slices.ContainsFunc(j.items, (*task).changesRules) {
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
		case !t.changesRules() || isVacant(f, dir):
		case changing.Overlaps(dir): // Two changes can expose what neither does alone.
			t.fail(stale)
		default:
			j.holdBeforeItem(f, i)
			if t.pending() {
				changing = append(changing, dir)
			}
		}
	}
	return nil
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
