package sim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	pebblefs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// crashPlan schedules a crash in the middle of an operation. Ordinary scenario steps cannot
// cause one, because virtual time does not advance while a node is working.
type crashPlan struct {
	mode memfs.CrashMode
	seed uint64
	// changes makes the node crash before its nth change to the folder from now. If it is zero,
	// the node crashes between receiving and restoring a snapshot.
	changes int
	home    *pebblefs.MemFS // the home directory after the crash; nil until then
	at      time.Time       // time of the crash, which the scenario may notice seconds later
	// racingSave, if set, is content that the user saves over a file just before the node
	// changes it. The node then crashes just after that change.
	racingSave string
	saved      bool
}

// planCrash sets the crash plan and returns the previous one. A nil plan cancels the crash.
func (m *machine) planCrash(d *crashPlan) (previous *crashPlan) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plan != nil && m.plan.home != nil {
		return nil // already crashed; left for the scenario to clean up
	}
	previous, m.plan = m.plan, d
	return previous
}

// crashed reports whether the planned crash has happened.
func (m *machine) crashed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.plan != nil && m.plan.home != nil
}

// ranUntil returns the time of the planned crash if it has happened, and otherwise the current
// time.
func (m *machine) ranUntil() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plan != nil && m.plan.home != nil {
		return m.plan.at
	}
	return time.Now()
}

// The time between a crash and the scenario noticing it does not count as uptime.
func TestUptimeEndsAtCrash(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 3, func(w *world) {
		m, start := w.machines[2], time.Now()
		m.planCrash(&crashPlan{mode: memfs.Kill, changes: 1})
		u := newUser(w.machines[0])
		u.must(u.write("a", "one"))
		time.Sleep(2 * captureTime)
		if d := m.uptimeSince(start); !m.crashed() || d >= captureTime {
			w.failf("crashed = %v with uptime %s, want an early crash", m.crashed(), d)
		}
		w.crash(m, memfs.Kill, 0)
	})
}

// crash stops a node abruptly and updates what its users may expect to survive.
func (w *world) crash(m *machine, mode memfs.CrashMode, seed uint64) {
	for _, u := range w.users {
		if u.m == m {
			u.beforeCrash()
		}
	}
	if mode = m.crash(mode, seed); mode == memfs.Kill {
		return
	}
	if l := w.lineage.Load(); l != nil {
		l.forgetDisk(m)
	}
	for _, u := range w.users {
		if u.m == m {
			u.afterPowerLoss()
		}
	}
}

// crashHook runs before each operation on the folder's disk and triggers a planned crash when
// it is due.
func (p *process) crashHook(c memfs.Call) error {
	if err := p.maybeCrash(func(d *crashPlan) bool { return d.saved }, true); err != nil {
		return err
	}
	switch c.Op {
	case memfs.OpRename, memfs.OpUnlink, memfs.OpRmdir, memfs.OpChmod, memfs.OpSetMTime:
	default:
		return nil
	}
	if c.Path.Within(id.ReservedName) && (c.To == "" || c.To.Within(id.ReservedName)) {
		return nil
	}
	return p.maybeCrash(func(d *crashPlan) bool {
		if d.changes > 1 {
			d.changes--
			return false
		}
		if d.racingSave != "" {
			d.saved = p.saveRacing(c, d.racingSave)
			return false
		}
		return true
	}, true)
}

// saveRacing saves text over the file that c is about to rename or replace, and reports whether
// it succeeded. It must not fail the test, because the caller holds the machine's lock.
func (p *process) saveRacing(c memfs.Call, text string) bool {
	at, f := c.Path, p.disk.Plain()
	if at.Within(id.ReservedName) {
		at = c.To
	}
	if st, err := f.Lstat(at); err != nil || st.Kind != vfs.File || c.Op != memfs.OpRename {
		return false
	}
	tmp := at + ".new~"
	err := (&user{m: p.m}).create(f, tmp, text)
	if err == nil {
		err = f.Rename(tmp, at, vfs.Replace)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrExist) { // an existing file came from history and must stay
			_ = f.Unlink(tmp)
		}
		p.m.w.logf("%s's user cannot save %s: %v", p.m.name, at, err)
		return false
	}
	p.m.w.logf("%s's user saves %s just before the node changes it: %s", p.m.name, at, text)
	return true
}

