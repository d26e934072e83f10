package pull_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pebblefs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

var folderID, nodeID = id.Folder{1}, id.Node{1}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster is the committed history, and a peer that has its content.
type cluster struct {
	limits *vfs.Capabilities // replaces the probed capabilities of every disk
	keeper bool              // every node packs files as they arrive

	t         *testing.T
	db        *kv.DB
	machine   *meta.StateMachine
	index     uint64
	sequences map[id.Folder]id.Sequence
	head      map[entry.ID]entry.Entry
	content   map[id.Digest]string
	pulled    atomic.Int64
}

func (c *cluster) Acquire() (*kv.DB, func()) { return c.db, func() {} }

func (c *cluster) Pull(_ context.Context, _ id.Folder, _ []id.Node, want []fetch.Want, got func(int, []byte) error) (missing []int, err error) {
	for i, w := range want {
		if c.pulled.Add(1); c.content[w.ID] == "missing" {
			missing = append(missing, i)
		} else {
			err = errors.Join(err, got(i, []byte(c.content[w.ID])))
		}
	}
	return missing, err
}

func (c *cluster) apply(lane id.Folder, cmd command.Command) {
	envelope := meta.Envelope{Node: nodeID, Session: id.Session{1}, Lane: lane}
	if c.index >= 2 { // The cluster and the session have been created.
		c.sequences[lane]++
		envelope.Sequence = c.sequences[lane]
	}
	body, err := command.Encode(cmd)
	check(c.t, err)
	entries, err := meta.LogEntries(envelope, body, time.Now())
	check(c.t, err)
	c.index++
	check(c.t, c.machine.Apply(c.index, entries[0]))
	if outcome, _ := c.machine.Result(c.index); outcome.Reason != "" {
		c.t.Fatalf("%+v", outcome)
	}
}

// set commits a tree of words like "dir/", "file=content" and "link>target". A word may end in ":MODE"
// and then in "@IDENTITY". The default identity is the path.
func (c *cluster) set(tree string) {
	next, ids := map[entry.ID]entry.Entry{}, map[id.Path]entry.ID{}
	for word := range strings.FieldsSeq(tree) {
		word, identity, _ := strings.Cut(word, "@")
		word, octal, _ := strings.Cut(word, ":")
		mode, _ := strconv.ParseUint(cmp.Or(octal, "755"), 8, 32)
		i := max(strings.IndexAny(word, "=>"), strings.LastIndex(word, "/"))
		path, text := id.Path(word[:i]), word[i+1:]
		e := entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: uint32(mode)}}
		switch word[i] {
		case '=':
			e.Kind, e.Size, e.Hash, e.ModTime = entry.File, int64(len(text)), id.Sum([]byte(text)), filetime.Unix(0, int64(mode))
			c.content[e.Hash] = text
		case '>':
			e = entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: text}}
		}
		sum := id.Sum([]byte(cmp.Or(identity, string(path)) + word[i:i+1]))
		ids[path] = entry.ID(sum[:])
		next[ids[path]] = e.At(entry.Location{Parent: ids[path.Dir()], Name: path.Base()})
	}
	for e := range c.head {
		if !next[e].Exists() {
			next[e] = entry.Entry{}
		}
	}
	cmd, newID := command.CommitCmd{Folder: folderID, Origin: command.OriginEdit}, workspace.NewIDs()
	for e, value := range next {
		if value != c.head[e] {
			cmd.Changes = append(cmd.Changes, entry.Change{ID: e, Version: newID(), Old: c.head[e], New: value})
		}
	}
	if c.head = next; len(cmd.Changes) > 0 {
		c.apply(folderID, cmd)
	}
}

// node runs a Puller on real stores and in-memory disks.
type node struct {
	*cluster
	disk, user, packs *memfs.FS
	home              *pebblefs.MemFS
	ws                *workspace.Workspace
	puller            *pull.Puller
	policy            reconcile.Policy
	proposed          chan entry.Change
}

// newNode returns a node that has pulled the given tree.
func newNode(t *testing.T, o memfs.Options, tree string) *node {
	return newLimitedNode(t, o, nil, tree)
}

