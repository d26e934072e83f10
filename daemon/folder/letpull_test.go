package folder

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// takers are others that take the head as long as behind is set.
type takers struct {
	behind atomic.Bool
	asked  chan struct{} // gets a value when the packer asks for them
	sent   atomic.Uint64
}

func (k *takers) taking() Taking {
	select {
	case k.asked <- struct{}{}:
	default:
	}
	return Taking{Sent: k.sent.Add(pullStep), Behind: k.behind.Load()}
}

// TestPackedAfterOthersHaveIt: a large file waits for others that are getting it, and no
// byte is lost where the user removes it meanwhile.
func TestPackedAfterOthersHaveIt(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*node, *takers){
		"they have it":  func(_ *node, k *takers) { k.behind.Store(false) },
		"it is removed": func(a *node, _ *takers) { a.remove("big") },
		"it is replaced": func(a *node, _ *takers) {
			a.write("new", "1")
			a.rename("new", "big")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 1)
			defer c.close()
			a, k := c.nodes[0], &takers{asked: make(chan struct{}, 1)}
			k.behind.Store(true)
			a.taking = k.taking
			c.start()
			f, err := os.Create(a.path("big"))
			c.ok(err)
			b := make([]byte, 1<<20)
			_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
			_, err = f.Write(b)
			c.ok(errors.Join(err, f.Truncate(chunks.LocateBytes), f.Close()))
			a.committed()
			row, had, err := a.local.Get(c.folder, "big")
			if err != nil || !had || !row.Unpacked {
				t.Fatalf("%+v %v %v", row, had, err)
			}
			within(t, "the packer to wait", func(ctx context.Context) error {
				select {
				case <-k.asked:
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			})
			if n, err := a.chunks.Unpacked(t.Context(), fileOf(row.Entry)); err != nil || n == 0 {
				t.Fatalf("%d bytes are unpacked while others take them, %v", n, err)
			}
			end(a, k)
			eventually(t, "the file to be packed", func() error {
				if n, err := a.chunks.Unpacked(t.Context(), fileOf(row.Entry)); err != nil || n > 0 {
					return fmt.Errorf("%d bytes are in no pack, %w", n, err)
				}
				return nil
			})
		})
	}
}

// A commit must not have to sync all of a large file that is being packed while peers pull it.
func TestPackingSyncsIncrementally(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	defer c.close()
	a := c.nodes[0]
	a.taking = func() Taking { return Taking{Behind: true} }
	c.start()
	data := make([]byte, 4*packSyncBytes)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data)
	dir := t.TempDir()
	c.ok(os.WriteFile(filepath.Join(dir, "big"), data, 0o600))
	root, err := vfs.OpenReal(dir)
	c.ok(err)
	defer root.Close()
	h, err := root.Open("big")
	c.ok(err)
	defer h.Close()
	file, err := a.chunks.Ingest(t.Context(), h, int64(len(data)), chunks.Locate(a.local.NewFile()))
	c.ok(err)
	c.ok(a.engine.protect(t.Context(), file, h))
	if synced, err := a.chunks.PackBytes(); err != nil || synced < packSyncBytes {
		t.Errorf("%d of %d bytes were synced during packing, error %v", synced, len(data), err)
	}
}

// TestReceivedFileIsNotHashedAgain: the event of a large file that was brought comes
// before its record, and the record is waited for.
func TestReceivedFileIsNotHashedAgain(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	f, err := os.Create(a.path("big"))
	c.ok(err)
	c.ok(errors.Join(f.Truncate(placingBytes), f.Close()))
	c.settled()
	root, err := vfs.OpenReal(b.root)
	c.ok(err)
	defer root.Close()
	near := vfs.NewDirCache(root)
	defer near.Close()
	fd := &found{path: "big"}
	c.ok(b.engine.hashOne(t.Context(), near, fd))
	if !fd.known || fd.disk.Hashed {
		t.Errorf("%+v", fd)
	}
}
