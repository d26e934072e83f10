package sim

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"testing"
	"time"

	pebblefs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// death is how a node ends in the middle of what it does. Virtual time stands still while it works, so what
// happens between two moments never ends it there.
type death struct {
	mode memfs.CrashMode
	seed uint64
	// changes is the change of the folder before which it ends, counted from now. 0: it ends
	// when it has a snapshot of others, and has not restored it.
	changes int
	home    *pebblefs.MemFS // what is left of the home; nil until then
	at      time.Time       // when that was: the scenario may be busy with another's end, and see it seconds later
	// saves is what its user saves at the path of that change, if a file is there, right before: the node ends
	// right after the change then.
	saves string
	saved bool
}

// doom has the machine's node end so, whenever it comes to that; nil spares it. It returns what it was to have.
func (m *machine) doom(d *death) (was *death) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.death != nil && m.death.home != nil {
		return nil // it has ended, and who plays the scenario will see
	}
	was, m.death = m.death, d
	return was
}

// died reports whether the node has ended in the middle of something.
func (m *machine) died() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.death != nil && m.death.home != nil
}

// ranUntil is now, or when the node has ended in the middle of something.
func (m *machine) ranUntil() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.death != nil && m.death.home != nil {
		return m.death.at
	}
	return time.Now()
}

// Nothing is owed for the time between a node's end and the moment in which the scenario sees it.
func TestEndSeenLate(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 3, func(w *world) {
		m, begun := w.machines[2], time.Now()
		m.doom(&death{mode: memfs.Kill, changes: 1})
		u := newUser(w.machines[0])
		u.do(u.write("a", "one"))
		time.Sleep(2 * leftAlone)
		if d := m.undisturbed(begun); !m.died() || d >= leftAlone {
			w.failf("it has ended: %v, and has run for %s", m.died(), d)
		}
		w.end(m, memfs.Kill, 0)
	})
}

// end ends a node at once, and its users know.
func (w *world) end(m *machine, mode memfs.CrashMode, seed uint64) {
	for _, u := range w.users {
		if u.m == m {
			u.off()
		}
	}
	if mode = m.off(mode, seed); mode == memfs.Kill {
		return
	}
	for _, u := range w.users {
		if u.m == m {
			u.lost()
		}
	}
}

// changes is told of each change of the user's files that the node is about to make.
func (p *process) changes(c memfs.Call) error {
	if err := p.dies(func(d *death) bool { return d.saved }, true); err != nil {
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
	return p.dies(func(d *death) bool {
		if d.changes > 1 {
			d.changes--
			return false
		}
		if d.saves != "" {
			d.saved = p.saves(c, d.saves)
			return false
		}
		return true
	}, true)
}

// saves has the user save a text where the node is about to change a file, and reports whether he could: a file
// may have the name already that he writes it under. It fails nothing, for who asks holds the machine's lock.
func (p *process) saves(c memfs.Call, text string) bool {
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
		if !errors.Is(err, fs.ErrExist) { // what is there came from history: not his to remove
			_ = f.Unlink(tmp)
		}
		p.m.w.tell("%s's user cannot save %s: %v", p.m.name, at, err)
		return false
	}
	p.m.w.tell("%s's user saves %s right before that changes: %s", p.m.name, at, text)
	return true
}

// dies ends the node at this moment if it is to.
func (p *process) dies(now func(*death) bool, folder bool) error {
	m := p.m
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.death
	if m.p != p || d == nil || d.home != nil || folder != (d.changes > 0) || !now(d) {
		return nil
	}
	m.log.off.Store(true)
	p.disk.Stop(errPower)
	m.packs.Stop(errPower)
	d.home, d.at = p.home.CrashClone(kept(d.mode, d.seed)), time.Now()
	p.cancel()
	select {
	case m.w.deaths <- struct{}{}:
	default:
	}
	return errPower
}

// kept is what a home disk keeps.
func kept(mode memfs.CrashMode, seed uint64) pebblefs.CrashCloneCfg {
	c := pebblefs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(seed, 2))}
	if mode != memfs.Kill {
		c.UnsyncedDataPercent = 0
	}
	return c
}

// homeFS is a home disk that notices when a snapshot of others has come.
type homeFS struct {
	*pebblefs.MemFS
	p *process
}

func (f homeFS) Rename(from, to string) error {
	err := f.MemFS.Rename(from, to)
	var index uint64
	if n, _ := fmt.Sscanf(f.PathBase(to), "snap-%d-", &index); err == nil && n == 1 && index > f.p.machine.AppliedIndex() {
		f.p.m.w.tell("%s has a snapshot of others", f.p.m.name)
		_ = f.p.dies(func(*death) bool { return true }, false) // nothing that it does now is on its disk
	}
	return err
}

// disturb is what was added to the steps of a scenario.
func (s *scenario) disturb() {
	if s.more != nil {
		s.doom()
		s.clock()
	}
	if s.amid != nil {
		s.churn()
	}
}

// doom draws, now and then, a machine whose node is to end in the middle of what it does.
func (s *scenario) doom() {
	if s.more.IntN(12) != 0 {
		return
	}
	m := s.w.machines[s.more.IntN(len(s.w.machines))]
	d := &death{seed: s.more.Uint64(), changes: s.more.IntN(5)}
	if d.changes > 0 {
		d.mode = []memfs.CrashMode{memfs.Kill, memfs.PowerCut, memfs.PowerCutSome}[s.more.IntN(3)]
		s.w.tell("%s is to end (%d) before it changes its folder for the %dth time from now", m.name, d.mode, d.changes)
	} else {
		s.w.tell("%s is to be killed when it has a snapshot of others", m.name)
	}
	m.doom(d)
}

// bury brings to its end what has died.
func (s *scenario) bury() {
	for _, m := range s.w.machines {
		if m.died() {
			s.w.tell("%s has ended in the middle of what it did", m.name)
			s.w.end(m, memfs.Kill, 0)
		}
	}
}

// rest lets time pass.
func (s *scenario) rest(d time.Duration) {
	for end := time.After(d); ; {
		select {
		case <-s.w.deaths:
			s.bury()
		case <-end:
			s.bury()
			return
		}
	}
}

// spare has nobody die any more.
func (s *scenario) spare() {
	for _, m := range s.w.machines {
		m.doom(nil)
	}
	s.bury()
}

// clock sets, now and then, the clock by which a machine's node stamps what it commits.
func (s *scenario) clock() {
	if s.more.IntN(10) != 0 {
		return
	}
	m := s.w.machines[s.more.IntN(len(s.w.machines))]
	by := []time.Duration{0, time.Hour, -time.Hour, 10 * year, -10 * year, 40 * year}[s.more.IntN(6)]
	s.w.tell("the clock of %s is off by %s", m.name, by)
	m.wall.Store(int64(by))
}
