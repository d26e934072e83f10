package sim

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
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
	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/store"
	"github.com/lockstep-sync/lockstep/watcher"
)

// machine is a simulated computer. Its disks survive restarts of its node.
type machine struct {
	w       *world
	id      id.Node
	key     ed25519.PrivateKey
	address raft.ServerAddress
	name    string

	disk  *memfs.FS       // the synced folder
	packs *memfs.FS       // the chunk store
	home  *pebblefs.MemFS // metadata, local index and Raft snapshots
	log   raftLog

	diskSkew    atomic.Int64 // offset of the filesystem clock, in ns
	clockJumped bool         // whether diskSkew was ever set
	nodeSkew    atomic.Int64 // offset of the node's clock, in ns
	diskLatency atomic.Int64 // maximum latency of folder I/O, in ns
	packLatency atomic.Int64 // maximum latency of pack reads, in ns
	faulty      bool         // a disk fault was injected, so the node may stop
	interrupted bool         // the node is down after a power loss, or after a crash in the middle of a change
	lostPower   bool         // the node is down after a power loss

	mu      sync.Mutex
	boots   int        // number of reboots
	mounts  int        // number of remounts, as when a container restarts
	p       *process   // nil while the node is stopped
	plan    *crashPlan // pending or triggered crash, or nil
	started time.Time  // when the node last started
}

// running returns the node's process, or nil if it is stopped.
func (m *machine) running() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.p
}

// process is a running node, wired like daemon/node but without sockets.
type process struct {
	m       *machine
	disk    *memfs.FS       // m.disk at startup
	home    *pebblefs.MemFS // m.home at startup
	store   *store.Store
	machine *meta.StateMachine
	local   *local.DB
	chunks  *chunks.Store
	trans   *transport
	raft    *raftnode.Node
	propose *propose.Proposer
	engine  *folder.Engine
	signals *watcher.Injector
	wake    chan struct{}

	neighbors *neighbors
	exchange  *exchange.Service

	ctx    context.Context // canceled when the node stops
	cancel context.CancelFunc
	tasks  sync.WaitGroup
	failed error // first component error; read only after tasks.Wait
	once   sync.Once

	mu      sync.Mutex     // guards closed and serving.Add
	serving sync.WaitGroup // reads on behalf of peers
	closed  bool
}

// keys caches the results of keyFor.
var keys sync.Map

// keyFor returns a fixed key whose node ID starts with the byte n, so that an ID shows the machine's number.
func keyFor(n byte) ed25519.PrivateKey {
	if key, ok := keys.Load(n); ok {
		return key.(ed25519.PrivateKey)
	}
	seed := make([]byte, ed25519.SeedSize)
	for i := uint64(0); ; i++ {
		binary.BigEndian.PutUint64(seed, i)
		key := ed25519.NewKeyFromSeed(seed)
		if key.Public().(ed25519.PublicKey)[0] == n {
			keys.Store(n, key)
			return key
		}
	}
}

