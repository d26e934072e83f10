package meta

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestMachineTitle(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	update := func(r command.NodeRecord) Outcome {
		return w.do(r.ID, command.NodeCmd{Op: command.NodeUpdate, Record: r})
	}
	titleOf := func(n id.Node) string {
		v := w.m.View()
		defer v.Close()
		record, _, err := v.Members().Get(n)
		w.ok(err)
		return record.Title
	}

	tooLong := command.NodeRecord{ID: nodeB, Name: "x", Title: strings.Repeat("X", MaxLabel+1)}
	w.equal("a long title", update(tooLong).Kind, Refused)
	w.must(update(command.NodeRecord{ID: nodeA, Name: "my-desk", Title: "My Desk"}))
	w.must(update(command.NodeRecord{ID: nodeA, Name: "desk"}))
	w.equal("after a plain name", titleOf(nodeA), "")

	w.must(update(command.NodeRecord{ID: nodeB, Name: "home-nas", Title: "Home NAS"}))
	w.must(update(command.NodeRecord{ID: nodeB, Address: "nas.example:7417"}))
	w.equal("after another change", titleOf(nodeB), "Home NAS")

	next := command.NodeRecord{ID: id.Node{0xd}}
	w.must(w.do(nodeA, command.NodeCmd{Op: command.NodeReplace, Record: next, Old: nodeB}))
	w.equal("of a new key", titleOf(next.ID), "Home NAS")
}
