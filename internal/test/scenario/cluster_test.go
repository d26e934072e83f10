//go:build unix

package scenario

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/adopt"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

var folderID = id.Folder{0xf0}

// cluster connects nodes through one shared log, so that a script controls the order of commits.
type cluster struct {
	t        *testing.T
	dir      string
	leader   *meta.StateMachine
	stores   []*kv.DB
	sequence id.Sequence // of the last administrative command
	marks    map[string]meta.Commit
	texts    map[id.Digest]string // every file content seen so far
	// untracked lists the subtrees in which a disk may have more than the head.
	untracked []string
	writers   errgroup.Group

	// mu guards these fields, and the link and serving fields of each node. Only the script changes
	// nodes and link, so it reads them without the lock.
	mu    sync.Mutex
	log   []meta.IndexedEntry
	nodes []*node
}

// link is the state of a node's network connection.
type link string

const (
	online     link = "online"
	unheard    link = "unheard" // receives commits, but its proposals are lost
	offline    link = "offline"
	lagging    link = "lagging"    // it proposes, but does not receive the log
	leaderless link = "leaderless" // it only reaches the content of other nodes
)

type node struct {
	cluster *cluster
	name    string
	key     ed25519.PrivateKey
	link    link
	guest   *guest // nil for a member
	options folder.Options
	only    string
	storeFS pebblevfs.FS
	wake    chan struct{}
	dirty   bool                // the current line must end with a flush
	file    *os.File            // held by the "open" command
	pinned  map[string]vfs.Stat // set by the "pin" command

	// noLeader follows link. The engine reads it.
	noLeader atomic.Bool

	// refuse, if set, selects commits that the cluster refuses. It is called with cluster.mu held.
	refuse func(command.CommitCmd) bool

	engine  *folder.Engine // nil while the node is stopped
	drive   nodeDrive
	cancel  func() error
	serving *chunks.Store
	readers sync.WaitGroup // of serving
}

func (c *cluster) open() {
	c.dir = value(os.MkdirTemp("", "scenario"))
	c.marks, c.texts = map[string]meta.Commit{}, map[id.Digest]string{}
	c.leader = c.newMachine()
	c.found(nil)
	c.node("a").start()
	c.node("b").start()
}

// found creates the cluster and its folder.
func (c *cluster) found(options map[string]string) {
	admin := command.NodeRecord{ID: id.Node{1}, Name: "admin", Address: "admin:1"}
	c.administer(command.ClusterCmd{ID: id.Cluster{1}, First: admin})
	c.administer(command.Session{})
	c.administer(command.FolderCmd{Op: command.FolderCreate, ID: folderID, Name: "docs", Options: options})
}

func (c *cluster) admit(self id.Node, name string) {
	invite := id.Digest{name[0]}
	c.administer(command.InviteCmd{Op: command.InviteAdd, Hash: invite, Expires: time.Now().Add(time.Hour)})
	c.administer(command.NodeCmd{
		Op: command.NodeAdmit, Invite: invite, Record: command.NodeRecord{ID: self, Name: name},
	})
}

func (c *cluster) close() {
	err := c.writers.Wait()
	for _, n := range c.nodes {
		err = errors.Join(err, try(n.stop))
	}
	must(err)
	for _, db := range c.stores {
		must(db.Close())
	}
	must(filepath.WalkDir(c.dir, func(p string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			err = os.Chmod(p, 0o700)
		}
		return err
	}))
	must(os.RemoveAll(c.dir))
}

type fixedStore struct{ db *kv.DB }

func (s fixedStore) Acquire() (*kv.DB, func()) { return s.db, func() {} }

func (c *cluster) newMachine() *meta.StateMachine {
	db := value(kv.Open("meta", kv.Options{InMemory: true, NoWAL: true}))
	c.stores = append(c.stores, db)
	return value(meta.NewStateMachine(fixedStore{db}, nil))
}

func (c *cluster) administer(cmd command.Command) {
	c.mu.Lock()
	defer c.mu.Unlock()
	accepted(c.commitAsAdmin(cmd))
}

// commitAsAdmin is like commit for a command in the cluster lane.
func (c *cluster) commitAsAdmin(cmd command.Command) meta.Outcome {
	switch cmd.(type) {
	case command.ClusterCmd, command.Session:
	default:
		c.sequence++
	}
	env := meta.Envelope{Node: id.Node{1}, Session: id.Session{1}, Sequence: c.sequence}
	return c.commit(env, value(command.Encode(cmd)))
}

func accepted(out meta.Outcome) { require(out.Kind != meta.Refused, "refused: %s", out.Reason) }

