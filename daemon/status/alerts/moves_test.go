package alerts

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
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

func TestMovedFilesCountAsDeletedOnlyIfTheyAreOutOfReach(t *testing.T) {
	for name, c := range map[string]struct {
		isPrivate, arrives bool
		want               []reason.Code
	}{
		"to a shared folder":  {false, true, nil},
		"to a private folder": {true, true, []reason.Code{reason.GuestDeletedFiles.Code()}},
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

func TestPersonIsNotAlarmedByAMoveToAnotherOfTheirFolders(t *testing.T) {
	for _, hasFolder := range []bool{true, false} {
		w := newWorld(t)
		w.DoInCluster(command.FolderCmd{Op: command.FolderCreate, ID: otherFolder, Name: "other"})
		save := w.AddGuest("bob")
		w.addSam()
		want := []int{40}
		if hasFolder {
			w.DoInCluster(command.ShareCmd{
				Op: command.PersonGrant, ID: command.ShareID{8}, Person: sam, Folder: otherFolder, Mount: "other",
			})
			want = nil
		}
		w.open()
		w.moveAll(save, true)
		w.expectOn(samsPhone, want...)
	}
}
