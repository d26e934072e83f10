package deleteguard

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// TakeBackMessage is the message of the commits that bring back what an accident had deleted. It says "part" because
// the deletions that were held never reach history, so the log has fewer files than the user got back.
const TakeBackMessage = "bring back the part of an accidental deletion that had already synced"

// TakeBack brings back deleted entries. It is an ordinary save, so it needs no quorum, and the conflict rules
// keep it from replacing anything that it has not seen.
type TakeBack struct {
	// Files has the files and symlinks that come back.
	Files []entry.ID
	// Skipped counts those that cannot, because other content has their path or history has lost theirs.
	Skipped int

	changes []entry.Change // parents first
	paths   []id.Path      // of the changes
}

// takeBackPlanner builds a TakeBack. It only reads the tree, whose Err the caller must check.
type takeBackPlanner struct {
	plan  TakeBack
	tree  *history.Tree
	newID func() [16]byte
	saved entry.Time
	// revived has the entries that the plan puts in each place.
	revived map[entry.Location]entry.Change
}

// planTakeBack plans to bring back those of the deleted entries for which wanted returns true, with their
// directories. Of two entries that had the same path, the first one gets it.
func planTakeBack(tree *history.Tree, deleted []history.Record, wanted func(id.Path, entry.Kind) bool) (TakeBack, error) {
	p := takeBackPlanner{
		tree: tree, newID: workspace.NewIDs(), saved: entry.TimeOf(time.Now()), revived: map[entry.Location]entry.Change{},
	}
	for _, r := range deleted {
		switch {
		case !wanted(tree.Path(r.ID), r.Kind):
		case r.Kind == entry.Dir:
			p.directory(r.ID)
		default:
			p.file(r.Version)
		}
	}
	return p.plan, tree.Err()
}

func (p *takeBackPlanner) file(deleted entry.Version) {
	if !p.tree.CanUndelete(deleted.ID) {
		p.plan.Skipped++
		return
	}
	deleted.Parent = p.directory(deleted.Parent)
	_, occupant := p.occupant(deleted.Location)
	switch {
	case !occupant.Exists():
		p.plan.Files = append(p.plan.Files, p.revive(deleted))
	case !occupant.SameContent(deleted.Entry):
		p.plan.Skipped++
	}
}

// directory returns the directory that stands for dir: itself, which may have to come back, or the one that
// has been made in its place. If a file is in that place, the rules give the directory a conflict name.
func (p *takeBackPlanner) directory(dir entry.ID) entry.ID {
	head := p.tree.Head(dir)
	if dir == entry.Root || head.State != entry.Deleted {
		return dir
	}
	head.Parent = p.directory(head.Parent)
	if other, occupant := p.occupant(head.Location); occupant.Kind == entry.Dir {
		return other
	}
	return p.revive(head)
}

// occupant returns what is at l with the plan applied. The entry is zero if the place is free.
func (p *takeBackPlanner) occupant(l entry.Location) (entry.ID, entry.Entry) {
	if c, ok := p.revived[l]; ok {
		return c.ID, c.New
	}
	if child, ok := p.tree.Child(l); ok {
		return child, p.tree.Head(child).Entry
	}
	return entry.ID{}, entry.Entry{}
}

// revive adds the change that brings back an entry, and returns the ID that the entry then has.
func (p *takeBackPlanner) revive(deleted entry.Version) entry.ID {
	c := entry.Change{ID: deleted.ID, Version: p.newID(), Base: deleted.Version, New: deleted.Entry, Saved: p.saved}
	// The rules revive an entry only for a change of its attributes, and a symlink has none.
	if deleted.Mode == 0 {
		c.ID = p.newID()
		c.Base = entry.VersionID{}
	}
	p.revived[deleted.Location] = c
	p.plan.changes = append(p.plan.changes, c)
	p.plan.paths = append(p.plan.paths, p.tree.Path(deleted.ID))
	return c.ID
}

// Queue adds the commits to the outbox. The folder then installs the entries like any that it lacks.
func (t TakeBack) Queue(ws *workspace.Workspace, queue *outbox.Outbox) error {
	return t.queue(ws, queue, func(*local.Batch, id.Path, entry.Change) {})
}

