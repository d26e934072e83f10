package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// TestWithoutQuorum runs random scenarios in which five nodes are partitioned nearly all the time. It takes
// the same variables as TestSimulation.
func TestWithoutQuorum(t *testing.T) {
	campaign(t, testutil.Scale[uint64](3, 20), func(t *testing.T, first, end uint64) {
		for seed := first; seed < end; seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				simulate(t, seed, 5, func(w *world) { newOutage(w).run() })
			})
		}
	})
}

// outage is a scenario for sync without a quorum. For every third seed, the users do anything that those
// of TestSimulation do. Otherwise they keep to what a lineage can follow, which allows stricter checks.
type outage struct {
	scenario
	lineage *lineage // nil if the users do anything
	// documents is the number of documents that were ever created.
	documents int
	lost      *machine
}

func newOutage(w *world) *outage {
	o := &outage{scenario: scenario{w: w, rng: rand.New(rand.NewPCG(w.seed, 5))}}
	for _, i := range o.rng.Perm(len(w.machines))[:pick(&o.scenario, 1, 2, 3, 5, 5)] {
		w.users = append(w.users, newUser(w.machines[i]))
	}
	if w.seed%3 != 0 {
		o.lineage = newLineage(w)
		w.lineage.Store(o.lineage)
	}
	w.varyUptime.Store(w.seed%2 == 0) // Otherwise all five nodes vote.
	return o
}

func (o *outage) run() {
	for range 3 {
		o.edit(o.w.users[0])
	}
	time.Sleep(10 * time.Second) // Let the votes spread.
	o.w.converge()
	for range 1 + o.rng.IntN(2) {
		for range 2 + o.rng.IntN(4) {
			o.rewire()
			for range 2 + o.rng.IntN(10) {
				o.step()
				o.sleep(pick(&o.scenario, 0, time.Millisecond, 20*time.Millisecond, 200*time.Millisecond, time.Second, time.Second, 6*time.Second))
				o.look()
			}
			if o.rng.IntN(2) == 0 {
				o.settle()
			}
		}
		o.reunite()
	}
}

// look waits until the nodes are at rest, and checks that no file has gone back.
func (o *outage) look() {
	synctest.Wait()
	if o.lineage != nil {
		o.lineage.lookEverywhere()
	}
}

func (o *outage) step() {
	s := &o.scenario
	switch m := pick(s, o.w.machines...); o.rng.IntN(33) {
	case 0, 1:
		mode := pick(s, memfs.Kill, memfs.PowerLoss, memfs.PartialPowerLoss)
		o.w.logf("%s crashes (mode %d)", m.name, mode)
		s.crash(m, mode)
		if o.rng.IntN(2) == 0 {
			o.start(m)
		}
	case 2:
		plan := &crashPlan{mode: pick(s, memfs.Kill, memfs.PowerLoss), seed: o.rng.Uint64(), changes: 1 + o.rng.IntN(3)}
		o.w.logf("%s will crash (mode %d) before folder change %d from now", m.name, plan.mode, plan.changes)
		m.planCrash(plan)
	case 3, 4, 5:
		o.start(m)
	case 6:
		s.snapshot(m)
	case 7:
		o.lose(m)
	case 8:
		slow := pick(s, 0, time.Millisecond, 20*time.Millisecond, maxDiskLatency)
		o.w.logf("%s's disk takes up to %s to read or to write", m.name, slow)
		m.diskLatency.Store(int64(slow))
	case 9, 10:
		o.rewire()
	case 11:
		s.flap()
	case 12:
		oneIn := pick[int64](s, 0, 5, 20)
		o.w.logf("the network drops 1 in %d messages (0 means none)", oneIn)
		o.w.dropOneIn.Store(oneIn)
	default:
		o.edit(pick(s, o.w.users...))
	}
}

func (o *outage) start(m *machine) {
	if m.running() == nil {
		o.w.logf("%s starts", m.name)
		m.start()
	}
}

// rewire replaces the network. It makes islands, in which all nodes reach each other, or else keeps links
// at random, so that a neighbor's neighbor may be out of reach.
func (o *outage) rewire() {
	islands := o.rng.IntN(2) == 0
	island := map[*machine]int{}
	for i, at := range o.rng.Perm(len(o.w.machines)) {
		island[o.w.machines[at]] = i / 2
		if o.rng.IntN(6) == 0 {
			island[o.w.machines[at]] = 0
		}
	}
	var links []string
	for i, a := range o.w.machines {
		for _, b := range o.w.machines[i+1:] {
			up := island[a] == island[b]
			if !islands {
				up = o.rng.IntN(3) == 0
			}
			if up {
				links = append(links, a.name+"-"+b.name)
			}
			o.w.setLinkDown(a, b, !up)
			o.w.setLinkDown(b, a, !up)
		}
	}
	o.w.logf("the links are now %s", links)
}

