package folder

import (
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

var errOwnerOnly = errors.New("only the folder's owner can do that")

// readRights follows the rights of a guest.
func (l *loop) readRights() {
	if l.gate == nil || !l.gate.ReadRights() {
		return
	}
	l.scope.isReader.Store(l.gate.IsReader())
	l.ingester.SetReceiveOnly(l.scope.receiveOnly())
	l.ingester.Retry()
}

// followRefusals compares the folder with history again if the outbox has withdrawn its saves.
func (l *loop) followRefusals() {
	refusals, withdrawn := l.outbox.TakeRefusals()
	if !withdrawn {
		return
	}
	l.ws.Log.Warn("the folder's owner has refused a save; its changes stay on this machine", "changes", len(refusals))
	l.withdrawals++
	if l.gate != nil {
		l.gate.NoteRefused(refusals)
	}
	l.pulls.RecheckAll()
	l.watch.RecheckTree("")
}

// unsentSample is the number of queued changes that sampleUnsent looks at.
const unsentSample = 20

// sampleUnsent returns Info.Unsent.
func (l *loop) sampleUnsent() []id.Path {
	if l.gate == nil || l.outbox.Len() == 0 {
		return nil
	}
	var sample []id.Path
	seen := 0
	for c := range l.outbox.Changes() {
		if c.Path == "" { // An earlier run queued it.
			c.Path = l.lastPath(c.ID)
		}
		if c.Path != "" {
			sample = append(sample, c.Path)
		}
		seen++
		if seen == unsentSample {
			break
		}
	}
	slices.Sort(sample)
	return slices.Compact(sample)
}

// lastPath returns an entry's path in the synced tree or else in the head, or "" if it has neither.
func (l *loop) lastPath(e entry.ID) id.Path {
	synced := l.ws.Local.Tree(l.ws.ID)
	if r := synced.Get(e); r.Exists() {
		return reconcile.SyncedPaths(synced).Of(r.Location)
	}
	v := l.ws.Machine.View()
	defer v.Close()
	return v.In(l.ws.ID).Entries().Path(e)
}
