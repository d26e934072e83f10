package reconcile_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/meta/rules/rulestest"
)

// simulation adds users and an oracle to a cluster. The oracle knows nothing about the rules or the
// planner. It watches what users do to their disks, and then looks at the disks.
type simulation struct {
	*cluster
	contents int
	// wanted has the contents that a user wrote and that no user has since replaced or deleted.
	wanted map[int]bool
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	c := &cluster{rand: rand.New(rand.NewPCG(seed, 0)), head: rulestest.NewTree()}
	c.failed = func(format string, args ...any) {
		t.Helper()
		t.Log("\n" + strings.Join(c.trace[:min(len(c.trace), 1000)], "\n"))
		for _, n := range c.nodes {
			t.Logf("disk of %s:\n%s", n.name, n.disk)
		}
		t.Fatalf("LOCKSTEP_SEED=%d: %s", seed, fmt.Sprintf(format, args...))
	}
	for range 2 + c.rand.IntN(2) {
		d := c.addNode().disk
		d.noBirthTimes, d.noInodes = c.sometimes(), c.rand.IntN(25) == 0
	}
	return &simulation{cluster: c, wanted: map[int]bool{}}
}

// forSeeds runs fn for LOCKSTEP_CASES seeds, starting at LOCKSTEP_SEED.
func forSeeds(t *testing.T, fn func(*simulation)) {
	t.Parallel()
	first, _ := strconv.ParseUint(os.Getenv("LOCKSTEP_SEED"), 10, 64)
	cases, err := strconv.ParseUint(os.Getenv("LOCKSTEP_CASES"), 10, 64)
	if err != nil {
		cases = testutil.Scale[uint64](300, 2000)
	}
	for i := range cases {
		fn(newSimulation(t, first+i))
	}
}

func pick[T any](s *simulation, from []T) T { return from[s.rand.IntN(len(from))] }

func (s *simulation) newContent() int {
	s.contents++
	s.wanted[s.contents] = true
	return s.contents
}

func (s *simulation) remove(d *disk, root id.Path) {
	for _, p := range d.within(root) {
		delete(s.wanted, d.files[p].content)
		delete(d.files, p)
	}
}

func (s *simulation) overwrite(d *disk, f *file) {
	delete(s.wanted, f.content)
	f.content, f.MTime, f.CTime = s.newContent(), filetime.Unix(0, d.tick()), d.tick()
}

func (s *simulation) randomDir(d *disk) id.Path {
	dirs := slices.DeleteFunc(d.paths(), func(p id.Path) bool { return d.stat(p).Kind != vfs.Dir })
	return pick(s, append(dirs, ""))
}

// act changes a disk at random. There are few names, so that users collide.
func (s *simulation) act(n *node) {
	d := n.disk
	to := s.randomDir(d).Join(pick(s, []string{"a", "b", "c", "a~"}))
	from := pick(s, append(d.paths(), to))
	source, target := d.files[from], d.stat(to)
	action := pick(s, strings.Fields("mkdir mkdir save save save same edit edit move move move copy swap remove chmod"))
	switch {
	case action == "mkdir" && target.Kind == vfs.Absent:
		d.create(to, vfs.Dir, 0)
	case action == "save" && target.Kind != vfs.Dir:
		s.remove(d, to)
		d.create(to, vfs.File, s.newContent())
	case action == "same" && target.Kind != vfs.Dir: // content that several users have, such as an empty file
		s.remove(d, to)
		d.create(to, vfs.File, 0)
	case source == nil:
		return
	case action == "edit" && source.Kind == vfs.File:
		s.overwrite(d, source)
	case action == "move" && !to.Within(from) && !from.Within(to):
		s.remove(d, to)
		d.rename(from, to)
	case action == "copy" && !to.Within(from) && target.Kind == vfs.Absent: // a move in two steps
		for _, p := range d.within(from) {
			d.create(p.Rebase(from, to), d.files[p].Kind, d.files[p].content)
		}
		n.ingest()
		maps.DeleteFunc(d.files, func(p id.Path, _ *file) bool { return p.Within(from) })
	case action == "swap" && !to.Within(from) && !from.Within(to) && target.Kind != vfs.Absent:
		d.rename(from, "swap")
		d.rename(to, from)
		d.rename("swap", to)
	case action == "remove":
		s.remove(d, from)
	case action == "chmod":
		source.Mode, source.CTime = pick(s, []uint32{0o755, 0o700, 0o750}), d.tick()
	default:
		return
	}
	n.logf("USER %s from %s to %s (#%d)", action, from, to, s.contents)
}

// run interleaves users with the steps of the nodes. Each node has its own pace for each step, so
// some are offline, slow to scan or slow to install.
func (s *simulation) run(user func(*node)) {
	var steps []func() bool
	for _, n := range s.nodes {
		for _, step := range n.steps() {
			steps = append(steps, slices.Repeat([]func() bool{step}, pick(s, []int{0, 1, 3, 3}))...)
		}
		steps = append(steps, slices.Repeat([]func() bool{func() bool { user(n); return true }}, 4)...)
	}
	for range 20 + s.rand.IntN(100) {
		s.clock += s.rand.Int64N(2e8)
		pick(s, steps)()
	}
}

