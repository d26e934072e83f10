package history

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// A checkpoint from before a destruction has the folder as a removed one, whose name another may have taken.
func TestFrozenHistoryHasRemovedFolders(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.CommitSample()
	files := func(folder string) int {
		t.Helper()
		library, err := NewStopped(StoppedOptions{Machine: fx.Machine, Local: fx.Local})
		if err != nil {
			t.Fatal(err)
		}
		defer library.Close()
		page, err := library.List(t.Context(), api.ListRequest{Target: api.Target{Folder: folder}})
		if err != nil {
			t.Fatal(err)
		}
		return len(page.List)
	}
	want := files("docs")

	env := meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: 2}
	fx.Apply(env, command.FolderCmd{Op: command.FolderRemove, ID: fx.Folder})
	if got := files("docs"); got != want {
		t.Errorf("the removed folder has %d entries, want %d", got, want)
	}
	env.Sequence++
	fx.Apply(env, command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{0xf1}, Name: "docs"})
	if got := files("docs"); got != 0 {
		t.Errorf("the new folder has %d entries", got)
	}
	if got := files(fx.Folder.String()); got != want {
		t.Errorf("the removed folder has %d entries under its ID, want %d", got, want)
	}
}
