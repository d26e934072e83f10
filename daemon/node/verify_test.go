package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// TestVerifyOneFolder: the contents of old versions are read too, of small files as of large ones.
func TestVerifyOneFolder(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, end := startWithFolder(t)
	old := make([]byte, 5000)
	rand.Read(old)
	commitEach(t, ctx, c, filepath.Join(root, "file"), old, []byte("the version of now"))
	end()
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
	var found []control.VerifyProblem
	res, err := c.Verify(ctx, control.VerifyRequest{Folder: "docs"}, func(x control.VerifyItem) error {
		if x.Problem != nil {
			found = append(found, *x.Problem)
		}
		return nil
	})
	if err != nil || res.Left != 1 || len(found) != 1 || found[0].Part != control.PartContent || found[0].Path != "file" {
		t.Errorf("a damaged old version: %+v, %+v, %v", res, found, err)
	}
}

// TestVerifyFindsMoreThanItKeeps: however many versions are not whole, each is told, and the
// reading goes on.
func TestVerifyFindsMoreThanItKeeps(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, end := startWithFolder(t)
	const versions = 6
	for i := range versions {
		commitEach(t, ctx, c, filepath.Join(root, "file"), fmt.Appendf(nil, "version %d", i))
	}
	end()
	if err := os.Remove(onePack(t, h)); err != nil {
		t.Fatal(err)
	}

	var n *Node
	defer startNode(t, ctx, h, func(x *Node) { n = x })()
	told := 0
	for told != versions-1 { // the newest is in the file, and comes back by itself
		v := &verification{n: n, most: 2}
		if err := v.run(ctx); err != nil {
			t.Fatal(err)
		}
		told = 0
		for _, p := range v.found {
			if p.Part == control.PartContent {
				told++
			}
		}
		if told < versions-1 {
			t.Fatalf("%d versions are told, want %d: %+v", told, versions-1, v.found)
		}
	}
}

// startWithFolder starts a node that keeps an empty folder, until end is called.
func startWithFolder(t *testing.T) (h, root string, ctx context.Context, c *control.Client, end func()) {
	t.Helper()
	base, h := newHome(t)
	root, ctx = mkdir(t, base, "docs"), minute(t)
	c = control.NewClient(h)
	end = startNode(t, ctx, h)
	if _, err := c.FolderAdd(ctx, control.FolderAddRequest{Path: control.RawPath(root)}); err != nil {
		t.Fatal(err)
	}
	return h, root, ctx, c, end
}

// commitEach writes texts into a file, each when the one before it is committed.
func commitEach(t *testing.T, ctx context.Context, c *control.Client, file string, texts ...[]byte) {
	t.Helper()
	for _, text := range texts {
		if err := os.WriteFile(file, text, 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Wait(ctx, control.WaitRequest{Timeout: time.Minute}); err != nil {
			t.Fatal(err)
		}
	}
}

// onePack is the only pack of a home.
func onePack(t *testing.T, h string) string {
	t.Helper()
	packs, err := filepath.Glob(filepath.Join(home.Dir(h).PacksDir(), "*.pack"))
	if err != nil || len(packs) != 1 {
		t.Fatal(packs, err)
	}
	return packs[0]
}

// TestVerifyUnneeded: what a pack has lost is no problem where nothing needs it any more, though it is
// nowhere else.
func TestVerifyUnneeded(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, end := startWithFolder(t)
	commitEach(t, ctx, c, filepath.Join(root, "file"), []byte("dropped"), []byte("kept"))
	if _, err := c.FolderSet(ctx, control.FolderSetRequest{Name: "docs", Set: map[string]string{"retention": "last=1"}}); err != nil {
		t.Fatal(err)
	}
	if res, err := c.Retention(ctx, control.RetentionRequest{Folder: "docs", Apply: true}, nil); err != nil || res.Dropped == 0 {
		t.Fatalf("%+v, %v", res, err)
	}
	end()
	if err := os.Remove(onePack(t, h)); err != nil {
		t.Fatal(err)
	}
	defer startNode(t, ctx, h)()
	res, err := c.Verify(ctx, control.VerifyRequest{Repair: true}, func(control.VerifyItem) error { return nil })
	if err != nil || res.Left != 0 {
		t.Errorf("%+v, %v", res, err)
	}
	if st, err := c.Status(ctx, control.StatusRequest{}); err != nil || strings.Contains(fmt.Sprint(st.Notices), "on no member") {
		t.Errorf("status: %v, %v", st.Notices, err)
	}
}

// TestVerifySaysWhatIsBehind: files that are as they were recorded may be older than the folder's newest.
func TestVerifySaysWhatIsBehind(t *testing.T) {
	t.Parallel()
	_, root, ctx, c, end := startWithFolder(t)
	defer end()
	commitEach(t, ctx, c, filepath.Join(root, "file"), []byte("one"), []byte("two"))
	verify := func() []control.VerifyBehind {
		res, err := c.Verify(ctx, control.VerifyRequest{Folder: "docs"}, func(control.VerifyItem) error { return nil })
		if err != nil || res.Problems != 0 {
			t.Fatalf("%+v, %v", res, err)
		}
		return res.Behind
	}
	if got := verify(); len(got) != 0 {
		t.Errorf("in sync: %+v", got)
	}
	if _, err := c.FolderSet(ctx, control.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "send"}}); err != nil {
		t.Fatal(err)
	}
	st, err := c.Status(ctx, control.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	r := control.RollbackRequest{Target: control.Target{Folder: "docs"}, Rev: number(st.Folders[0].HeadRevision - 1)}
	if _, err := c.Rollback(ctx, r, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Wait(ctx, control.WaitRequest{Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	if got := verify(); len(got) != 1 || got[0].Paths != 1 {
		t.Errorf("it only sends: %+v", got)
	}
}

// TestVerifyReadsTheHistory: a version that is not what was committed is told with its revision, and a
// table that cannot be read as what it is.
func TestVerifyReadsTheHistory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		spoil func(t *testing.T, db *kv.DB, dir string)
		want  control.VerifyProblem // its message is how the real one begins
	}{
		{"a version", exchangeVersions, control.VerifyProblem{Part: control.PartHistory, Folder: "docs", Revision: 2, Message: "the versions that it made are not"}},
		{"a table", spoilTables, control.VerifyProblem{Part: control.PartIndex, Message: "a table of this node is damaged: "}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			st, err := store.Open(dir, store.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = st.Close() })
			p := newPastIn(t, st)
			put := p.stored()
			p.n.metaStore, p.n.changes, p.n.log = st, status.NewNotifier(), slog.New(slog.DiscardHandler)
			if err := p.n.loadScrubs(); err != nil {
				t.Fatal(err)
			}
			for _, text := range []string{"one", "two", "three"} {
				v := p.n.machine.View()
				head, err := v.Head(p.folder)
				if err = errors.Join(err, v.Close()); err != nil {
					t.Fatal(err)
				}
				change := putChange("file", put(text))
				change.Base = head.Base()
				p.do(meta.CommitCmd{Folder: p.folder, Origin: meta.OriginEdit, Changes: []meta.Change{change}})
			}
			if err := p.n.chunks.Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
			verify := func() (found []control.VerifyProblem) {
				t.Helper()
				res, err := p.Verify(t.Context(), control.VerifyRequest{}, func(x control.VerifyItem) error {
					if x.Problem != nil {
						found = append(found, *x.Problem)
					}
					return nil
				})
				if err != nil || res.Left != len(found) {
					t.Errorf("%+v, %v", res, err)
				}
				return found
			}
			if found := verify(); len(found) != 0 {
				t.Fatalf("a sound node: %+v", found)
			}
			db, release := st.Acquire()
			c.spoil(t, db, dir)
			release()
			found := verify()
			if len(found) != 1 || found[0].Part != c.want.Part || found[0].Folder != c.want.Folder || found[0].Revision != c.want.Revision ||
				!strings.HasPrefix(found[0].Message, c.want.Message) {
				t.Errorf("found %+v, want %+v", found, c.want)
			}
		})
	}
}