// edit performs one user action.
func (o *outage) edit(u *user) {
	s := &o.scenario
	if o.lineage == nil {
		s.act(u)
		return
	}
	o.look()
	defer o.look()
	o.n++
	text := fmt.Sprintf("%d by %s", o.n, u.m.name)
	// All choices are made first, because what is on the disk must not affect later ones.
	action, which, inPlace, dir := o.rng.IntN(12), o.rng.IntN(1000), o.rng.IntN(2) == 0, pick[id.Path](s, "", "", "d")
	if o.n == 1 {
		o.w.must(mkdirs(u.m.disk.Plain(), "d"))
	}
	if action == 0 || o.documents < 3 {
		o.documents++
		action = 1
		which = o.documents - 1
	}
	paths := slices.DeleteFunc(u.m.documentPaths(), func(p id.Path) bool { return strings.ContainsAny(string(p), "(~") })
	if action == 1 || len(paths) == 0 { // Others may be creating the same document.
		p := id.Path(fmt.Sprint("f", which%o.documents))
		if i := slices.IndexFunc(paths, func(q id.Path) bool { return documentAt(q) == documentAt(p) }); i >= 0 {
			p = paths[i]
		}
		o.write(u, p, text, true)
		return
	}
	switch p := paths[which%len(paths)]; action {
	case 2:
		o.lineage.willVacate(u.m, p, false)
		o.w.logf("%s removes %s: %v", u.m.name, p, u.remove(p))
	case 3:
		to := dir.Join(fmt.Sprintf("%s-%d", documentAt(p), o.n))
		o.lineage.willVacate(u.m, p, true)
		o.w.logf("%s renames %s to %s: %v", u.m.name, p, to, u.rename(p, to))
	default:
		o.write(u, p, text, inPlace)
	}
}

func (o *outage) write(u *user, p id.Path, text string, inPlace bool) {
	o.lineage.willWrite(u.m, p, text)
	write := u.save
	if inPlace {
		write = u.write
	}
	o.w.logf("%s writes %s: %s: %v", u.m.name, p, text, write(p, text))
}

// lose destroys a machine that has a user. It stays a member. At most one is lost, so a quorum can return.
func (o *outage) lose(m *machine) {
	isAuthor := slices.ContainsFunc(o.w.users, func(u *user) bool { return u.m == m })
	if o.lineage == nil || o.lost != nil || !isAuthor || m == o.w.machines[0] {
		return
	}
	o.w.logf("%s is lost for good", m.name)
	o.lost = m
	o.w.hadRemoval = true
	o.w.crash(m, memfs.PowerLoss, 0)
	o.w.forget(m)
	if len(o.w.users) == 0 {
		o.w.users = append(o.w.users, newUser(o.w.machines[0]))
	}
}

// reunite clears all faults, waits for convergence and checks the history.
func (o *outage) reunite() {
	o.heal()
	o.w.logf("all faults are cleared")
	if o.lost != nil {
		o.salvage()
	}
	// After a power loss, a user may have edited the older version that it left, and so raced with the newer.
	o.w.raced = slices.ContainsFunc(o.w.users, func(u *user) bool { return u.m.boots > 0 })
	o.w.converge()
	o.look()
	if o.lineage != nil {
		o.lineage.checkSurvival()
		o.lineage.checkHistory(o.w.head())
	}
}

// salvage checks what has survived the lost machine. It then supplies the content that was lost with it, since
// the others could not converge on a version that none of them has.
func (o *outage) salvage() {
	ctx, cancel := context.WithTimeout(context.Background(), convergeTimeout)
	defer cancel()
	for _, m := range o.w.machines {
		if err := m.await(ctx, (*folder.Engine).Flush); err != nil {
			o.w.failStuck(m, "committing local changes", err)
		}
	}
	o.w.eventually("all queues are empty", func() error {
		head := o.w.head()
		for _, m := range o.w.machines {
			in, err := m.running().engine.Inspect().Info()
			o.w.must(err)
			if in.QueuedSaves > 0 || in.Head != head {
				return fmt.Errorf("%s has %+v", m.name, in)
			}
		}
		return nil
	})
	o.lineage.checkSurvival()
	salvaged := map[id.Digest][]byte{}
	for _, s := range o.lineage.saves {
		if s.author == o.lost {
			salvaged[s.sum()] = []byte(s.text)
		}
	}
	o.w.salvaged.Store(&salvaged)
	o.w.wakeAll()
}

