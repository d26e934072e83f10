package gc

import (
	"log/slog"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A node that neither syncs nor keeps a folder stores what is saved through a mount until keepers have it.
func TestCacheIncludesFoldersThatWereSavedTo(t *testing.T) {
	t.Parallel()
	fx := historytest.New(t)
	fx.Write("film", fx.OpenChunks()("saved in an earlier run"))
	b := fx.Local.NewBatch()
	b.SetAppended(fx.Folder, 1)
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
	wantAllPacksInCache(t, fx)
}

func TestCacheIncludesUploadsOfAnEndedShare(t *testing.T) {
	t.Parallel()
	fx := historytest.New(t)
	save := fx.AddGuest("bob")
	save.Changes = []entry.Change{historytest.Put("film", fx.OpenChunks()("uploaded in an earlier run"))}
	fx.DoInCluster(save)
	fx.DoInCluster(command.ShareCmd{Op: command.ShareRevoke, ID: save.Share})
	wantAllPacksInCache(t, fx)
}

func TestEvictionRemembersAnUploadThatWasBeingStored(t *testing.T) {
	t.Parallel()
	fx := historytest.New(t)
	save := fx.AddGuest("bob")
	save.Changes = []entry.Change{historytest.Put("film", fx.OpenChunks()("stored, but not committed yet"))}
	c := collectorOf(t, fx)
	c.cache.add(minEviction)
	before, err := c.measureCache()
	if err != nil || before.behind {
		t.Fatalf("the state is %+v: %v", before, err)
	}

	fx.DoInCluster(save)
	c.noteEviction(before, 0, 0)
	if cached := c.Cached(); cached < before.used {
		t.Errorf("nothing was freed, but only %d of %d bytes still count as cache", cached, before.used)
	}
}

func TestReadCacheGivesWayToAnUpload(t *testing.T) {
	t.Parallel()
	fx := historytest.New(t)
	fx.OpenChunks()
	c := collectorOf(t, fx)
	epoch := readcache.Epoch{Folder: fx.Folder}
	c.readCache.Lasting(epoch).Save("thumbnail", []byte("small"))
	const read = minGiveWay + 1<<20
	for i := range byte(read >> 20) {
		c.readCache.Put(epoch, id.Digest{i}, make([]byte, 1<<20))
	}

	if c.MakeRoom(read+1) || c.Cached() != read {
		t.Errorf("after an upload that cannot fit, %d of %d bytes are cached", c.Cached(), read)
	}
	if !c.MakeRoom(1) || c.Cached() != read-minGiveWay {
		t.Errorf("after an upload that lacks little, %d of %d bytes are cached", c.Cached(), read)
	}
	if !c.MakeRoom(0) || c.MakeRoom(0) {
		t.Error("the rest does not give way exactly once")
	}
	if !c.readCache.Lasting(epoch).Has("thumbnail") {
		t.Error("the thumbnail is gone")
	}
}

func collectorOf(t *testing.T, fx *historytest.Fixture) *Collector {
	t.Helper()
	checkpoints, err := checkpoint.Open(checkpoint.Options{Home: fx.Home})
	if err != nil {
		t.Fatal(err)
	}
	return New(Options{
		Machine: fx.Machine, Local: fx.Local, Chunks: fx.Chunks, Members: fx.Members, Folders: fx.Folders, Checkpoints: checkpoints,
		ReadCache: readcache.New(readcache.Options{Dir: fx.Home.ReadCacheDir(), Size: 1 << 30, Log: slog.New(slog.DiscardHandler)}),
	})
}

func wantAllPacksInCache(t *testing.T, fx *historytest.Fixture) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(fx.Chunks.Sync(t.Context()))
	packs, err := fx.Chunks.PackBytes()
	must(err)

	c := collectorOf(t, fx)
	s, err := c.measureCache()
	must(err)
	if packs == 0 || s.used != packs {
		t.Errorf("%d of %d bytes count as cache", s.used, packs)
	}
	if !s.behind {
		t.Error("the keepers do not count as behind")
	}
}
