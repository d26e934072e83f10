package meta

import (
	"errors"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// replace has node by replace member old with newID, and starts a session for the new ID.
func (w *world) replace(by, old, newID id.Node) Outcome {
	w.t.Helper()
	o := w.do(by, command.NodeCmd{Op: command.NodeReplace, Old: old, Record: command.NodeRecord{ID: newID}})
	if o.Kind == Accepted {
		w.seqs[newID] = w.seqs[old]
		w.start(newID, newID[0])
	}
	return o
}

// A replaced node continues its sequence numbers, and commits under its old key count as its
// own.
func TestReplaceNode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	b2 := id.Node{0xb2}
	w.commit(nodeB, put("f", command.Base{}, file("one")))
	w.must(w.replace(nodeA, nodeB, b2))
	if o := w.replace(nodeA, nodeB, b2); o.Kind != Unchanged || string(o.Detail) != "b" {
		t.Errorf("repeated replacement: got %+v, want Unchanged", o)
	}
	v := w.m.View()
	r, ok, err := v.Members().Get(b2)
	_, still, _ := v.Members().Get(nodeB)
	same, serr := v.Members().SameNode(b2, nodeB)
	if err != nil || serr != nil || !ok || still || r.Name != "b" || !same {
		t.Errorf("new record %+v, old ID is a member: %v, SameNode: %v; errors: %v, %v", r, still, same, err, serr)
	}
	_ = v.Close()
	if o := w.commit(b2, put("f", w.head(), file("two"))); w.tree() != "f: two" {
		t.Errorf("edit of its own file: got %+v, want it accepted cleanly", o)
	}
	if r := w.reason(w.propose(Envelope{Node: nodeB, Session: w.session[nodeB], Lane: w.folder, Sequence: 9}, command.CommitCmd{Folder: w.folder})); r != ReasonNotMember {
		t.Errorf("got %q, want ReasonNotMember", r)
	}
	// Exactly one sequence gap is allowed after a replacement.
	w.seqs[b2][w.folder] += 5
	w.must(w.replace(nodeA, b2, id.Node{0xb3}))
	w.commit(id.Node{0xb3}, put("g", command.Base{}, file("one")))
	w.seqs[id.Node{0xb3}][w.folder]++
	if r := w.reason(w.do(id.Node{0xb3}, command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit})); r != ReasonGap {
		t.Errorf("got %q, want ReasonGap", r)
	}
	for _, bad := range [][2]id.Node{{nodeB, {7}}, {{9}, {7}}, {nodeC, nodeA}, {nodeA, {7}}} {
		if o := w.replace(nodeA, bad[0], bad[1]); o.Kind != Refused {
			t.Errorf("replace %s with %s: got %+v, want Refused", bad[0].Short(), bad[1].Short(), o)
		}
	}
	w.checkInvariants()
}

// The recovering node may have lost its latest proposals with its log, so each of its lanes
// allows one sequence gap.
func TestRecoveryAllowsSequenceGap(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	other := id.Folder{0xf1}
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: other, Name: "other"}))
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	w.must(w.propose(Envelope{Node: nodeA, Session: w.session[nodeA]}, command.RecoverCmd{Recoveries: 1}))
	for lane, c := range map[id.Folder]command.Command{
		{}: command.NodeCmd{Op: command.NodeUpdate, Record: command.NodeRecord{ID: nodeA}},
		w.folder: command.CommitCmd{
			Folder: w.folder, Origin: command.OriginEdit, Changes: fresh(put("g", command.Base{}, file("two"))),
		},
		other: command.CommitCmd{
			Folder: other, Origin: command.OriginEdit, Changes: fresh(put("g", command.Base{}, file("two"))),
		},
	} {
		w.seqs[nodeA][lane] += 3
		w.must(w.do(nodeA, c))
		w.seqs[nodeA][lane]++
		if r := w.reason(w.do(nodeA, c)); r != ReasonGap {
			t.Errorf("second gap in lane %s: got %q, want ReasonGap", lane, r)
		}
	}
	w.wantTree("f: one", "g: two")
}

