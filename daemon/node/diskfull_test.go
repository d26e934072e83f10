package node

import (
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// fillableNode is a daemon with the folder "docs", on a disk that a test can declare full.
type fillableNode struct {
	client *api.Client
	file   string
	full   atomic.Bool
	node   atomic.Pointer[node]
	stop   func()
}

func startFillable(t *testing.T, ctx context.Context) *fillableNode {
	t.Helper()
	base, h := newHome(t)
	root := mkdir(t, base, "docs")
	f := &fillableNode{client: api.NewClient(h), file: filepath.Join(root, "file")}
	failpoint.Set("diskguard/room", f.diskError)
	t.Cleanup(failpoint.Reset)
	f.stop = startNode(t, ctx, h, f.node.Store)
	if _, err := api.OpFolderAdd.Call(ctx, f.client, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fillableNode) diskError() error {
	if f.full.Load() {
		return syscall.ENOSPC
	}
	return nil
}

// stallStore makes a store of the node write to the full disk. The channel receives the result.
func (f *fillableNode) stallStore() <-chan error {
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite {
			return f.diskError()
		}
		return nil
	}))
	done := make(chan error, 1)
	go func() {
		db, err := kv.Open("db", kv.Options{FS: disk, Fatal: f.node.Load().fatal})
		if err == nil {
			err = db.Close()
		}
		done <- err
	}()
	return done
}

// awaitHalted waits until the status says that the node has stopped, or that it runs.
func (f *fillableNode) awaitHalted(t *testing.T, ctx context.Context, want bool) (st api.Status) {
	t.Helper()
	waitUntil(t, fmt.Sprint("halted is ", want), func() bool {
		var err error
		st, err = api.OpStatus.Call(ctx, f.client, api.StatusRequest{})
		return err == nil && st.Cluster.Halted == want
	})
	return st
}

func TestResumesAfterFullDisk(t *testing.T) {
	for name, fill := range map[string]func(*fillableNode) <-chan error{
		"a store blocks": (*fillableNode).stallStore,
		"a write fails": func(f *fillableNode) <-chan error {
			f.node.Load().failed.send(fmt.Errorf("write the log: %w", syscall.ENOSPC))
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := testContext(t)
			f := startFillable(t, ctx)
			defer f.stop()
			commitEach(t, ctx, f.client, f.file, []byte("before"))

			f.full.Store(true)
			written := fill(f)
			st := f.awaitHalted(t, ctx, true)
			if len(st.Problems) == 0 || !st.Problems[0].Is(reason.StoppedDiskFull) {
				t.Errorf("problems: %v", st.Problems)
			}
			if len(st.Folders) != 1 || st.Folders[0].Name != "docs" || st.Folders[0].InSync {
				t.Errorf("folders: %+v", st.Folders)
			}
			// The node may answer a last request while it stops, and words its refusal differently.
			waitUntil(t, "waiting fails because the node has stopped", func() bool {
				_, err := waitDocs(ctx, f.client)
				if err == nil {
					t.Fatal("waiting succeeded although the disk is full")
				}
				return api.AsError(err).Cause.Is(reason.StoppedDiskFull)
			})

			f.full.Store(false)
			if written != nil {
				if err := <-written; err != nil {
					t.Errorf("the blocked write failed: %v", err)
				}
			}
			f.awaitHalted(t, ctx, false)
			checkVersion(t, ctx, f.client, 1, []byte("before"))
			commitEach(t, ctx, f.client, f.file, []byte("after"))
		})
	}
}

func TestStopsWhileDiskIsFull(t *testing.T) {
	ctx := testContext(t)
	f := startFillable(t, ctx)
	f.full.Store(true)
	f.node.Load().failed.send(syscall.EDQUOT)
	f.awaitHalted(t, ctx, true)
	f.stop()
}
