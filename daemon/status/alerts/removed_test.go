package alerts

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestSavesOfRemovedAuthor(t *testing.T) {
	w := newWorld(t)
	_, laptop := historytest.Key("laptop")
	w.admit(laptop, "laptop")
	w.open()
	carry := func(p id.Path) {
		w.Do(historytest.SignedBy("laptop", w.Plan(func(e *pathedit.Editor) { e.Remove(p) })))
	}
	carry("d/0")
	w.command(command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: laptop}})
	w.expect()
	carry("d/1")
	w.expect("`lockstep undo docs@3`")
	carry("d/2")
	w.open() // The first one is read again.
	w.expect(`2 saves by "laptop" were added to docs after that machine had been removed, the last as revision 4`)
}

func TestSavesUnderReplacedKey(t *testing.T) {
	w := newWorld(t)
	_, laptop := historytest.Key("laptop")
	w.admit(laptop, "laptop")
	w.open()
	w.command(command.NodeCmd{Op: command.NodeReplace, Old: laptop, Record: command.NodeRecord{ID: id.Node{0xd}}})
	w.expect("rejoined with a new key")
	w.Do(historytest.SignedBy("laptop", w.Plan(func(e *pathedit.Editor) { e.Remove("d/0") })))
	w.expect("rejoined with a new key", `a save was added to docs under an earlier identity of "laptop", as revision 2`)
	w.expect("there is nothing to do", "there is nothing to do")
}

// A machine that rejoins starts again from an empty state, but keeps its alerts' file.
func TestAdmissionsAreReportedAcrossARejoin(t *testing.T) {
	replace := func(w *world, old, next id.Node) {
		w.command(command.NodeCmd{Op: command.NodeReplace, Old: old, Record: command.NodeRecord{ID: next}})
	}
	w := newWorld(t)
	replace(w, nodeC, id.Node{0xd})
	w.open()
	w.expect()

	rejoined := newWorldWithoutOthers(t)
	rejoined.dir = w.dir
	rejoined.open()
	leader := newWorld(t)
	replace(leader, nodeC, id.Node{0xd})
	replace(leader, id.Node{0xd}, id.Node{0xe})
	replace(leader, id.Node{0xe}, id.Node{0xf})
	rejoined.install(leader.Fixture)
	rejoined.expect(`"c" rejoined with a new key`, `"c" rejoined with a new key`)
}