func (w *world) newMachine() *machine {
	w.created++
	n := w.created
	key := keyFor(byte(n))
	node := id.Node(key.Public().(ed25519.PublicKey))
	m := &machine{w: w, id: node, key: key, address: raft.ServerAddress(node.String()), name: fmt.Sprint("n", n),
		packs: memfs.New(memfs.Options{}), home: pebblefs.NewCrashableMem(), log: newRaftLog(),
	}
	m.disk = memfs.New(memfs.Options{Now: func() int64 { return time.Now().UnixNano() + m.diskSkew.Load() }})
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

// testLog returns a debug logger if LOCKSTEP_TEST_LOG is set, and otherwise nil.
func testLog(name string) *slog.Logger {
	if os.Getenv("LOCKSTEP_TEST_LOG") == "" {
		return nil
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("machine", name)
}

// memtable is the memtable size of the local index in bytes. With Pebble's default, zeroing
// memtables takes a tenth of the run time.
const memtable = 64 << 10

// metaMemtable is the memtable size of the metadata store. It is small so that a crash usually
// finds the applied state partly flushed.
const metaMemtable = 8 << 10

// start starts a node from the state on the machine's disks.
func (m *machine) start() {
	w := m.w
	m.interrupted = false
	m.lostPower = false
	m.packs.ClearFaults() // the chunk store must be able to open
	log := testLog(m.name)
	p := &process{m: m, disk: m.disk, home: m.home, trans: newTransport(m), wake: make(chan struct{}, 1), signals: &watcher.Injector{Root: "/" + m.name}}
	home := homeFS{m.home, p}
	fatal := func(err error) { p.fail(fmt.Errorf("fatal store error: %w", err)) }
	var err error
	p.store, err = store.Open("home/meta", store.Options{FS: home, MemtableBytes: metaMemtable, CacheBytes: 1 << 20, Log: log, Fatal: fatal})
	w.must(err)
	p.machine, err = meta.NewStateMachine(p.store, log)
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
		PeerView: func(n id.Node) raftnode.View { return w.raftView(m, n) },
		Now:      func() time.Time { return time.Now().Add(time.Duration(m.nodeSkew.Load())) },
		Logs:     func() (raftlog.Backend, error) { return m.log, nil },
		Uptime:   w.uptime,
		Timings:  raftnode.Timings{Replace: replaceAfter, TrailingBytes: 1, MinTrailing: 2}, // lagging followers soon need a snapshot
	})
	w.must(err)
	p.propose = propose.New(propose.Options{
		Self: m.id, Local: p.local, Machine: p.machine, Sender: p, Log: log,
		OnDurable: func(f id.Folder) { p.exchange.QueueGrew(f) },
	})
	lane, err := p.propose.Lane(w.folder)
	w.must(err)
	disk, boot := m.disk, fmt.Sprintf("%d/%d", m.boots, m.mounts) // copied because crash changes them while the node runs
	packs := (int(m.name[len(m.name)-1])+m.boots)%2 == 0          // Cover both ways of storing received files.
	p.engine = folder.New(folder.Options{
		ID: w.folder, Root: "/" + m.name, Self: m.id, Machine: p.machine, Local: p.local, Chunks: p.chunks, Lane: lane,
		Peers: p, Wake: p.wake, Caught: p.waitCaughtUp, Log: log, Signals: p.signals, Boot: func(string) string { return boot },
		FS:       func(string) (vfs.FS, error) { return noCloseFS{disk}, nil },
		IsKeeper: func() bool { return packs },
		Online:   func(n id.Node) bool { return w.online(m, n) }, HasLeader: p.hasLeader,
	})
	p.wireExchange(log)
	disk.Observe(p.observe)
	disk.Hook(func(c memfs.Call) error {
		if l := w.lineage.Load(); l != nil {
			l.beforeCall(p, c)
		}
		return errors.Join(m.delayFolderIO(c), p.crashHook(c))
	})
	m.packs.Hook(m.delayPackRead)
	ctx, cancel := context.WithCancel(context.Background())
	p.ctx, p.cancel = ctx, cancel
	p.run(ctx, p.raft.Run)
	p.run(ctx, p.followPeers)
	p.run(ctx, p.propose.Run)
	p.run(ctx, p.engine.Run)
	p.run(ctx, p.followLeader)
	p.run(ctx, p.exchange.Run)
	p.run(ctx, p.neighbors.run)
	p.run(ctx, p.recordCommitted)
	p.run(ctx, p.gcTask(m.boots))
	m.mu.Lock()
	m.p, m.started = p, time.Now()
	m.mu.Unlock()
	for _, u := range w.users {
		if u.m == m {
			u.unseenMoves = nil
		}
	}
	w.wakeAll()
}

// noCloseFS is a filesystem that ignores Close.
type noCloseFS struct{ *memfs.FS }

func (noCloseFS) Close() error { return nil }

// delayFolderIO simulates a slow disk for file contents. Operations done under a mutex are not
// delayed, because a goroutine waiting for that mutex would stop the virtual clock.
func (m *machine) delayFolderIO(c memfs.Call) error {
	content := c.Op == memfs.OpRead || c.Op == memfs.OpWrite || c.Op == memfs.OpSync && c.Path.Within(id.ReservedName)
	if slow := m.diskLatency.Load(); slow > 0 && content && c.Path.Dir() != id.ReservedName && !strings.HasPrefix(c.Path.Base(), "intents-") {
		time.Sleep(time.Duration(m.w.randN(int(slow))))
	}
	return nil
}

// delayPackRead simulates slow pack reads. Writes and fsyncs happen under a mutex and cannot be
// delayed.
func (m *machine) delayPackRead(c memfs.Call) error {
	if slow := m.packLatency.Load(); slow > 0 && c.Op == memfs.OpRead {
		time.Sleep(time.Duration(m.w.randN(int(slow))))
	}
	return nil
}

