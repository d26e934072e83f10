package outbox

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// When a folder's owner refuses a guest's save, that save and all later ones are withdrawn: the synced
// tree goes back to the versions that they were based on. The disk stays as it is, so whatever they had
// changed counts as a local change again. Versions that only the queue has are first copied aside.

// Refusal is a change in a save that the owner has refused.
type Refusal struct {
	entry.Change
	// Path is where the entry was on disk afterwards, or "" if it was deleted.
	Path id.Path
}

// TakeRefusals returns the changes of the save that Collect has withdrawn, if it has done so since the
// last call. The caller must then compare the whole folder with the synced tree and with the head.
func (o *Outbox) TakeRefusals() (refusals []Refusal, withdrawn bool) {
	refusals, withdrawn = o.refused, o.withdrawn
	o.refused = nil
	o.withdrawn = false
	return refusals, withdrawn
}

// Cost returns the least that the queued saves use of a guest's quota, in bytes.
func (o *Outbox) Cost() (bytes int64) {
	for _, p := range o.proposals {
		bytes += p.cost
	}
	return bytes
}

// CostOf returns the least that a change uses of a guest's quota, in bytes.
func CostOf(old, next entry.Entry) int64 {
	return meta.GuestChangeOverhead + max(next.Size-old.Size, 0)
}

// withdraw undoes all queued saves, of which the first was refused, and fills the queue with commands
// that do nothing. It can be repeated after a crash.
func (o *Outbox) withdraw() error {
	saves := slices.DeleteFunc(slices.Clone(o.proposals), func(p *proposal) bool { return len(p.changes) == 0 })
	if len(saves) == 0 {
		return nil
	}
	if err := o.keepReplaced(saves); err != nil {
		return err
	}
	if err := o.noteRefusals(saves[0]); err != nil {
		return err
	}
	for _, p := range slices.Backward(saves) {
		cmd, err := o.read(p)
		if err != nil {
			return err
		}
		if err := o.undo(command.Edits(cmd)); err != nil {
			return err
		}
	}
	nothing, err := command.Encode(command.CommitCmd{})
	if err != nil {
		return err
	}
	b := o.ws.Local.NewBatch()
	for _, p := range o.proposals {
		b.Enqueue(local.Item{Lane: o.ws.ID, Sequence: p.sequence, Body: nothing.Marshal()})
		o.count(p, -1)
		o.disown(p)
		delete(o.commits, p.commit)
		p.commit = command.CommitID{}
		p.changes = nil
		p.cost = 0
		o.count(p, 1)
	}
	clear(o.entries)
	clear(o.dirTimes)
	o.lane.InvalidateQueued()
	return b.Commit(true)
}

func (o *Outbox) noteRefusals(p *proposal) error {
	cmd, err := o.read(p)
	if err != nil {
		return err
	}
	synced := o.ws.Local.Tree(o.ws.ID)
	paths := reconcile.SyncedPaths(synced)
	for _, c := range command.Edits(cmd) {
		if entry.OnlyDirTime(c.Old, c.New) {
			continue
		}
		r := Refusal{Change: c}
		if row := synced.Get(c.ID); row.Exists() {
			r.Path = paths.Of(row.Location)
		}
		o.refused = append(o.refused, r)
	}
	o.withdrawn = true
	return synced.Err()
}

// undoRounds limits how often undo tries the changes that have to wait for others.
const undoRounds = 16

// undo takes the changes of one save out of the synced tree, which stays valid after each step. Content
// is always undone. If an entry cannot get its old place back, as in a swap, the head decides where it is.
func (o *Outbox) undo(changes []entry.Change) error {
	changes = slices.Clone(changes)
	slices.Reverse(changes)
	for range undoRounds {
		var waiting []entry.Change
		for _, c := range changes {
			complete, err := o.undoChange(c)
			if err != nil {
				return err
			}
			if !complete {
				waiting = append(waiting, c)
			}
		}
		if len(waiting) == len(changes) {
			break
		}
		changes = waiting
	}
	return nil
}

func (o *Outbox) undoChange(c entry.Change) (complete bool, err error) {
	synced := o.ws.Local.Tree(o.ws.ID)
	row := synced.Get(c.ID)
	next, complete := undone(synced, row, c)
	if err := synced.Err(); err != nil || next == row {
		return complete, err
	}
	b := o.ws.Local.NewBatch()
	b.Update(o.ws.ID, reconcile.Update{Old: row, New: next})
	if row.File != next.File {
		o.ws.DropFile(b, row.File)
	}
	return complete, b.Commit(false)
}

// undone returns the row that an entry had before c, as far as the rest of the tree allows.
func undone(synced *local.Tree, row local.Row, c entry.Change) (_ local.Row, complete bool) {
	switch {
	case !c.Old.Exists():
		for range synced.Children(c.ID) {
			return row, false
		}
		return local.Row{}, true
	case !c.New.Exists() && !row.Exists():
		if !canTake(synced, c.ID, c.Old.Location) {
			return row, false
		}
		row = local.Row{ID: c.ID, Version: c.Base, Entry: c.Old, Stat: workspace.StatOf(c.Old)}
		row.Stat.Mode = c.Old.Mode
		return row, true
	case !c.New.Exists() || !row.Exists():
		return row, true
	}
	if row.Version == c.Version {
		row.Version = c.Base
	}
	edited := c.Old.Content != c.New.Content || c.Old.ModTime != c.New.ModTime
	if edited && row.Kind != entry.Dir && row.Content == c.New.Content {
		row.Content = c.Old.Content
		row.ModTime = c.Old.ModTime
		row.Storage = reconcile.Storage{}
		row.Stat.MTime = c.Old.ModTime
		row.Stat.Invalidate()
	}
	if c.Old.Location == c.New.Location || row.Location != c.New.Location {
		return row, true
	}
	if !canTake(synced, c.ID, c.Old.Location) {
		return row, false
	}
	row.Location = c.Old.Location
	return row, true
}

// canTake reports whether the tree stays valid if e is put at l.
func canTake(synced *local.Tree, e entry.ID, l entry.Location) bool {
	for dir := l.Parent; dir != entry.Root; {
		row := synced.Get(dir)
		if row.Kind != entry.Dir || dir == e {
			return false
		}
		dir = row.Parent
	}
	return !synced.At(l).Exists()
}
