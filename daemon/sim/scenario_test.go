package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// scenario draws what happens from a seed: never from what has happened, so that a seed is
// always the same scenario.
type scenario struct {
	w   *world
	rng *rand.Rand
	// more draws what was added later, so that older seeds are the same scenarios otherwise; nil in every other one, which has none of it.
	more *rand.Rand
	// amid draws what was added later still, so that these stay what they were too; nil but in every fourth.
	amid    *rand.Rand
	joining []*machine // machines that were to join amid disturbances, and
	leaving *machine   // the one that was to be removed: see members
	made    int        // texts that others of these drew
	n       int        // texts so far
	had     []id.Path  // where something may be by now
}

func pick[T any](s *scenario, from ...T) T { return from[s.rng.IntN(len(from))] }

func (s *scenario) name() string { return pick(s, "a", "b", "c", "d") }

func (s *scenario) path() id.Path {
	p := id.Path(s.name())
	for range pick(s, 0, 0, 1, 2) {
		p = p.Join(s.name())
	}
	return p
}

// some is a path at which something may be, or a directory of one.
func (s *scenario) some() id.Path {
	if len(s.had) == 0 || s.rng.IntN(8) == 0 {
		return s.path()
	}
	p := pick(s, s.had...)
	if d := p.Dir(); d != "" && s.rng.IntN(3) == 0 {
		return d
	}
	return p
}

// play is some rounds of doings and disturbances, each with a quiet end.
func (s *scenario) play() {
	for range 1 + s.rng.IntN(3) {
		for range 3 + s.rng.IntN(30) {
			s.disturb()
			s.step()
			s.rest(pick(s, 0, 0, time.Millisecond, 20*time.Millisecond, 200*time.Millisecond, time.Second, 7*time.Second))
		}
		s.heal()
		s.members()
		s.w.tell("all is well again")
		s.w.quiet()
		s.dieAtRest()
		switch s.rng.IntN(4) {
		case 0, 1:
			s.cutAtRest()
		case 2:
			m := s.w.newMachine()
			s.w.tell("%s joins", m.name)
			s.w.add(m)
			s.w.join(m)
		case 3:
			if others := s.w.machines[1:]; len(others) > 1 {
				s.w.remove(pick(s, others...))
			}
		}
		s.w.quiet() // who has come has all, and nobody lacks who has gone
	}
}

// cutAtRest cuts the power of a machine that has nothing to do: whatever its disk has lost, it is
// no change of anybody's (G8).
func (s *scenario) cutAtRest() {
	m, mode := pick(s, s.w.machines...), pick(s, memfs.PowerCut, memfs.PowerCutSome)
	before := s.w.tree(s.w.head())
	s.w.tell("%s has its power cut at rest", m.name)
	s.off(m, mode)
	time.Sleep(pick(s, 0, time.Second, time.Minute))
	m.start()
	s.w.quiet()
	after := s.w.tree(s.w.head())
	for p, is := range after {
		if _, there := before[p]; there {
			continue
		}
		// Something may be back that was gone, mostly under a name for a moment: of all that a disk
		// can bring back not everything can be told. And the first half of an exchange is a rename.
		delete(after, p)
		for q, was := range before {
			if _, there := after[q]; !there && is == was {
				delete(before, q)
			}
		}
	}
	if !maps.Equal(before, after) && !m.jumped { // else nobody knows what is older
		s.w.failf("G8: a power cut has made\n%sof\n%s", render(after), render(before))
	}
}

func (s *scenario) step() {
	switch m := pick(s, s.w.machines...); s.rng.IntN(52) {
	case 0:
		mode := pick(s, memfs.Kill, memfs.PowerCut, memfs.PowerCutSome)
		s.w.tell("%s %s", m.name, [...]string{"is killed", "has its power cut", "has its power cut, and its disk keeps some"}[mode])
		s.off(m, mode)
	case 1:
		s.w.tell("%s ends", m.name)
		m.shutdown()
	case 2, 3:
		if m.running() == nil {
			s.w.tell("%s starts", m.name)
			m.start()
		}
	case 4:
		s.partition()
	case 5:
		s.w.tell("the network is whole")
		s.w.mend()
	case 6:
		by := pick(s, 0, time.Second, -time.Second, time.Hour, -time.Hour, 10*year, -10*year)
		s.w.tell("the clock of %s's disk is off by %s", m.name, by)
		m.skew.Store(int64(by))
		m.jumped = true
	case 7:
		s.w.tell("%s's disk is full", m.name)
		m.disk.Fail(memfs.OpWrite, "", 0, syscall.ENOSPC)
	case 8:
		s.w.tell("%s's disk has room again", m.name)
		m.disk.ClearFaults()
	case 9:
		disk, op := pick(s, m.disk, m.packs), pick(s, memfs.OpSync, memfs.OpSyncDir, memfs.OpRename)
		nth := 1 + s.rng.IntN(5)
		s.w.tell("a disk of %s fails at its %dth %s from now", m.name, nth, op)
		disk.Fail(op, "", nth, syscall.EIO)
		m.hurt = true
	case 10, 11:
		s.snapshot(m)
	case 12:
		s.rollback(m)
	case 13, 14:
		s.together(pick(s, s.w.users...))
	case 15:
		s.w.tell("the disk of %s's chunks is full", m.name)
		m.packs.Fail(memfs.OpWrite, "", 0, syscall.ENOSPC)
		m.hurt = true // its folder halts
	case 16:
		s.flap()
	case 17, 18:
		slow := pick(s, 0, time.Millisecond, 20*time.Millisecond, slowest)
		s.w.tell("%s's disk takes up to %s to read or to write", m.name, slow)
		m.slow.Store(int64(slow))
	default:
		s.act(pick(s, s.w.users...))
	}
}

