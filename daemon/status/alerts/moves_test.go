package alerts

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

var otherFolder = id.Folder{0xf1}

// moveAll lets a guest move all files to otherFolder, or only claim to.
func (w *world) moveAll(save command.GuestCommitCmd, arrives bool) {
	move := command.MoveID{1}
	save.Changes = w.Plan(removeAll).Changes
	save.Move = command.Move{ID: move, Step: command.MoveLeave, Other: otherFolder}
	arrival := command.CommitCmd{
		Folder: otherFolder, Origin: command.OriginEdit, Move: command.Move{ID: move, Step: command.MoveArrive, Other: w.Folder},
	}
	for _, c := range save.Changes {
		value := c.Old.At(entry.Location{Name: c.Old.Name})
		arrival.Changes = append(arrival.Changes, entry.Change{ID: move.ArrivalOf(c.ID), Version: c.Version, New: value})
	}
	if arrives {
		w.Apply(meta.Envelope{Node: w.Self, Session: w.Session, Lane: otherFolder, Sequence: 1}, arrival)
	}
	w.DoInCluster(save)
}

func TestMovedFilesCountAsDeletedOnlyIfTheyHaveNotArrived(t *testing.T) {
	for name, c := range map[string]struct {
		isPrivate, arrives bool
		want               []reason.Code
	}{
		"to a shared folder":  {false, true, nil},
		"to a private folder": {true, true, nil},
		"without arriving":    {false, false, []reason.Code{reason.GuestDeletedFiles.Code()}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.DoInCluster(command.FolderCmd{Op: command.FolderCreate, ID: otherFolder, Name: "other"})
			if c.isPrivate {
				w.DoInCluster(command.ShareCmd{Op: command.PersonAdd, ID: sam, Name: "sam", Folder: otherFolder})
			}
			save := w.AddGuest("bob")
			w.open()
			w.moveAll(save, c.arrives)
			w.expectDecisions(c.want...)
		})
	}
}

func TestPersonIsAlarmedOnlyByAMoveThatHasNotArrived(t *testing.T) {
	for arrives, want := range map[bool][]int{true: nil, false: {40}} {
		w := newWorld(t)
		w.DoInCluster(command.FolderCmd{Op: command.FolderCreate, ID: otherFolder, Name: "other"})
		save := w.AddGuest("bob")
		w.addSam()
		w.open()
		w.moveAll(save, arrives)
		w.expectOn(samsPhone, want...)
	}
}

func TestDeletingWhatHasJustArrivedRaisesAnAlert(t *testing.T) {
	w := newWorld(t)
	save := w.AddGuest("bob")
	w.addSam()
	w.open()
	file := w.Plan(removeAll).Changes[0].Old.WithoutLocation()
	arrival := save
	arrival.Save[0]++ // A repeated ID would make it the same save.
	arrival.Move = command.Move{ID: command.MoveID{1}, Step: command.MoveArrive, Other: otherFolder}
	arrival.Changes = w.Plan(func(e *pathedit.Editor) {
		for _, name := range each(0, 50, "moved#") {
			e.Put(id.Path(name), file)
		}
	}).Changes
	w.DoInCluster(arrival)
	w.expectOn(samsPhone)
	save.Changes = w.Plan(func(e *pathedit.Editor) {
		for _, name := range each(0, 50, "moved#") {
			e.Remove(id.Path(name))
		}
	}).Changes
	w.DoInCluster(save)
	w.expectOn(samsPhone, 50)
}
