package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/storage/keeper"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// saveLarge writes, in place, a file that is large enough to be stored after its commit.
func saveLarge(t *testing.T, file, text string) []byte {
	t.Helper()
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Truncate(chunks.LocateBytes), f.Close()); err != nil {
		t.Fatal(err)
	}
	data := make([]byte, chunks.LocateBytes)
	copy(data, text)
	return data
}

func waitDocs(ctx context.Context, c api.Service) (revision uint64, err error) {
	res, err := api.OpWait.Call(ctx, c, api.WaitRequest{Folder: "docs", Timeout: time.Minute})
	if err != nil {
		return 0, err
	}
	return res.Folders[0].Revision, nil
}

func mustWaitDocs(t *testing.T, ctx context.Context, c api.Service) (revision uint64) {
	t.Helper()
	revision, err := waitDocs(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	return revision
}

func checkCause(t *testing.T, err error, want reason.Code) {
	t.Helper()
	if err == nil || !api.AsError(err).Cause.Is(want) {
		t.Errorf("got %v, want the cause %s", err, want)
	}
}

// checkVersion checks the content of docs:file in a revision.
func checkVersion(t *testing.T, ctx context.Context, c api.Service, revision uint64, want []byte) {
	t.Helper()
	var got bytes.Buffer
	err := api.OpCat.Call(ctx, c, api.CatRequest{Target: docs("file"), Rev: number(revision)}, func(api.CatInfo) io.Writer { return &got })
	if err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("revision %d has %.10q, want %.10q; error: %v", revision, got.Bytes(), want, err)
	}
}

// withoutKeepers keeps the keepers from storing anything, which leaves that to the author's packer.
func withoutKeepers(t *testing.T) {
	failpoint.Set("keeper/store", func() error { return keeper.ErrNoRoom })
	t.Cleanup(failpoint.Reset)
}

// holdPacker stops the packer before it reads a file, until release is called.
func holdPacker() (held <-chan struct{}, release func()) {
	reached, released := make(chan struct{}), make(chan struct{})
	reach := sync.OnceFunc(func() { close(reached) })
	failpoint.Set("packer/store", func() error {
		reach()
		<-released
		return nil
	})
	return reached, sync.OnceFunc(func() { close(released) })
}

func TestWaitStoresLargeFile(t *testing.T) {
	withoutKeepers(t)
	_, root, ctx, c, stop := startWithFolder(t)
	defer stop()
	held, release := holdPacker()
	defer release()
	file := filepath.Join(root, "file")
	first := saveLarge(t, file, "first")
	<-held
	waitUntil(t, "wait to report the file", func() bool {
		_, err := api.OpWait.Call(ctx, c, api.WaitRequest{Timeout: 200 * time.Millisecond})
		if err == nil {
			t.Fatal("wait succeeded before the version was stored")
		}
		return api.AsError(err).Cause.Is(reason.VersionPending)
	})

	release()
	revision := mustWaitDocs(t, ctx, c)
	saveLarge(t, file, "second")
	mustWaitDocs(t, ctx, c)
	checkVersion(t, ctx, c, revision, first)
}

func TestLostVersionFailsOnlyItsOwnWait(t *testing.T) {
	withoutKeepers(t)
	base, h := newHome(t)
	ctx, root := testContext(t), mkdir(t, base, "docs")
	var n *node
	defer startNode(t, ctx, h, func(started *node) { n = started })()
	c := api.NewClient(h)
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	held, release := holdPacker()
	defer release()
	file := filepath.Join(root, "file")
	saveLarge(t, file, "first")
	<-held

	// These are the steps of a wait, with a save in between.
	for _, e := range n.registry.Engines() {
		receipt := e.NewReceipt()
		defer receipt.Close()
		reached, err := e.Wait(ctx)
		if err != nil {
			t.Fatal(err)
		}
		second := saveLarge(t, file, "second")
		release()
		checkCause(t, e.AwaitStored(ctx, receipt, reached.Revision, ""), reason.VersionOverwritten.Code())
		checkVersion(t, ctx, c, mustWaitDocs(t, ctx, c), second)
	}
}

func TestNoAcknowledgementWithoutRoom(t *testing.T) {
	withoutKeepers(t)
	failpoint.Set("packer/store", func() error { return chunks.ErrNoSpace })
	_, root, ctx, c, stop := startWithFolder(t)
	defer stop()
	saveLarge(t, filepath.Join(root, "file"), "first")

	_, err := waitDocs(ctx, c)
	checkCause(t, err, reason.VersionNoRoom.Code())
	_, err = api.OpTag.Call(ctx, c, api.TagRequest{Name: "safe", Target: docs(""), Rev: api.Rev{Kind: api.RevHead}})
	if err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("tagging: %v", err)
	}
	lock := api.RawPath(strings.ReplaceAll(api.TransactionLockPattern, "*", "1"))
	_, err = api.OpBeginTransaction.Call(ctx, c, api.TransactionRequest{Target: docs(""), Lock: lock, Timeout: time.Minute})
	if err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("beginning a transaction: %v", err)
	}

	failpoint.Set("packer/store", nil)
	mustWaitDocs(t, ctx, c)
}

func TestVersionOnAnotherKeeperIsStored(t *testing.T) {
	failpoint.Set("packer/store", func() error { return chunks.ErrNoSpace })
	t.Cleanup(failpoint.Reset)
	ctx := testContext(t)
	a, b, root := sharedByTwo(t, ctx)
	if _, err := api.OpFolderSet.Call(ctx, a.api(), api.FolderSetRequest{Name: "docs", Set: map[string]string{"history": "thin"}}); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(root, "file")
	first := saveLarge(t, file, "first")
	revision := mustWaitDocs(t, ctx, a.api())
	if err := os.WriteFile(file, []byte("second"), 0o644); err != nil {
		t.Fatal(err)
	}
	checkVersion(t, ctx, b.api(), revision, first)
}
