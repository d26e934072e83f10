package propose

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	_ "github.com/lockstep-sync/lockstep/internal/test/testutil" // for its faster defaults
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

type oneDB struct{ db *kv.DB }

func (o oneDB) Acquire() (*kv.DB, func()) { return o.db, func() {} }

// leader is a fake Sender that applies each proposal immediately.
type leader struct {
	t       *testing.T
	machine *meta.StateMachine
	dir     string

	mu     sync.Mutex // guards the fields below
	index  uint64
	sent   []meta.Envelope // every attempt, in order
	hashes []id.Digest     // body hash of each attempt
	fail   int             // number of attempts that will return an error
	lost   bool            // failed attempts are applied, and only the response is lost
}

var (
	self   = id.Node{1}
	folder = id.Folder{0xf0}
)

func newLeader(t *testing.T) *leader {
	t.Helper()
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	check(t, err)
	t.Cleanup(func() { _ = db.Close() })
	m, err := meta.NewStateMachine(oneDB{db}, nil)
	check(t, err)
	l := &leader{t: t, machine: m, dir: filepath.Join(t.TempDir(), "local")}
	env := meta.Envelope{Node: self, Session: id.Session{9}}
	l.must(env, command.ClusterCmd{ID: id.Cluster{1}, First: command.NodeRecord{ID: self, Name: "a"}})
	l.must(env, command.Session{})
	env.Sequence = 1
	l.must(env, command.FolderCmd{Op: command.FolderCreate, ID: folder, Name: "docs"})
	l.sent, l.hashes = nil, nil
	return l
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (l *leader) must(env meta.Envelope, c command.Command) {
	l.t.Helper()
	b, err := command.Encode(c)
	check(l.t, err)
	out, err := l.Propose(context.Background(), env, b)
	if err != nil || out.Kind == meta.Refused {
		l.t.Fatalf("%T: %v %s", c, err, out.Reason)
	}
}

// Propose implements Sender.
func (l *leader) Propose(_ context.Context, env meta.Envelope, body command.Body) (out meta.Outcome, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent, l.hashes = append(l.sent, env), append(l.hashes, body.Hash)
	failed := l.fail > 0
	if failed {
		l.fail--
		if !l.lost {
			return out, errors.New("no leader")
		}
	}
	entries, err := meta.LogEntries(env, body, time.Now())
	if err != nil {
		return out, err
	}
	for _, e := range entries {
		l.index++
		if err := l.machine.Apply(l.index, e); err != nil {
			return out, err
		}
	}
	if failed {
		return out, errors.New("leadership lost")
	}
	out, _ = l.machine.Result(l.index)
	return out, nil
}

// attempts returns the sequences sent in a lane, in order.
func (l *leader) attempts(lane id.Folder) (out []id.Sequence) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.sent {
		if e.Lane == lane && e.Sequence != 0 {
			out = append(out, e.Sequence)
		}
	}
	return out
}

// run is one run of a daemon: a Proposer and its local store.
type run struct {
	p    *Proposer
	l    *local.DB
	stop func() error
	wait func() error // waits for Run to return without cancelling it
}

func (l *leader) open() *run {
	l.t.Helper()
	db, err := local.Open(l.dir, local.Options{})
	check(l.t, err)
	p := New(Options{Self: self, Local: db, Machine: l.machine, Sender: l})
	r := &run{p: p, l: db}
	r.stop = func() error { return db.Close() }
	return r
}

func (l *leader) start() *run {
	l.t.Helper()
	r := l.open()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.p.Run(ctx) }()
	r.wait = func() error { defer cancel(); return errors.Join(<-done, r.l.Close()) }
	r.stop = func() error { cancel(); return r.wait() }
	return r
}

func change(p string) command.CommitCmd {
	sum := id.Sum([]byte(p))
	return command.CommitCmd{Folder: folder, Origin: command.OriginEdit, Changes: []entry.Change{
		{ID: entry.ID(sum[:]), Version: entry.VersionID(sum[16:]), New: entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}}.At(entry.Location{Name: p})},
	}}
}

// enqueue queues a commit, and returns its sequence.
func (r *run) enqueue(t *testing.T, p string) id.Sequence {
	t.Helper()
	l, err := r.p.Lane(folder)
	check(t, err)
	tx := l.Begin()
	check(t, tx.Commit(r.l.NewBatch(), change(p)))
	return tx.Sequence()
}

func (r *run) outcome(t *testing.T, seq id.Sequence) meta.Outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	out, err := r.p.waitForOutcome(ctx, folder, seq)
	check(t, err)
	return out
}

