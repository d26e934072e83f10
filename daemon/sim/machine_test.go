package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pebblefs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/store"
	"github.com/lockstep-sync/lockstep/watcher"
)

// machine is one computer: its disks outlive the node that runs on it.
type machine struct {
	w       *world
	id      id.Node
	address raft.ServerAddress // that raft knows it by
	name    string

	disk  *memfs.FS       // with the user's folder
	packs *memfs.FS       // with the chunk store's packs
	home  *pebblefs.MemFS // with the metadata, the local index and raft's snapshots
	log   raftLog

	skew   atomic.Int64 // nanoseconds by which the disk's clock is off
	jumped bool         // that clock was set meanwhile
	wall   atomic.Int64 // nanoseconds by which the node's clock is off
	slow   atomic.Int64 // nanoseconds that the folder's disk takes for an operation, at most
	drags  atomic.Int64 // nanoseconds that the packs' disk takes to read, at most
	asked  asked
	hurt   bool // a disk has failed, or will: the node may end by itself

	mu     sync.Mutex
	boots  int       // how often the machine, not the node alone, was started
	mounts int       // how often its disk got another mount point, as in a container that begins anew
	p      *process  // nil while it is off
	death  *death    // that its node is to have, or has had; nil for none
	since  time.Time // when the node was started last
}

// running returns the node, nil if there is none.
func (m *machine) running() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.p
}

// process is a running node: what daemon/node wires, without its sockets.
type process struct {
	m       *machine
	disk    *memfs.FS       // the machine's when the node started
	home    *pebblefs.MemFS // too
	store   *store.Store
	machine *meta.Machine
	local   *local.DB
	chunks  *chunks.Store
	trans   *transport
	raft    *raftnode.Node
	propose *propose.Proposer
	engine  *folder.Engine
	signals *watcher.Signals
	wake    chan struct{}

	ctx    context.Context // ends with the node
	cancel context.CancelFunc
	ended  sync.WaitGroup
	failed error // of the first part that ended by itself; read after ended
	once   sync.Once

	mu      sync.Mutex     // guards closed, and that serving grows
	serving sync.WaitGroup // others that read from the chunk store
	closed  bool
}

func (w *world) newMachine() *machine {
	w.made++
	n := w.made
	m := &machine{w: w, id: id.Node{byte(n)}, address: raft.ServerAddress(id.Node{byte(n)}.String()), name: fmt.Sprint("n", n),
		packs: memfs.New(memfs.Options{}), home: pebblefs.NewCrashableMem(), log: newRaftLog(),
	}
	m.disk = memfs.New(memfs.Options{Now: func() int64 { return time.Now().UnixNano() + m.skew.Load() }})
	w.must(m.home.MkdirAll("home", 0o700))
	d, err := m.home.OpenDir("")
	w.must(err)
	w.must(errors.Join(d.Sync(), d.Close()))
	u := m.disk.Plain()
	w.must(u.Mkdir(id.ReservedName, 0o700))
	h, err := u.Create(id.ReservedName+"/folder", 0o600)
	w.must(err)
	_, err = h.Write([]byte(w.folder.String() + "\n"))
	w.must(errors.Join(err, h.Close(), u.SyncAll()))
	return m
}

