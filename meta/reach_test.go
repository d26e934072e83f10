package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestPublicURL(t *testing.T) {
	t.Parallel()
	const site = "https://files.example.org"
	w := newWorld(t)
	set := func(by id.Node, url string) Outcome {
		record := command.NodeRecord{ID: nodeB, PublicURL: url}
		return w.do(by, command.NodeCmd{Op: command.NodeSetPublicURL, Record: record})
	}
	urlOf := func(n id.Node) string {
		v := w.m.View()
		defer v.Close()
		record, _, err := v.Members().Get(n)
		w.ok(err)
		return record.PublicURL
	}

	w.equal("for another member", set(nodeA, site).Kind, Refused)
	for _, bad := range []string{"http://a.org", "javascript:1", "https://", site + "/", site + "@b.org", site + "\x1b"} {
		w.equal(bad, set(nodeB, bad).Kind, Refused)
	}
	w.must(set(nodeB, "https://[fd00::1]:7400"))
	w.must(set(nodeB, ""))
	w.equal("cleared", urlOf(nodeB), "")
	w.must(set(nodeB, site))
	w.must(w.setServer(nodeB, true))
	w.equal("after another change", urlOf(nodeB), site)

	next := command.NodeRecord{ID: id.Node{0xd}, PublicURL: site}
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeReplace, Record: next, Old: nodeB}))
	w.equal("of a new key", urlOf(next.ID), "")
}

func TestRelay(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	current := func() command.Relay {
		v := w.m.View()
		defer v.Close()
		relay, err := v.Relay()
		w.ok(err)
		return relay
	}
	relay := command.Relay{Address: "relay.example.org:443", Key: id.Node{1}, Secret: [32]byte{2}}

	w.equal("without a key", w.do(nodeB, command.RelayCmd{Relay: command.Relay{Address: "a:1"}}).Kind, Refused)
	w.must(w.do(nodeB, command.RelayCmd{Relay: relay}))
	w.must(w.propose(Envelope{Node: nodeA, Session: w.session[nodeA]}, command.RecoverCmd{Recoveries: 1}))
	w.equal("after a recovery", current(), relay)
	w.must(w.do(nodeA, command.RelayCmd{}))
	w.equal("removed", current().IsZero(), true)
}