func newLimitedNode(t *testing.T, o memfs.Options, limits *vfs.Capabilities, tree string) *node {
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true, MemtableBytes: 1 << 18})
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	c := &cluster{t: t, limits: limits, db: db, sequences: map[id.Folder]id.Sequence{}, content: map[id.Digest]string{}}
	c.machine, err = meta.NewStateMachine(c, nil)
	check(t, err)
	c.apply(id.Folder{}, command.ClusterCmd{
		ID: id.Cluster{1}, First: command.NodeRecord{ID: nodeID, Name: "a", Address: "a:1"},
	})
	c.apply(id.Folder{}, command.Session{})
	c.apply(id.Folder{}, command.FolderCmd{Op: command.FolderCreate, ID: folderID, Name: "docs"})
	o.EnforceModes, o.ReuseInodes = true, true
	n := &node{cluster: c, disk: memfs.New(o), packs: memfs.New(memfs.Options{}), home: pebblefs.NewCrashableMem()}
	n.user = n.disk.Root()
	check(t, n.user.Mkdir(id.ReservedName, 0o700))
	n.write(id.ReservedName+"/folder", folderID.String())
	check(t, n.user.SyncAll())
	t.Cleanup(n.start())
	n.set(tree)
	n.converge()
	return n
}

// crash returns a stopped copy of n. Its index has lost everything that was not synced.
func (n *node) crash(mode memfs.CrashMode) *node {
	disk := n.disk.Crash(mode, 1)
	return &node{cluster: n.cluster, disk: disk, user: disk.Root(), packs: n.packs.Crash(mode, 1), home: n.home.CrashClone(pebblefs.CrashCloneCfg{})}
}

func (n *node) start() (stop func()) {
	db, err := local.Open("local", local.Options{FS: n.home, MemtableBytes: 1 << 18})
	check(n.t, err)
	store, err := chunks.Open(chunks.Options{FS: n.packs, KV: db.KV(), Files: n, Workers: 1})
	check(n.t, err)
	room := func() error { return nil }
	n.ws = &workspace.Workspace{
		ID: folderID, Machine: n.machine, Local: db, Chunks: store, Log: slog.New(slog.DiscardHandler), Room: room,
		OpenRoot: func(string) (vfs.FS, error) { return n.disk, nil },
		IsKeeper: func() bool { return n.keeper },
	}
	if n.ws.Probe(); n.limits != nil {
		n.ws.SetCapabilities(*n.limits)
	}
	n.proposed = make(chan entry.Change, 10)
	n.puller = pull.New(pull.Options{
		Workspace: n.ws, Peers: n.cluster, ReceiveOnly: n.policy.ReceiveOnly,
		Propose: func(_ context.Context, b *local.Batch, c entry.Change) error { n.proposed <- c; return b.Commit(true) },
		HasOnlyIgnored: func(f vfs.FS, p id.Path) bool {
			names, _ := f.ReadDir(p)
			return slices.Equal(names, []string{"ignored"})
		},
	})
	check(n.t, n.puller.Recover(n.t.Context()))
	return func() { check(n.t, errors.Join(store.Close(), db.Close())) }
}

func (n *node) OpenLocation(file uint64) (chunks.LocationFile, error) {
	_, p, ok, err := n.ws.Local.FilePath(file)
	if !ok {
		return nil, cmp.Or(err, fs.ErrNotExist)
	}
	return n.user.Open(p)
}

func (n *node) write(p id.Path, text string) {
	h, err := n.user.Reopen(p)
	if err != nil {
		h, err = n.user.Create(p, 0o644)
	}
	check(n.t, err)
	_, err = h.WriteAt([]byte(text), 0)
	check(n.t, errors.Join(err, h.Close()))
}

func (n *node) read(p id.Path) string {
	h, err := n.user.Open(p)
	check(n.t, err)
	b, err := io.ReadAll(h)
	check(n.t, errors.Join(err, h.Close()))
	return string(b)
}

func (n *node) list(dir id.Path) (paths []id.Path) {
	names, _ := n.user.ReadDir(dir)
	for _, name := range names {
		if name != id.ReservedName {
			paths = append(append(paths, dir.Join(name)), n.list(dir.Join(name))...)
		}
	}
	return paths
}

// Stat, Content, Born and Ignored implement reconcile.Local.
func (n *node) Stat(p id.Path) vfs.Stat {
	st, _ := vfs.Adapt(n.user, n.ws.Capabilities()).Lstat(p)
	return st
}

func (n *node) Born(id.Path) int64     { return 0 }
func (n *node) Ignored(p id.Path) bool { return p.Base() == "ignored" }

func (n *node) IgnoredBy(p id.Path) (id.Path, bool) { return "", n.Ignored(p) }

