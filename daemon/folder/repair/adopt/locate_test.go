package adopt_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/adopt"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
)

func TestLocate(t *testing.T) {
	h := historytest.New(t)
	h.OpenChunks()
	ws := &workspace.Workspace{ID: h.Folder, Root: t.TempDir(), Machine: h.Machine, Local: h.Local, Chunks: h.Chunks}
	for _, name := range []string{"kept", "moved"} {
		h.Commit("put " + name + " 1")
		must(t, os.WriteFile(filepath.Join(ws.Root, name), []byte("1"), 0o644))
	}
	a, err := adopt.Open(adopt.Options{Workspace: ws})
	must(t, err)
	_, err = a.Compare(t.Context())
	must(t, err, a.Close())
	b := h.Local.NewBatch()
	must(t, h.Local.Below(h.Folder, "", func(p id.Path, old local.Row) error {
		r := old
		r.File = 0
		ws.DropFile(b, old.File)
		b.Update(h.Folder, reconcile.Update{Path: p, Old: old, New: r})
		return nil
	}))
	b.SetFolder(local.Folder{ID: h.Folder, Root: ws.Root, NeedsLocations: true})
	must(t, b.Commit(false), os.Rename(filepath.Join(ws.Root, "moved"), filepath.Join(ws.Root, "elsewhere")))

	must(t, adopt.Locate(t.Context(), ws))

	tree := h.Local.Tree(h.Folder)
	_, p, _, err := h.Local.FilePath(tree.Lookup("kept").File)
	if err != nil || p != "kept" {
		t.Errorf("the unchanged file is registered as %q: %v", p, err)
	}
	if r := tree.Lookup("moved"); !r.Exists() || r.File != 0 || r.Stat.CTime != 0 {
		t.Errorf("the moved file would not be read again: %+v", r)
	}
	if m, _, err := h.Local.Folder(h.Folder); err != nil || m.NeedsLocations {
		t.Errorf("the next start would repeat the work: %+v, %v", m, err)
	}
}
