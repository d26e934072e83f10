package mappings

import (
	"log/slog"
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

// localStore returns an in-memory local store.
func localStore(t testing.TB) *local.DB {
	t.Helper()
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// A new local store recovers its folders and their settings from folders.json.
func TestGoldenMappings(t *testing.T) {
	t.Parallel()
	want := map[id.Folder]local.Settings{
		{0xfa, 15: 1}: {Mode: "receive", Only: "work", Paused: true, OnDisk: 7},
		{0xfa, 15: 2}: {},
	}
	h := home.Dir(t.TempDir())
	db := localStore(t)
	b := db.NewBatch()
	b.SetInitialized()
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
	if err := Save(h, db, nil); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(h.Path(home.MappingsFile))
	if err != nil {
		t.Fatal(err)
	}
	stored := golden.Text(t, "folders.golden", string(data))
	if err := os.WriteFile(h.Path(home.MappingsFile), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	rebuilt := localStore(t)
	if err := restore(h, rebuilt, slog.Default()); err != nil {
		t.Fatal(err)
	}
	for f, set := range want {
		m, ok, err := rebuilt.Folder(f)
		got, serr := rebuilt.Settings(f)
		if err != nil || serr != nil || !ok || !m.NeedsReindex || m.Root == "" || got != set {
			t.Errorf("%s: %+v, %+v, %v, %v", f, m, got, err, serr)
		}
	}
	// A removed folder has no marker, so it is not added again.
	b = rebuilt.NewBatch()
	b.DropFolder(id.Folder{0xfa, 15: 2})
	if err := b.Commit(true); err != nil {
		t.Fatal(err)
	}
	if err := restore(h, rebuilt, slog.Default()); err != nil {
		t.Fatal(err)
	}
	if all, err := rebuilt.Folders(); err != nil || len(all) != 1 {
		t.Errorf("%d folders, want 1: %v", len(all), err)
	}
}

// FuzzMappings checks that folders.json is either understood or rejected.
func FuzzMappings(f *testing.F) {
	f.Add([]byte(`null`))
	f.Add([]byte(`{"version":1,"folders":[{"id":"f0010000000000000000000000000000","root":"/a","settings":{"mode":"receive"}}]}`))
	h := home.Dir(f.TempDir())
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := os.WriteFile(h.Path(home.MappingsFile), data, 0o600); err != nil {
			t.Fatal(err)
		}
		if m, err := read(h); err == nil && m.Version != formatVersion {
			t.Errorf("accepted folders.json version %d", m.Version)
		}
	})
}
