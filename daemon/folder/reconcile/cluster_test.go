package reconcile_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/meta/rules/rulestest"
)

// cluster runs the real planner and rules on one goroutine. Its random source decides everything,
// including what each step of a node gets to see, so a seed replays exactly.
type cluster struct {
	rand  *rand.Rand
	clock int64
	ids   uint64
	head  *rulestest.Tree
	log   []logEntry
	nodes []*node
	// calm turns off partial batches and other obstacles.
	calm   bool
	trace  []string
	failed func(format string, args ...any)
}

type logEntry struct {
	author *node
	rules.Result
}

type node struct {
	*cluster
	name   string
	disk   *disk
	synced *syncedTree
	remote *rulestest.Tree
	// applied counts log entries. The first sent commits of the outbox are in the log.
	applied, sent int
	outbox        [][]entry.Change
	// dirty has the entries to plan, and jobs the operations in flight.
	dirty map[entry.ID]bool
	jobs  [][]reconcile.Op
}

func (c *cluster) addNode() *node {
	n := &node{
		cluster: c, name: fmt.Sprint("n", len(c.nodes)), disk: &disk{files: map[id.Path]*file{}, clock: &c.clock},
		synced: &syncedTree{}, remote: rulestest.NewTree(), dirty: map[entry.ID]bool{},
	}
	c.nodes = append(c.nodes, n)
	return n
}

func (c *cluster) newID() (next [16]byte) {
	c.ids++
	binary.BigEndian.PutUint16(next[:], uint16(c.ids))
	return next
}

func (c *cluster) sometimes() bool { return !c.calm && c.rand.IntN(5) == 0 }

func (n *node) logf(format string, args ...any) {
	n.trace = append(n.trace, n.name+": "+fmt.Sprintf(format, args...))
}

func (n *node) queued(e entry.ID) (q reconcile.Queued) {
	for _, commit := range n.outbox {
		for _, c := range commit {
			if c.ID == e && c.Old.Location != c.New.Location {
				return reconcile.QueuedAll
			} else if c.ID == e {
				q = reconcile.QueuedUpdate
			}
		}
	}
	return q
}

func (n *node) state() reconcile.State {
	s := reconcile.State{Synced: n.synced, Remote: n.remote, Queued: n.queued, NewID: n.newID, Now: n.clock, Limit: 1000}
	if n.sometimes() {
		s.Limit = 1 + n.rand.IntN(3)
	}
	return s
}

func (n *node) record(updates []reconcile.Update, changes []entry.Change) {
	if n.synced.update(updates...); len(n.synced.paths()) != len(n.synced.records) {
		n.failed("the synced tree of %s is invalid after %+v", n.name, updates)
	}
	if len(changes) > 0 {
		n.outbox = append(n.outbox, changes)
	}
	for _, c := range changes {
		n.logf("queue %.4s: %s -> %s", c.ID, describe(c.Old), describe(c.New))
	}
}

func describe(e entry.Entry) string {
	if !e.Exists() {
		return "none"
	}
	return fmt.Sprintf("%.4s/%s %o #%d", e.Parent, e.Name, e.Mode, e.Size)
}

// Each of the following steps reports whether it had anything to do.

// ingest plans some of the paths that a scan finds.
func (n *node) ingest() bool {
	records, local := n.synced.paths(), localTree{n.disk, map[id.Path]bool{}}
	paths := slices.AppendSeq(n.disk.paths(), maps.Keys(records))
	slices.Sort(paths)
	paths = slices.DeleteFunc(slices.Compact(paths), func(p id.Path) bool { return n.disk.stat(p).Same(records[p].Stat) || n.sometimes() })
	for _, p := range paths {
		local.unread[p] = n.sometimes()
	}
	plan := reconcile.PlanLocal(n.state(), local, paths, func(id.Path) bool { return n.sometimes() })
	n.record(plan.Updates, plan.Changes)
	for _, u := range plan.Updates {
		if u.New.Exists() {
			n.dirty[u.New.ID] = true
		}
	}
	return len(paths) > 0
}