// commit appends a command to the log. The caller holds mu.
func (c *cluster) commit(env meta.Envelope, body command.Body) meta.Outcome {
	for _, data := range value(meta.LogEntries(env, body, time.Now())) {
		c.log = append(c.log, meta.IndexedEntry{Index: uint64(len(c.log) + 1), Data: data})
		must(c.leader.Apply(uint64(len(c.log)), data))
	}
	c.replicate()
	out, _ := c.leader.Result(uint64(len(c.log)))
	return out
}

// replicate applies the log on the nodes that receive it. The caller holds mu.
func (c *cluster) replicate() {
	for _, n := range c.nodes {
		receives := n.link == online || n.link == unheard
		if !receives {
			continue
		}
		if n.guest != nil {
			n.guest.follow()
		} else if rest := c.log[n.options.Machine.AppliedIndex():]; len(rest) > 0 {
			must(n.options.Machine.ApplyBatch(rest))
		}
	}
}

// reconfigure changes the network, and tells the nodes about it.
func (c *cluster) reconfigure(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	c.replicate()
	for _, n := range c.nodes {
		select {
		case n.wake <- struct{}{}:
		default:
		}
	}
}

// node returns the named node. A new one is online and stopped.
func (c *cluster) node(name string) *node {
	if i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name }); i >= 0 {
		return c.nodes[i]
	}
	require(len(name) == 1, "node name %q must be one letter", name)
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte(name), ed25519.SeedSize))
	self := id.Node(key.Public().(ed25519.PublicKey))
	n := &node{cluster: c, name: name, key: key, link: online, storeFS: pebblevfs.NewMem(), wake: make(chan struct{}, 1)}
	n.options = folder.Options{
		ID: folderID, Root: filepath.Join(c.dir, name, "root"), Self: self, Machine: c.newMachine(),
		Peers: n, Wake: n.wake, Mode: folder.ModeBoth, Caught: func(context.Context) error { return nil },
		HasLeader: func() bool { return !n.noLeader.Load() },
	}
	if name == guestName {
		n.becomeGuest()
	} else {
		c.admit(self, name)
	}
	must(os.MkdirAll(n.path(id.ReservedName), 0o700))
	must(os.WriteFile(folder.MarkerPath(n.options.Root), []byte(folderID.String()+"\n"), 0o600))
	c.reconfigure(func() { c.nodes = append(c.nodes, n) })
	return n
}

func (c *cluster) running() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.engine == nil })
}

func (c *cluster) head() meta.Commit {
	v := c.leader.View()
	defer v.Close()
	return value(v.In(folderID).Head())
}

// sync starts and reconnects the nodes in order, waits until they are idle, and checks that each disk
// matches the head.
func (c *cluster) sync(ctx context.Context) {
	must(c.writers.Wait())
	for _, n := range c.nodes {
		n.setLink(online)
		if n.engine == nil {
			n.start()
		}
		n.flush(ctx)
	}
	for {
		before := c.head().Revision
		for _, n := range c.nodes {
			_, err := n.engine.Wait(ctx)
			require(err == nil, "wait for %s: %v", n.name, err)
		}
		for _, n := range c.nodes {
			n.flush(ctx) // New ignore rules can uncover local files.
		}
		err := try(c.checkConverged)
		if c.head().Revision == before {
			must(err)
			return
		}
		require(ctx.Err() == nil, "the nodes keep committing")
	}
}

func (n *node) setLink(l link) {
	n.cluster.reconfigure(func() {
		n.link = l
		n.noLeader.Store(l == offline || l == leaderless)
	})
	if n.engine != nil {
		n.engine.LeaderChanged()
	}
}

// flush waits until local changes are committed, or queued if the node is not online.
func (n *node) flush(ctx context.Context) {
	n.dirty = false
	switch {
	case n.engine == nil || n.options.Paused:
	case n.link == online:
		must(n.engine.Flush(ctx))
		// Flush returns once n has applied the commit, which can be before the other nodes have.
		n.cluster.mu.Lock()
		defer n.cluster.mu.Unlock()
		n.cluster.replicate()
	default:
		must(n.engine.Capture(ctx))
	}
}

