package pull_test

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
)

func TestOnlyKeeperPacksLargeFileOnArrival(t *testing.T) {
	text := strings.Repeat("x", 2<<20)
	file := chunks.File{Size: int64(len(text)), Content: id.Sum([]byte(text))}
	for _, keeper := range []bool{false, true} {
		n := newNode(t, memfs.Options{}, "")
		n.keeper = keeper
		n.set("large=" + text)
		n.converge()
		if packed := n.ws.Chunks.IsStored(t.Context(), file); packed != keeper {
			t.Errorf("keeper is %v, but packed is %v", keeper, packed)
		}
		// The pack may be lost, so the file must remain a source of its chunks.
		image := n.crash(memfs.PowerLoss)
		stop := image.start()
		image.checkStored(text)
		stop()
	}
}

// History must not take the space that the download itself needs.
func TestPackingOnArrivalNeedsRoomForBothCopies(t *testing.T) {
	db, err := kv.Open("local", kv.Options{InMemory: true})
	check(t, err)
	defer db.Close()
	store, err := chunks.Open(chunks.Options{FS: memfs.New(memfs.Options{Capacity: 120 << 20}), KV: db, Reserve: 10 << 20})
	check(t, err)
	defer store.Close()
	other := newNode(t, memfs.Options{}, "").ws
	ws := &workspace.Workspace{
		ID: other.ID, Machine: other.Machine, OpenRoot: other.OpenRoot, Chunks: store, IsKeeper: func() bool { return true },
	}
	if !ws.PacksOnArrival(45 << 20) {
		t.Error("a file that fits twice is not packed")
	}
	if ws.PacksOnArrival(55 << 20) {
		t.Error("a file that fits only once is packed")
	}
}
