package recovery

import (
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// Outbox is the folder's queue of proposals. See package outbox.
type Outbox interface {
	Queued(entry.ID) reconcile.Queued
	Add(*local.Batch, command.Command) (id.Sequence, error)
}

// AdoptHistory proposes the versions that the history lacks if local.Folder.Diverged is set, and
// clears it. They become edits if the history only lost its end, and conflict copies otherwise. On a
// receive-only node they become local changes. The log must have been applied, and nothing else may
// write rows meanwhile. An interrupted call can be repeated.
func AdoptHistory(ws *workspace.Workspace, outbox Outbox, receiveOnly bool) error {
	mapping, _, err := ws.Local.Folder(ws.ID)
	if err != nil {
		return err
	}
	if !mapping.Diverged {
		return nil
	}
	view := ws.Machine.View()
	defer view.Close()
	folder := view.In(ws.ID)
	head := folder.Entries()
	rows := ws.Local.Tree(ws.ID)
	newID := workspace.NewIDs()
	b := ws.Local.NewBatch()
	count := 0
	var changes []entry.Change
	propose := func(c entry.Change) entry.VersionID {
		c.Version = newID()
		c.Saved = entry.TimeOf(time.Now())
		changes = append(changes, c)
		return c.Version
	}
	commit := func() error {
		if err := head.Err(); err != nil {
			return err
		}
		if err := rows.Err(); err != nil {
			return err
		}
		full := b
		cmd := command.CommitCmd{Folder: ws.ID, Origin: command.OriginEdit, Changes: changes}
		b = ws.Local.NewBatch()
		changes = nil
		if len(cmd.Changes) == 0 {
			return full.Commit(false)
		}
		_, err := outbox.Add(full, cmd)
		return err
	}
	err = ws.Local.Below(ws.ID, "", func(_ id.Path, old local.Row) error {
		r := old
		v := head.Head(old.ID)
		hadContent, err := hasOrigin(ws.Local, folder, r)
		if err != nil {
			return err
		}
		switch {
		case r.OffDisk(), v.State == entry.Forgotten, hasVersion(head, r):
			return nil
		case mapping.Ahead && !receiveOnly && outbox.Queued(r.ID) == reconcile.QueuedNothing:
			// If the head has another entry here that this node does not, the user had replaced it.
			if e, ok := head.Child(r.Location); ok && !rows.Get(e).Exists() {
				propose(entry.Change{ID: e, Base: head.Head(e).Version, Old: head.Head(e).Entry})
			}
			c := entry.Change{ID: r.ID, New: r.Entry}
			if v.IsLive() {
				c.Base = v.Version
				c.Old = v.Entry
			}
			r.Version = propose(c)
		case v.State == 0, r.Kind == entry.Dir, v.IsLive() && v.Content == r.Content:
			return nil // The planner creates unknown entries, and no other content is at stake.
		case hadContent:
			return nil // The file is only behind. Its version may have been pruned.
		case receiveOnly:
			r = local.Row{}
		default:
			r.Version = propose(entry.Change{ID: r.ID, Base: r.Version, Old: withUnknownContent(r.Entry), New: r.Entry})
		}
		update(ws, b, old, r)
		count++
		if count%batchSize == 0 {
			return commit()
		}
		return nil
	})
	if err == nil {
		mapping.Diverged = false
		mapping.Ahead = false
		b.SetFolder(mapping)
		b.DropOrigins(ws.ID)
		err = commit()
	}
	b.Discard()
	if err != nil {
		return fmt.Errorf("reconcile %q with a diverged history: %w", ws.Root, err)
	}
	ws.Log.Info("reconciled the index with a diverged history", "diverged_entries", count)
	return ws.Local.Sync()
}

func hasVersion(head rules.Tree, r local.Row) bool {
	for v := range head.Versions(r.ID) {
		if v.Version == r.Version {
			return true
		}
	}
	return false
}

// withUnknownContent returns an old value that no version has, so that a change from it replaces nothing.
func withUnknownContent(e entry.Entry) entry.Entry {
	e.Content = entry.Content{}
	if e.Kind == entry.Symlink {
		e.Target = entry.ID(workspace.NewIDs()()).String()
	}
	return e
}
