package meta

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// invite has node by create an invite, which node a uses to admit n.
func (w *world) invite(by, n id.Node, hash id.Digest) {
	w.t.Helper()
	w.now = w.now.Add(time.Second)
	w.must(w.do(by, command.InviteCmd{Op: command.InviteAdd, Hash: hash}))
	w.must(w.do(nodeA, command.NodeCmd{
		Op: command.NodeAdmit, Invite: hash,
		Record: command.NodeRecord{ID: n, Name: "n" + n.Short(), AdmittedBy: nodeA},
	}))
	w.start(n, n[0])
}

// The trail from a machine to those that it brought in survives new keys and removals.
func TestAdmittedThrough(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	b2, middle, last, last2, clone := id.Node{0xb2}, id.Node{0x11}, id.Node{0x12}, id.Node{0x13}, id.Node{0x14}
	w.invite(nodeB, middle, id.Digest{0x21})
	w.invite(middle, last, id.Digest{0x22})
	w.invite(nodeA, clone, inviteOnBehalf(nodeB, id.Digest{31: 1}))
	w.must(w.replace(nodeA, nodeB, b2))
	w.must(w.replace(nodeA, last, last2))
	w.must(w.do(b2, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: middle}}))
	w.must(w.do(nodeC, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: b2}}))

	v := w.m.View()
	defer v.Close()
	all, err := v.Members().Admissions()
	w.ok(err)
	through := func(n, trusted id.Node) (nodes []id.Node) {
		for _, a := range AdmittedThrough(all, n, trusted) {
			nodes = append(nodes, a.Node)
		}
		return nodes
	}
	w.equal("admitted by b", through(b2, nodeA), []id.Node{middle, clone, last2})
	w.equal("admitted by a, except through b", through(nodeA, b2), []id.Node{nodeC})
	removal, _, err := v.Members().Removal(b2)
	w.ok(err)
	w.equal("removal of b", removal, Removal{Name: "b", By: nodeC})
}

// A removed machine carries on alone, and nobody can follow it with an old key or invite.
func TestRemoveOthers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	w.must(w.do(nodeB, command.InviteCmd{Op: command.InviteAdd, Hash: id.Digest{0x21}}))
	w.must(w.propose(Envelope{Node: nodeB, Session: w.session[nodeB]}, command.RecoverCmd{Recoveries: 1})) // c is lost
	w.must(w.do(nodeB, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: nodeA}}))

	for range 2 {
		w.ok(w.m.RemoveOthers(command.NodeRecord{ID: nodeA, Name: "a"}))
	}
	w.must(w.propose(Envelope{Node: nodeA, Session: id.Session{9}}, command.RecoverCmd{Recoveries: 2}))
	w.start(nodeA, 10)
	w.commit(nodeA, put("g", command.Base{}, file("two")))
	w.wantTree("f: one", "g: two")
	for _, old := range []id.Node{nodeB, nodeC} {
		w.equal("replacing a key", w.replace(nodeA, old, id.Node{7}).Reason, ReasonSignerGone)
	}
	admit := command.NodeCmd{
		Op: command.NodeAdmit, Invite: id.Digest{0x21}, Record: command.NodeRecord{ID: id.Node{7}, Name: "x"},
	}
	w.equal("using an invite", w.do(nodeA, admit).Reason, ReasonUnknownInvite)
}

// The proposer's state may lag, so the state machine must keep former keys out by itself.
func TestAdmitCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admit := func(n, original id.Node) Outcome {
		return w.do(nodeA, command.NodeCmd{
			Op: command.NodeAdmitCopy, Old: original, Record: command.NodeRecord{ID: n, Name: "clone"},
		})
	}
	remove := func(n id.Node) {
		w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: n}}))
	}
	clone := id.Node{0xd}
	w.equal("a copy", admit(clone, nodeB).Kind, Accepted)
	w.equal("a repeat", admit(clone, nodeB).Kind, Unchanged)
	remove(clone)
	w.equal("a removed copy", admit(clone, nodeB).Reason, ReasonKeyTaken)
	remove(nodeC)
	w.equal("a removed member", admit(nodeC, nodeB).Reason, ReasonKeyTaken)
	w.equal("a removed member's copy", admit(id.Node{0xe}, nodeC).Reason, ReasonSignerGone)
	w.equal("a stranger's copy", admit(id.Node{0xe}, id.Node{0xe}).Reason, ReasonSignerGone)
}
