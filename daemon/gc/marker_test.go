package gc

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/thin"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

func newTestMarker(p *historytest.Fixture) *Marker {
	return NewMarker(MarkerOptions{
		ClusterID: p.Cluster, Home: p.Home, Machine: p.Machine, Local: p.Local, WaitReady: p.Folders.WaitReady, Log: discard,
	})
}

// Content survives a collection if it is referenced by an old version, a conflict loser, a
// removed folder, an archived history, the queue or a local file record.
func TestNeeded(t *testing.T) {
	p := historytest.New(t)
	put := p.OpenChunks()
	keep := map[string]chunks.File{}
	need := func(text string) chunks.File {
		keep[text] = put(text)
		return keep[text]
	}
	for _, text := range []string{"old", "head", "winner", "hidden", "removed"} {
		need(text)
	}
	long := make([]byte, 700_000)
	rand.NewChaCha8([32]byte{1}).Read(long)
	large := need(string(long))
	garbage := []chunks.File{put("garbage"), put(string(long[:300_000]) + "other")}

	p.Commit("put f old")
	p.Commit("put f head")
	p.Do(meta.CommitCmd{Folder: p.Folder, Origin: meta.OriginEdit, Changes: []meta.Change{historytest.Put("large", large)}})
	p.Apply(meta.Envelope{Node: p.Self, Session: p.Session, Sequence: 2}, meta.FolderCmd{Op: meta.FolderSet, ID: p.Folder, Options: map[string]string{"conflicts": "history"}})
	p.Commit("put g winner")
	other, session := id.Node{0xb}, id.Session{2}
	invite := id.Sum([]byte("invite"))
	p.Apply(meta.Envelope{Node: p.Self, Session: p.Session, Sequence: 3}, meta.InviteCmd{Op: meta.InviteAdd, Hash: invite, Expires: p.Now.Add(time.Hour)})
	p.Apply(meta.Envelope{Node: p.Self, Session: p.Session, Sequence: 4}, meta.NodeCmd{Op: meta.NodeAdmit, Invite: invite, Record: meta.NodeRecord{ID: other, Name: "b", Address: "b:1", AdmittedBy: p.Self}})
	p.Apply(meta.Envelope{Node: other, Session: session}, meta.Session{})
	p.Apply(meta.Envelope{Node: other, Session: session, Lane: p.Folder, Sequence: 1},
		meta.CommitCmd{Folder: p.Folder, Origin: meta.OriginEdit, Changes: []meta.Change{historytest.Put("g", keep["hidden"])}})

	gone := id.Folder{0xf1}
	p.Apply(meta.Envelope{Node: p.Self, Session: p.Session, Sequence: 5}, meta.FolderCmd{Op: meta.FolderCreate, ID: gone, Name: "gone"})
	p.Apply(meta.Envelope{Node: p.Self, Session: p.Session, Lane: gone, Sequence: 1},
		meta.CommitCmd{Folder: gone, Origin: meta.OriginEdit, Changes: []meta.Change{historytest.Put("x", keep["removed"])}})
	p.Apply(meta.Envelope{Node: p.Self, Session: p.Session, Sequence: 6}, meta.FolderCmd{Op: meta.FolderRemove, ID: gone})

	st, err := store.Open(filepath.Join(string(p.Home), home.BranchPrefix+"0a0a"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	aside := historytest.NewIn(t, st)
	need("aside")
	aside.Commit("put f aside")
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}

	b := p.Local.NewBatch()
	for i, cmd := range []meta.Command{
		meta.CommitCmd{Folder: p.Folder, Origin: meta.OriginEdit, Changes: []meta.Change{historytest.Put("q", need("queued"))}},
		meta.ResolveCmd{Folder: p.Folder, Conflict: 1, Keep: meta.KeepWith, Entry: historytest.Put("", need("given")).Entry},
	} {
		body, err := meta.EncodeCommand(cmd)
		if err != nil {
			t.Fatal(err)
		}
		b.Enqueue(local.Item{Lane: p.Folder, Sequence: id.Sequence(100 + i), Body: body.Marshal()})
	}
	b.SetFolder(local.Folder{ID: p.Folder, Root: "/docs"})
	b.Put(p.Folder, "r", local.Row{Entry: historytest.Put("", need("recorded")).Entry}, nil)
	if err := b.Commit(true); err != nil {
		t.Fatal(err)
	}

	ctx := context.Background()
	if err := p.Chunks.Sync(ctx); err != nil { // unsynced chunks are never collected
		t.Fatal(err)
	}
	c, err := p.Chunks.Collect(ctx, chunks.Collection{Mark: func(ctx context.Context, live *chunks.Live) error {
		return newTestMarker(p).Mark(ctx, live, nil)
	}})
	if err != nil {
		t.Fatal(err)
	}
	if c.Objects < 2 || c.Freed < 30_000 {
		t.Errorf("too little was collected: %+v", c)
	}
	whole := func(f chunks.File) error {
		for r, err := range p.Chunks.Rows(ctx, f, nil) {
			if err != nil {
				return err
			}
			if _, err := p.Chunks.Get(ctx, r.ID, chunks.Chunk, nil); err != nil {
				return err
			}
		}
		return nil
	}
	for text, f := range keep {
		if err := whole(f); err != nil {
			t.Errorf("%.20q: %v", text, err)
		}
	}
	for _, f := range garbage {
		if err := whole(f); !errors.Is(err, chunks.ErrMissing) {
			t.Errorf("reading %d bytes of garbage: got %v, want ErrMissing", f.Size, err)
		}
	}
}

// Nothing may be collected while the node might not know every reference to its chunks.
func TestCollectNeedsAllHistory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, says string // wantErr is empty if the collection should succeed
		change     func(p *historytest.Fixture, m *local.Folder) error
	}{
		{"ready", "", func(*historytest.Fixture, *local.Folder) error { return nil }},
		{"quarantined store", "was quarantined", func(p *historytest.Fixture, _ *local.Folder) error {
			return os.MkdirAll(filepath.Join(p.Home.QuarantineDir(), "meta-1"), 0o700)
		}},
		{"log not replayed", "has not caught up", func(p *historytest.Fixture, _ *local.Folder) error { return p.Local.SetCommitted(1000) }},
		{"folders not recreated after rejoin", "has not caught up", func(p *historytest.Fixture, _ *local.Folder) error {
			p.Folders = folders.NewManager(folders.Options{Machine: p.Machine, Local: p.Local})
			return nil
		}},
		{"cluster history not received", "does not have the cluster's history", func(p *historytest.Fixture, _ *local.Folder) error {
			p.Cluster = id.Cluster{2}
			return nil
		}},
		{"folder missing from history", "has not been compared", func(_ *historytest.Fixture, m *local.Folder) error { m.ID = id.Folder{0xf9}; return nil }},
		{"folder diverged from history", "has not been compared", func(_ *historytest.Fixture, m *local.Folder) error { m.Strange = true; return nil }},
		{"folder records lost", "has not been compared", func(_ *historytest.Fixture, m *local.Folder) error { m.Anew = true; return nil }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := historytest.New(t)
			garbage := p.OpenChunks()("unreferenced")
			if err := p.Folders.RecreateMissing(t.Context()); err != nil {
				t.Fatal(err)
			}
			m := local.Folder{ID: p.Folder, Root: "/docs"}
			b := p.Local.NewBatch()
			if err := c.change(p, &m); err != nil {
				t.Fatal(err)
			}
			b.SetFolder(m)
			if err := errors.Join(b.Commit(true), p.Chunks.Sync(t.Context())); err != nil {
				t.Fatal(err)
			}
			marker := newTestMarker(p)
			marker.waitReady = func(ctx context.Context) error {
				if c.says == "has not caught up" { // avoid waiting for the full timeout
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, 50*time.Millisecond)
					defer cancel()
				}
				return p.Folders.WaitReady(ctx)
			}
			collector := New(Options{
				Chunks: p.Chunks, Members: p.Members, Marker: marker, Log: discard,
				Thin: thin.New(thin.Options{Machine: p.Machine, Local: p.Local, Members: p.Members, Folders: p.Folders}),
			})
			_, _, err := collector.collect(t.Context(), control.GCRequest{})
			if c.says == "" && err != nil || c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) {
				t.Errorf("got %v, want %q", err, c.says)
			}
			_, err = p.Chunks.Get(t.Context(), garbage.Content, chunks.Chunk, nil)
			if gone := errors.Is(err, chunks.ErrMissing); gone != (c.says == "") {
				t.Errorf("garbage collected = %v (%v)", gone, err)
			}
		})
	}
}
