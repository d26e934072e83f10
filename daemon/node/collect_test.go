package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// stored gives a past a home and a chunk store, and returns what puts a text into it.
func (p *past) stored() (put func(text string) chunks.File) {
	p.t.Helper()
	l := localStore(p.t)
	p.n.home, p.n.local = home.Dir(p.t.TempDir()), l
	var err error
	if p.n.chunks, err = chunks.Open(chunks.Options{Dir: p.n.home.PacksDir(), KV: l.KV()}); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = p.n.chunks.Close() })
	return func(text string) chunks.File {
		p.t.Helper()
		f, err := p.n.chunks.Ingest(context.Background(), bytes.NewReader([]byte(text)), int64(len(text)), chunks.Pack)
		if err != nil {
			p.t.Fatal(err)
		}
		return f
	}
}

func putChange(path string, f chunks.File) meta.Change {
	return meta.Change{Op: meta.OpPut, Path: id.Path(path), Mask: meta.FieldsAll, Entry: meta.Entry{
		Kind: meta.File, Mode: 0o644, Size: f.Size, Content: f.Content, Manifest: f.Manifest,
	}}
}

// TestNeeded: whatever names a content keeps it: old versions, hidden losers, folders that are
// gone, histories that were set aside, the queue, the records of a disk.
func TestNeeded(t *testing.T) {
	p := newPast(t)
	put := p.stored()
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

	p.commit("put f old")
	p.commit("put f head")
	p.do(meta.CommitCmd{Folder: p.folder, Origin: meta.OriginEdit, Changes: []meta.Change{putChange("large", large)}})
	p.apply(meta.Envelope{Node: p.n.self, Session: p.session, Sequence: 2}, meta.FolderCmd{Op: meta.FolderSet, ID: p.folder, Options: map[string]string{"conflicts": "history"}})
	p.commit("put g winner")
	other, session := id.Node{0xb}, id.Session{2}
	invite := id.Sum([]byte("invite"))
	p.apply(meta.Envelope{Node: p.n.self, Session: p.session, Sequence: 3}, meta.InviteCmd{Op: meta.InviteAdd, Hash: invite, Expires: p.now.Add(time.Hour)})
	p.apply(meta.Envelope{Node: p.n.self, Session: p.session, Sequence: 4}, meta.NodeCmd{Op: meta.NodeAdmit, Invite: invite, Record: meta.NodeRecord{ID: other, Name: "b", Address: "b:1", AdmittedBy: p.n.self}})
	p.apply(meta.Envelope{Node: other, Session: session}, meta.Session{})
	p.apply(meta.Envelope{Node: other, Session: session, Lane: p.folder, Sequence: 1},
		meta.CommitCmd{Folder: p.folder, Origin: meta.OriginEdit, Changes: []meta.Change{putChange("g", keep["hidden"])}})

	gone := id.Folder{0xf1}
	p.apply(meta.Envelope{Node: p.n.self, Session: p.session, Sequence: 5}, meta.FolderCmd{Op: meta.FolderCreate, ID: gone, Name: "gone"})
	p.apply(meta.Envelope{Node: p.n.self, Session: p.session, Lane: gone, Sequence: 1},
		meta.CommitCmd{Folder: gone, Origin: meta.OriginEdit, Changes: []meta.Change{putChange("x", keep["removed"])}})
	p.apply(meta.Envelope{Node: p.n.self, Session: p.session, Sequence: 6}, meta.FolderCmd{Op: meta.FolderRemove, ID: gone})

	st, err := store.Open(filepath.Join(string(p.n.home), home.BranchPrefix+"0a0a"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	aside := newPastIn(t, st)
	need("aside")
	aside.commit("put f aside")
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}

	b := p.n.local.NewBatch()
	for i, cmd := range []meta.Command{
		meta.CommitCmd{Folder: p.folder, Origin: meta.OriginEdit, Changes: []meta.Change{putChange("q", need("queued"))}},
		meta.ResolveCmd{Folder: p.folder, Conflict: 1, Keep: meta.KeepWith, Entry: putChange("", need("given")).Entry},
	} {
		body, err := meta.EncodeCommand(cmd)
		if err != nil {
			t.Fatal(err)
		}
		b.Enqueue(local.Item{Lane: p.folder, Sequence: id.Sequence(100 + i), Body: body.Marshal()})
	}
	b.SetFolder(local.Folder{ID: p.folder, Root: "/docs"})
	b.Put(p.folder, "r", local.Row{Entry: putChange("", need("recorded")).Entry}, nil)
	if err := b.Commit(true); err != nil {
		t.Fatal(err)
	}

	ctx := context.Background()
	if err := p.n.chunks.Sync(ctx); err != nil { // what waits for that is never collected
		t.Fatal(err)
	}
	c, err := p.n.chunks.Collect(ctx, chunks.Collection{Mark: func(ctx context.Context, live *chunks.Live) error {
		return p.n.markNeeded(ctx, live, &sparing{n: p.n})
	}})
	if err != nil {
		t.Fatal(err)
	}
	if c.Objects < 2 || c.Freed < 30_000 {
		t.Errorf("collected %+v", c)
	}
	whole := func(f chunks.File) error {
		for r, err := range p.n.chunks.Rows(ctx, f, nil) {
			if err != nil {
				return err
			}
			if _, err := p.n.chunks.Get(ctx, r.ID, chunks.Chunk, nil); err != nil {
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
			t.Errorf("garbage of %d bytes: %v", f.Size, err)
		}
	}
}

// TestCollectNeedsAllHistory: where this node may not know all that names chunks, none is collected: in the midst of a
// join or of a start, while a folder is compared anew, and with a part of its home set aside.
func TestCollectNeedsAllHistory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, says string // "": it collects
		change     func(n *Node, m *local.Folder) error
	}{
		{"all is known", "", func(*Node, *local.Folder) error { return nil }},
		{"a damaged part was set aside", "was set aside", func(n *Node, _ *local.Folder) error {
			return os.MkdirAll(filepath.Join(n.home.QuarantineDir(), "meta-1"), 0o700)
		}},
		{"the log is not applied", "has not caught up", func(n *Node, _ *local.Folder) error { return n.local.SetCommitted(1000) }},
		{"folders that the history lacked are not back", "has not caught up", func(n *Node, _ *local.Folder) error {
			n.folders = folders.NewManager(folders.Options{Machine: n.machine, Local: n.local})
			return nil
		}},
		{"the cluster's history has not come", "does not have the cluster's history", func(n *Node, _ *local.Folder) error {
			n.cfg.Cluster = id.Cluster{2}
			return nil
		}},
		{"a folder is not in the history", "has not been compared", func(_ *Node, m *local.Folder) error { m.ID = id.Folder{0xf9}; return nil }},
		{"a folder was recorded with another history", "has not been compared", func(_ *Node, m *local.Folder) error { m.Strange = true; return nil }},
		{"a folder's records are lost", "has not been compared", func(_ *Node, m *local.Folder) error { m.Anew = true; return nil }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := newPast(t)
			garbage := p.stored()("named by nothing that is known here")
			n := p.n
			n.log, n.cfg.Cluster = slog.New(slog.DiscardHandler), id.Cluster{1}
			n.folders = folders.NewManager(folders.Options{Machine: n.machine, Local: n.local})
			if err := n.folders.RecreateMissing(t.Context()); err != nil {
				t.Fatal(err)
			}
			m := local.Folder{ID: p.folder, Root: "/docs"}
			b := n.local.NewBatch()
			if err := c.change(n, &m); err != nil {
				t.Fatal(err)
			}
			b.SetFolder(m)
			if err := errors.Join(b.Commit(true), n.chunks.Sync(t.Context())); err != nil {
				t.Fatal(err)
			}
			_, _, err := n.collect(t.Context(), control.GCRequest{})
			if c.says == "" && err != nil || c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) {
				t.Errorf("got %v, want %q", err, c.says)
			}
			_, err = n.chunks.Get(t.Context(), garbage.Content, chunks.Chunk, nil)
			if gone := errors.Is(err, chunks.ErrMissing); gone != (c.says == "") {
				t.Errorf("what nothing names is gone: %v (%v)", gone, err)
			}
		})
	}
}