// maybeCrash crashes the node and returns errPower if its plan is due. The trigger is a folder
// operation if folder is true, and a received snapshot otherwise.
func (p *process) maybeCrash(due func(*crashPlan) bool, folder bool) error {
	m := p.m
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.plan
	if m.p != p || d == nil || d.home != nil || folder != (d.changes > 0) || !due(d) {
		return nil
	}
	m.log.off.Store(true)
	p.disk.Stop(errPower)
	m.packs.Stop(errPower)
	d.home, d.at = p.home.CrashClone(homeCrashConfig(d.mode, d.seed)), time.Now()
	p.cancel()
	select {
	case m.w.crashes <- struct{}{}:
	default:
	}
	return errPower
}

// homeCrashConfig determines what survives in the home directory: everything after a kill, and
// only fsynced data after a power loss.
func homeCrashConfig(mode memfs.CrashMode, seed uint64) pebblefs.CrashCloneCfg {
	c := pebblefs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(seed, 2))}
	if mode != memfs.Kill {
		c.UnsyncedDataPercent = 0
	}
	return c
}

// homeFS wraps the home directory to detect a snapshot arriving from the leader.
type homeFS struct {
	*pebblefs.MemFS
	p *process
}

func (f homeFS) Rename(from, to string) error {
	err := f.MemFS.Rename(from, to)
	var index uint64
	if n, _ := fmt.Sscanf(f.PathBase(to), "snap-%d-", &index); err == nil && n == 1 && index > f.p.machine.AppliedIndex() {
		f.p.m.w.logf("%s received a snapshot", f.p.m.name)
		_ = f.p.maybeCrash(func(*crashPlan) bool { return true }, false) // later writes do not survive the crash
	}
	return err
}

// injectExtraFaults injects the faults that only some seeds enable.
func (s *scenario) injectExtraFaults() {
	if s.crashRNG != nil {
		s.maybePlanCrash()
		s.maybeSkewClock()
	}
	if s.churnRNG != nil {
		s.churn()
	}
}

// maybePlanCrash occasionally schedules a crash on a random machine.
func (s *scenario) maybePlanCrash() {
	if s.crashRNG.IntN(12) != 0 {
		return
	}
	m := s.w.machines[s.crashRNG.IntN(len(s.w.machines))]
	d := &crashPlan{seed: s.crashRNG.Uint64(), changes: s.crashRNG.IntN(5)}
	if d.changes > 0 {
		d.mode = []memfs.CrashMode{memfs.Kill, memfs.PowerLoss, memfs.PartialPowerLoss}[s.crashRNG.IntN(3)]
		s.w.logf("%s will crash (mode %d) before folder change %d from now", m.name, d.mode, d.changes)
	} else {
		s.w.logf("%s will be killed when it receives a snapshot", m.name)
	}
	m.planCrash(d)
}

// reapCrashed cleans up the nodes whose planned crash has happened.
func (s *scenario) reapCrashed() {
	for _, m := range s.w.machines {
		if m.crashed() {
			s.w.logf("%s crashed as planned", m.name)
			s.w.crash(m, memfs.Kill, 0)
		}
	}
}

// sleep advances virtual time by d and cleans up nodes that crash meanwhile.
func (s *scenario) sleep(d time.Duration) {
	for end := time.After(d); ; {
		select {
		case <-s.w.crashes:
			s.reapCrashed()
		case <-end:
			s.reapCrashed()
			return
		}
	}
}

// cancelCrashes cancels all crash plans that have not triggered.
func (s *scenario) cancelCrashes() {
	for _, m := range s.w.machines {
		m.planCrash(nil)
	}
	s.reapCrashed()
}

// maybeSkewClock occasionally changes the clock that a node uses to timestamp commits.
func (s *scenario) maybeSkewClock() {
	if s.crashRNG.IntN(10) != 0 {
		return
	}
	m := s.w.machines[s.crashRNG.IntN(len(s.w.machines))]
	by := []time.Duration{0, time.Hour, -time.Hour, 10 * year, -10 * year, 40 * year}[s.crashRNG.IntN(6)]
	s.w.logf("the clock of %s is off by %s", m.name, by)
	m.nodeSkew.Store(int64(by))
}

