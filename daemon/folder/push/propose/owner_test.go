package propose_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Of the saves that Removal.AppendChain appends, this one is the first to be refused.
const saves, refused = 200, 50

// own claims the lane and collects its outcomes, as an engine does, until done returns true.
func own(t *testing.T, r propose.Removal, done func(*outbox.Outbox) bool) {
	t.Helper()
	lane, err := r.Lane(r.Folder)
	if err != nil {
		t.Fatal(err)
	}
	box := outbox.New(&workspace.Workspace{
		ID: r.Folder, Self: r.Options.Self, Local: r.Options.Local, Log: slog.New(slog.DiscardHandler),
	}, lane)
	if err := box.Load(); err != nil {
		t.Fatal(err)
	}
	for !done(box) {
		time.Sleep(10 * time.Millisecond)
		v := r.Options.Machine.View()
		_, err := box.Collect(v)
		if err := errors.Join(err, v.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// The folder starts to sync between the refusal and the second attempt.
func TestSaveThatPassesARefusedOneOutlastsANewOwner(t *testing.T) {
	for _, requeuedBy := range []string{"lane", "owner"} {
		for _, restored := range []id.Sequence{refused + 1, refused + 3} {
			t.Run(fmt.Sprint("queued again by the ", requeuedBy, ", restored at ", restored), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := propose.StartRemoval(t, refused, restored)
					finish := r.AppendChain(t)
					for len(r.Refusals()) == 0 {
						time.Sleep(time.Millisecond)
					}
					for requeuedBy == "lane" && r.Extent(r.Folder).Last == saves {
						time.Sleep(time.Millisecond)
					}
					own(t, r, func(box *outbox.Outbox) bool { return box.Newest() == 0 })
					const copies = saves - refused + 1
					if last := r.Extent(r.Folder).Last; last != saves+copies {
						t.Errorf("%d proposals, want %d", last, saves+copies)
					}
					finish()
				})
			})
		}
	}
}

// The engine of a removed folder may queue the refused saves again before it stops.
func TestSavesThatAnOwnerHasQueuedAgainOutlastIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := propose.StartRemoval(t, refused, 0)
		finish := r.AppendChain(t)
		own(t, r, func(box *outbox.Outbox) bool { return box.Newest() > saves })
		r.Release(r.Folder)
		time.Sleep(time.Minute)
		if _, err := r.Do(t.Context(), command.FolderCmd{Op: command.FolderRestore, ID: r.Folder}); err != nil {
			t.Error(err)
		}
		finish()
	})
}
