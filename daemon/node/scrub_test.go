package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestScrubResumesAfterRestart(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, stop := startWithFolder(t)
	for i := range 300 { // more than one batch
		if err := os.WriteFile(filepath.Join(root, fmt.Sprintf("f%03d", i)), make([]byte, 100), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	commitEach(t, ctx, c, filepath.Join(root, "large"), make([]byte, 4<<20))
	stop()

	type progress struct {
		Begun string
		At    struct{ Step, Path string }
	}
	// interrupt starts the node, scrubs until the condition holds, and returns the saved progress.
	interrupt := func(until func(api.ScrubStatus) bool) (saved progress) {
		var n *node
		// At this rate the large file takes a minute.
		defer startNode(t, ctx, h, func(x *node) { n, x.settings.ScrubRate = x, 64<<10 })()
		scrubCtx, cancel := context.WithCancel(ctx)
		done := make(chan error, 1)
		go func() { done <- n.scrubber.ScrubNow(scrubCtx) }()
		for !until(n.scrubber.Status()) && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		if st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{}); err != nil || !st.Scrub.Running || st.Scrub.Last != nil {
			t.Errorf("status during the scrub: %+v, %v", st.Scrub, err)
		}
		cancel()
		if err := <-done; err == nil {
			t.Error("canceled scrub returned no error")
		}
		if _, err := n.local.ReadNote("scrub", &saved); err != nil {
			t.Error(err)
		}
		return saved
	}
	before := interrupt(func(s api.ScrubStatus) bool { return s.Progress > 0 })
	after := interrupt(func(s api.ScrubStatus) bool { return s.Running })
	if after != before || after.At.Step != "files" || after.At.Path == "" {
		t.Errorf("progress is %+v after the restart and was %+v before; want the same position among the files", after, before)
	}

	var n *node
	defer startNode(t, ctx, h, func(x *node) { n, x.settings.ScrubRate = x, 0 })()
	if err := n.scrubber.ScrubNow(ctx); err != nil {
		t.Error(err)
	}
	st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{})
	if err != nil || st.Scrub.Running || st.Scrub.Last == nil || st.Scrub.Next == nil || st.Scrub.Problems != 0 {
		t.Errorf("status after the scrub: %+v, %v", st.Scrub, err)
	}
	res, err := api.OpVerify.Call(ctx, c, api.VerifyRequest{}, func(api.VerifyItem) error { return nil })
	if err != nil || res.Files != 301 || res.Packs == 0 || res.Revisions == 0 || res.Versions < 301 || res.Problems != 0 || res.HeadersOnly != 0 {
		t.Errorf("Verify = %+v, %v", res, err)
	}
}

// A scrub finds a newly corrupted chunk, and status names the affected version.
func TestScrubFindsCorruption(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, stop := startWithFolder(t)
	old := make([]byte, 5000)
	rand.Read(old)
	commitEach(t, ctx, c, filepath.Join(root, "file"), old, []byte("current version"))
	stop()
	var n *node
	defer startNode(t, ctx, h, func(x *node) { n, x.settings.ScrubRate = x, 0 })()
	scrubbed := func() api.ScrubStatus {
		t.Helper()
		if err := n.scrubber.ScrubNow(ctx); err != nil {
			t.Fatal(err)
		}
		st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return st.Scrub
	}
	if s := scrubbed(); s.Last == nil || s.Problems != 0 {
		t.Errorf("status before corruption: %+v", s)
	}
	pack := onePack(t, h)
	data, err := os.ReadFile(pack)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(data, old)
	if at < 0 {
		t.Fatal("the old version is not in the pack")
	}
	data[at+100] ^= 1
	if err := os.WriteFile(pack, data, 0o600); err != nil {
		t.Fatal(err)
	}
	s := scrubbed()
	named := false
	for _, p := range s.Found {
		named = named || p.Part == api.PartContent && p.Folder == "docs" && p.Path == "file" && p.Revision == 1
	}
	if s.Problems != len(s.Found) || !named {
		t.Errorf("status after corrupting an old version: %+v", s)
	}
}

// The repairer cannot check whether a lost chunk is referenced while a collection runs. It must
// check again afterwards.
func TestRepairDuringCollection(t *testing.T) {
	t.Parallel()
	_, h := newHome(t)
	ctx := testContext(t)
	var n *node
	defer startNode(t, ctx, h, func(x *node) { n = x })()
	marking, proceed, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	errInterrupted := errors.New("interrupted")
	go func() {
		_, err := n.chunks.Collect(ctx, chunks.CollectOptions{Mark: func(context.Context, *chunks.Marker) error {
			close(marking)
			<-proceed
			return errInterrupted
		}})
		done <- err
	}()
	select {
	case <-marking:
	case err := <-done:
		t.Fatal(err)
	}
	unneeded := []byte("unreferenced")
	if err := n.chunks.Verifier().MarkLost([]chunks.Lost{{Kind: chunks.Chunk, ID: id.Sum(unneeded), Len: len(unneeded)}}); err != nil {
		t.Error(err)
	}
	if missing, err := n.repairer.RepairNow(ctx); missing != 1 || err != nil {
		t.Errorf("during the collection: %d chunks missing, %v; want 1", missing, err)
	}
	close(proceed)
	if err := <-done; !errors.Is(err, errInterrupted) {
		t.Error(err)
	}
	if missing, err := n.repairer.RepairNow(ctx); missing != 0 || err != nil {
		t.Errorf("after the collection: %d chunks missing, %v; want 0", missing, err)
	}
}