func TestDurableBeforeSentAndResentAfterRestart(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open() // Run is not called, so nothing is sent
	lane, err := r.p.Lane(folder)
	check(t, err)
	for i, p := range []string{"a", "b", "c"} {
		// Small proposals overlap, and may overtake each other on a busy machine. Large ones are sent in order.
		large := change(p)
		for n := range pipelineBytes / 16 {
			large.Changes = append(large.Changes, change(p+strconv.Itoa(n)).Changes...)
		}
		tx := lane.Begin()
		check(t, tx.Commit(r.l.NewBatch(), large))
		if seq := tx.Sequence(); seq != id.Sequence(i+1) {
			t.Fatalf("%q has sequence %d", p, seq)
		}
	}
	var want []id.Digest
	check(t, r.l.Queue(folder, 1, func(it local.Item) error {
		b, err := command.UnmarshalBody(it.Body)
		want = append(want, b.Hash)
		return err
	}))
	check(t, r.stop())
	r = l.start()
	_, err = r.p.Lane(folder)
	check(t, err)
	if out := r.outcome(t, 3); out.Kind != meta.Accepted || out.Entry != want[2] {
		t.Errorf("outcome %+v, want the queued bytes accepted", out)
	}
	check(t, r.stop())
	if got := l.attempts(folder); len(got) != 3 || got[0] != 1 || got[1] != 2 || got[2] != 3 {
		t.Errorf("sent %v, want 1 2 3", got)
	}
}

// A failed attempt may or may not have been applied. Either way, the proposal must be committed
// exactly once.
func TestRetryAfterUnknownOutcome(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		l := newLeader(t)
		r := l.start()
		r.outcome(t, r.enqueue(t, "before"))
		l.mu.Lock()
		l.fail, l.lost = 3, lost
		l.mu.Unlock()
		seq := r.enqueue(t, "a")
		r.outcome(t, seq)
		r.outcome(t, r.enqueue(t, "after"))
		check(t, r.stop())
		v := l.machine.View()
		h, err := v.In(folder).Head()
		check(t, errors.Join(err, v.Close()))
		if h.Revision != 3 {
			t.Errorf("lost %v: head %d, want 3", lost, h.Revision)
		}
	}
}

// Sequence numbers must keep increasing after a restart with an empty queue, and after the
// local store is lost.
func TestSequenceIsNeverReused(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.start()
	seq := r.enqueue(t, "a")
	r.outcome(t, seq)
	b := r.l.NewBatch()
	b.Dequeue(folder, seq)
	check(t, b.Commit(true))
	check(t, r.stop())
	r = l.start()
	if next := r.enqueue(t, "b"); next != seq+1 {
		t.Errorf("sequence %d after %d", next, seq)
	}
	r.outcome(t, seq+1)
	check(t, r.stop())
	l.dir += "-empty" // the local store is lost
	r = l.start()
	if next := r.enqueue(t, "c"); next != seq+2 {
		t.Errorf("sequence %d with an empty local store, want %d", next, seq+2)
	}
	check(t, r.stop())
}

func TestAbortLeavesNoGap(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	lane, err := r.p.Lane(folder)
	check(t, err)
	tx := lane.Begin()
	tx.Abort()
	if seq := r.enqueue(t, "a"); seq != 1 {
		t.Errorf("sequence %d after an abort, want 1", seq)
	}
	check(t, r.stop())
}

// A newer session for the same node ID stops the Proposer.
func TestClonedNodeIsFenced(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.start()
	r.outcome(t, r.enqueue(t, "a"))
	l.must(meta.Envelope{Node: self, Session: id.Session{7}}, command.Session{})
	r.enqueue(t, "b")
	// Run must return without being cancelled.
	if err := r.wait(); !errors.Is(err, ErrFenced) {
		t.Errorf("Run() = %v, want ErrFenced", err)
	}
}

