package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"sync"
	"testing"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// treeFile returns the tree listing item for a file.
func treeFile(path, text string, rev uint64) (it api.TreeItem) {
	sum := blake3.Sum256([]byte(text))
	it.Path = path
	it.State = &api.PathState{Kind: "file", Mode: "0644", Revision: rev, Size: int64(len(text)), MTime: &treeTime, Content: fmt.Sprintf("%x", sum)}
	return it
}

// Each bisect step fetches only the files that differ from the previous step.
func TestBisectFetchesDifferences(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("SKIPPED: needs sh")
	}
	const files, head, bug = 20, 12, 8
	// Revision 1 creates all files. Each later revision N changes file N.
	version := func(file int, at uint64) uint64 {
		if file > 1 && uint64(file) <= at {
			return uint64(file)
		}
		return 1
	}
	text := func(file int, at uint64) string { return fmt.Sprintf("%d at %d", file, version(file, at)) }
	w := newFixture(t)
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs"}}, nil
	})
	api.OpShow.Handle(w.fake, func(_ context.Context, r api.ShowRequest, emit func(api.ShowItem) error) error {
		rev := r.Rev.Number
		if r.Rev.Kind == api.RevHead {
			rev = head
		}
		return emit(api.ShowItem{Commit: &api.ShowCommit{Folder: "docs", LogCommit: api.LogCommit{Revision: rev}}})
	})
	api.OpLog.Handle(w.fake, func(_ context.Context, _ api.LogRequest, emit func(api.LogEntry) error) (f api.Freshness, err error) {
		for rev := uint64(head); rev > 0 && err == nil; rev-- {
			err = emit(api.LogEntry{Commit: &api.LogCommit{Revision: rev}})
		}
		return f, err
	})
	var mu sync.Mutex // guards fetches
	var fetches []int // number of files fetched per step
	api.OpTree.Handle(w.fake, func(_ context.Context, r api.TreeRequest, emit func(api.TreeItem) error) error {
		mu.Lock()
		fetches = append(fetches, 0)
		mu.Unlock()
		if err := emit(api.TreeItem{Info: &api.TreeInfo{Folder: "docs", Revision: r.Rev.Number, Kind: "directory"}}); err != nil {
			return err
		}
		for i := range files {
			if err := emit(treeFile(fmt.Sprint(i), text(i, r.Rev.Number), version(i, r.Rev.Number))); err != nil {
				return err
			}
		}
		return emit(api.TreeItem{End: true})
	})
	api.OpCat.Handle(w.fake, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		mu.Lock()
		fetches[len(fetches)-1]++
		mu.Unlock()
		var file int
		if _, err := fmt.Sscan(string(r.Target.Rel), &file); err != nil {
			return err
		}
		_, err := io.WriteString(start(api.CatInfo{}), text(file, r.Rev.Number))
		return err
	})
	var got bisectResult
	out := w.run(t, 0, "history", "bisect", "docs", "--good", "1", "--json", "--", "sh", "-c", fmt.Sprintf(`test "$(cat %d)" = "%s"`, bug, text(bug, 1)))
	if err := json.Unmarshal([]byte(out), &got); err != nil || got.Bad != bug || len(got.Steps) < 4 || len(fetches) != len(got.Steps) {
		t.Fatalf("result %+v, fetches %v, error %v", got, fetches, err)
	}
	for i, step := range got.Steps {
		want := files
		if i > 0 {
			want = 0
			for file := range files {
				if version(file, step.Revision) != version(file, got.Steps[i-1].Revision) {
					want++
				}
			}
		}
		if fetches[i] != want {
			t.Errorf("step %d (revision %d) fetched %d files, want %d", i, step.Revision, fetches[i], want)
		}
	}
}
