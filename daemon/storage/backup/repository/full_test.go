package repository

import (
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// newDiskFixture returns a repository in a directory. Its tests are sequential because failpoints are global.
func newDiskFixture(t *testing.T) *fixture {
	f := &fixture{T: t, ctx: t.Context(), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	f.opts = Options{
		Location: backend.Location{URL: t.TempDir()},
		Key:      f.newKey(), Writer: "first", Dir: t.TempDir(), Now: func() time.Time { return f.now },
	}
	f.must(Create(f.ctx, f.opts, Owner{ID: id.Node{1}, Writer: "first"}))
	f.reopen()
	t.Cleanup(failpoint.Reset)
	t.Cleanup(func() { f.must(f.r.Close()) })
	return f
}

// used returns the size of all files in the repository's directory.
func (f *fixture) used() (size int64) {
	_ = filepath.Walk(f.opts.Location.URL, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += info.Size()
		}
		return nil
	})
	return size
}

// leaveFree makes uploads fail once the directory has grown by more than free bytes.
func (f *fixture) leaveFree(free int64) {
	capacity := f.used() + free
	failpoint.Set("backend/written", func() error {
		if f.used() > capacity {
			return syscall.ENOSPC
		}
		return nil
	})
}

// collectFull collects without a new snapshot, with a delay of one week.
func (f *fixture) collectFull(live ...[]byte) {
	f.Helper()
	_, err := f.collectWith(CollectOptions{Full: true, Cutoff: f.now.Add(-week), Exhaustive: true}, live...)
	f.must(err)
}

func TestFreesWithNoByteLeft(t *testing.T) {
	f := newDiskFixture(t)
	all := blobs(10)
	kept := [][]byte{all[0], all[1], all[3], all[4]}
	purged := [][]byte{all[2], all[5], all[6], all[7], all[8]}
	f.must(f.store(all[0:3]...))
	f.must(f.store(all[3:6]...))
	f.save("backup", all[6:9]...) // This pack's room suffices to copy either of the others, but not both at once.
	f.leaveFree(0)
	f.is(f.store(all[9]), backend.ErrFull)

	f.must(f.r.Discard(f.ctx))
	if has, _ := f.r.Has(chunk(all[9])); has {
		t.Error("a discarded object counts as stored")
	}
	_, err := f.collectWith(CollectOptions{Full: true, ExpireAll: true, Exhaustive: true}, kept...)
	f.must(err)
	f.rebuild()
	f.checkBefore(time.Time{}, "backup")
	f.read(kept, 0, 0)
	f.read(purged, len(purged), len(purged))
	f.save("next", all[9])
}

func TestFullBackupKeepsTheDelay(t *testing.T) {
	f := newDiskFixture(t)
	all := blobs(3)
	for _, b := range all {
		f.save("backup", b)
	}
	f.leaveFree(0)
	f.now = f.now.Add(100 * day)
	f.collectFull(all[1], all[2])

	f.now = f.now.Add(week - time.Second)
	_, err := f.r.Reuse(chunk(all[1]))
	f.must(err)
	f.reopen()
	f.collectFull(all[2])
	f.read(all, 0, 0)

	t.Log("each object has a delay of its own")
	f.now = f.now.Add(time.Minute)
	f.collectFull(all[2])
	f.read(all[:1], 1, 1)
	f.read(all[1:], 0, 0)

	t.Log("once there is room, the snapshot that needs an object keeps it again")
	f.save("next")
	f.now = f.now.Add(week - time.Second)
	f.expire(all[2])
	f.read(all[1:], 0, 0)
	f.now = f.now.Add(time.Second)
	f.expire(all[2])
	f.read(all[1:2], 1, 1)
}

// The first attempt stands for one that has competed with other uploads, which have then failed too.
func TestPackThatFitsAloneIsStored(t *testing.T) {
	f := newDiskFixture(t)
	var failed atomic.Bool
	failpoint.Set("backend/written", func() error {
		if failed.Swap(true) {
			return nil
		}
		return syscall.ENOSPC
	})
	f.must(f.store(blobs(1)...))
}