// maybeIsolatedCrash sometimes crashes a busy node while no other fault is active, which allows
// stricter checks.
func (s *scenario) maybeIsolatedCrash() {
	if s.crashRNG == nil {
		return
	}
	switch s.crashRNG.IntN(4) {
	case 0:
		s.crashWhilePulling()
	case 1:
		s.crashWhileRestoring()
	}
}

// crashWhilePulling kills a node while it pulls a single user's changes. The head must then
// match that user's folder. In a variant, a file is saved just before the node replaces it and
// must end up in history.
func (s *scenario) crashWhilePulling() {
	u, m, ok := s.pickPair()
	if !ok {
		return
	}
	d := &crashPlan{seed: s.crashRNG.Uint64(), changes: 1 + s.crashRNG.IntN(6)}
	if s.crashRNG.IntN(2) == 0 {
		d.racingSave = fmt.Sprintf("saved by %s, %d", m.name, s.soloCount)
	}
	m.planCrash(d)
	s.w.logf("%s will be killed while pulling changes from %s", m.name, u.m.name)
	s.soloActions(u, 4+s.crashRNG.IntN(8), 1500)
	want := u.m.tree()
	s.sleep(5 * time.Second)
	s.cancelCrashes()
	s.w.raced = s.w.raced || d.saved // there is now a second writer
	s.restartAndConverge(m)
	if d.saved {
		sum := chunks.Sum(chunks.Chunk, []byte(d.racingSave))
		if s.w.contents(s.w.head())[sum] == 0 {
			time.Sleep(5 * time.Minute) // wait until displaced files have been rechecked
			s.w.converge()
		}
		if s.w.contents(s.w.head())[sum] == 0 || !s.w.readable(sum) {
			s.w.failf("data loss: %q was saved just before the node replaced it and is not in history", d.racingSave)
		}
	} else if got := s.w.tree(s.w.head()); !maps.Equal(got, want) {
		s.w.failf("killing a node changed the head to\n%swant\n%s", render(got), render(want))
	}
}

// soloActions performs n actions as u, up to pause milliseconds apart.
func (s *scenario) soloActions(u *user, n, pause int) {
	x := &scenario{w: s.w, rng: s.crashRNG, n: 1000 + s.soloCount, usedPaths: slices.Clip(s.usedPaths)}
	for range n {
		x.act(u)
		if s.crashRNG.IntN(3) == 0 {
			s.sleep(time.Duration(s.crashRNG.IntN(pause)) * time.Millisecond)
		}
	}
	s.soloCount = x.n - 1000
}

// crashWhileRestoring makes a node fall behind and kills it between receiving and restoring a
// snapshot.
func (s *scenario) crashWhileRestoring() {
	u, m, ok := s.pickPair()
	if !ok {
		return
	}
	s.w.logf("%s will be killed when it receives a snapshot", m.name)
	m.shutdown()
	s.soloActions(u, 8, 2000)
	for _, other := range s.w.machines {
		if p := other.running(); p != nil {
			ctx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
			_ = p.raft.Snapshot(ctx) // fails if there are no new entries
			cancel()
		}
	}
	m.planCrash(&crashPlan{seed: s.crashRNG.Uint64()})
	m.start()
	s.sleep(10 * time.Second)
	s.restartAndConverge(m)
}

// pickPair picks a user and a machine. It reports false if the user works on that machine.
func (s *scenario) pickPair() (*user, *machine, bool) {
	u, m := s.w.users[s.crashRNG.IntN(len(s.w.users))], s.w.machines[s.crashRNG.IntN(len(s.w.machines))]
	return u, m, u.m != m
}

// restartAndConverge starts m if it is stopped and waits for convergence.
func (s *scenario) restartAndConverge(m *machine) {
	s.cancelCrashes()
	if m.running() == nil {
		s.w.logf("%s starts", m.name)
		m.start()
	}
	s.w.converge()
}
