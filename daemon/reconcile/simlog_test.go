package reconcile

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
)

// The simulation of TestConvergence: a real state machine, real decisions, and around them
// what the design says of a node, as plainly as it can be said: a disk, an index and a
// queue in maps. This file is the log.

// failure is what a case panics with when a promise is broken.
type failure string

func fail(format string, args ...any) { panic(failure(fmt.Sprintf(format, args...))) }

func check(err error) {
	if err != nil {
		fail("%v", err)
	}
}

type oneDB struct{ db *kv.DB }

func (o oneDB) Acquire() (*kv.DB, func()) { return o.db, func() {} }

// maxSimNodes is how many nodes a case has at most.
const maxSimNodes = 4

// hub is a state machine that some cases use one after the other, each with a folder of its
// own: to open a store takes longer than a case.
type hub struct {
	db       *kv.DB
	m        *meta.Machine
	index    uint64
	now      time.Time
	sequence id.Sequence // of the founder's commands
	sessions uint64
	current  [maxSimNodes]id.Session
	folders  uint64
}

// hubCases is how many cases one hub serves: a new folder's name is compared with all others'.
const hubCases = 40

// founder is a member that only makes the others' folders.
var founder = id.Node{0xff}

func simNode(i int) id.Node { return id.Node{byte(i + 1)} }

func newHub() *hub {
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true, MemtableBytes: 4 << 20})
	check(err)
	m, err := meta.NewMachine(oneDB{db}, nil)
	check(err)
	h := &hub{db: db, m: m, now: time.Unix(1_800_000_000, 0)}
	h.command(meta.Envelope{Node: founder, Session: id.Session{1}}, meta.ClusterCmd{ID: id.Cluster{1}, First: meta.NodeRecord{ID: founder, Name: "founder", Address: "founder:1"}})
	h.command(meta.Envelope{Node: founder, Session: id.Session{1}}, meta.Session{})
	for i := range maxSimNodes {
		invite := id.Digest{byte(i + 1)}
		h.cluster(meta.InviteCmd{Op: meta.InviteAdd, Hash: invite, Expires: h.now.Add(time.Hour)})
		h.cluster(meta.NodeCmd{Op: meta.NodeAdmit, Invite: invite, Record: meta.NodeRecord{ID: simNode(i), Name: fmt.Sprint("n", i+1)}})
	}
	return h
}

// cluster proposes one of the cluster's own commands.
func (h *hub) cluster(c meta.Command) {
	h.sequence++
	h.command(meta.Envelope{Node: founder, Session: id.Session{1}, Sequence: h.sequence}, c)
}

func (h *hub) command(env meta.Envelope, c meta.Command) {
	b, err := meta.EncodeCommand(c)
	check(err)
	if out := h.apply(env, b); out.Kind == meta.Refused {
		fail("%T was refused: %s", c, out.Reason)
	}
}

func (h *hub) apply(env meta.Envelope, b meta.Body) meta.Outcome {
	entries, err := meta.LogEntries(env, b, h.now)
	check(err)
	for _, e := range entries {
		h.index++
		check(h.m.Apply(h.index, e))
	}
	out, _ := h.m.Result(h.index)
	v := h.m.View()
	defer v.Close()
	stored, ok, err := v.Outcome(env.Node, env.Lane, env.Sequence)
	if check(err); ok && out.Kind != meta.Refused {
		out.Changes = stored.Changes
	}
	return out
}

// session starts one of a node's sessions, which fences those before.
func (h *hub) session(n id.Node) (s id.Session) {
	h.sessions++
	binary.BigEndian.PutUint64(s[8:], h.sessions)
	h.command(meta.Envelope{Node: n, Session: s}, meta.Session{})
	h.current[n[0]-1] = s
	return s
}

// moment is the folder after one entry of the log. Equal logs give equal states, so one
// state machine serves all nodes: where a node stands is an index into the moments.
type moment struct {
	head meta.Commit
	tree map[id.Path]meta.Version // the newest version of each path, tombstones too
	node id.Node                  // whose proposal the entry was, and what became of it
	out  meta.Outcome
}

