package alerts

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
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

func TestOnlyADeliberateRemovalMakesASaveADecision(t *testing.T) {
	_, laptop := historytest.Key("laptop")
	successor := id.Node{0xd}
	admit := func(w *world) { w.admit(laptop, "laptop") }
	// removeOthers is what `recover --remove-others` does on a member, and a recovery from a backup on a new key.
	removeOthers := func(w *world, self id.Node) {
		w.Now = w.Now.Add(time.Minute)
		w.must(w.Machine.RemoveOthers(command.NodeRecord{ID: self, Name: "nas", Added: w.Now, AdmittedBy: self}))
		if self == successor {
			w.sequence = 0 // It has proposed nothing yet.
		}
		w.Self = self
		w.Apply(meta.Envelope{Node: self, Session: w.Session}, command.Session{})
	}
	decision := []reason.Code{reason.RemovedAuthor.Code()}
	for name, tt := range map[string]struct {
		prepare func(*world)
		want    []reason.Code
	}{
		"left out by a backup": {func(w *world) {
			admit(w)
			removeOthers(w, successor)
		}, nil},
		"removed before the backup": {func(w *world) {
			admit(w)
			w.command(removal(laptop))
			removeOthers(w, successor)
		}, decision},
		"removed by the recovered machine": {func(w *world) {
			removeOthers(w, successor)
			admit(w)
			w.command(removal(laptop))
		}, decision},
		"shut out by the first machine": {func(w *world) {
			admit(w)
			removeOthers(w, w.Self)
		}, decision},
		"shut out by a newer machine": {func(w *world) {
			admit(w)
			w.admit(successor, "nas")
			removeOthers(w, successor)
		}, decision},
		"shut out by a new key of the first machine": {func(w *world) {
			admit(w)
			newKey := id.Node{0xf}
			w.sessionOf(nodeB)(command.NodeCmd{Op: command.NodeReplace, Old: w.Self, Record: command.NodeRecord{ID: newKey}})
			removeOthers(w, newKey)
		}, decision},
		"shut out by the machine that it had removed": {func(w *world) {
			admit(w)
			w.sessionOf(laptop)(removal(w.Self))
			removeOthers(w, w.Self)
		}, decision},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			tt.prepare(w)
			carrier := id.Node{0xe}
			w.admit(carrier, "carrier")
			w.Apply(meta.Envelope{Node: carrier, Session: w.Session}, command.Session{})
			w.open()
			w.service.opts.Self = carrier
			w.must(w.service.scan(t.Context()))
			w.service.state.Alerts = nil
			save := historytest.SignedBy("laptop", w.Plan(func(e *pathedit.Editor) { e.Remove("d/0") }))
			w.Apply(meta.Envelope{Node: carrier, Session: w.Session, Lane: w.Folder, Sequence: 1}, save)
			w.expect(`"laptop"`)
			w.expectDecisions(tt.want...)
		})
	}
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
