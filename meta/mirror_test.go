package meta

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Package daemon/share/feed tests mirrors together with the feed. These tests need the store.

func newMirrorWorld(t *testing.T) *world {
	w := newWorld(t)
	w.folder = id.Folder{0xf1}
	w.must(w.do(nodeA, command.FolderCmd{
		Op: command.FolderCreate, ID: w.folder, Name: "mirror", Options: map[string]string{OptionMirror: "yes"},
	}))
	return w
}

// mirrorPage returns the owner's revision r, which creates a file.
func mirrorPage(r id.Revision, name string) command.MirrorPage {
	x := entry.Version{ID: entry.ID{name[0]}, Version: entry.VersionID{name[0]}, State: entry.Live, Entry: file("x").At(entry.Location{Name: name})}
	return command.MirrorPage{
		After: command.Base{Revision: r - 1}, Cursor: command.Base{Revision: r},
		Records: []history.Record{{Version: x}},
	}
}

func TestMirrorForgetsAnInterruptedCommand(t *testing.T) {
	t.Parallel()
	w := newMirrorWorld(t)
	interrupted := newTxn(w.db, maxBatch)
	_, err := newApplier(interrupted, nil).revisions.mirrorCmd(logEntry{}, command.MirrorCmd{
		Folder: w.folder, Pages: []command.MirrorPage{mirrorPage(1, "a"), mirrorPage(2, "b")},
	})
	interrupted.batch.Discard()
	w.ok(err)
	stored := func() int {
		tree := history.Open(w.db, w.folder, 0)
		defer tree.Close()
		return len(slices.Collect(tree.All()))
	}
	w.equal("spilled versions", stored(), 2)
	w.wantTree()
	w.ok(w.m.Reload())
	w.equal("versions after a restart", stored(), 0)
	w.must(w.do(nodeA, command.MirrorCmd{
		Folder: w.folder, Pages: []command.MirrorPage{mirrorPage(1, "c"), mirrorPage(2, "d")},
	}))
	w.wantTree("c: x", "d: x")
}

func TestMirrorLimitsWhatIsStaged(t *testing.T) {
	t.Parallel()
	w := newMirrorWorld(t)
	page := mirrorPage(1, "a")
	page.More = true
	w.must(w.do(nodeA, command.MirrorCmd{Folder: w.folder, Pages: []command.MirrorPage{page}}))
	state, err := reader{w.db}.state(w.folder)
	w.ok(err)
	state.StagedBytes = maxStaged
	b := w.db.NewBatch()
	b.Set(folderKey(keyState, w.folder), packRow(&state))
	w.ok(b.Commit(false))

	page.Number = 1
	w.equal("refusal", w.reason(w.do(nodeA, command.MirrorCmd{
		Folder: w.folder, Pages: []command.MirrorPage{page},
	})), "a revision exceeds 2048 MiB")
	_, kept, err := w.db.Get(stagedKey(w.folder, 0))
	w.ok(err)
	w.equal("the first page is kept", kept, false)
}