// TestCollectWithoutAManifest: what an old version is made of is lost, and nobody has it. That ends collections, with
// its name, until it is given up; then those go on that the node does by itself too, also after all was verified.
func TestCollectWithoutAManifest(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, end := startWithFolder(t)
	old := make([]byte, 700_000)
	rand.NewChaCha8([32]byte{1}).Read(old)
	commitEach(t, ctx, c, filepath.Join(root, "big"), old, []byte("now"))
	end()
	var n *Node
	end = startNode(t, ctx, h, func(x *Node) { n = x })
	v := n.machine.View()
	var manifest id.Digest
	err := v.Contents(func(_ id.Folder, x meta.Version) error {
		if !x.Entry.Manifest.IsZero() {
			manifest = x.Entry.Manifest
		}
		return nil
	})
	if err = errors.Join(err, v.Close()); err != nil || manifest.IsZero() {
		t.Fatal(manifest, err)
	}
	end()
	pack := onePack(t, h)
	data, err := os.ReadFile(pack)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(data, manifest[:]) // in the header of its record
	if at < 0 {
		t.Fatal("the manifest is not in the pack")
	}
	data[at+100] ^= 1
	if err := os.WriteFile(pack, data, 0o600); err != nil {
		t.Fatal(err)
	}

	defer startNode(t, ctx, h)()
	if _, err := c.GC(ctx, control.GCRequest{}); err == nil || !strings.Contains(err.Error(), "docs:big@1") || !strings.Contains(err.Error(), "--accept-loss") {
		t.Errorf("a collection without a manifest that is needed: %v", err)
	}
	inv, err := c.Invite(ctx, control.InviteRequest{Role: "learner"})
	if err == nil {
		err = tokenJoin(ctx, filepath.Dir(h), "offline", inv)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.GC(ctx, control.GCRequest{AcceptLoss: true}); err == nil || !strings.Contains(err.Error(), "offline may have") {
		t.Errorf("given up though a member may have it: %v", err)
	}
	if _, err := c.NodeRemove(ctx, control.NodeRemoveRequest{Name: "offline", Force: true}); err != nil {
		t.Fatal(err)
	}
	for _, dry := range []bool{true, false} {
		res, err := c.GC(ctx, control.GCRequest{AcceptLoss: true, DryRun: dry})
		if err != nil || !slices.Equal(res.GivenUp, []string{"docs:big@1"}) || res.Freed < int64(len(old)) {
			t.Errorf("given up, dry run %v: %+v, %v", dry, res, err)
		}
	}
	if _, err := c.Verify(ctx, control.VerifyRequest{Repair: true}, func(control.VerifyItem) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if res, err := c.GC(ctx, control.GCRequest{}); err != nil || len(res.GivenUp) > 0 {
		t.Errorf("the next collection: %+v, %v", res, err)
	}
}

// TestEndedFolder: what a folder needs that was ended on all nodes is told, stays, and is freed on demand.
func TestEndedFolder(t *testing.T) {
	t.Parallel()
	_, root, ctx, c, end := startWithFolder(t)
	defer end()
	old := make([]byte, 700_000)
	rand.NewChaCha8([32]byte{1}).Read(old)
	commitEach(t, ctx, c, filepath.Join(root, "big"), old, []byte("now"))
	if _, err := c.FolderRemove(ctx, control.FolderRemoveRequest{Name: "docs", Everywhere: true}); err != nil {
		t.Fatal(err)
	}
	space := func(want int) {
		t.Helper()
		s, err := c.Space(ctx, control.SpaceRequest{})
		if err != nil || len(s.Folders) != want || want > 0 && (!s.Folders[0].Ended || s.Folders[0].Stored < int64(len(old))) {
			t.Errorf("%+v, %v", s, err)
		}
	}
	space(1)
	if res, err := c.GC(ctx, control.GCRequest{}); err != nil || res.Needed < int64(len(old)) {
		t.Errorf("without being asked to: %+v, %v", res, err)
	}
	space(1)
	for _, dry := range []bool{true, false} {
		if res, err := c.GC(ctx, control.GCRequest{Ended: true, DryRun: dry}); err != nil || res.Freed < int64(len(old)) {
			t.Errorf("dry run %v: %+v, %v", dry, res, err)
		}
	}
	space(0)
	if res, err := c.GC(ctx, control.GCRequest{}); err != nil || res.Freed > 0 {
		t.Errorf("the next one: %+v, %v", res, err)
	}
}

// TestDryRunCountsWhatIsDropped: a look at a collection counts what only the revisions need that it would drop first.
func TestDryRunCountsWhatIsDropped(t *testing.T) {
	t.Parallel()
	_, root, ctx, c, end := startWithFolder(t)
	defer end()
	texts := make([][]byte, 4)
	for i := range texts {
		texts[i] = make([]byte, 50_000)
		rand.NewChaCha8([32]byte{byte(i)}).Read(texts[i])
	}
	commitEach(t, ctx, c, filepath.Join(root, "file"), texts...)
	if _, err := c.FolderSet(ctx, control.FolderSetRequest{Name: "docs", Set: map[string]string{"retention": "last=2"}}); err != nil {
		t.Fatal(err)
	}
	look, err := c.GC(ctx, control.GCRequest{DryRun: true})
	if err != nil || len(look.Retention) != 1 || look.Freed < 2*50_000 {
		t.Errorf("a look: %+v, %v", look, err)
	}
	done, err := c.GC(ctx, control.GCRequest{})
	if err != nil || done.Objects != look.Objects || done.Needed != look.Needed || done.Freed-look.Freed > 100 || done.Freed < look.Freed { // a pack's header goes too
		t.Errorf("it did %+v, %v; the look said %+v", done, err, look)
	}
}