// testLog is discarded unless LOCKSTEP_TEST_LOG is set.
func testLog(name string) *slog.Logger {
	if os.Getenv("LOCKSTEP_TEST_LOG") == "" {
		return nil
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("machine", name)
}

// memtable is the size of the local index's tables in memory, in bytes. Each start allocates and zeroes some:
// at pebble's usual size that was a tenth of a scenario's time.
const memtable = 64 << 10

// metaMemtable is the metadata store's: small, so that at most moments its disk has a part of what was applied.
const metaMemtable = 8 << 10

// start starts the node from what is on the machine's disks.
func (m *machine) start() {
	w := m.w
	m.packs.ClearFaults() // else it would not start, and be started again
	log := testLog(m.name)
	p := &process{m: m, disk: m.disk, home: m.home, trans: newTransport(m), wake: make(chan struct{}, 1), signals: &watcher.Signals{Root: "/" + m.name}}
	home := homeFS{m.home, p}
	fatal := func(err error) { p.fail(fmt.Errorf("a store cannot go on: %w", err)) }
	var err error
	p.store, err = store.Open("home/meta", store.Options{FS: home, MemtableBytes: metaMemtable, CacheBytes: 1 << 20, Log: log, Fatal: fatal})
	w.must(err)
	p.machine, err = meta.NewMachine(p.store, log)
	w.must(err)
	p.local, err = local.Open("home/local", local.Options{FS: home, Log: log, Fatal: fatal, MemtableBytes: memtable})
	w.must(err)
	p.chunks, err = chunks.Open(chunks.Options{FS: m.packs, KV: p.local.KV(), Files: p, Workers: 1, Log: log})
	w.must(err)
	committed, err := p.local.Committed()
	w.must(err)
	p.raft, err = raftnode.Open(raftnode.Options{
		Dir: "home/raft", Self: m.id, Machine: p.machine, Store: p.store, Transport: p.trans, Bootstrap: m == w.machines[0], Committed: committed,
		Online: func(n id.Node) bool { return w.online(m, n) }, Log: log, FS: home,
		Now:     func() time.Time { return time.Now().Add(time.Duration(m.wall.Load())) },
		Logs:    func() (raftnode.LogBackend, error) { return m.log, nil },
		Timings: raftnode.Timings{TrailingBytes: 1, MinTrailing: 2}, // who is behind gets a snapshot soon
	})
	w.must(err)
	p.propose = propose.New(propose.Options{Self: m.id, Local: p.local, Machine: p.machine, Sender: p, Log: log})
	lane, err := p.propose.Lane(w.folder)
	w.must(err)
	disk, boot := m.disk, fmt.Sprintf("%d/%d", m.boots, m.mounts) // off changes both under what still runs
	p.engine = folder.New(folder.Options{
		ID: w.folder, Root: "/" + m.name, Self: m.id, Machine: p.machine, Local: p.local, Chunks: p.chunks, Lane: lane,
		Peers: p, Wake: p.wake, Caught: p.caught, Log: log, Signals: p.signals, Decide: m.decide, Boot: func(string) string { return boot },
		FS: func(string) (vfs.FS, error) { return opened{disk}, nil },
	})
	disk.Observe(p.observe)
	disk.Hook(func(c memfs.Call) error { return errors.Join(m.takesTime(c), p.changes(c)) })
	m.packs.Hook(m.dragged)
	ctx, cancel := context.WithCancel(context.Background())
	p.ctx, p.cancel = ctx, cancel
	p.run(ctx, p.raft.Run)
	p.run(ctx, p.propose.Run)
	p.run(ctx, p.engine.Run)
	p.run(ctx, p.noteCommitted)
	p.run(ctx, p.collect(m.boots))
	m.mu.Lock()
	m.p, m.since = p, time.Now()
	m.mu.Unlock()
	w.woken()
}

// opened is a disk that is there whoever closes it.
type opened struct{ *memfs.FS }

func (opened) Close() error { return nil }

// takesTime is a slow disk, where files are read and written. What is done for a moment under a lock
// takes none: in virtual time, who waits for a lock stops the clock.
func (m *machine) takesTime(c memfs.Call) error {
	content := c.Op == memfs.OpRead || c.Op == memfs.OpWrite || c.Op == memfs.OpSync && c.Path.Within(id.ReservedName)
	if slow := m.slow.Load(); slow > 0 && content && c.Path.Dir() != id.ReservedName && !strings.HasPrefix(c.Path.Base(), "intents-") {
		time.Sleep(time.Duration(m.w.draw(int(slow))))
	}
	return nil
}

// dragged is a slow disk with packs, where they are read: whoever writes or syncs them holds a lock.
func (m *machine) dragged(c memfs.Call) error {
	if slow := m.drags.Load(); slow > 0 && c.Op == memfs.OpRead {
		time.Sleep(time.Duration(m.w.draw(int(slow))))
	}
	return nil
}

func (p *process) run(ctx context.Context, part func(context.Context) error) {
	p.ended.Go(func() {
		if err := part(ctx); err != nil && ctx.Err() == nil {
			p.fail(err)
		}
	})
}

// beganLate has the node begin again, as a daemon does, if that is what it has ended with.
func (m *machine) beganLate() bool {
	p := m.running()
	if p.ctx.Err() == nil {
		return false
	}
	p.ended.Wait()
	if !errors.Is(p.failed, propose.ErrLate) {
		return false
	}
	m.w.tell("%s begins again: %v", m.name, p.failed)
	for _, u := range m.w.users {
		if u.m == m {
			u.off()
		}
	}
	m.off(memfs.Kill, 1)
	m.start()
	return true
}

// fail ends the node, for a part of it has ended.
func (p *process) fail(err error) {
	p.once.Do(func() { p.failed = err })
	p.cancel()
}

// observe turns what happens on the disk into the system's events.
func (p *process) observe(c memfs.Call) {
	p.m.w.tell("  %s's disk: %v", p.m.name, c)
	switch c.Op {
	case memfs.OpRename:
		p.signals.Gone(c.Path)
		p.signals.Made(c.To)
	case memfs.OpUnlink, memfs.OpRmdir:
		p.signals.Gone(c.Path)
	case memfs.OpCreate, memfs.OpMkdir, memfs.OpSymlink:
		p.signals.Made(c.Path)
	case memfs.OpWrite, memfs.OpTruncate, memfs.OpChmod, memfs.OpSetMTime:
		p.signals.Wrote(c.Path)
	}
}

// caught waits until the log is applied as far as this node ever knew.
func (p *process) caught(ctx context.Context) error {
	want, err := p.local.Committed()
	if err != nil {
		return err
	}
	changed, stop := p.machine.Watch()
	defer stop()
	for p.machine.AppliedIndex() < want {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
	return nil
}

func (p *process) noteCommitted(ctx context.Context) error {
	changed, stop := p.machine.Watch()
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
		if err := p.local.SetCommitted(p.machine.AppliedIndex()); err != nil {
			return err
		}
	}
}

// off ends the node at once. What its disks keep depends on how: see memfs.CrashMode. Nothing that it
// does while it comes to its end is on them. It returns how, for the node may have ended in another way already.
func (m *machine) off(mode memfs.CrashMode, seed uint64) memfs.CrashMode {
	m.mu.Lock()
	p := m.p
	m.p = nil
	var home *pebblefs.MemFS
	if p != nil && m.death != nil && m.death.home != nil { // it has ended already
		home, mode, seed, m.death = m.death.home, m.death.mode, m.death.seed, nil
	}
	m.mu.Unlock()
	if p == nil {
		return mode
	}
	// From now on no other disk of this machine changes; what the home took in a moment later
	// was true of them.
	m.log.off.Store(true)
	disk, packs := m.disk, m.packs
	disk.Stop(errPower)
	packs.Stop(errPower)
	m.disk, m.packs = disk.Crash(mode, seed), packs.Crash(mode, seed+1)
	if mode != memfs.Kill {
		m.boots++
	}
	if home == nil {
		home = m.home.CrashClone(kept(mode, seed))
	}
	p.end(true)
	m.home = home
	m.log.off.Store(false)
	return mode
}

// end waits for everything that the node ran.
func (p *process) end(crashed bool) {
	close := func(what string, err error) {
		if err != nil && !crashed && !p.m.hurt {
			p.m.w.failf("%s: close %s: %v", p.m.name, what, err)
		}
	}
	p.cancel()
	p.ended.Wait() // with it raft: to close it twice at once stops the clock, for a mutex is waited for
	close("raft", p.raft.Close())
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.serving.Wait()
	close("chunks", p.chunks.Close())
	close("local", p.local.Close())
	close("store", p.store.Close())
}

// shutdown ends the node as its user does.
func (m *machine) shutdown() {
	defer m.doom(m.doom(nil))
	if m.died() {
		m.w.end(m, memfs.Kill, 0)
		return
	}
	m.mu.Lock()
	p := m.p
	m.mu.Unlock()
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Second)
	defer cancel()
	_ = p.raft.Shutdown(ctx) // without a quorum nothing can be handed over
	m.mu.Lock()
	m.p = nil
	m.mu.Unlock()
	p.end(false)
}