// sim is one case.
type sim struct {
	hub    *hub
	rng    *rand.Rand
	folder id.Folder
	log    []moment
	nodes  []*node
	// queued are the contents that were settled somewhere, of files and of links: they may not
	// be lost. history are those that history holds.
	queued, history map[id.Digest]bool
	clock           int64 // counts what happens on the disks
	story           *strings.Builder
}

func newSim(h *hub, rng *rand.Rand, nodes int) *sim {
	h.folders++
	s := &sim{hub: h, rng: rng, log: make([]moment, 1, 64), queued: make(map[id.Digest]bool), history: make(map[id.Digest]bool)}
	binary.BigEndian.PutUint64(s.folder[:], h.folders)
	h.cluster(meta.FolderCmd{Op: meta.FolderCreate, ID: s.folder, Name: fmt.Sprint("f", h.folders)})
	for i := range nodes {
		s.nodes = append(s.nodes, &node{s: s, id: simNode(i), session: h.current[i], disk: make(map[id.Path]thing), rows: make(map[id.Path]row)})
	}
	return s
}

func (s *sim) tell(format string, args ...any) {
	if s.story != nil {
		fmt.Fprintf(s.story, format+"\n", args...)
	}
}

// chance is true one time in n.
func (s *sim) chance(n int) bool { return s.rng.IntN(n) == 0 }

// deliver brings a proposal to the leader, perhaps again, or too early, or too late.
func (s *sim) deliver(n *node, session id.Session, q queued) {
	if session.IsZero() { // the first since a start
		n.session = s.hub.session(n.id)
		session = n.session
	}
	out := s.hub.apply(meta.Envelope{Node: n.id, Session: session, Lane: s.folder, Sequence: q.sequence}, q.body)
	switch {
	case out.Kind != meta.Refused:
	case out.Reason == meta.ReasonGap, out.Reason == meta.ReasonFenced:
		s.tell("n%d: %d is refused: %s", n.id[0], q.sequence, out.Reason)
		return // nothing of it is kept, and it is sent again
	case out.Reason == meta.ReasonForgotten:
		return // it was acknowledged
	default:
		fail("n%d: proposal %d is refused: %s", n.id[0], q.sequence, out.Reason)
	}
	last := s.log[len(s.log)-1]
	next := moment{head: last.head, tree: last.tree, node: n.id, out: out}
	if out.Revision > last.head.Revision {
		next.tree = maps.Clone(last.tree)
		if next.tree == nil {
			next.tree = make(map[id.Path]meta.Version)
		}
		s.read(&next, out.Revision)
	}
	s.log = append(s.log, next)
}

// read takes a new revision from the state machine.
func (s *sim) read(m *moment, r id.Revision) {
	v := s.hub.m.View()
	defer v.Close()
	var err error
	m.head, err = v.Head(s.folder)
	check(err)
	s.tell("  revision %d by n%d", r, m.head.Node[0])
	check(v.Changes(s.folder, r, func(x meta.Version) error {
		m.tree[x.Path] = x
		s.history[content(x.Entry)], s.history[content(x.Lost)] = true, true
		s.tell("    %s: %s", x.Path, show(x.Entry))
		return nil
	}))
}

// conflicts are the records of the folder.
func (s *sim) conflicts() (out []meta.Conflict) {
	v := s.hub.m.View()
	defer v.Close()
	check(v.Conflicts(s.folder, func(c meta.Conflict) error { out = append(out, c); return nil }))
	return out
}

// holds reports whether there is something in e to lose.
func holds(e meta.Entry) bool { return e.Kind == meta.File || e.Kind == meta.Symlink }

// content names what is in a file, or where a link leads to.
func content(e meta.Entry) id.Digest {
	if e.Kind == meta.Symlink {
		return id.Sum([]byte("-> " + e.Target))
	}
	return e.Content
}

func show(e meta.Entry) string {
	switch e.Kind {
	case meta.File:
		return fmt.Sprintf("file %s %o %d", e.Content.Short(), e.Mode, e.MTime)
	case meta.Dir:
		return fmt.Sprintf("directory %o", e.Mode)
	case meta.Symlink:
		return "-> " + e.Target
	}
	return "absent"
}
