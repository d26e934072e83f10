package chunks

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

var onDataDisk, onSystemDisk = id.Folder{1}, id.Folder{2}

// twoDisks is a store on a 20 MiB disk, with one folder on a larger disk.
type twoDisks struct {
	*testStore
	system, data *memfs.FS
	unplugged    atomic.Bool
	abandoned    atomic.Bool
	files        []File // of onDataDisk
}

func mebibyte(seed int) []byte { return noise(seed, 1<<20) }

// newTwoDisks stores more for onDataDisk than fits on the system disk.
func newTwoDisks(t *testing.T) *twoDisks {
	d := &twoDisks{system: memfs.New(memfs.Options{Capacity: 20 << 20}), data: memfs.New(memfs.Options{Capacity: 200 << 20})}
	d.testStore = newTestStore(t, func(o *Options) {
		o.FS, o.Reserve = d.system, 6<<20
		o.OpenFolder = func(f id.Folder) (vfs.FS, error) {
			if f == onSystemDisk {
				return d.system.Plain(), nil
			} else if d.abandoned.Load() {
				return nil, ErrAbandoned
			} else if d.unplugged.Load() {
				return nil, fs.ErrNotExist
			}
			return d.data.Plain(), nil
		}
	})
	for i := range 22 {
		f, err := d.put(onDataDisk, i)
		d.expect(err, nil)
		d.files = append(d.files, f)
	}
	d.sync()
	return d
}

func (d *twoDisks) put(f id.Folder, seed int) (File, error) {
	return d.For(f).Ingest(d.t.Context(), bytes.NewReader(mebibyte(seed)), 1<<20, Pack)
}

func (d *twoDisks) expect(err, want error) {
	d.t.Helper()
	if !errors.Is(err, want) {
		d.t.Fatalf("got error %v, want %v", err, want)
	}
}

func (d *twoDisks) retain(files ...File) { d.expect(d.collectExcept(false, files), nil) }

func (d *twoDisks) eraseExcept(files ...File) error { return d.collectExcept(true, files) }

func (d *twoDisks) collectExcept(exhaustive bool, files []File) error {
	_, err := d.Collect(d.t.Context(), CollectOptions{Exhaustive: exhaustive, Mark: func(ctx context.Context, m *Marker) (err error) {
		for _, f := range files {
			err = errors.Join(err, m.File(ctx, f))
		}
		return err
	}})
	return err
}

func (d *twoDisks) countLost() (n int) {
	d.expect(d.Verifier().Check(d.t.Context()), nil)
	d.expect(d.Verifier().Lost(func(Lost) error { n++; return nil }), nil)
	return n
}

func freeOn(disk vfs.FS) uint64 { free, _, _ := disk.Space(); return free }

func TestReserve(t *testing.T) {
	t.Parallel()
	d := newTwoDisks(t)
	before := freeOn(d.data)
	var err error
	for i := 100; err == nil; i++ {
		_, err = d.put(onSystemDisk, i)
	}
	d.expect(err, ErrNoSpace)
	if freeOn(d.system) < 6<<20 || freeOn(d.data) != before || !d.For(onSystemDisk).Space().Full {
		t.Errorf("%d bytes are free, and %d went to another folder's disk", freeOn(d.system), before-freeOn(d.data))
	}
	d.ingest(mebibyte(200), Locate(1)) // Manifests and compaction may use the reserve.
	d.sync()
	d.retain(d.files[1])
	d.checkContent(d.files[1], mebibyte(1))
	time.Sleep(2 * measureAge)
	_, err = d.put(onSystemDisk, 201)
	d.expect(err, nil)
}

func TestFolderDiskIsUnplugged(t *testing.T) {
	t.Parallel()
	d := newTwoDisks(t)
	d.retain(d.files[12:]...)
	time.Sleep(2 * measureAge)
	shared, err := d.put(onSystemDisk, 20)
	d.expect(err, nil)
	d.unplugged.Store(true)
	d.reopen()
	d.checkContent(shared, mebibyte(20))
	d.expect(d.Verifier().CheckFolder(onDataDisk), errDetached)
	for r, err := range d.Rows(t.Context(), d.files[21], nil) {
		d.expect(err, nil)
		_, err = d.Get(t.Context(), r.ID, Chunk, nil)
		d.expect(err, ErrMissing)
		if !d.Detached(Chunk, r.ID) {
			t.Error("a chunk on the unplugged disk is not reported as detached")
		}
	}
	d.retain(d.files[15:]...)
	if n := d.countLost(); n != 0 {
		t.Errorf("%d objects count as lost", n)
	}
	d.unplugged.Store(false)
	d.expect(d.Verifier().CheckFolder(onDataDisk), nil)
	for range 2 {
		for i := 15; i < len(d.files); i++ {
			d.checkContent(d.files[i], mebibyte(i))
		}
		d.expect(d.RebuildIndex(t.Context()), nil)
	}
}