func (n *node) send() bool {
	if n.sent == len(n.outbox) {
		return false
	}
	result, err := rules.Apply(n.head, rules.Commit{Changes: n.outbox[n.sent], Author: n.name, Revision: id.Revision(len(n.log) + 1), KeepLastEdit: true})
	if err != nil {
		n.failed("apply a commit of %s: %v", n.name, err)
	}
	n.sent++
	n.commit(n, result)
	return true
}

func (c *cluster) commit(author *node, result rules.Result) {
	c.head.Add(result)
	c.log = append(c.log, logEntry{author, result})
	for _, v := range result.Versions {
		c.trace = append(c.trace, fmt.Sprintf("r%d: %.4s has state %d, %s", len(c.log), v.ID, v.State, describe(v.Entry)))
	}
	if err := c.head.Check(); err != nil {
		c.failed("the head is invalid: %v", err)
	}
}

func (n *node) receive() bool {
	if n.applied == len(n.log) {
		return false
	}
	next := n.log[n.applied]
	n.applied++
	n.remote.Add(next.Result)
	for _, v := range next.Versions {
		n.dirty[v.ID] = true
	}
	if next.author == n {
		for _, c := range n.outbox[0] {
			n.dirty[c.ID] = true
		}
		n.outbox, n.sent = n.outbox[1:], n.sent-1
	}
	return true
}

// plan plans some of the entries that have changed. It never looks at the others again.
func (n *node) plan() bool {
	busy := func(e entry.ID) bool {
		return slices.ContainsFunc(n.jobs, func(job []reconcile.Op) bool {
			return slices.ContainsFunc(job, func(op reconcile.Op) bool { return op.ID() == e })
		})
	}
	ids := slices.SortedFunc(maps.Keys(n.dirty), func(a, b entry.ID) int { return bytes.Compare(a[:], b[:]) })
	ids = slices.DeleteFunc(ids, func(e entry.ID) bool { return busy(e) || n.sometimes() })
	n.rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	plan := reconcile.PlanRemote(n.state(), ids, busy)
	for _, e := range ids {
		delete(n.dirty, e)
	}
	n.record(plan.Updates, plan.Changes)
	for _, r := range plan.Rebinds {
		n.logf("rebind %.4s to %.4s", r.From, r.To)
		n.synced.rebind(r)
		n.dirty[r.From] = true
		n.dirty[r.To] = true
	}
	for _, w := range plan.Waiting {
		n.dirty[w.ID] = true
	}
	for _, job := range [][]reconcile.Op{plan.Moves, plan.Ops} {
		if len(job) > 0 {
			n.jobs = append(n.jobs, job)
		}
	}
	return len(ids) > 0
}

// install runs any one job, or the first part of it.
func (n *node) install() bool {
	if len(n.jobs) == 0 {
		return false
	}
	i := n.rand.IntN(len(n.jobs))
	job, ok := n.jobs[i], true
	n.jobs = slices.Delete(n.jobs, i, i+1)
	for i, fits := range reconcile.Check(n.synced, n.queued, job) {
		op := job[i]
		if fits && ok {
			if op.New.Stat, ok = n.disk.run(op); ok {
				n.logf("operation %d on %.4s: %s %s #%d", op.Kind, op.ID(), op.From, op.Path, op.New.Size)
				n.record([]reconcile.Update{op.Update}, nil)
			}
		}
		if !fits || !ok || op.Partial {
			n.dirty[op.ID()] = true
		}
	}
	return true
}

func (n *node) steps() []func() bool {
	return []func() bool{n.ingest, n.send, n.receive, n.plan, n.install}
}

// converge runs all nodes until none has anything to do.
func (c *cluster) converge() {
	defer func(calm bool) { c.calm = calm }(c.calm)
	c.calm = true
	for range 500 {
		c.clock += 1e9
		busy := false
		for _, n := range c.nodes {
			for _, step := range n.steps() {
				busy = step() || busy
			}
		}
		if !busy {
			return
		}
	}
	c.failed("the nodes never become idle")
}