// rollBack restores an earlier tree. The user has previewed it, and so knows what it replaces.
func (s *simulation) rollBack(target map[id.Path]entry.Version) {
	want := map[entry.ID]entry.Entry{}
	var ids []entry.ID
	for _, tree := range []map[id.Path]entry.Version{target, s.head.Paths()} {
		for _, p := range slices.Sorted(maps.Keys(tree)) {
			if v := tree[p]; !slices.Contains(ids, v.ID) {
				if ids = append(ids, v.ID); len(ids) <= len(target) {
					want[v.ID] = v.Entry
				}
			}
		}
	}
	var changes []entry.Change
	for _, e := range ids {
		head := s.head.Head(e)
		if !head.IsLive() {
			head.Entry = entry.Entry{}
		}
		if head.Content != want[e].Content {
			delete(s.wanted, int(head.Size))
		}
		changes = append(changes, entry.Change{ID: e, Version: s.newID(), Base: head.Version, Old: head.Entry, New: want[e]})
	}
	result, err := rules.Transact(s.head, rules.Commit{Changes: changes})
	if err != nil {
		s.failed("roll back: %v", err)
	}
	s.trace = append(s.trace, "USER rolls back")
	s.commit(nil, result)
}

// check lets the nodes finish. All disks must then be equal and have all wanted content.
func (s *simulation) check() {
	s.converge()
	first := s.nodes[0].disk
	for _, n := range s.nodes {
		if n.disk.String() != first.String() {
			s.failed("the disks differ")
		}
	}
	if head := slices.Sorted(maps.Keys(s.head.Paths())); !slices.Equal(head, first.paths()) {
		s.failed("the disks differ from the head, which has %q", head)
	}
	missing := maps.Clone(s.wanted)
	for _, f := range first.files {
		delete(missing, f.content)
	}
	if len(missing) > 0 {
		s.failed("nobody replaced or deleted the contents %v, but they are gone", slices.Sorted(maps.Keys(missing)))
	}
}

func (s *simulation) checkNoConflicts(except rules.ConflictKind) {
	for i, e := range s.log {
		if slices.ContainsFunc(e.Conflicts, func(c rules.Conflict) bool { return c.Kind != except }) {
			s.failed("revision %d has the conflicts %+v", i+1, e.Conflicts)
		}
	}
}

func concurrentUsers(s *simulation) {
	for range 3 {
		earlier := s.head.Paths()
		if s.run(s.act); s.sometimes() {
			s.rollBack(earlier)
		}
		if s.rand.IntN(2) == 0 {
			s.check()
		}
	}
	s.check()
}

func TestConcurrentUsersLoseNothing(t *testing.T) { forSeeds(t, concurrentUsers) }

func TestOneWriterNeverConflicts(t *testing.T) {
	forSeeds(t, func(s *simulation) {
		for range 3 {
			writer := pick(s, s.nodes)
			written := writer.disk.String()
			checkUntouched := func() {
				if writer.disk.String() != written {
					s.failed("syncing changed the disk of the only writer, which was:\n%s", written)
				}
			}
			s.run(func(*node) {
				checkUntouched()
				s.act(writer)
				written = writer.disk.String()
			})
			s.check()
			checkUntouched()
			s.checkNoConflicts(0)
			for _, v := range s.head.Paths() {
				if strings.HasPrefix(v.Name, ".") {
					s.failed("the temporary name %q was committed", v.Name)
				}
			}
		}
	})
}

// Each user edits and moves only entries of their own, but in everybody's directories. Names never
// collide. The only possible conflict is two moves that would form a cycle.
func TestDifferentEntriesNeverConflict(t *testing.T) {
	forSeeds(t, func(s *simulation) {
		s.calm = true // A move is recognized only if both of its ends are seen.
		for _, n := range s.nodes {
			n.disk.noInodes, n.disk.noBirthTimes = false, false
		}
		names, entries := 0, 0
		for range 3 {
			s.run(func(n *node) {
				d := n.disk
				names++
				to := s.randomDir(d).Join(fmt.Sprintf("%s-%d.", n.name, names))
				from := pick(s, append(slices.DeleteFunc(d.paths(), func(p id.Path) bool { return !strings.HasPrefix(p.Base(), n.name) }), "", ""))
				n.logf("USER from %s to %s", from, to)
				switch heads := s.rand.IntN(2) == 0; {
				case from == "" && heads:
					d.create(to, vfs.Dir, 0)
					entries++
				case from == "":
					d.create(to, vfs.File, s.newContent())
					entries++
				case heads && d.stat(from).Kind == vfs.File:
					s.overwrite(d, d.files[from])
				case !to.Within(from):
					d.rename(from, to)
				}
			})
		}
		s.check()
		s.checkNoConflicts(rules.MoveConflict)
		if got := len(s.head.Paths()); got != entries {
			s.failed("the users created %d entries, but there are %d", entries, got)
		}
	})
}

func TestSeedReplaysExactly(t *testing.T) {
	for seed := range uint64(20) {
		a, b := newSimulation(t, seed), newSimulation(t, seed)
		concurrentUsers(a)
		concurrentUsers(b)
		if !slices.Equal(a.trace, b.trace) {
			t.Errorf("seed %d gave two different traces", seed)
		}
	}
}
