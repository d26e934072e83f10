package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// resolution plans the changes that resolve a conflict.
type resolution struct {
	c              *commit
	seen           id.Revision
	current, other history.Record
	changes        []entry.Change
}

func (w revisionWriter) resolveCmd(e logEntry, cmd command.ResolveCmd) (Outcome, error) {
	header := Commit{Folder: cmd.Folder, Origin: command.OriginResolve, Message: cmd.Message}
	if cmd.Keep == command.KeepMerged {
		header.Origin = command.OriginMerge
	}
	return w.runCommit(e, header, func(c *commit) error { return c.applyResolution(cmd) })
}

func (c *commit) applyResolution(cmd command.ResolveCmd) error {
	x, ok, err := reader{c.t}.conflict(cmd.Folder, cmd.Conflict)
	switch {
	case err != nil:
		return err
	case !ok:
		return refusef("no such conflict")
	case x.State == ConflictAutomatic:
		return refusef("the conflict was resolved automatically")
	case x.State != ConflictOpen:
		return refusef("the conflict is already resolved: %s", x.Resolution)
	}
	r := resolution{c: c, seen: cmd.Seen.Revision, current: x.current(c.base, c.head), other: c.base.At(x.CopyID, c.head)}
	if err := c.checkBase(cmd.Seen); err != nil {
		return err
	}
	if err := r.checkSeen(r.current); err != nil {
		return err
	}
	if err := r.checkSeen(r.other); err != nil {
		return err
	}
	if err := r.plan(cmd); err != nil {
		return err
	}
	c.conflicts.affected = map[uint64]command.Keep{x.Number: cmd.Keep}
	return c.transact(r.changes)
}

func (r *resolution) checkSeen(x history.Record) error {
	if x.Revision > r.seen {
		return refusef("%q has changed since the conflict was inspected (in revision %s); review it and try again", string(r.c.base.Path(x.ID)), x.Revision)
	}
	return nil
}

func (r *resolution) plan(cmd command.ResolveCmd) error {
	keepsOther := cmd.Keep == command.KeepLoser || cmd.Keep == command.KeepBoth
	if keepsOther && r.other.Purged {
		return refusef("the other version was purged; keep the current one")
	}
	switch cmd.Keep {
	case command.KeepWinner:
		return r.remove(r.other)
	case command.KeepLoser:
		return r.replace(r.other.Entry)
	case command.KeepBoth:
		if r.other.IsLive() {
			return nil
		}
		value := r.other.Entry
		value.Parent = r.current.Parent
		return r.put(r.other.ID, value)
	case command.KeepWith, command.KeepMerged:
		if cmd.Entry.Kind != entry.File && cmd.Entry.Kind != entry.Symlink {
			return refusef("the replacement is not a file or symlink")
		}
		value := cmd.Entry.At(r.current.Location)
		value.Attributes = value.With(entry.Owner|entry.Xattrs, r.current.Attributes)
		return r.replace(value)
	}
	return refusef("unknown resolution %d", cmd.Keep)
}

// replace leaves value at the conflict's path in place of both sides.
func (r *resolution) replace(value entry.Entry) error {
	value.Location = r.current.Location
	var survivor entry.ID
	var removed []history.Record
	switch {
	case value.Kind == r.current.Kind && value.Kind != entry.Dir:
		survivor = r.current.ID
		r.c.passMark(r.other.ID, survivor)
		removed = []history.Record{r.other}
	case value.Kind == r.other.Kind:
		survivor = r.other.ID
		removed = []history.Record{r.current}
	default:
		survivor = r.c.derive("entry", r.current.ID)
		removed = []history.Record{r.current, r.other}
	}
	for _, side := range removed {
		if err := r.remove(side); err != nil {
			return err
		}
	}
	return r.put(survivor, value)
}

// put gives an entry a value and restores its deleted ancestors.
func (r *resolution) put(i entry.ID, value entry.Entry) error {
	for t := r.c.base; t.Err() == nil; i, value = value.Parent, t.Head(value.Parent).Entry {
		if occupant, ok := t.Child(value.Location); ok && occupant != r.current.ID {
			return refusef("%q is in the way; move it and try again", string(t.Path(occupant)))
		}
		r.changes = append(r.changes, r.c.change(i, value))
		if value.Parent == entry.Root || t.Head(value.Parent).IsLive() {
			break
		}
	}
	return nil
}

// remove deletes one side and its descendants, all of which the user must have seen.
func (r *resolution) remove(side history.Record) error {
	if !side.IsLive() {
		return nil
	}
	t := r.c.base
	for queue := []entry.ID{side.ID}; len(queue) > 0; queue = slices.AppendSeq(queue[1:], t.Children(queue[0])) {
		i := queue[0]
		isSide := i == r.current.ID || i == r.other.ID
		if isSide && i != side.ID {
			return refusef("%q is inside %q; move it out and try again", string(t.Path(i)), string(t.Path(side.ID)))
		}
		if err := r.checkSeen(t.At(i, r.c.head)); err != nil {
			return err
		}
		r.changes = append(r.changes, r.c.change(i, entry.Entry{}))
	}
	return nil
}