// settle leaves the network as it is, and waits until the nodes that have no leader agree with their neighbors.
func (o *outage) settle() {
	o.cancelCrashes()
	o.w.flapping.Wait()
	o.w.dropOneIn.Store(0)
	o.sleep(2 * captureTime)
	o.w.eventually("connected nodes agree", func() error {
		o.look()
		for _, group := range o.w.components() {
			if err := o.disagreement(group); err != nil {
				time.Sleep(time.Second)
				return err
			}
		}
		return nil
	})
	o.w.logf("connected nodes agree")
}

// components groups the running machines that are connected, directly or through others.
func (w *world) components() [][]*machine {
	var groups [][]*machine
	left := slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.running() == nil })
	for len(left) > 0 {
		group := []*machine{left[0]}
		left = left[1:]
		for i := 0; i < len(group); i++ {
			left = slices.DeleteFunc(left, func(m *machine) bool {
				connected := w.online(group[i], m.id)
				if connected {
					group = append(group, m)
				}
				return connected
			})
		}
		groups = append(groups, group)
	}
	return groups
}

// disagreement describes a difference between two neighbors in group that neither reports, or returns nil.
// Groups with a leader are left out, because the simulated network has no relays to reach it through.
func (o *outage) disagreement(group []*machine) error {
	for _, m := range group {
		if m.restartIfFenced() {
			return fmt.Errorf("%s has restarted", m.name)
		}
		if m.running().hasLeader() {
			return nil
		}
	}
	for i, a := range group {
		for _, b := range group[i+1:] {
			if !o.w.online(a, b.id) {
				continue
			}
			if err := o.compare(a, b); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *outage) compare(a, b *machine) error {
	infoA, err := a.running().engine.Inspect().Info()
	o.w.must(err)
	infoB, err := b.running().engine.Inspect().Info()
	o.w.must(err)
	if infoA.Head != infoB.Head {
		return fmt.Errorf("%s has head %+v, but %s has %+v", a.name, infoA.Head, b.name, infoB.Head)
	}
	treeA, treeB := a.tree(), b.tree()
	for _, p := range slices.Concat(slices.Collect(maps.Keys(treeA)), slices.Collect(maps.Keys(treeB))) {
		if treeA[p] != treeB[p] && !o.isExplained(id.Path(p), a, infoA) && !o.isExplained(id.Path(p), b, infoB) {
			return fmt.Errorf("%s differs without a reason: %s has\n%s%+v\nand %s has\n%s%+v", p, a.name, render(treeA), infoA, b.name, render(treeB), infoB)
		}
	}
	return nil
}

// isExplained reports whether m gives a valid reason why p may differ from its neighbors.
func (o *outage) isExplained(p id.Path, m *machine, in folder.Info) bool {
	needsUser := slices.Concat(in.Blocked, in.Kept)
	if o.lineage == nil { // Moves tie paths together in ways that only the planner knows.
		return len(needsUser)+len(in.Waiting)+len(in.Tentative.Waiting) > 0
	}
	d := documentAt(p)
	isContested := o.lineage.isContested(d)
	isSameDocument := func(b folder.Blocked) bool { return documentAt(b.Path) == d }
	for _, waiting := range in.Tentative.Waiting {
		if documentAt(waiting.Path) == d {
			return isContested
		}
	}
	if slices.ContainsFunc(in.Waiting, isSameDocument) {
		return isContested || o.lacksContent(m, d)
	}
	return slices.ContainsFunc(needsUser, isSameDocument)
}

// lacksContent reports whether a document has a version that neither m nor a neighbor of m can read.
func (o *outage) lacksContent(m *machine, d document) bool {
	for _, s := range o.lineage.saves {
		canSupply := func(source *machine) bool {
			if !o.w.online(m, source.id) {
				return false
			}
			_, ok := source.running().serve(context.Background(), fetch.Want{Kind: chunks.Chunk, ID: s.sum()})
			return ok
		}
		if s.document == d && !slices.ContainsFunc(o.w.machines, canSupply) {
			return true
		}
	}
	return false
}
