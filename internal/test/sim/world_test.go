package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// timeFormat is the layout of timestamps in the trace.
const timeFormat = "15:04:05.000"

// world is a simulated cluster that syncs one folder.
type world struct {
	t         *testing.T
	seed      uint64
	folder    id.Folder
	machines  []*machine // current and joining members
	created   int        // number of machines ever created
	net       network
	dropOneIn atomic.Int64 // drop one in this many messages; 0 drops none
	users     []*user
	// knownFailure, if set, is the beginning of a failure that skips the test instead.
	knownFailure string

	last        meta.Commit    // the head at the last check
	hadRemoval  bool           // a member was removed, so old versions may be unavailable
	hadRollback bool           // a rollback was attempted
	raced       bool           // a save raced with a pull
	background  sync.WaitGroup // rollbacks, joins and removals in progress
	flapping    sync.WaitGroup // flapping links

	// lineage, if set, watches the disks. salvaged, if set, has chunks that any node can pull.
	lineage  atomic.Pointer[lineage]
	salvaged atomic.Pointer[map[id.Digest][]byte]

	varyUptime atomic.Bool // see uptime
	voters     []*machine  // as of the last observeVoters
	voteMoved  bool        // a vote moved automatically

	// onSnapshot, if set, receives a copy of each InstallSnapshot request before delivery.
	onSnapshot func(to *transport, r raft.RPC)
	// cutAfterBatch, if set, cuts the return link once a request with more than five entries is delivered.
	cutAfterBatch atomic.Bool

	crashes chan struct{} // signaled when a planned crash happens

	mu        sync.Mutex // guards the fields below
	rng       *rand.Rand // for latency, loss and duplication
	trace     []event
	moves     []move
	rollbacks []rollbackResult // since the last check
	reported  bool             // the failure report was produced
}

// event is a line of the trace. It is formatted only when printed.
type event struct {
	at     time.Time
	format string
	args   []any
}

// simulate runs f in virtual time on a new cluster of n machines.
func simulate(t *testing.T, seed uint64, n int, f func(w *world)) {
	t.Helper()
	w := &world{seed: seed, folder: id.Folder{0xf0}, net: network{down: make(map[[2]id.Node]bool)}, rng: rand.New(rand.NewPCG(seed, 1))}
	defer w.startWatchdog(t).Stop()
	defer w.reportPanic()
	w.withSeedLabel(func() { synctest.Test(t, func(t *testing.T) { w.run(t, n, f) }) })
}

func (w *world) run(t *testing.T, n int, f func(*world)) {
	w.t, w.crashes = t, make(chan struct{}, 1)
	defer func() {
		for _, m := range w.machines {
			if p := m.running(); p != nil {
				p.stop(true)
			}
		}
		time.Sleep(time.Minute) // let messages in flight drain
	}()
	defer w.reportPanic()
	defer w.reportErrors()
	w.bootstrap(n)
	synctest.Wait() // A starting folder flushes its disk, which must not include the test's first writes.
	f(w)
	if testing.Verbose() && envUint(t, "LOCKSTEP_CASES", 1) == 1 {
		t.Log(w.formatTrace())
	}
}

func (w *world) latency() time.Duration { return time.Duration(w.randN(2000)) * time.Microsecond }

// randN returns a random number in [0, n) without affecting the scenario's choices.
func (w *world) randN(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rng.IntN(n)
}

// logf appends to the trace. The caller must not modify args afterwards.
func (w *world) logf(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trace = append(w.trace, event{time.Now(), format, args})
}

// formatTrace returns the trace so far.
func (w *world) formatTrace() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var b strings.Builder
	for _, e := range w.trace {
		fmt.Fprintf(&b, "%s %s\n", e.at.Format(timeFormat), fmt.Sprintf(e.format, e.args...))
	}
	return b.String()
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.failf("%v\n%s", err, debug.Stack())
	}
}

func (w *world) failf(format string, args ...any) {
	w.t.Helper()
	reason := fmt.Sprintf(format, args...)
	if w.knownFailure != "" && strings.HasPrefix(reason, w.knownFailure) {
		w.t.Skipf("known failure: %s", reason)
	}
	report := w.report()
	w.logf("%s", reason) // in case a goroutine panics before the test log is printed
	w.t.Fatalf("%s\n%s", report, reason)
}

