package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// replace has the machine of old go on as now, as its envelope does.
func (w *world) replace(by, old, now id.Node) Outcome {
	w.t.Helper()
	o := w.do(by, NodeCmd{Op: NodeReplace, Old: old, Record: NodeRecord{ID: now}})
	w.judge = nil // the plain rules know no member under two keys
	if o.Kind == Accepted {
		w.seqs[now] = w.seqs[old]
		w.start(now, now[0])
	}
	return o
}

// A machine under a new key is the same author: its queue goes on under its numbers, and
// what it made under the old key is its own work.
func TestReplaceNode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	b2 := id.Node{0xb2}
	w.commit(nodeB, put("f", Base{}, file("one")))
	made := w.seqs[nodeB][w.folder]
	w.must(w.replace(nodeA, nodeB, b2))
	if o := w.replace(nodeA, nodeB, b2); o.Kind != Unchanged || string(o.Detail) != "b" {
		t.Errorf("asked again: %+v", o)
	}
	v := w.m.View()
	r, ok, err := v.Node(b2)
	_, still, _ := v.Node(nodeB)
	same, serr := v.Same(b2, nodeB)
	if err != nil || serr != nil || !ok || still || r.Name != "b" || !same {
		t.Errorf("%+v; the old one is there: %v; the same: %v; %v %v", r, still, same, err, serr)
	}
	_ = v.Close()
	if o := w.commit(b2, edit("f", own(made), file("two"))); len(o.Changes) != 0 {
		t.Errorf("an edit of its own file: %+v", o)
	}
	if r := w.reason(w.raw(Envelope{Node: nodeB, Session: w.session[nodeB], Lane: w.folder, Sequence: 9}, CommitCmd{Folder: w.folder})); r != ReasonNotMember {
		t.Error(r)
	}
	// Numbers may be missing once: a history that was recovered may lack some.
	w.seqs[b2][w.folder] += 5
	w.must(w.replace(nodeA, b2, id.Node{0xb3}))
	w.commit(id.Node{0xb3}, put("g", Base{}, file("one")))
	w.seqs[id.Node{0xb3}][w.folder]++
	if r := w.reason(w.do(id.Node{0xb3}, CommitCmd{Folder: w.folder, Origin: OriginEdit})); r != ReasonGap {
		t.Error(r)
	}
	for _, bad := range [][2]id.Node{{nodeB, {7}}, {{9}, {7}}, {nodeC, nodeA}, {nodeA, {7}}} {
		if o := w.replace(nodeA, bad[0], bad[1]); o.Kind != Refused {
			t.Errorf("%s by %s: %+v", bad[0].Short(), bad[1].Short(), o)
		}
	}
	w.checkInvariants()
}

// The store of a node that was killed lacks what its log had last. Where that is lost, and nobody else has it, the numbers
// of those proposals are used all the same.
func TestRecoveredLanesGoOn(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	other := id.Folder{0xf1}
	w.must(w.do(nodeA, FolderCmd{Op: FolderCreate, ID: other, Name: "other"}))
	w.commit(nodeA, put("f", Base{}, file("one")))
	w.must(w.raw(Envelope{Node: nodeA, Session: w.session[nodeA]}, RecoverCmd{Recoveries: 1}))
	for lane, c := range map[id.Folder]Command{
		{}:       NodeCmd{Op: NodeUpdate, Record: NodeRecord{ID: nodeA}},
		w.folder: CommitCmd{Folder: w.folder, Origin: OriginEdit, Changes: []Change{put("g", own(3), file("two"))}},
		other:    CommitCmd{Folder: other, Origin: OriginEdit, Changes: []Change{put("g", Base{}, file("two"))}},
	} {
		w.seqs[nodeA][lane] += 3
		w.must(w.do(nodeA, c))
		w.seqs[nodeA][lane]++
		if r := w.reason(w.do(nodeA, c)); r != ReasonGap {
			t.Errorf("a second gap in the lane %s: %s", lane, r)
		}
	}
	w.wantTree("f: one", "g: two")
}

// A node may lose its log in its first moments, when that has not said yet which cluster it is of.
func TestRecoveredBeforeItWasFounded(t *testing.T) {
	t.Parallel()
	m, err := NewMachine(oneDB{memDB(t)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, m: m}
	env, first := Envelope{Node: nodeA, Session: id.Session{1}}, ClusterCmd{ID: id.Cluster{0xcc}, First: NodeRecord{ID: nodeA, Name: "a"}}
	w.must(w.raw(env, RecoverCmd{Recoveries: 1}))
	w.must(w.raw(env, first))
	v := m.View()
	defer v.Close()
	if c, err := v.Cluster(); err != nil || c.ID != first.ID || c.Recoveries != 1 {
		t.Errorf("%+v, %v", c, err)
	}
	if o := w.raw(env, first); o.Kind != Refused {
		t.Errorf("founded twice: %+v", o)
	}
}

// After a recovery one member is left. Another one that was there may come back, once, if
// nobody has removed it for good.
func TestRecover(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeB, put("f", Base{}, file("one")))
	recover := func(n uint64) Outcome {
		return w.raw(Envelope{Node: nodeA, Session: w.session[nodeA]}, RecoverCmd{Recoveries: n})
	}
	w.must(recover(1))
	if o := recover(1); o.Kind != Refused {
		t.Errorf("done twice: %+v", o)
	}
	v := w.m.View()
	all, err := v.Nodes()
	lost, lerr := v.Lost()
	c, cerr := v.Cluster()
	if err != nil || lerr != nil || cerr != nil || len(all) != 1 || all[0].ID != nodeA || len(lost) != 2 || c.Recoveries != 1 {
		t.Errorf("members %+v, lost %+v, cluster %+v; %v %v %v", all, lost, c, err, lerr, cerr)
	}
	_ = v.Close()
	b2 := id.Node{0xb2}
	w.must(w.replace(nodeA, nodeB, b2))
	w.commit(b2, put("g", Base{}, file("one")))
	w.must(w.do(nodeA, NodeCmd{Op: NodeRemove, Record: NodeRecord{ID: nodeC}}))
	if o := w.replace(nodeA, nodeC, id.Node{0xc2}); o.Kind != Refused {
		t.Errorf("one that was removed came back: %+v", o)
	}
	v = w.m.View()
	defer v.Close()
	if lost, err := v.Lost(); err != nil || len(lost) > 0 {
		t.Errorf("lost: %+v %v", lost, err)
	}
}
