package liveset

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A chunk is evicted only if a peer promises it and only old versions of thin folders need it.
func TestEvictOldVersions(t *testing.T) {
	fx := historytest.New(t)
	put := fx.OpenChunks()
	files := map[string]chunks.File{}
	for _, text := range []string{"promised", "not promised", "head", "also in a full folder"} {
		files[text] = put(text)
	}
	long := make([]byte, 700_000)
	rand.NewChaCha8([32]byte{1}).Read(long)
	before := put(string(long))
	after := put(string(long[:500_000]) + "the end")

	commit := func(f id.Folder, seq id.Sequence, path string, file chunks.File) {
		change := overwrite(fx, f, path, file)
		fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Lane: f, Sequence: seq},
			meta.CommitCmd{Folder: f, Origin: meta.OriginEdit, Changes: []entry.Change{change}})
	}
	full := id.Folder{0xf1}
	fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: 2}, meta.FolderCmd{Op: meta.FolderCreate, ID: full, Name: "full"})
	commit(full, 1, "x", files["also in a full folder"])
	commit(full, 2, "x", files["head"])
	for i, f := range []chunks.File{files["promised"], files["also in a full folder"], files["not promised"], before, after} {
		commit(fx.Folder, id.Sequence(i+1), "f", f)
	}
	ctx := context.Background()
	if err := fx.Chunks.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	asked := map[id.Digest]bool{}
	exempt := Exemptions{fx.Folder: {}}
	promised := func(_ context.Context, f id.Folder, upTo id.Revision, ids []id.Digest) []bool {
		if f != fx.Folder || upTo != 5 {
			t.Errorf("asked about folder %s up to %d", f, upTo)
		}
		out := make([]bool, len(ids))
		for i, d := range ids {
			if asked[d] && d != files["not promised"].Content {
				t.Errorf("chunk %s was offered twice", d.Short())
			}
			asked[d] = true
			out[i] = d != files["not promised"].Content
		}
		return out
	}
	missing := func(f chunks.File) (n, all int) {
		for r, err := range fx.Chunks.Rows(ctx, f, nil) {
			if err != nil {
				t.Fatalf("manifest is incomplete: %v", err)
			}
			all++
			if _, err := fx.Chunks.Get(ctx, r.ID, chunks.Chunk, nil); errors.Is(err, chunks.ErrMissing) {
				n++
			}
		}
		return n, all
	}
	for range 2 {
		_, err := fx.Chunks.Collect(ctx, chunks.CollectOptions{Mark: func(ctx context.Context, live *chunks.Marker) error {
			if err := Mark(ctx, live, fx.Local, fx.Machine, exempt); err != nil {
				return err
			}
			return MarkUnreplicated(ctx, live, fx.Local, fx.Machine, exempt, promised)
		}})
		if err != nil {
			t.Fatal(err)
		}
		for text, want := range map[string]int{"promised": 1, "not promised": 0, "head": 0, "also in a full folder": 0} {
			if n, _ := missing(files[text]); n != want {
				t.Errorf("%q: %d chunks are missing, want %d", text, n, want)
			}
		}
		if n, _ := missing(after); n != 0 {
			t.Errorf("current version is missing %d chunks", n)
		}
		if n, all := missing(before); n == 0 || n == all {
			t.Errorf("previous version is missing %d of %d chunks, want only the unshared ones", n, all)
		}
	}
	if asked[files["also in a full folder"].Content] {
		t.Error("offered a chunk that a folder with full history needs")
	}
}

