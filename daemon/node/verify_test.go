package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/storage/scrub"
)

// Verifying a single folder reads the content of old versions, including single-chunk files.
func TestVerifyOneFolder(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, stop := startWithFolder(t)
	old := make([]byte, 5000)
	rand.Read(old)
	commitEach(t, ctx, c, filepath.Join(root, "file"), old, []byte("current version"))
	stop()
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

	defer startNode(t, ctx, h)()
	var found []api.VerifyProblem
	res, err := api.OpVerify.Call(ctx, c, api.VerifyRequest{Folder: "docs"}, func(x api.VerifyItem) error {
		if x.Problem != nil {
			found = append(found, *x.Problem)
		}
		return nil
	})
	if err != nil || res.Unrepaired != 1 || len(found) != 1 || found[0].Part != api.PartContent || found[0].Path != "file" {
		t.Errorf("Verify with a corrupt old version: %+v, %+v, %v", res, found, err)
	}
}

// Every incomplete version is reported, even if there are more than fit in one repair batch.
func TestVerifyReportsAllBatches(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, stop := startWithFolder(t)
	const versions = 6
	for i := range versions {
		commitEach(t, ctx, c, filepath.Join(root, "file"), fmt.Appendf(nil, "version %d", i))
	}
	stop()
	if err := os.Remove(onePack(t, h)); err != nil {
		t.Fatal(err)
	}

	var n *node
	defer startNode(t, ctx, h, func(x *node) { n = x })()
	opts := scrubOptions(n.environment, n.storeLayer, n.networkLayer, n.consensusLayer, n.folderLayer, n.repairer)
	opts.RepairBatch = 2
	scrubber, err := scrub.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	reported := 0
	for reported != versions-1 { // the current version is repaired from its file in the background
		reported = 0
		res, err := scrubber.Verify(ctx, api.VerifyRequest{}, func(x api.VerifyItem) error {
			if p := x.Problem; p != nil && p.Part == api.PartContent && !p.Repaired {
				reported++
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if reported < versions-1 {
			t.Fatalf("reported %d versions, want %d: %+v", reported, versions-1, res)
		}
	}
}

// Losing chunks that only pruned versions needed is not a problem.
func TestVerifyIgnoresUnreferencedLoss(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, stop := startWithFolder(t)
	stop()
	stop = startNode(t, ctx, h, func(n *node) { n.settings.EraseDelay = 0 }) // A checkpoint would need the pruned version.
	commitEach(t, ctx, c, filepath.Join(root, "file"), []byte("dropped"), []byte("kept"))
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"retention": "last=1"}}); err != nil {
		t.Fatal(err)
	}
	if res, err := api.OpRetention.Call(ctx, c, api.RetentionRequest{Folder: "docs", Apply: true}, nil); err != nil || res.Pruned == 0 {
		t.Fatalf("%+v, %v", res, err)
	}
	stop()
	if err := os.Remove(onePack(t, h)); err != nil {
		t.Fatal(err)
	}
	defer startNode(t, ctx, h)()
	res, err := api.OpVerify.Call(ctx, c, api.VerifyRequest{Repair: true}, func(api.VerifyItem) error { return nil })
	if err != nil || res.Unrepaired != 0 {
		t.Errorf("%+v, %v", res, err)
	}
	if st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{}); err != nil || strings.Contains(fmt.Sprint(st.Notices), "not on any online member") {
		t.Errorf("status: %v, %v", st.Notices, err)
	}
}

// Verify reports files that are intact but older than the head.
func TestVerifyReportsOutdatedFiles(t *testing.T) {
	t.Parallel()
	_, root, ctx, c, stop := startWithFolder(t)
	defer stop()
	commitEach(t, ctx, c, filepath.Join(root, "file"), []byte("one"), []byte("two"))
	verify := func() []api.VerifyBehind {
		res, err := api.OpVerify.Call(ctx, c, api.VerifyRequest{Folder: "docs"}, func(api.VerifyItem) error { return nil })
		if err != nil || res.Problems != 0 {
			t.Fatalf("%+v, %v", res, err)
		}
		return res.Behind
	}
	if got := verify(); len(got) != 0 {
		t.Errorf("in sync: %+v", got)
	}
	if _, err := api.OpFolderSet.Call(ctx, c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "send"}}); err != nil {
		t.Fatal(err)
	}
	st, err := api.OpStatus.Call(ctx, c, api.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	r := api.RollbackRequest{Target: api.Target{Folder: "docs"}, Rev: number(st.Folders[0].HeadRevision - 1)}
	if _, err := api.OpRollback.Call(ctx, c, r, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpWait.Call(ctx, c, api.WaitRequest{Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	if got := verify(); len(got) != 1 || got[0].Paths != 1 {
		t.Errorf("send-only folder: got %+v, want one path behind", got)
	}
}

// Repair recovers all missing chunks of a version, even if none was recorded as lost. It
// reports failure if any is unavailable.
func TestRepairMultipleChunks(t *testing.T) {
	t.Parallel()
	for _, complete := range []bool{true, false} {
		t.Run(fmt.Sprint("peer has all chunks: ", complete), func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t)
			a, b, root := sharedByTwo(t, ctx)
			must := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			must(api.OpFolderSet.Call(ctx, b.api(), api.FolderSetRequest{Name: "docs", Set: map[string]string{"history": "thin"}}))
			old := make([]byte, 2<<20)
			rand.Read(old)
			must(nil, os.WriteFile(filepath.Join(root, "file"), old, 0o600))
			must(a.waiter.Wait(ctx, api.WaitRequest{All: true}))
			must(api.OpFolderPause.Call(ctx, b.api(), api.FolderPauseRequest{Name: "docs", Paused: true}))
			must(nil, os.Remove(filepath.Join(root, "file")))
			must(a.waiter.Wait(ctx, api.WaitRequest{}))
			for _, e := range b.registry.Engines() {
				if !complete {
					must(nil, os.Truncate(filepath.Join(e.Root(), "file"), 1<<20))
				}
			}
			// A collection spares the chunks that the keeper looks up meanwhile, so one may not be enough.
			for packed := int64(len(old)); packed >= int64(len(old)); {
				must(a.chunks.Collect(ctx, chunks.CollectOptions{Mark: func(context.Context, *chunks.Marker) error { return nil }}))
				var err error
				packed, err = a.chunks.PackBytes()
				must(nil, err)
			}
			res, err := api.OpVerify.Call(ctx, a.api(), api.VerifyRequest{Repair: true}, func(api.VerifyItem) error { return nil })
			if err != nil || (res.Unrepaired == 0) != complete {
				t.Fatalf("%+v, %v", res, err)
			}
			if !complete {
				return
			}
			n, err := a.chunks.PackBytes()
			if err != nil || n < int64(len(old)) {
				t.Errorf("the packs hold %d bytes of %d: %v", n, len(old), err)
			}
		})
	}
}

// onePack returns the path of the only pack in home directory h.
func onePack(t *testing.T, h string) string {
	t.Helper()
	packs, err := filepath.Glob(filepath.Join(home.Dir(h).PacksDir(), "*.pack"))
	if err != nil || len(packs) != 1 {
		t.Fatal(packs, err)
	}
	return packs[0]
}