// start runs the folder. The prepare functions can use the stores before it does.
func (n *node) start(prepare ...func(*local.Folder)) {
	require(n.engine == nil, "%s is already running", n.name)
	o := &n.options
	o.Only = value(ignore.ParseOnly(n.only))
	o.Local = value(local.Open("local", local.Options{FS: n.storeFS}))
	o.Chunks = value(chunks.Open(chunks.Options{Dir: n.path("../packs"), KV: o.Local.KV(), Files: n, Workers: 1}))
	mapping, _, err := o.Local.Folder(folderID)
	must(err)
	mapping.ID, mapping.Root = folderID, o.Root
	for _, fn := range prepare {
		fn(&mapping)
	}
	batch := o.Local.NewBatch()
	batch.SetFolder(mapping)
	must(batch.Commit(true))

	proposer := propose.New(propose.Options{Self: o.Self, Local: o.Local, Machine: o.Machine, Sender: n})
	o.Lane = value(proposer.Lane(folderID))
	n.startDrive(proposer)
	n.engine, n.dirty = folder.New(*o), true
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 2)
	go func() { done <- proposer.Run(ctx) }()
	go func() { done <- n.engine.Run(ctx) }()
	n.cancel = func() (err error) {
		cancel()
		for range cap(done) {
			select {
			case e := <-done:
				err = errors.Join(err, e)
			case <-time.After(*lineTimeout):
				require(false, "%s does not stop", n.name)
			}
		}
		return err
	}
	n.cluster.reconfigure(func() { n.serving = o.Chunks })
}

func (n *node) stop() {
	if n.engine == nil {
		return
	}
	n.cluster.reconfigure(func() { n.serving = nil })
	n.readers.Wait()
	n.drive.trees.Close()
	err := errors.Join(n.cancel(), n.options.Chunks.Close(), n.options.Local.Close())
	n.engine = nil
	must(err)
}

// resumeIfRootReturned restarts a folder whose root or marker was missing for a moment, as the
// daemon does. A restore that overwrites the marker in place leaves it empty for such a moment.
func (n *node) resumeIfRootReturned() {
	if n.engine.RootReturned() {
		_ = try(n.stop) // It returns why the folder halted.
		n.start()
	}
}

// adopt compares existing files with the folder's history, as "folder add" does.
func (n *node) adopt(ctx context.Context, prefer string) {
	o := n.options
	ws := &workspace.Workspace{ID: o.ID, Root: o.Root, Self: o.Self, Machine: o.Machine, Local: o.Local, Chunks: o.Chunks}
	s := value(adopt.Open(adopt.Options{Workspace: ws, Only: o.Only}))
	value(s.Compare(ctx))
	switch prefer {
	case "mine":
		must(s.PreferMine())
	case "cluster":
		_, _, err := s.Archive(ctx)
		must(err)
		must(s.PreferCluster())
	default:
		require(prefer == "", "unknown preference %q", prefer)
	}
	must(errors.Join(o.Chunks.Sync(ctx), s.Close()))
}

// Propose implements propose.Sender.
func (n *node) Propose(_ context.Context, env meta.Envelope, body command.Body) (out meta.Outcome, err error) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	if n.noLeader.Load() || n.link == unheard {
		return out, errors.New("there is no leader")
	}
	err = try(func() {
		if n.guest != nil {
			out = n.guest.propose(env, body)
			return
		}
		if commit, ok := value(body.Command()).(command.CommitCmd); ok && n.refuse != nil && n.refuse(commit) {
			body = value(command.Encode(command.CommitCmd{}))
		}
		out = n.cluster.commit(env, body)
	})
	return out, err
}

// Pull implements fetch.Puller.
func (n *node) Pull(ctx context.Context, _ id.Folder, _ []id.Node, want []fetch.Want, got func(int, []byte) error) (missing []int, err error) {
	for i, w := range want {
		if data, ok := n.fetch(ctx, w); !ok {
			missing = append(missing, i)
		} else if err := got(i, data); err != nil {
			return nil, err
		}
	}
	return missing, nil
}

func (n *node) fetch(ctx context.Context, w fetch.Want) ([]byte, bool) {
	var stores []*chunks.Store
	n.cluster.mu.Lock()
	for _, peer := range n.cluster.nodes {
		if peer != n && peer.serving != nil && peer.link != offline && n.link != offline {
			stores = append(stores, peer.serving)
			peer.readers.Add(1)
			defer peer.readers.Done()
		}
	}
	n.cluster.mu.Unlock()
	for _, s := range stores {
		if data, err := s.Get(ctx, w.ID, w.Kind, nil); err == nil {
			return data, true
		}
	}
	return nil, false
}

// OpenLocation implements chunks.FileOpener.
func (n *node) OpenLocation(file uint64) (chunks.LocationFile, error) {
	_, p, ok, err := n.options.Local.FilePath(file)
	if err != nil || !ok || n.engine == nil {
		return nil, errors.Join(err, fs.ErrNotExist)
	}
	return n.engine.OpenLocation(p)
}