// A node that applies many entries at once may never observe its own session as the active one.
func TestFencedBetweenChecks(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	l.must(meta.Envelope{Node: self, Session: r.p.session}, command.Session{})
	l.must(meta.Envelope{Node: self, Session: id.Session{7}}, command.Session{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := r.p.watchSession(ctx); !errors.Is(err, ErrFenced) {
		t.Errorf("watchSession() = %v, want ErrFenced", err)
	}
	check(t, r.stop())
}

// A delayed session request from the same home directory must not be mistaken for a cloned
// node, and a restart must recover from it.
func TestDelayedSession(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	check(t, r.p.recordSession()) // the daemon stops while its request is in flight
	late := r.p.session
	check(t, r.stop())
	r = l.start()
	r.outcome(t, r.enqueue(t, "a"))
	l.must(meta.Envelope{Node: self, Session: late}, command.Session{})
	if err := r.wait(); !errors.Is(err, ErrDelayedSession) {
		t.Errorf("Run() = %v, want ErrDelayedSession", err)
	}
	r = l.start()
	r.outcome(t, r.enqueue(t, "b"))
	check(t, r.stop())
}

// Removing a member deletes its session, which must not be mistaken for fencing.
func TestRemovedIsNotFenced(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	other := id.Node{9}
	r := l.start()
	r.outcome(t, r.enqueue(t, "a"))
	secret := id.Digest{1}
	for _, cmd := range []command.Command{
		command.InviteCmd{Op: command.InviteAdd, Hash: secret},
		command.NodeCmd{Op: command.NodeAdmit, Invite: secret, Record: command.NodeRecord{ID: other, Name: "other"}},
		command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: self}},
	} {
		if _, err := r.p.Do(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	r.enqueue(t, "b") // watchSession may have missed the session, so provoke a refusal
	for !r.p.NotMember() {
		time.Sleep(time.Millisecond)
	}
	if err := r.stop(); err != nil {
		t.Errorf("Run() = %v, want nil", err)
	}
}

func TestRefusalError(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]error{
		meta.ReasonGap: errRetry, meta.ReasonNotMember: errRetry, meta.ReasonFenced: ErrFenced,
		meta.ReasonForgotten: nil, meta.ReasonReused: nil, "unknown or removed folder": nil,
	} {
		if err := refusalError(meta.Outcome{Kind: meta.Refused, Reason: reason}); !errors.Is(err, want) || want == nil && err != nil {
			t.Errorf("%q: %v, want %v", reason, err, want)
		}
	}
	if err := refusalError(meta.Outcome{Kind: meta.Accepted}); err != nil {
		t.Error(err)
	}
}

func TestDo(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.start()
	for _, name := range []string{"one", "two"} {
		out, err := r.p.Do(context.Background(), command.FolderCmd{
			Op: command.FolderCreate, ID: id.NewFolder(), Name: name,
		})
		if err != nil || out.Kind != meta.Accepted {
			t.Fatalf("%s: %+v %v", name, out, err)
		}
	}
	check(t, r.stop())
}

// eventually polls until ok returns true.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.After(time.Minute); !ok(); {
		select {
		case <-tick.C:
		case <-end:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// queued counts the folder's entries in the queue.
func (r *run) queued(t *testing.T) (n int) {
	t.Helper()
	check(t, r.l.Queue(folder, 1, func(local.Item) error { n++; return nil }))
	return n
}

// Queued proposals for a folder that no engine owns are sent after a restart and then dequeued.
func TestQueueOfAnUnsubscribedFolder(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	r.enqueue(t, "a")
	r.enqueue(t, "b")
	check(t, r.stop())
	r = l.start()
	r.outcome(t, 2)
	eventually(t, "the queue to be empty", func() bool { return r.queued(t) == 0 })
	if got := l.attempts(folder); len(got) != 2 {
		t.Errorf("sent %v, want 1 2", got)
	}
	check(t, r.stop())
}

// After Release, the lane dequeues the applied proposals that its owner left behind.
func TestReleasedLaneDequeues(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.start()
	r.outcome(t, r.enqueue(t, "a"))
	r.outcome(t, r.enqueue(t, "b"))
	if n := r.queued(t); n != 2 {
		t.Fatalf("%d queued proposals, want 2: an owned lane must not dequeue", n)
	}
	r.p.Release(folder)
	eventually(t, "the queue to be empty", func() bool { return r.queued(t) == 0 })
	r.outcome(t, r.enqueue(t, "c")) // owned again
	check(t, r.stop())
}

// Any number of lanes can be opened before Run is called.
func TestManyLanesBeforeRun(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 200 {
			if _, err := r.p.Lane(id.NewFolder()); err != nil {
				t.Error(err)
			}
		}
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("Lane blocked before Run was called")
	}
	check(t, r.stop())
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

// A node that is not a member logs that exactly once, at warning level or higher.
func TestNotMemberIsLoggedOnce(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	r.p.opts.Self = id.Node{2}
	var log lockedBuffer
	r.p.log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.p.Run(ctx) }()
	eventually(t, "three attempts", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.sent) >= 3
	})
	cancel()
	check(t, errors.Join(<-done, r.stop()))
	if !r.p.NotMember() {
		t.Error("NotMember is false")
	}
	if got := strings.Count(log.b.String(), "not a member"); got != 1 {
		t.Errorf("logged %d times, want 1: %s", got, log.b.String())
	}
}
