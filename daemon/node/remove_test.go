package node

import (
	"bytes"
	"context"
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
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// sharedByTwo has two of a cluster's voters keep the folder docs, and returns its root on the first.
func sharedByTwo(t *testing.T, ctx context.Context) (a, b *Node, root string) {
	t.Helper()
	nodes := voterCluster(t)
	a, b = nodes[0], nodes[1]
	var roots []string
	for _, s := range []*Node{a, b} {
		root, err := filepath.EvalSymlinks(t.TempDir())
		if err == nil {
			_, err = s.api().FolderAdd(ctx, control.FolderAddRequest{Path: control.RawPath(root), Name: "docs"})
		}
		if err != nil {
			t.Fatal(err)
		}
		roots = append(roots, root)
	}
	return a, b, roots[0]
}

// TestRemoveOfWhoCommitsMeanwhile: what it commits while its newest versions are being stored is stored too. One that never
// ceases is not removed.
func TestRemoveOfWhoCommitsMeanwhile(t *testing.T) {
	ctx := minute(t)
	a, b, root := sharedByTwo(t, ctx)
	var files atomic.Int64
	write := func() error {
		text := strconv.FormatInt(files.Add(1), 10)
		err := os.WriteFile(filepath.Join(root, text), []byte(text), 0o600)
		_, werr := a.waiter.Wait(ctx, control.WaitRequest{All: true})
		return errors.Join(err, werr)
	}
	if err := write(); err != nil {
		t.Fatal(err)
	}
	defer failpoint.Set("takeover/file", nil)
	failpoint.Set("takeover/file", write)
	if _, err := b.api().NodeRemove(ctx, control.NodeRemoveRequest{Name: "n0"}); err == nil || !strings.Contains(err.Error(), "goes on committing") {
		t.Fatalf("of one that never ceases: %v", err)
	}
	failpoint.Set("takeover/file", nil)
	defer failpoint.Set("node/removing", nil)
	failpoint.Set("node/removing", write)
	if _, err := b.api().NodeRemove(ctx, control.NodeRemoveRequest{Name: "n0"}); err == nil || !strings.Contains(err.Error(), "goes on committing") {
		t.Fatalf("of one that commits in the last moment: %v", err)
	}
	failpoint.Set("node/removing", nil)
	failpoint.Set("takeover/file", sync.OnceValue(write))
	if _, err := b.api().NodeRemove(ctx, control.NodeRemoveRequest{Name: "n0"}); err != nil {
		t.Fatal(err)
	}
	for i := range files.Load() {
		text := []byte(strconv.FormatInt(i+1, 10))
		if n, err := b.chunks.Unpacked(ctx, chunks.File{Size: int64(len(text)), Content: id.Sum(text)}); err != nil || n != 0 {
			t.Errorf("%s is in its file alone: %v", text, err)
		}
	}
}

// TestRemoveOfWhoWritesOn: a machine that is to be removed replaces versions while its vote moves. They
// are in history on those who stay.
func TestRemoveOfWhoWritesOn(t *testing.T) {
	ctx := minute(t)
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
		_, err := a.waiter.Wait(ctx, control.WaitRequest{})
		must(err)
	}
	pause := func(paused bool) {
		t.Helper()
		_, err := b.api().FolderPause(ctx, control.FolderPauseRequest{Name: "docs", Paused: paused})
		must(err)
	}
	write(1)
	_, err := a.waiter.Wait(ctx, control.WaitRequest{All: true})
	must(err)
	failpoint.Set("node/remove", func() error {
		pause(true)
		for i := 2; i <= 4; i++ {
			write(i)
		}
		pause(false)
		_, err := b.waiter.Wait(ctx, control.WaitRequest{})
		if b.chunks.Has([]id.Digest{chunks.Sum(chunks.Chunk, []byte("2"))})[0] {
			t.Error("it was received while it was not the newest: the test shows nothing")
		}
		return err
	})
	defer failpoint.Set("node/remove", nil)
	_, err = b.api().NodeRemove(ctx, control.NodeRemoveRequest{Name: "n0"})
	must(err)
	for i := 1; i <= 4; i++ {
		var got bytes.Buffer
		err := b.api().Cat(ctx, control.CatRequest{Target: docs("x"), Rev: number(uint64(i))}, func(control.CatInfo) io.Writer { return &got })
		if err != nil || got.String() != strconv.Itoa(i) {
			t.Errorf("revision %d is %q: %v", i, &got, err)
		}
	}
}