// together has a program write some files at once, which are one change (G5).
func (s *scenario) together(u *user) {
	g := make(group)
	for range 2 + s.rng.IntN(3) {
		s.n++
		p, text := s.path(), fmt.Sprintf("%d by %s, together", s.n, u.m.name)
		s.had = append(s.had, p)
		if u.write(p, text) == nil && u.notes[p].text == text {
			g[p] = text
		}
	}
	s.w.tell("%s writes together %v", u.m.name, g)
	u.together = append(u.together, g)
}

const year = 365 * 24 * time.Hour

// slowest is what the slowest disk takes to read or to write, at most.
const slowest = 300 * time.Millisecond

// snapshot has a node take a snapshot of the metadata, and drop its log up to there.
func (s *scenario) snapshot(m *machine) {
	if p := m.running(); p != nil {
		s.w.tell("%s takes a snapshot", m.name)
		ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
		defer cancel()
		_ = p.raft.Snapshot(ctx) // there may be nothing new
	}
}

// rollback has a node's user roll the folder back, if there is a quorum to do it.
func (s *scenario) rollback(m *machine) {
	back := s.rng.IntN(4)
	p := m.running()
	if p == nil || s.w.left {
		return
	}
	v := p.machine.View()
	defer v.Close()
	head, err := v.Head(s.w.folder)
	s.w.must(err)
	if int(head.Revision) <= back {
		return
	}
	to, _, err := v.Commit(s.w.folder, head.Revision-id.Revision(back))
	s.w.must(err)
	s.w.tell("%s rolls back to revision %d", m.name, to.Revision)
	s.w.rolled = true
	p.ended.Add(1)
	s.w.rolling.Go(func() {
		defer p.ended.Done()
		ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
		defer cancel()
		out, err := p.engine.Submit(ctx, meta.RollbackCmd{Folder: s.w.folder, Target: to.Revision, TargetHash: to.Hash.Prefix()})
		if err == nil && out.Revision > 0 {
			s.w.mu.Lock()
			s.w.rolls = append(s.w.rolls, rolledBack{to.Revision, out.Revision})
			s.w.mu.Unlock()
		}
	})
}

func (s *scenario) off(m *machine, mode memfs.CrashMode) { s.w.end(m, mode, s.rng.Uint64()) }

// partition cuts the ways between some machines, at times in one direction alone.
func (s *scenario) partition() {
	for _, from := range s.w.machines {
		for _, to := range s.w.machines {
			if from != to && s.rng.IntN(3) == 0 {
				s.w.tell("nothing comes from %s to %s", from.name, to.name)
				s.w.set(from, to, true)
			}
		}
	}
}

// flap has the ways between two machines cut and whole again and again, within seconds.
func (s *scenario) flap() {
	from, to, both := pick(s, s.w.machines...), pick(s, s.w.machines...), s.rng.IntN(2) == 0
	if from == to {
		return
	}
	waits := make([]time.Duration, 2*(2+s.rng.IntN(10)))
	for i := range waits {
		waits[i] = time.Duration(1+s.rng.IntN(1500)) * time.Millisecond
	}
	s.w.tell("the way from %s to %s comes and goes %d times, both ways: %v", from.name, to.name, len(waits)/2, both)
	s.w.flapping.Go(func() {
		for i, d := range waits {
			s.w.set(from, to, i%2 == 0)
			if both {
				s.w.set(to, from, i%2 == 0)
			}
			time.Sleep(d)
		}
	})
}

// heal ends all disturbances.
func (s *scenario) heal() {
	s.spare()
	s.w.flapping.Wait()
	s.w.mend()
	defer s.w.rolling.Wait()
	for _, m := range s.w.machines {
		m.slow.Store(0)
		m.drags.Store(0)
	}
	time.Sleep(slowest) // what was begun on a full disk has failed then
	for _, m := range s.w.machines {
		m.disk.ClearFaults()
		m.packs.ClearFaults()
		if p := m.running(); p != nil && m.hurt {
			s.w.tell("%s starts anew after its disk failed", m.name)
			s.off(m, memfs.Kill)
		}
		m.hurt = false
		if m.running() == nil {
			m.start()
		}
	}
}

// act is one thing that a user does; many fail, for lack of what they need.
func (s *scenario) act(u *user) {
	p, q, x := s.path(), s.path(), s.some()
	if s.rng.IntN(2) == 0 {
		q = s.some()
	}
	s.n++
	text := fmt.Sprintf("%d by %s", s.n, u.m.name)
	what, err := "", error(nil)
	switch s.rng.IntN(14) {
	case 0, 1:
		what, err = fmt.Sprintf("edits %s: %s", x, text), u.write(x, text)
	case 2, 3:
		s.had = append(s.had, p)
		what, err = fmt.Sprintf("writes %s: %s", p, text), u.write(p, text)
	case 4, 5:
		what, err = fmt.Sprintf("saves %s: %s", x, text), u.save(x, text)
	case 6, 7:
		s.had = append(s.had, q)
		what, err = fmt.Sprintf("renames %s to %s", x, q), u.rename(x, q)
	case 8, 9:
		what, err = fmt.Sprintf("exchanges %s and %s", x, q), u.exchange(x, q)
	case 10, 11:
		what, err = fmt.Sprintf("removes %s", x), u.remove(x)
	case 12:
		what, err = fmt.Sprintf("makes directory %s", p), mkdirs(u.m.disk.Plain(), p)
	case 13:
		u.touch(x)
		what, err = fmt.Sprintf("closes %s to others", x), u.m.disk.Plain().Chmod(x, 0o700)
	}
	if err == nil {
		s.w.tell("%s %s", u.m.name, what)
	}
}