func TestExhaustiveCollectionNeedsFolderDisk(t *testing.T) {
	t.Parallel()
	d := newTwoDisks(t)
	d.unplugged.Store(true)
	d.reopen()
	d.expect(d.eraseExcept(d.files[20]), errDetached)

	d.abandoned.Store(true)
	d.expect(d.eraseExcept(d.files[20]), nil)
	if !d.UsesFolder(onDataDisk) {
		t.Error("a pack with live content was forgotten")
	}
	d.expect(d.eraseExcept(), nil)
	if d.UsesFolder(onDataDisk) {
		t.Error("dead packs were not forgotten")
	}
}

type failingRemove struct{ packFS }

func (failingRemove) Remove(string) error { return fs.ErrPermission }

func TestExhaustiveCollectionFailsUntilPacksAreRemoved(t *testing.T) {
	t.Parallel()
	d := newTwoDisks(t)
	healthy := d.packs.fs.packFS
	d.packs.fs.packFS = failingRemove{healthy}
	for attempt := range 2 {
		if d.eraseExcept() == nil {
			t.Errorf("attempt %d succeeded", attempt)
		}
	}
	d.packs.fs.packFS = healthy
	d.expect(d.eraseExcept(), nil)
}

func TestFolderPacksAreDeleted(t *testing.T) {
	t.Parallel()
	d := newTwoDisks(t)
	d.expect(d.data.Rename(FolderPacks, "trash", vfs.Replace), nil)
	if d.Verifier().CheckFolder(onDataDisk) == nil || d.countLost() == 0 {
		t.Fatal("the loss was not noticed")
	}
	d.expect(d.Verifier().CheckFolder(onDataDisk), nil)
	d.expect(d.Verifier().Lost(func(l Lost) error { // Repair must not fill the system disk.
		_, err := d.Verifier().Restore(t.Context(), l)
		return err
	}), ErrNoSpace)
	_, err := d.put(onDataDisk, 21)
	d.expect(err, nil)
	d.reopen()
	d.checkContent(d.files[21], mebibyte(21))
}

func TestVacate(t *testing.T) {
	t.Parallel()
	d := newTwoDisks(t)
	d.expect(d.Vacate(t.Context(), onDataDisk), ErrNoSpace)
	d.retain(d.files[20])
	d.expect(d.Vacate(t.Context(), onDataDisk), nil)
	if names, err := d.data.ReadDir(FolderPacks); len(names) > 0 || err != nil {
		t.Errorf("the folder still has %q, error %v", names, err)
	}
	d.unplugged.Store(true)
	d.reopen()
	d.checkContent(d.files[20], mebibyte(20))
}

func TestPackDirs(t *testing.T) {
	t.Parallel()
	d := newTwoDisks(t)
	dirs, err := d.PackDirs()
	d.expect(err, nil)
	all, err := d.PackBytes()
	d.expect(err, nil)
	if len(dirs) != 2 || dirs[0].Folder != mainDir || dirs[1].Folder != onDataDisk || dirs[0].SameDisk(dirs[1]) {
		t.Fatalf("got %+v, want one directory on each disk", dirs)
	}
	if dirs[1].Packs < 10<<20 || dirs[0].Packs+dirs[1].Packs != all {
		t.Errorf("got %+v, want %d bytes in all and most on the data disk", dirs, all)
	}
	if dirs[0].Free != int64(freeOn(d.system)) || dirs[1].Total != 200<<20 {
		t.Errorf("the disks were measured wrongly: %+v", dirs)
	}
}

func TestProspectEndsWhereSpaceIsLow(t *testing.T) {
	t.Parallel()
	const total = 574 << 20
	disk := memfs.New(memfs.Options{Capacity: total})
	s := newTestStore(t, func(o *Options) {
		o.FS = disk
		o.Reserve = vfs.AutoReserve
	})
	p, err := s.Prospect(freeOn(disk), total, 140<<20)
	if want := s.Space().Spare - 140<<20; err != nil || p.Spare != want {
		t.Errorf("got %+v and %v, want %d bytes to spare", p, err, want)
	}
}