// A node can lose its log before ClusterCmd is applied, so RecoverCmd may come first.
func TestRecoveryBeforeClusterCmd(t *testing.T) {
	t.Parallel()
	m, err := NewStateMachine(oneDB{memDB(t)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, m: m}
	env, first := Envelope{Node: nodeA, Session: id.Session{1}}, command.ClusterCmd{
		ID: id.Cluster{0xcc}, First: command.NodeRecord{ID: nodeA, Name: "a"},
	}
	w.must(w.propose(env, command.RecoverCmd{Recoveries: 1}))
	w.must(w.propose(env, first))
	v := m.View()
	defer v.Close()
	if c, err := v.Cluster(); err != nil || c.ID != first.ID || c.Recoveries != 1 {
		t.Errorf("%+v, %v", c, err)
	}
	if o := w.propose(env, first); o.Kind != Refused {
		t.Errorf("second ClusterCmd: got %+v, want Refused", o)
	}
}

// A recovery leaves one member. A lost member can rejoin unless it has been removed.
func TestRecover(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeB, put("f", command.Base{}, file("one")))
	recover := func(n uint64) Outcome {
		return w.propose(Envelope{Node: nodeA, Session: w.session[nodeA]}, command.RecoverCmd{Recoveries: n})
	}
	w.must(recover(1))
	if o := recover(1); o.Kind != Refused {
		t.Errorf("duplicate recovery: got %+v, want Refused", o)
	}
	v := w.m.View()
	all, err := v.Members().All()
	lost, lerr := v.Members().Lost()
	c, cerr := v.Cluster()
	if err != nil || lerr != nil || cerr != nil || len(all) != 1 || all[0].ID != nodeA || len(lost) != 2 || c.Recoveries != 1 {
		t.Errorf("members %+v, lost %+v, cluster %+v; %v %v %v", all, lost, c, err, lerr, cerr)
	}
	_ = v.Close()
	b2 := id.Node{0xb2}
	w.must(w.replace(nodeA, nodeB, b2))
	w.commit(b2, put("g", command.Base{}, file("one")))
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeC}}))
	if o := w.replace(nodeA, nodeC, id.Node{0xc2}); o.Kind != Refused {
		t.Errorf("a removed node rejoined: %+v", o)
	}
	v = w.m.View()
	defer v.Close()
	if lost, err := v.Members().Lost(); err != nil || len(lost) > 0 {
		t.Errorf("LostNodes() = %+v, %v; want none", lost, err)
	}
}