// queue calls record for each change, with the batch that is committed together with it.
func (t TakeBack) queue(ws *workspace.Workspace, queue *outbox.Outbox, record func(*local.Batch, id.Path, entry.Change)) error {
	for next := 0; next < len(t.changes); {
		cmd := command.CommitCmd{Folder: ws.ID, Origin: command.OriginEdit, Message: TakeBackMessage}
		b := ws.Local.NewBatch()
		size := 0
		for _, c := range t.changes[next:min(next+command.MaxChanges, len(t.changes))] {
			size += command.ChangeSize(c)
			if size > command.MaxChangeBytes && len(cmd.Changes) > 0 {
				break
			}
			cmd.Changes = append(cmd.Changes, c)
			record(b, t.paths[next], c)
			next++
		}
		if err := queue.Append(b, cmd); err != nil {
			return fmt.Errorf("queue the return of deleted files: %w", err)
		}
	}
	return nil
}

// TakeBackMoved brings back what was deleted by moving the folder to another disk. Such a move copies the
// folder and then deletes the original, which looks like the user's work until the guard holds it or the
// marker goes. Only what the new directory has comes back, and it gets its rows again.
//
// Call it after the move and before the rows are compared with the new directory. Nothing else may use
// queue or write rows meanwhile. It can be repeated.
func TakeBackMoved(ws *workspace.Workspace, queue *outbox.Outbox) error {
	view, err := outbox.View(ws)
	if err != nil {
		return err
	}
	defer view.Close()
	deleted, err := deletedByMove(ws, view)
	if err != nil {
		return fmt.Errorf("find the deletions that the move has sent: %w", err)
	}
	f, err := ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	plan, err := planTakeBack(view.In(ws.ID).Entries(), deleted, func(p id.Path, kind entry.Kind) bool {
		st, err := workspace.Lstat(f, p)
		return err == nil && reconcile.KindOf(st) == kind
	})
	if err != nil {
		return err
	}
	synced := ws.Local.Tree(ws.ID)
	recorded := map[entry.ID]bool{entry.Root: true}
	err = plan.queue(ws, queue, func(b *local.Batch, p id.Path, c entry.Change) {
		hasParent := recorded[c.New.Parent] || synced.Get(c.New.Parent).Exists()
		if !hasParent || synced.At(c.New.Location).Exists() {
			return
		}
		recorded[c.ID] = true
		// The stat has no inode, so the file counts as a copy, which is read again.
		st := vfs.Stat{Kind: vfs.Kind(c.New.Kind), Mode: c.New.Mode, Size: c.New.Size, MTime: c.New.ModTime}
		b.Update(ws.ID, reconcile.Update{Path: p, New: local.Row{ID: c.ID, Version: c.Version, Entry: c.New, Stat: st}})
	})
	return errors.Join(err, synced.Err())
}

// deletedByMove returns the deletions that led up to the hold, or else to the loss of the folder's marker.
func deletedByMove(ws *workspace.Workspace, view *meta.View) ([]history.Record, error) {
	hold, isHeld, err := ws.Local.Held(ws.ID)
	if err != nil {
		return nil, err
	}
	if isHeld {
		return sentDeletions(ws, view, hold.Began, hold.Since)
	}
	generation, err := ws.Local.Generation(ws.ID)
	if err != nil || generation.Interrupted.IsZero() {
		return nil, err
	}
	start, err := findStart(ws, view, ending{noticed: generation.Interrupted, pause: maxPause})
	if err != nil {
		return nil, err
	}
	return sentDeletions(ws, view, start, generation.Interrupted)
}

// planRevert plans to bring back all that was sent of a held mass deletion. It also lists the files
// and symlinks among that, for the guard's count.
func planRevert(ws *workspace.Workspace, hold local.Held) (plan TakeBack, gone []deletion, err error) {
	if hold.Began.IsZero() {
		return plan, nil, nil
	}
	view, err := outbox.View(ws)
	if err != nil {
		return plan, nil, err
	}
	defer view.Close()
	deleted, err := sentDeletions(ws, view, hold.Began, hold.Since)
	if err != nil {
		return plan, nil, fmt.Errorf("find the deletions that were sent: %w", err)
	}
	tree := view.In(ws.ID).Entries()
	for _, r := range deleted {
		if r.Kind != entry.Dir {
			gone = append(gone, deletion{path: tree.Path(r.ID), hash: fingerprint(r.Hash)})
		}
	}
	plan, err = planTakeBack(tree, deleted, func(id.Path, entry.Kind) bool { return true })
	return plan, gone, err
}
