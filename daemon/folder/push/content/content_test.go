package content_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// fixture is a folder with real stores. The test plays the part of the engine.
type fixture struct {
	t     *testing.T
	ws    *workspace.Workspace
	packs *memfs.FS
}

func (f fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func newFixture(t *testing.T) fixture {
	f := fixture{t, &workspace.Workspace{
		ID: id.Folder{1}, Root: t.TempDir(), Log: slog.New(slog.DiscardHandler), OpenRoot: vfs.OpenReal, Room: func() error { return nil },
	}, memfs.New(memfs.Options{Capacity: 8 << 20})}
	f.check(os.Mkdir(f.path(id.ReservedName), 0o700))
	f.write(id.ReservedName+"/folder", f.ws.ID.String())
	var err error
	f.ws.Local, err = local.Open("local", local.Options{InMemory: true})
	f.check(err)
	f.ws.Chunks, err = chunks.Open(chunks.Options{FS: f.packs, Reserve: 1 << 20, KV: f.ws.Local.KV(), Workers: 1})
	f.check(err)
	t.Cleanup(func() { f.check(errors.Join(f.ws.Chunks.Close(), f.ws.Local.Close())) })
	return f
}

// fillDisk leaves only the reserve free on the disk of the packs. Call it before anything is packed.
func (f fixture) fillDisk() {
	h, err := f.packs.Create("fill", 0o600)
	f.check(err)
	_, err = h.Write(make([]byte, 7<<20))
	f.check(errors.Join(err, h.Close()))
}

func (f fixture) freeDisk() {
	f.check(f.packs.Unlink("fill"))
	for f.ws.Chunks.Space().Full {
		time.Sleep(10 * time.Millisecond)
	}
}

func do(_ context.Context, fn func() error) error { return fn() }

func (f fixture) path(name string) string { return filepath.Join(f.ws.Root, name) }
func (f fixture) write(name, text string) { f.check(os.WriteFile(f.path(name), []byte(text), 0o600)) }

func (f fixture) update(old, next local.Row) {
	b := f.ws.Local.NewBatch()
	b.Update(f.ws.ID, reconcile.Update{Old: old, New: next})
	f.check(b.Commit(false))
}

// add creates a file and records it without packing it.
func (f fixture) add(name string) (r local.Row) {
	f.write(name, strings.Repeat(name, 1000))
	h, err := f.ws.OpenFile(id.Path(name))
	f.check(err)
	defer h.Close()
	r.ID, r.Kind, r.Name, r.File, r.Unpacked = workspace.NewIDs()(), entry.File, name, f.ws.Local.NewFile(), true
	r.Stat, err = h.Stat()
	f.check(err)
	file, err := f.ws.Chunks.Ingest(f.t.Context(), h, r.Stat.Size, chunks.Locate(r.File))
	f.check(errors.Join(err, f.ws.Chunks.Sync(f.t.Context())))
	r.Content = workspace.ContentOf(file)
	f.update(local.Row{}, r)
	return r
}

func (f fixture) isPacked(r local.Row) bool {
	n, err := f.ws.Chunks.Unpacked(f.t.Context(), workspace.FileOf(r.Content))
	f.check(err)
	return n == 0
}

// changeWhileWaiting adds the file "a", and calls change while the packer waits for a peer. It returns the file's
// original row once the packer has nothing left to do.
func (f fixture) changeWhileWaiting(change func(fixture, local.Row)) local.Row {
	row, calls := f.add("a"), 0
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	var p *content.Packer
	p = content.NewPacker(f.ws, do, false, func() content.Upload {
		if calls++; calls == 2 { // The packer is waiting for a peer.
			if f.isPacked(row) || p.PendingBytes() != row.Size {
				f.t.Error("the file is not pending")
			}
			change(f, row)
			go func() {
				for p.PendingBytes() > 0 {
					time.Sleep(time.Millisecond)
				}
				cancel()
			}()
		}
		return content.Upload{Behind: calls <= 2}
	})
	f.check(p.Run(ctx))
	return row
}

// remove deletes the file of r, and records that as the engine does.
func (f fixture) remove(r local.Row) {
	f.check(os.Remove(f.path(r.Name)))
	f.update(r, local.Row{})
	b := f.ws.Local.NewBatch()
	f.ws.DropFile(b, r.File)
	f.check(b.Commit(false))
}

func TestPackerFollowsWaitingFile(t *testing.T) {
	for name, change := range map[string]func(fixture, local.Row){
		"unchanged":   func(fixture, local.Row) {},
		"overwritten": func(f fixture, _ local.Row) { f.write("a", "other") },
		"removed":     fixture.remove,
		"moved and redirected": func(f fixture, r local.Row) {
			f.check(os.Rename(f.path("a"), f.path("b")))
			moved := r
			moved.ID, moved.Name = entry.ID{1}, "b"
			f.update(r, moved)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "removed" && runtime.GOOS == "windows" {
				t.Skip("Windows lacks a handle that keeps a removed file readable without making other programs' saves fail")
			}
			f := newFixture(t)
			row := f.changeWhileWaiting(change)
			want := name != "overwritten"
			if packed, flag := f.isPacked(row), f.ws.Local.Tree(f.ws.ID).ByInode(row.Stat.Ino).Unpacked; packed != want || flag == want {
				t.Errorf("packed = %v, Row.Unpacked = %v", packed, flag)
			}
		})
	}
}

func TestOnlyFreshlyHashedFilesAreTrusted(t *testing.T) {
	f := newFixture(t)
	row, p := f.add("a"), content.NewPacker(f.ws, do, false, nil)
	expect := func(want bool) {
		t.Helper()
		h, err := p.OpenLocation("a")
		f.check(err)
		defer h.Close()
		if got := h.(chunks.Unchanged).Unchanged(); got != want {
			t.Errorf("Unchanged() = %v", got)
		}
	}
	p.Add(reconcile.Update{Old: row, New: row})
	expect(false)
	p.Add(reconcile.Update{New: row})
	expect(true)
	f.write("a", "other")
	expect(false)
}

func TestRescueAndForget(t *testing.T) {
	f := newFixture(t)
	files, intact, displaced := content.NewFiles(f.ws, do), f.add("intact"), f.add("displaced")
	f.write(f.add("changed").Name, "other")
	f.check(os.Remove(f.path(f.add("gone").Name)))
	f.update(displaced, local.Row{})
	b := f.ws.Local.NewBatch()
	b.SetDisplaced(f.ws.ID, "displaced", displaced.File)
	f.check(b.Commit(false))

	f.fillDisk()
	if _, err := files.Rescue(t.Context()); !errors.Is(err, chunks.ErrNoSpace) {
		t.Errorf("Rescue with a full disk: %v", err)
	}
	f.freeDisk()
	f.check(files.RescueDisplaced(t.Context()))
	for range 2 { // The second time, the root is gone.
		if lost, err := files.Rescue(t.Context()); lost != 2 || err != nil {
			t.Errorf("Rescue = %d, %v; want 2 lost files", lost, err)
		}
		f.check(os.RemoveAll(f.ws.Root))
	}
	f.check(content.Forget(f.ws.Local, f.ws.Chunks, f.ws.ID))
	for _, r := range []local.Row{intact, displaced} {
		if _, _, known, err := f.ws.Local.FilePath(r.File); known || err != nil || !f.isPacked(r) {
			t.Errorf("%s: known = %v, packed = %v, error %v", r.Name, known, f.isPacked(r), err)
		}
	}
}