func TestInvites(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := id.Digest{42}
	admit := func(n id.Node, name string) Outcome {
		return w.do(nodeA, command.NodeCmd{
			Op: command.NodeAdmit, Invite: h, Record: command.NodeRecord{ID: n, Name: name, Address: "x:1"},
		})
	}
	if r := w.reason(admit(id.Node{1}, "x")); r != ReasonUnknownInvite {
		t.Errorf("got %q, want ReasonUnknownInvite", r)
	}
	w.must(w.do(nodeB, command.InviteCmd{
		Op: command.InviteAdd, Hash: h, Role: command.RoleLearner, Expires: w.now.Add(time.Minute),
	}))
	if o := admit(id.Node{1}, "a"); o.Kind != Accepted || string(o.Detail) != "a-2" {
		t.Errorf("unexpected outcome: %+v", o)
	}
	if o := admit(id.Node{1}, "a"); o.Kind != Unchanged || string(o.Detail) != "a-2" {
		t.Errorf("unexpected outcome: %+v", o)
	}
	if r := w.reason(admit(id.Node{2}, "y")); r != ReasonUsedInvite {
		t.Errorf("got %q, want ReasonUsedInvite", r)
	}
	h = id.Digest{43}
	w.must(w.do(nodeB, command.InviteCmd{Op: command.InviteAdd, Hash: h, Expires: w.now.Add(time.Minute)}))
	w.now = w.now.Add(time.Hour)
	if r := w.reason(admit(id.Node{2}, "y")); r != ReasonExpiredInvite {
		t.Errorf("got %q, want ReasonExpiredInvite", r)
	}
	h = id.Digest{44}
	w.must(w.do(nodeB, command.InviteCmd{Op: command.InviteAdd, Hash: h}))
	w.must(w.do(nodeB, command.InviteCmd{Op: command.InviteRevoke, Hash: h}))
	if r := w.reason(admit(id.Node{2}, "y")); r != ReasonUnknownInvite {
		t.Errorf("got %q, want ReasonUnknownInvite", r)
	}
	w.must(w.do(nodeA, command.NodeCmd{
		Op: command.NodeUpdate, Record: command.NodeRecord{ID: id.Node{1}, Address: "y:2", Name: "b"},
	}))
	v := w.m.View()
	n, ok, err := v.Members().Get(id.Node{1})
	if err != nil || !ok || n.Address != "y:2" || n.Name != "b-2" || n.Role != command.RoleLearner {
		t.Errorf("%+v %v", n, err)
	}
	_ = v.Close()
	// Unlike NodeUpdate, NodeSetRole can restore the default role.
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeSetRole, Record: command.NodeRecord{ID: id.Node{1}}}))
	for _, bad := range []command.NodeRecord{{ID: id.Node{1}, Role: command.RoleLearner + 1}, {ID: id.Node{99}}} {
		if o := w.do(nodeA, command.NodeCmd{Op: command.NodeSetRole, Record: bad}); o.Kind != Refused {
			t.Errorf("setting the role of %+v was not refused", bad)
		}
	}
	v = w.m.View()
	if n, _, err := v.Members().Get(id.Node{1}); err != nil || n.Name != "b-2" || n.Role != command.RoleAuto {
		t.Errorf("after NodeSetRole: %+v, %v", n, err)
	}
	_ = v.Close()
	// Removing a node revokes its unused invites, but not those of other members.
	fromRemoved, fromMember := id.Digest{45}, id.Digest{46}
	w.must(w.do(nodeC, command.InviteCmd{Op: command.InviteAdd, Hash: fromRemoved}))
	w.must(w.do(nodeA, command.InviteCmd{Op: command.InviteAdd, Hash: fromMember}))
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeC}}))
	h = fromRemoved
	if r := w.reason(admit(id.Node{3}, "z")); r != ReasonUnknownInvite {
		t.Errorf("got %q, want ReasonUnknownInvite", r)
	}
	h = fromMember
	w.must(admit(id.Node{3}, "z"))
	if r := w.reason(w.do(nodeC, command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: fresh(put("f", command.Base{}, dir()))})); r != ReasonNotMember {
		t.Errorf("got %q, want ReasonNotMember", r)
	}
}

// A conditional removal is refused if the node has made more proposals since it was planned.
func TestRemovalWithALimit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeC, put("f", command.Base{}, dir()))
	v := w.m.View()
	n, err := v.Proposals(nodeC)
	if err = errors.Join(err, v.Close()); err != nil || n != 1 {
		t.Fatal(n, err)
	}
	w.commit(nodeC, put("g", command.Base{}, dir()))
	if r := w.reason(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeC}, Limit: n + 1})); r != ReasonProposedSince {
		t.Errorf("got %q, want ReasonProposedSince", r)
	}
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeC}, Limit: n + 2}))
}

func TestFolders(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	if o := w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{1}, Name: "docs"}); o.Kind != Refused {
		t.Errorf("got %+v, want Refused", o)
	}
	if o := w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{1}, Name: "No"}); o.Kind != Refused {
		t.Errorf("got %+v, want Refused", o)
	}
	w.must(w.do(nodeA, command.FolderCmd{
		Op: command.FolderSet, ID: w.folder, Options: map[string]string{"merge": "text", "owners": "yes"},
	}))
	w.must(w.do(nodeA, command.FolderCmd{
		Op: command.FolderSet, ID: w.folder, Name: "papers", Options: map[string]string{"owners": ""},
	}))
	v := w.m.View()
	f, ok, err := v.FolderByName("papers")
	if err != nil || !ok || f.ID != w.folder || len(f.Options) != 1 || f.Options["merge"] != "text" {
		t.Errorf("%+v %v %v", f, ok, err)
	}
	_ = v.Close()
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderRemove, ID: w.folder}))
	if o := w.do(nodeA, command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: fresh(put("f", command.Base{}, dir()))}); o.Kind != Refused {
		t.Errorf("got %+v, want Refused", o)
	}
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{1}, Name: "papers"}))
	w.equal("prune of a removed folder", w.do(nodeA, command.PruneCmd{Folder: w.folder}).Kind, Refused)
}
