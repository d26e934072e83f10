package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A node commits a file and still has it after a restart.
func TestNodeRuns(t *testing.T) {
	t.Parallel()
	base, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	h, root := filepath.Join(base, "home"), filepath.Join(base, "docs")
	if err := os.Mkdir(root, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := Init(InitOptions{Home: h, Name: "a", Listen: testutil.PrivateLoopback()}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := api.NewClient(h)
	var hash string
	for start := range 2 {
		stop := startNode(t, ctx, h)
		if start == 0 {
			if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
				t.Fatal(err)
			}
			for name, p := range map[string]string{"itself": root, "inside": filepath.Join(root, "x"), "above": base, "the home": h, "missing": root + "2"} {
				_ = os.MkdirAll(filepath.Join(root, "x"), 0o755)
				if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(p), Name: "other"}); err == nil {
					t.Errorf("a folder at %s (%s) was added", p, name)
				}
			}
			if err := os.WriteFile(filepath.Join(root, "f"), []byte("hello"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := api.OpWait.Call(ctx, c, api.WaitRequest{Timeout: time.Minute}); err != nil {
			t.Fatal(err)
		}
		st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{Linearizable: true})
		if err != nil {
			t.Fatal(err)
		}
		if len(st.Folders) != 1 || st.Folders[0].Files != 1 || st.Folders[0].Bytes != 5 || !st.Cluster.HasQuorum {
			t.Errorf("start %d: %+v", start, st)
		}
		if start == 1 && st.Folders[0].HistoryHash != hash {
			t.Errorf("history hash %s after the restart, %s before", st.Folders[0].HistoryHash, hash)
		}
		hash = st.Folders[0].HistoryHash
		stop()
	}
	if _, err := os.Lstat(folder.MarkerPath(root)); err != nil {
		t.Errorf("marker: %v", err)
	}
}

// All folders are visible as soon as Ready is called.
func TestFoldersVisibleWhenReady(t *testing.T) {
	t.Parallel()
	base, h := newHome(t)
	ctx := testContext(t)
	c := api.NewClient(h)
	const folders = 12
	end := startNode(t, ctx, h)
	for i := range folders {
		if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(mkdir(t, base, fmt.Sprintf("f%d", i)))}); err != nil {
			t.Fatal(err)
		}
	}
	end()
	for range 3 {
		rctx, stop := context.WithCancel(ctx)
		done := make(chan error, 1)
		asked := make(chan struct{})
		go func() {
			done <- Run(rctx, RunOptions{Home: h, Ready: func(string) {
				defer close(asked)
				if list, err := api.OpFolders.Call(ctx, c, api.FoldersRequest{}); err != nil || len(list) != folders || !list[folders-1].Subscribed {
					t.Errorf("%d folders listed, %v", len(list), err)
				}
				st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{})
				if err != nil || len(st.Folders) != folders {
					t.Errorf("%d folders in status, %v", len(st.Folders), err)
				}
				for _, f := range st.Folders {
					if !strings.HasPrefix(f.Name, "f") {
						t.Errorf("a folder without its name: %+v", f)
					}
				}
				if r, err := api.OpWait.Call(ctx, c, api.WaitRequest{Timeout: time.Minute}); err != nil || len(r.Folders) != folders {
					t.Errorf("waited for %d folders, %v", len(r.Folders), err)
				}
			}})
		}()
		select {
		case <-asked:
		case err := <-done:
			t.Fatalf("run: %v", err)
		}
		stop()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	}
}

// A new folder's first commit produces exactly one event, after folder_added.
func TestFirstCommitIsAnEvent(t *testing.T) {
	t.Parallel()
	base, h := newHome(t)
	root := filepath.Join(base, "docs")
	if err := errors.Join(os.Mkdir(root, 0o755), os.WriteFile(filepath.Join(root, "f"), []byte("hello"), 0o644)); err != nil {
		t.Fatal(err)
	}
	ctx := testContext(t)
	defer startNode(t, ctx, h)()
	c := api.NewClient(h)
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var kinds []string
	since := uint64(0)
	err := api.OpEvents.Call(ctx, c, api.EventsRequest{Since: &since}, func(e api.Event) error {
		kinds = append(kinds, e.Kind)
		if e.Kind == "applied" {
			cancel()
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	commits := slices.DeleteFunc(slices.Clone(kinds), func(k string) bool { return k != "commit" })
	if added := slices.Index(kinds, "folder_added"); len(commits) != 1 || added < 0 || added > slices.Index(kinds, "commit") {
		t.Errorf("events %v", kinds)
	}
}
