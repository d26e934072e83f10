package node

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// A restore in progress can read its revision even after it is pruned and a collection has
// started.
func TestLeaseProtectsPrunedRevision(t *testing.T) {
	t.Parallel()
	_, root, ctx, c, stop := startWithFolder(t)
	defer stop()
	file := filepath.Join(root, "file")
	commitEach(t, ctx, c, file, []byte("dropped"))
	st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	rev := number(st.Folders[0].HeadRevision)
	commitEach(t, ctx, c, file, []byte("kept"))
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"retention": "last=1"}}); err != nil {
		t.Fatal(err)
	}
	read := func(hold string) (string, error) {
		var got bytes.Buffer
		err := api.OpCat.Call(ctx, c, api.CatRequest{Target: docs("file"), Rev: rev, Lease: hold}, func(api.CatInfo) io.Writer { return &got })
		return got.String(), err
	}
	var hold string
	var first api.GCResult
	collected := make(chan error, 1)
	err = api.OpTree.Call(ctx, c, api.TreeRequest{Target: docs(""), Rev: rev, Lease: true}, func(it api.TreeItem) error {
		if it.Info != nil {
			hold = it.Info.Lease
		}
		if !it.End {
			return nil
		}
		if res, err := api.OpRetention.Call(ctx, c, api.RetentionRequest{Folder: "docs", Apply: true}, nil); err != nil || res.Pruned == 0 {
			t.Errorf("%+v, %v", res, err)
		}
		go func() {
			var err error
			first, err = api.OpGC.Call(ctx, c, api.GCRequest{Now: true})
			collected <- err
		}()
		if _, err := read(""); err == nil || !strings.Contains(err.Error(), "was pruned") {
			t.Errorf("read without the lease: got %v, want a pruned-revision error", err)
		}
		got, err := read(hold)
		if err == nil && got != "dropped" {
			err = errors.New(got)
		}
		select {
		case err := <-collected:
			t.Errorf("GC finished during the lease: %v", err)
			collected <- err
		default:
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := <-collected; err != nil {
		t.Fatal(err)
	}
	// Chunks read during the first collection may survive until the second.
	if next, err := api.OpGC.Call(ctx, c, api.GCRequest{}); err != nil || first.Objects+next.Objects == 0 {
		t.Errorf("%+v, %+v, %v", first, next, err)
	}
	if _, err := read(hold); err == nil || !strings.Contains(err.Error(), "has expired") {
		t.Errorf("read after release: got %v, want an expired lease", err)
	}
}