// history formats the folder's history with one line per version.
func (p *process) history() string {
	var b strings.Builder
	v := p.machine.View()
	defer v.Close()
	folder := v.In(p.m.w.folder)
	head, err := folder.Head()
	for r := id.Revision(1); err == nil && r <= head.Revision; r++ {
		var c meta.Commit
		if c, _, err = folder.Commit(r); err != nil {
			break
		}
		fmt.Fprintf(&b, "r%d %s by %s, sequence %d:\n", r, c.Time.UTC().Format(timeFormat), p.m.w.name(c.Node), c.Sequence)
		err = folder.Changes(r, func(x meta.Version) error {
			fmt.Fprintf(&b, "  %s: %v %s", x.Path, x.Entry.Kind, x.Entry.Hash.Short())
			if x.From != "" {
				fmt.Fprintf(&b, " from %s", x.From)
			}
			b.WriteByte('\n')
			return nil
		})
	}
	if err != nil {
		fmt.Fprintln(&b, err)
	}
	return b.String()
}

// bootstrap creates a cluster of n machines and its folder.
func (w *world) bootstrap(n int) {
	for range n {
		w.machines = append(w.machines, w.newMachine())
	}
	first := w.machines[0]
	first.start()
	w.eventually("the cluster is created", func() error {
		body, err := command.Encode(command.ClusterCmd{
			ID: id.Cluster{0xcc}, First: command.NodeRecord{ID: first.id, Name: first.name, Address: first.name},
		})
		if err != nil {
			return err
		}
		_, err = first.running().raft.Propose(context.Background(), meta.Envelope{Node: first.id}, body)
		return err
	})
	w.commit(command.FolderCmd{Op: command.FolderCreate, ID: w.folder, Name: "docs"})
	for _, m := range w.machines[1:] {
		w.join(m)
	}
}

// commit commits a cluster command through the first machine.
func (w *world) commit(cmd command.Command) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	out, err := w.machines[0].running().propose.Do(ctx, cmd)
	w.must(err)
	if out.Kind == meta.Refused {
		w.failf("%T was refused: %s", cmd, out.Reason)
	}
}

func (w *world) join(m *machine) {
	secret := id.Digest(m.id)
	w.commit(command.InviteCmd{Op: command.InviteAdd, Hash: secret, Expires: time.Now().Add(100 * year)})
	w.commit(command.NodeCmd{
		Op: command.NodeAdmit, Invite: secret, Record: command.NodeRecord{ID: m.id, Name: m.name, Address: m.name},
	})
	m.start()
}

// remove demotes m and then removes it from the cluster, as the daemon does.
func (w *world) remove(m *machine) {
	w.logf("%s is removed", m.name)
	w.hadRemoval = true
	w.commit(command.NodeCmd{Op: command.NodeUpdate, Record: command.NodeRecord{ID: m.id, Role: command.RoleLearner}})
	w.eventually("the vote of "+m.name+" has moved", func() error {
		if w.machines[0].running().isVoter(m) {
			return errors.New("still a voter")
		}
		return nil
	})
	w.commit(command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: m.id}})
	m.shutdown()
	w.forget(m)
	if len(w.users) == 0 {
		w.users = append(w.users, newUser(w.machines[0]))
	}
}

// add registers a machine that is or will be a member.
func (w *world) add(m *machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.machines = append(slices.Clip(w.machines), m)
}

// forget drops a removed machine and its users.
func (w *world) forget(m *machine) {
	w.mu.Lock()
	w.machines = slices.DeleteFunc(slices.Clone(w.machines), func(x *machine) bool { return x == m })
	w.mu.Unlock()
	w.users = slices.DeleteFunc(w.users, func(u *user) bool { return u.m == m })
}

// eventually retries try until it succeeds, for up to five minutes of virtual time.
func (w *world) eventually(what string, try func() error) {
	w.t.Helper()
	for end := time.Now().Add(5 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			w.failf("timed out waiting until %s: %v", what, err)
		}
	}
}