// exchangeVersions gives revision 2 of the only path what revision 1 made.
func exchangeVersions(t *testing.T, db *kv.DB, _ string) {
	t.Helper()
	it, err := db.Iter([]byte("v"), []byte("w"))
	if err != nil {
		t.Fatal(err)
	}
	var keys, rows [][]byte // the newest first
	for it.Next() {
		keys, rows = append(keys, slices.Clone(it.Key())), append(rows, slices.Clone(it.Value()))
	}
	if err := it.Close(); err != nil || len(keys) != 3 {
		t.Fatal(len(keys), err)
	}
	b := db.NewBatch()
	b.Set(keys[1], rows[2])
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
}

// spoilTables writes over a part of each table.
func spoilTables(t *testing.T, db *kv.DB, dir string) {
	t.Helper()
	if err := db.Flush(); err != nil {
		t.Fatal(err)
	}
	tables, err := filepath.Glob(filepath.Join(dir, "gen-*", "*.sst"))
	if err != nil || len(tables) == 0 {
		t.Fatal(tables, err)
	}
	for _, name := range tables {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt([]byte("damage"), 3)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestRepairOfManyPieces: of a version that lacks several pieces, which nothing has noted as lost, all come back;
// where nobody has one of them it is not called mended.
func TestRepairOfManyPieces(t *testing.T) {
	t.Parallel()
	for _, whole := range []bool{true, false} {
		t.Run(fmt.Sprint("whole elsewhere: ", whole), func(t *testing.T) {
			t.Parallel()
			ctx := minute(t)
			a, b, root := sharedByTwo(t, ctx)
			must := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			old := make([]byte, 2<<20)
			rand.Read(old)
			must(nil, os.WriteFile(filepath.Join(root, "file"), old, 0o600))
			must(a.n.status.Wait(ctx, control.WaitRequest{All: true}))
			must(b.n.api().FolderPause(ctx, control.FolderPauseRequest{Name: "docs", Paused: true}))
			must(nil, os.Remove(filepath.Join(root, "file")))
			must(a.n.status.Wait(ctx, control.WaitRequest{}))
			must(a.n.chunks.Collect(ctx, chunks.Collection{Mark: func(context.Context, *chunks.Live) error { return nil }}))
			for _, e := range b.n.folders.Engines() {
				if !whole {
					must(nil, os.Truncate(filepath.Join(e.Root(), "file"), 1<<20))
				}
			}
			res, err := a.Verify(ctx, control.VerifyRequest{Repair: true}, func(control.VerifyItem) error { return nil })
			if err != nil || (res.Left == 0) != whole {
				t.Fatalf("%+v, %v", res, err)
			}
			if !whole {
				return
			}
			n, err := a.n.chunks.PackBytes()
			if err != nil || n < int64(len(old)) {
				t.Errorf("the packs hold %d bytes of %d: %v", n, len(old), err)
			}
		})
	}
}
