package propose_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Of the saves that Removal.AppendChain appends, this one is the first to be refused.
const saves, refused = 200, 50

// own claims the lane and collects its outcomes, as an engine does, until done returns true.
func own(r propose.Removal, done func(*outbox.Outbox) bool) error {
	lane, err := r.Lane(r.Folder)
	if err != nil {
		return err
	}
	box := outbox.New(&workspace.Workspace{
		ID: r.Folder, Self: r.Options.Self, Local: r.Options.Local, Log: slog.New(slog.DiscardHandler),
	}, lane)
	if err := box.Load(); err != nil {
		return err
	}
	for !done(box) {
		time.Sleep(10 * time.Millisecond)
		v := r.Options.Machine.View()
		_, err := box.Collect(v)
		if err := errors.Join(err, v.Close()); err != nil {
			return err
		}
	}
	return nil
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
					check(t, own(r, func(box *outbox.Outbox) bool { return box.Newest() == 0 }))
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
		check(t, own(r, func(box *outbox.Outbox) bool { return box.Newest() > saves }))
		releaseAndRestore(t, r)
		finish()
	})
}

// An unreadable proposal stops the owner halfway, and leaves the queue as a crash would.
func TestSavesKeepTheirOrderIfAnOwnerQueuesOnlySomeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := propose.StartRemoval(t, refused, 0)
		finish := r.AppendChain(t)
		db := r.Options.Local
		var last local.Item
		check(t, db.Queue(r.Folder, saves, func(it local.Item) error {
			last = it
			return nil
		}))
		setBody := func(body []byte) {
			b := db.NewBatch()
			b.ReplaceQueued(local.Item{Lane: r.Folder, Sequence: saves, Body: body})
			check(t, b.Commit(false))
		}
		err := own(r, func(*outbox.Outbox) bool {
			setBody([]byte{0})
			return false
		})
		if r.Extent(r.Folder).Last == saves {
			t.Errorf("the owner stopped before it had made a copy: %v", err)
		}
		setBody(last.Body)
		releaseAndRestore(t, r)
		finish()
	})
}

func releaseAndRestore(t *testing.T, r propose.Removal) {
	t.Helper()
	r.Release(r.Folder)
	time.Sleep(time.Minute)
	_, err := r.Do(t.Context(), command.FolderCmd{Op: command.FolderRestore, ID: r.Folder})
	check(t, err)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}
