package node

import (
	"log/slog"
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/golden"
)

// localStore is a local store that ends with the test.
func localStore(t testing.TB) *local.DB {
	t.Helper()
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// TestGoldenMappings: a new local store gets the folders that the golden file names, with their
// settings, and writes the same file.
func TestGoldenMappings(t *testing.T) {
	t.Parallel()
	want := map[id.Folder]local.Settings{
		{0xfa, 15: 1}: {Mode: "receive", Only: "work", Paused: true, OnDisk: 7},
		{0xfa, 15: 2}: {},
	}
	h := home(t.TempDir())
	db := localStore(t)
	b := db.NewBatch()
	b.Begin()
	for f, set := range want {
		root := "/home/a/docs"
		if f[15] == 2 {
			root = "/srv/b"
		}
		b.SetFolder(local.Folder{ID: f, Root: root})
		b.SetSettings(f, set)
	}
	if err := b.Commit(true); err != nil {
		t.Fatal(err)
	}
	if err := h.saveMappings(db); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(h.folders())
	if err != nil {
		t.Fatal(err)
	}
	stored := golden.Text(t, "folders.golden", string(data))
	if err := os.WriteFile(h.folders(), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	anew := localStore(t)
	if err := h.loadMappings(anew, slog.Default()); err != nil {
		t.Fatal(err)
	}
	for f, set := range want {
		m, ok, err := anew.Folder(f)
		got, serr := anew.Settings(f)
		if err != nil || serr != nil || !ok || !m.Anew || m.Root == "" || got != set {
			t.Errorf("%s: %+v, %+v, %v, %v", f, m, got, err, serr)
		}
	}
	// A folder that was removed since stays so: its root is not marked.
	b = anew.NewBatch()
	b.DropFolder(id.Folder{0xfa, 15: 2})
	if err := b.Commit(true); err != nil {
		t.Fatal(err)
	}
	if err := h.loadMappings(anew, slog.Default()); err != nil {
		t.Fatal(err)
	}
	if all, err := anew.Folders(); err != nil || len(all) != 1 {
		t.Errorf("%d folders, want 1: %v", len(all), err)
	}
}