// Without clones, a current version that is on disk is evicted if a peer promises it or its
// author accepts loss.
func TestEvictCurrentVersions(t *testing.T) {
	for _, c := range []struct {
		name     string
		author   id.Node // node that accepts loss
		promised bool    // whether a peer promises every chunk
		evicted  string
	}{
		{"not promised", id.Node{}, false, ""},
		{"promised", id.Node{}, true, "filed shared"},
		{"author accepts loss", id.Node{0xa}, false, "filed"},
		{"another node accepts loss", id.Node{0xb}, false, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			fx := historytest.New(t)
			put := fx.OpenChunks()
			fx.Commit("put other shared")
			fx.Commit("put other now")
			files := map[string]chunks.File{"now": put("now")}
			b := fx.Local.NewBatch()
			b.SetFolder(local.Folder{ID: fx.Folder, Root: "/docs"})
			for i, text := range []string{"filed", "shared", "packed", "pending", "dropped"} {
				files[text] = put(text)
				row := local.Row{ID: entry.ID{byte(i + 1)}, Entry: historytest.Put(text, files[text]).New}
				row.File = uint64(i + 1)
				switch text {
				case "packed":
					row.File = 0
				case "pending":
					row.Unpacked = true
				}
				b.Update(fx.Folder, reconcile.Update{Path: id.Path(text), New: row})
				if text != "dropped" { // this record has no version in history
					fx.Commit("put " + text + " " + text)
				}
			}
			ctx := context.Background()
			if err := errors.Join(b.Commit(true), fx.Chunks.Sync(ctx)); err != nil {
				t.Fatal(err)
			}
			exempt := Exemptions{fx.Folder: {Newest: true, Author: c.author, InFile: func(id.Path, local.Row) bool { return true }}}
			_, err := fx.Chunks.Collect(ctx, chunks.CollectOptions{Mark: func(ctx context.Context, live *chunks.Marker) error {
				if err := Mark(ctx, live, fx.Local, fx.Machine, exempt); err != nil {
					return err
				}
				return MarkUnreplicated(ctx, live, fx.Local, fx.Machine, exempt, func(_ context.Context, _ id.Folder, _ id.Revision, ids []id.Digest) []bool {
					return slices.Repeat([]bool{c.promised}, len(ids))
				})
			}})
			if err != nil {
				t.Fatal(err)
			}
			var evicted []string
			for text, f := range files {
				if _, err := fx.Chunks.Get(ctx, f.Content, chunks.Chunk, nil); errors.Is(err, chunks.ErrMissing) {
					evicted = append(evicted, text)
				}
			}
			slices.Sort(evicted)
			if got := strings.Join(evicted, " "); got != c.evicted {
				t.Errorf("evicted %q, want %q", got, c.evicted)
			}
		})
	}
}

// A promise for one folder does not cover the same chunk in another, which the peer may not
// sync.
func TestPromiseCoversOneFolder(t *testing.T) {
	fx := historytest.New(t)
	put := fx.OpenChunks()
	long := make([]byte, 700_000)
	rand.NewChaCha8([32]byte{1}).Read(long)
	both, other := put(string(long)), id.Folder{0xf1}
	fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: 2}, meta.FolderCmd{Op: meta.FolderCreate, ID: other, Name: "other"})
	for _, f := range []id.Folder{fx.Folder, other} {
		for i, file := range []chunks.File{both, put("now")} {
			change := overwrite(fx, f, "f", file)
			fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Lane: f, Sequence: id.Sequence(i + 1)},
				meta.CommitCmd{Folder: f, Origin: meta.OriginEdit, Changes: []entry.Change{change}})
		}
	}
	ctx := context.Background()
	if err := fx.Chunks.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	exempt := Exemptions{fx.Folder: {}, other: {}}
	_, err := fx.Chunks.Collect(ctx, chunks.CollectOptions{Mark: func(ctx context.Context, live *chunks.Marker) error {
		if err := Mark(ctx, live, fx.Local, fx.Machine, exempt); err != nil {
			return err
		}
		return MarkUnreplicated(ctx, live, fx.Local, fx.Machine, exempt, func(_ context.Context, f id.Folder, _ id.Revision, ids []id.Digest) []bool {
			return slices.Repeat([]bool{f == fx.Folder}, len(ids))
		})
	}})
	if err != nil {
		t.Fatal(err)
	}
	for r, err := range fx.Chunks.Rows(ctx, both, nil) {
		if err == nil {
			_, err = fx.Chunks.Get(ctx, r.ID, chunks.Chunk, nil)
		}
		if err != nil {
			t.Fatalf("chunk was evicted without a promise for both folders: %v", err)
		}
	}
}

// overwrite returns the change that creates or updates a file in the root directory of f.
func overwrite(fx *historytest.Fixture, f id.Folder, name string, file chunks.File) entry.Change {
	v := fx.Machine.View()
	defer v.Close()
	c, tree := historytest.Put(name, file), v.Entries(f)
	if i, ok := tree.Child(c.New.Location); ok {
		c.ID, c.Base, c.Old = i, tree.Head(i).Version, tree.Head(i).Entry
	}
	return c
}
