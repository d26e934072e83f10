package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func (w *world) setServer(n id.Node, server bool) Outcome {
	return w.do(nodeA, command.NodeCmd{Op: command.NodeSetServer, Record: command.NodeRecord{ID: n, Server: server}})
}

func (w *world) isServer(n id.Node) bool {
	v := w.m.View()
	defer v.Close()
	record, _, err := v.Members().Get(n)
	w.ok(err)
	return record.Server
}

func TestServerOutlastsOtherChanges(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	next := id.Node{0xd}
	w.equal("a stranger", w.reason(w.setServer(next, true)), "no such node")
	w.must(w.setServer(nodeB, true))
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeUpdate, Record: command.NodeRecord{ID: nodeB, Name: "nas"}}))
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeReplace, Record: command.NodeRecord{ID: next}, Old: nodeB}))
	w.equal("after a new name and key", w.isServer(next), true)
	w.must(w.setServer(next, false))
	w.equal("after clearing it", w.isServer(next), false)
}

func TestLostServerReturnsAsOrdinaryMember(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	next := id.Node{0xd}
	w.must(w.setServer(nodeB, true))
	w.must(w.propose(Envelope{Node: nodeA, Session: w.session[nodeA]}, command.RecoverCmd{Recoveries: 1}))
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeReplace, Record: command.NodeRecord{ID: next}, Old: nodeB}))
	w.equal("a server", w.isServer(next), false)
}