func (n *node) Content(p id.Path) (entry.Content, reconcile.Storage, bool) {
	if row, _, _ := n.ws.Local.Get(folderID, p); row.Stat.Same(n.Stat(p)) {
		return entry.Content{}, row.Storage, false
	}
	if target, err := n.user.Readlink(p); err == nil {
		return entry.Content{Target: target}, reconcile.Storage{}, true
	}
	return entry.Content{Size: n.Stat(p).Size, Hash: id.Sum([]byte(n.read(p)))}, reconcile.Storage{}, true
}

func (n *node) state(view *meta.View) reconcile.State {
	return reconcile.State{
		Synced: n.ws.Local.Tree(folderID), Remote: view.In(folderID).Entries(), NewID: workspace.NewIDs(), Limit: 1000, Policy: n.policy,
		Queued: func(entry.ID) reconcile.Queued { return reconcile.QueuedNothing }, Capabilities: n.ws.Capabilities(),
		Started: math.MaxInt64, // Each scan stands for the first after a restart.
	}
}

// scan records the disk, and returns the paths that it found to differ from their rows.
func (n *node) scan() (changed []id.Path) {
	view, paths := n.machine.View(), n.list("")
	defer view.Close()
	check(n.t, n.ws.Local.Below(folderID, "", func(p id.Path, _ local.Row) error { paths = append(paths, p); return nil }))
	b := n.ws.Local.NewBatch()
	for _, u := range reconcile.PlanLocal(n.state(view), n, paths, func(id.Path) bool { return false }).Updates {
		if b.Update(folderID, u); u.Old.Entry != u.New.Entry {
			changed = append(changed, u.Path)
		}
	}
	check(n.t, b.Commit(false))
	return changed
}

// pull runs jobs until only failed entries and their dependents remain. It returns the failures.
func (n *node) pull() map[id.Path]materialize.Result {
	view := n.machine.View()
	defer view.Close()
	s, failed, deferred := n.state(view), map[id.Path]materialize.Result{}, map[entry.ID]bool{}
	ids := slices.SortedFunc(maps.Keys(n.head), func(a, b entry.ID) int { return bytes.Compare(a[:], b[:]) })
	for range 20 {
		plan := reconcile.PlanRemote(s, ids, func(e entry.ID) bool { return deferred[e] })
		if len(plan.Moves)+len(plan.Ops) == 0 {
			return failed
		}
		for _, ops := range [][]reconcile.Op{plan.Moves, plan.Ops} {
			results, err := n.puller.Stage(n.t.Context(), ops, n.index).Commit(n.t.Context(), reconcile.Check(s.Synced, s.Queued, ops))
			check(n.t, err)
			for i, r := range results {
				if r.State != materialize.Done && r.State != materialize.Stale {
					failed[ops[i].Path], deferred[ops[i].ID()] = r, true
				}
			}
			n.checkRows()
		}
	}
	n.t.Fatal("stale results repeat forever")
	return nil
}

func (n *node) checkRows() {
	tree := n.ws.Local.Tree(folderID)
	for row := range tree.All(entry.Location{}) {
		if tree.Get(row.ID) != row || row.Parent != entry.Root && tree.Get(row.Parent).Kind != entry.Dir {
			n.t.Fatalf("row %q is not in the tree", row.Name)
		}
	}
	if staged := n.puller.StagedBytes(); staged != 0 {
		n.t.Fatalf("%d bytes are staged without a job", staged)
	}
}

// converge checks that pulling succeeds, looks like no local change, and loses no content.
func (n *node) converge() {
	n.t.Helper()
	if before, failed, after := n.scan(), n.pull(), n.scan(); len(before)+len(failed)+len(after) > 0 {
		n.t.Fatalf("changed before pulling: %q; failed: %v; changed afterwards: %q", before, failed, after)
	}
	for e, want := range n.head {
		if got := n.ws.Local.Tree(folderID).Get(e).Entry; got != want {
			n.t.Fatalf("row is %+v, want %+v", got, want)
		}
	}
	for _, text := range n.content {
		n.checkStored(text)
	}
}

func (n *node) checkStored(text string) {
	n.t.Helper()
	if _, err := n.ws.Chunks.Get(n.t.Context(), id.Sum([]byte(text)), chunks.Chunk, nil); err != nil {
		n.t.Fatalf("content %q: %v", text, err)
	}
}

func (n *node) List(id.Path) (map[string]vfs.Stat, bool) { return nil, false }
