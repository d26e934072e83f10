package recovery

import (
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/deleteguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// A restore that overwrites a running folder looks like the user's work until it reaches the generation.
// What was committed by then is recognized afterwards: it is this node's last commits, as far back as
// they follow each other within restorePause and do nothing but return paths to their state in the backup.
const restorePause = time.Minute

const retractMessage = "undo what was sent while the folder was being restored"

// Retraction undoes the commits that a restore caused before it was noticed.
type Retraction struct {
	// Commits must be queued in order.
	Commits []command.CommitCmd
	// Files counts the files and symlinks that they change.
	Files int
}

// Retraction changes nothing. It finds nothing if the folder was stopped during the restore, or if an
// earlier Retraction has been queued. The log must have been applied.
func (b Backup) Retraction(ws *workspace.Workspace) (out Retraction, err error) {
	stored, err := ws.Local.Generation(ws.ID)
	if err != nil {
		return out, err
	}
	if stored.Interrupted.IsZero() {
		return out, nil
	}
	view, err := outbox.View(ws)
	if err != nil {
		return out, err
	}
	defer view.Close()
	folder := view.In(ws.ID)
	last, err := folder.Head()
	if err != nil {
		return out, err
	}
	head := folder.Entries()
	next := stored.Interrupted
	for revision := last.Revision; revision > b.Generation.Revision; revision-- {
		commit, _, err := folder.Commit(revision)
		if err != nil {
			return out, err
		}
		if commit.Node != ws.Self {
			continue
		}
		isRepair := commit.Message == retractMessage || commit.Message == deleteguard.TakeBackMessage
		isOrdinaryEdit := commit.Origin == command.OriginEdit && !isRepair
		if !isOrdinaryEdit || next.Sub(commit.Saved) > restorePause {
			break
		}
		retained, _, _, err := folder.Retained(revision - 1)
		if err != nil {
			return out, err
		}
		changes, ok := b.invert(head, revision)
		if !ok || !retained {
			break
		}
		out.add(ws.ID, changes)
		next = commit.Saved
	}
	return out, head.Err()
}

func (r *Retraction) add(f id.Folder, changes []entry.Change) {
	if len(changes) == 0 {
		return
	}
	r.Commits = append(r.Commits, command.CommitCmd{
		Folder: f, Origin: command.OriginEdit, Message: retractMessage, Changes: changes,
	})
	for _, c := range changes {
		if c.Old.Kind != entry.Dir && c.New.Kind != entry.Dir {
			r.Files++
		}
	}
}

// invert returns the changes that undo a revision. ok is false unless the restore explains all of it.
func (b Backup) invert(head *history.Tree, revision id.Revision) (changes []entry.Change, ok bool) {
	newID := workspace.NewIDs()
	for at := range head.Between(revision, revision) {
		after := head.Get(at).Version
		before := head.At(at.ID, revision-1).Version
		c := entry.Change{ID: at.ID, Version: newID(), Base: after.Version, Saved: entry.TimeOf(time.Now())}
		if after.IsLive() {
			c.Old = after.Entry
		}
		if before.IsLive() {
			c.New = before.Entry
		}
		if c.Old == c.New || entry.OnlyDirTime(c.Old, c.New) {
			continue
		}
		if !b.explains(head, revision, before, after) {
			return nil, false
		}
		if !c.Old.Exists() && c.New.Kind == entry.Symlink {
			c.ID = newID() // The rules would find nothing that changes the deleted entry.
		}
		changes = append(changes, c)
	}
	return changes, true
}

// explains reports whether a version gives its path the state that it has in the backup.
func (b Backup) explains(head *history.Tree, revision id.Revision, before, after entry.Version) bool {
	if !after.IsLive() {
		e, ok := b.entryAt(head, head.PathOf(before.Location, revision-1))
		return !ok || head.Head(e).Kind != before.Kind
	}
	e, ok := b.entryAt(head, head.PathOf(after.Location, revision))
	if !ok {
		return false
	}
	if after.Kind == entry.Dir || after.ModTime.UnixNano() <= b.Generation.Time {
		return true
	}
	// The restore may not preserve times.
	return after.Content == head.At(e, b.Generation.Revision).Content
}

// entryAt returns the entry that had a path at the revision of the backup.
func (b Backup) entryAt(head *history.Tree, p id.Path) (e entry.ID, ok bool) {
	for name := range strings.SplitSeq(string(p), "/") {
		if e, ok = head.ChildAt(entry.Location{Parent: e, Name: name}, b.Generation.Revision); !ok {
			break
		}
	}
	return e, ok
}