func (p *process) run(ctx context.Context, part func(context.Context) error) {
	p.tasks.Go(func() {
		if err := part(ctx); err != nil && ctx.Err() == nil {
			p.fail(err)
		}
	})
}

// restartIfFenced restarts the node, as the daemon would, if it stopped because a late message
// superseded its session. It reports whether it did.
func (m *machine) restartIfFenced() bool {
	p := m.running()
	if p.ctx.Err() == nil {
		return false
	}
	p.tasks.Wait()
	if !errors.Is(p.failed, propose.ErrDelayedSession) {
		return false
	}
	m.w.logf("%s restarts: %v", m.name, p.failed)
	for _, u := range m.w.users {
		if u.m == m {
			u.beforeCrash()
		}
	}
	m.crash(memfs.Kill, 1)
	m.start()
	return true
}

// fail stops the node after a component has failed.
func (p *process) fail(err error) {
	p.once.Do(func() { p.failed = err })
	p.cancel()
}

// observe translates disk operations into watcher events.
func (p *process) observe(c memfs.Call) {
	p.m.w.logf("  %s's disk: %v", p.m.name, c)
	switch c.Op {
	case memfs.OpRename:
		if !c.Path.Within(id.ReservedName) && !c.To.Within(id.ReservedName) {
			p.m.w.mu.Lock()
			p.m.w.moves = append(p.m.w.moves, move{p.m, c.Path, c.To, time.Now()})
			p.m.w.mu.Unlock()
		}
		p.signals.Removed(c.Path)
		p.signals.Created(c.To)
	case memfs.OpUnlink, memfs.OpRmdir:
		p.signals.Removed(c.Path)
	case memfs.OpCreate, memfs.OpMkdir, memfs.OpSymlink:
		p.signals.Created(c.Path)
	case memfs.OpWrite, memfs.OpTruncate, memfs.OpChmod, memfs.OpSetMTime:
		p.signals.Wrote(c.Path)
	}
}

// waitCaughtUp waits until the node has applied the highest index it has ever recorded as
// committed.
func (p *process) waitCaughtUp(ctx context.Context) error {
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

func (p *process) recordCommitted(ctx context.Context) error {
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

// crash stops the node abruptly. The mode determines which earlier writes survive, and writes
// made during teardown never do. It returns the effective mode, which is that of a planned
// crash if one came first.
func (m *machine) crash(mode memfs.CrashMode, seed uint64) memfs.CrashMode {
	m.mu.Lock()
	p := m.p
	m.p = nil
	var home *pebblefs.MemFS
	if p != nil && m.plan != nil && m.plan.home != nil { // a planned crash came first
		home, mode, seed, m.plan = m.plan.home, m.plan.mode, m.plan.seed, nil
	}
	m.mu.Unlock()
	m.w.tellRaft()
	if p == nil {
		return mode
	}
	m.interrupted = home != nil || mode != memfs.Kill
	m.lostPower = mode != memfs.Kill
	// Freeze the other disks before cloning the home directory, so that it cannot record writes
	// they never received.
	m.log.off.Store(true)
	disk, packs := m.disk, m.packs
	disk.Stop(errPower)
	packs.Stop(errPower)
	m.disk, m.packs = disk.Crash(mode, seed), packs.Crash(mode, seed+1)
	if mode != memfs.Kill {
		m.boots++
	}
	if home == nil {
		home = m.home.CrashClone(homeCrashConfig(mode, seed))
	}
	p.stop(true)
	m.home = home
	m.log.off.Store(false)
	return mode
}

// stop cancels the node's tasks, waits for them and closes its stores.
func (p *process) stop(crashed bool) {
	close := func(what string, err error) {
		if err != nil && !crashed && !p.m.faulty {
			p.m.w.failf("%s: close %s: %v", p.m.name, what, err)
		}
	}
	p.cancel()
	p.tasks.Wait() // first, since concurrent Raft closes would block on a mutex and stop the clock
	close("raft", p.raft.Close())
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.serving.Wait()
	close("chunks", p.chunks.Close())
	close("local", p.local.Close())
	close("store", p.store.Close())
}

// shutdown stops the node gracefully.
func (m *machine) shutdown() {
	defer m.planCrash(m.planCrash(nil))
	if m.crashed() {
		m.w.crash(m, memfs.Kill, 0)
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
	_ = p.raft.Shutdown(ctx) // leadership transfer fails without a quorum
	m.mu.Lock()
	m.p = nil
	m.mu.Unlock()
	m.w.tellRaft()
	p.stop(false)
}
