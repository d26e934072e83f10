package node

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Commits made during a removal are handed over too. A node that keeps committing is not removed.
func TestRemoveMemberCommittingDuringHandover(t *testing.T) {
	ctx := testContext(t)
	a, b, root := sharedByTwo(t, ctx)
	var files atomic.Int64
	write := func() error {
		text := strconv.FormatInt(files.Add(1), 10)
		err := os.WriteFile(filepath.Join(root, text), []byte(text), 0o600)
		_, werr := a.waiter.Wait(ctx, api.WaitRequest{All: true})
		return errors.Join(err, werr)
	}
	defer failpoint.Set("node/handover", nil)
	failpoint.Set("node/handover", write)
	if _, err := api.OpNodeRemove.Call(ctx, b.api(), api.NodeRemoveRequest{Name: "n0"}); err == nil || !strings.Contains(err.Error(), "still committing") {
		t.Fatalf("removing a node that keeps committing: %v", err)
	}
	failpoint.Set("node/handover", nil)
	defer failpoint.Set("node/removing", nil)
	failpoint.Set("node/removing", write)
	if _, err := api.OpNodeRemove.Call(ctx, b.api(), api.NodeRemoveRequest{Name: "n0"}); err == nil || !strings.Contains(err.Error(), "still committing") {
		t.Fatalf("removing a node that commits at the last moment: %v", err)
	}
	failpoint.Set("node/removing", nil)
	failpoint.Set("node/handover", sync.OnceValue(write))
	if _, err := api.OpNodeRemove.Call(ctx, b.api(), api.NodeRemoveRequest{Name: "n0"}); err != nil {
		t.Fatal(err)
	}
	for i := range files.Load() {
		text := []byte(strconv.FormatInt(i+1, 10))
		if n, err := b.chunks.Unpacked(ctx, chunks.File{Size: int64(len(text)), Content: id.Sum(text)}); err != nil || n != 0 {
			t.Errorf("%s was not packed: %v", text, err)
		}
	}
	authors := map[string]bool{}
	_, err := api.OpLog.Call(ctx, b.api(), api.LogRequest{Target: docs("")}, func(e api.LogEntry) error {
		authors[e.Commit.Node] = true
		return nil
	})
	if err != nil || !authors["n0"] {
		t.Errorf("the log does not name the removed machine: %v, %v", authors, err)
	}
}

// Versions that a node overwrites during its demotion are preserved on the remaining members.
func TestRemoveMemberPreservesOldVersions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	ctx := testContext(t)
	a, b, root := sharedByTwo(t, ctx)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(i int) {
		t.Helper()
		must(os.WriteFile(filepath.Join(root, "x"), []byte(strconv.Itoa(i)), 0o600))
		_, err := a.waiter.Wait(ctx, api.WaitRequest{})
		must(err)
	}
	pause := func(paused bool) {
		t.Helper()
		_, err := api.OpFolderPause.Call(ctx, b.api(), api.FolderPauseRequest{Name: "docs", Paused: paused})
		must(err)
	}
	write(1)
	_, err := a.waiter.Wait(ctx, api.WaitRequest{All: true})
	must(err)
	failpoint.Set("node/remove", func() error {
		pause(true)
		for i := 2; i <= 4; i++ {
			write(i)
		}
		if b.chunks.Has([]id.Digest{chunks.Sum(chunks.Chunk, []byte("2"))})[0] {
			t.Error("invalid test setup: the intermediate version was already pulled")
		}
		pause(false)
		_, err := b.waiter.Wait(ctx, api.WaitRequest{})
		return err
	})
	defer failpoint.Set("node/remove", nil)
	_, err = api.OpNodeRemove.Call(ctx, b.api(), api.NodeRemoveRequest{Name: "n0"})
	must(err)
	for i := 1; i <= 4; i++ {
		var got bytes.Buffer
		err := api.OpCat.Call(ctx, b.api(), api.CatRequest{Target: docs("x"), Rev: number(uint64(i))}, func(api.CatInfo) io.Writer { return &got })
		if err != nil || got.String() != strconv.Itoa(i) {
			t.Errorf("revision %d is %q: %v", i, &got, err)
		}
	}
}
