package meta

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

var (
	arriveStep   = command.Move{ID: command.MoveID{1}, Step: command.MoveArrive, Other: id.Folder{0xf1}}
	withdrawStep = command.Move{ID: command.MoveID{1}, Step: command.MoveWithdraw, Other: id.Folder{0xf1}}
)

// household is a world in whose folder two people write. Sam has two devices.
type household struct {
	*world
	sam, samsPC, kim Share
}

func newHousehold(t *testing.T) household {
	w := newWorld(t)
	sam, kim := w.addPerson("sam"), w.addPerson("kim")
	samsFolder := w.grant(sam)
	return household{
		world:  w,
		sam:    through(samsFolder, w.addBrowser(nodeA, sam, "phone", Share{})),
		samsPC: through(samsFolder, w.addBrowser(nodeA, sam, "pc", Share{})),
		kim:    through(w.grant(kim), w.addBrowser(nodeA, kim, "tablet", Share{})),
	}
}

// step commits a step of a move, as a share or else as node a.
func (w *world) step(by Share, move command.Move, ops ...op) {
	w.t.Helper()
	if by.Guest.IsZero() {
		cmd := command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: w.changes(ops...), Move: move}
		w.must(w.do(nodeA, cmd))
		return
	}
	cmd := w.saveCmd(by, w.guestChanges(ops...))
	cmd.Move = move
	w.must(w.do(nodeB, cmd))
}

// wantShared compares all the names that shares find in history, by each of its indexes.
func (w *world) wantShared(want string) {
	w.t.Helper()
	v := SharedState{w.m}.View()
	defer v.Close()
	folder, head := v.In(w.folder), w.head().Revision
	tree := history.Open(v.Rows(), w.folder, head)
	defer tree.Close()
	byID, byRevision, byName := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for x := range tree.All() {
		byID[x.Name] = true
	}
	for p := range tree.Between(1, head) {
		byRevision[tree.Get(p).Name] = true
	}
	w.ok(tree.Err(), folder.List(ListRange{Recursive: true}, head, func(x Version) error {
		byName[x.Path.Base()] = true
		return nil
	}))
	for index, names := range map[string]map[string]bool{"ID": byID, "revision": byRevision, "name": byName} {
		w.equal("by "+index, strings.Join(slices.Sorted(maps.Keys(names)), " "), want)
	}
}

func TestWithdrawalHidesFromSharesOnly(t *testing.T) {
	t.Parallel()
	w := newHousehold(t)
	w.commit(nodeA, put("old", w.head(), file("one")))
	w.commit(nodeA, del("old", w.head()))
	w.step(w.sam, arriveStep, put("d/photo", w.head(), file("two")), put("old", w.head(), file("three")))
	arrived := w.head()
	w.must(w.save(w.samsPC, mv("d/photo", "d/renamed", w.head())))
	w.step(w.samsPC, withdrawStep, del("d/renamed", w.head()))
	w.step(w.sam, withdrawStep, del("d", w.head()), del("old", w.head()))
	w.wantShared("old")
	w.equal("for machines", w.treeAt(arrived.Revision), "d: /\nd/photo: two\nold: three")

	v := SharedState{w.m}.View()
	defer v.Close()
	folder := v.In(w.folder)
	var log []string
	w.ok(folder.History("old", func(x Version) error {
		log = append(log, fmt.Sprint(x.Revision, " ", show(x.Entry)))
		return nil
	}))
	w.equal("log", log, []string{"2 absent", "1 one"})
	_, left := folder.Entries().PreviousChild(entry.Location{Name: "old"}, w.head().Revision+1)
	w.equal("last deletion", left, id.Revision(2))
	w.ok(folder.Commits(w.head().Revision, arrived.Revision, func(c Commit) error {
		w.equal(fmt.Sprint("changes of ", c.Revision), c.Changes, uint64(0))
		return nil
	}))

	w.must(w.do(nodeA, command.RollbackCmd{Folder: w.folder, Target: arrived.Revision, TargetHash: arrived.Hash}))
	w.wantShared("d old photo")
	w.equal("the version from before", w.sees(w.kim, w.stored("d/photo", arrived.Revision)), false)
	w.equal("the restored version", w.sees(w.kim, w.current("d/photo")), true)
}

func TestWithdrawalHidesOnlyTheMoversWork(t *testing.T) {
	t.Parallel()
	otherMove := withdrawStep
	otherMove.ID = command.MoveID{2}
	for name, c := range map[string]struct {
		then func(w household)
		want string
	}{
		"by a machine":      {func(w household) { w.step(Share{}, withdrawStep, del("d", w.head())) }, ""},
		"by another person": {func(w household) { w.step(w.kim, withdrawStep, del("d", w.head())) }, "d e f g"},
		"of another move":   {func(w household) { w.step(w.sam, otherMove, del("d", w.head())) }, "d e f g"},
		"ordinary deletion": {func(w household) { w.step(w.sam, command.Move{}, del("d", w.head())) }, "d e f g"},
		"by the mover's link": {func(w household) {
			w.step(w.addPersonalLink(w.sam, w.share(w.deviceOf(w.sam)), true), arriveStep, put("d/up", w.head(), file("x")))
			w.step(w.sam, withdrawStep, del("d", w.head()))
		}, "d up"},
		"edited by another": {func(w household) {
			w.must(w.save(w.kim, put("d/e/f", w.head(), file("theirs"))))
			w.must(w.save(w.sam, put("d/e/f", w.head(), file("mine"))))
			w.step(w.sam, withdrawStep, del("d", w.head()))
		}, "d e f"},
		"moved by another": {func(w household) {
			w.must(w.save(w.kim, mv("d/g", "renamed", w.head())))
			w.step(w.sam, withdrawStep, del("d", w.head()), del("renamed", w.head()))
		}, ""},
		"another's file put inside": {func(w household) {
			w.must(w.save(w.kim, put("k", w.head(), file("theirs"))))
			w.step(w.sam, arriveStep, mv("k", "d/e/k", w.head()))
			w.step(w.sam, withdrawStep, del("d", w.head()))
		}, "d e k"},
		"an identical file merged": {func(w household) {
			w.must(w.save(w.kim, put("d/g", command.Base{}, file("two"))))
			w.step(w.sam, withdrawStep, del("d", w.head()))
		}, ""},
		"another's edit pruned": {func(w household) {
			w.commit(nodeA, put("d/g", w.head(), file("theirs")))
			w.commit(nodeA, put("d/e/f", w.head(), file("theirs")), put("d/g", w.head(), file("x")))
			w.must(w.do(nodeA, command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{{First: 2, Last: 2}}}))
			w.step(Share{}, withdrawStep, del("d", w.head()))
		}, "d e f g"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHousehold(t)
			w.step(w.sam, arriveStep, put("d/e/f", w.head(), file("one")), put("d/g", w.head(), file("two")))
			c.then(w)
			w.wantShared(c.want)
		})
	}
}

func TestWithdrawalOfWhatIsDeletedAlready(t *testing.T) {
	t.Parallel()
	w := newHousehold(t)
	rejoined := w.restored()
	w.step(w.sam, arriveStep, put("d/e/f", w.head(), file("one")), put("d/g", w.head(), file("two")))
	deletions := w.saveCmd(w.sam, w.guestChanges(del("d", w.head()))).Changes
	withdraw := func(by Share) Outcome {
		cmd := w.saveCmd(by, deletions)
		cmd.Move = withdrawStep
		return w.do(nodeB, cmd)
	}
	w.must(w.save(w.kim, del("d/g", w.head())))
	w.must(w.save(w.sam, del("d", w.head())))
	w.equal("by another person", withdraw(w.kim).Kind, Unchanged)
	w.wantShared("d e f g")

	before := w.m.View()
	defer before.Close()
	rights := Rights{Share: w.sam, Paths: w.sam.Paths(), Shares: before.Shares()}
	w.equal("the early check", rights.Check(before.In(w.folder).Entries(), deletions, 0), SaveRefusal{})
	w.equal("by the mover", withdraw(w.samsPC).Kind, Accepted)
	w.wantShared("")

	v := w.m.View()
	defer v.Close()
	for r := id.Revision(1); r <= w.head().Revision; r++ {
		c, _, err := v.In(w.folder).Commit(r)
		w.ok(err)
		for _, cmd := range Redo(v.In(w.folder).Entries(), c) {
			rejoined.must(rejoined.do(nodeA, cmd))
		}
	}
	rejoined.wantShared("")
}

func (w *world) deviceOf(s Share) command.ShareID {
	v := w.m.View()
	defer v.Close()
	device, _, err := v.Shares().OfAuthor(s.Guest)
	w.ok(err)
	return device.ID
}

func TestShareCannotBringBackWhatIsWithdrawn(t *testing.T) {
	t.Parallel()
	w := newHousehold(t)
	guest := w.addGuest(nodeA, "bob")
	w.step(w.sam, arriveStep, put("d/f", w.head(), file("one")))
	arrived := w.head()
	w.step(w.sam, withdrawStep, del("d", w.head()))
	for _, s := range []Share{w.sam, w.kim, guest} {
		w.equal("readable", w.sees(s, w.stored("d/f", arrived.Revision)), false)
		for _, o := range []op{mv("d/f", "f", arrived), put("d/new", arrived, file("x")), put("d/f", arrived, file("x"))} {
			w.equal(s.Name+" saves "+string(o.Path), w.reason(w.save(s, o)), ReasonNotVisible)
		}
	}
	w.wantShared("")
}

func TestWithdrawalSurvivesOtherHistories(t *testing.T) {
	t.Parallel()
	w := newHousehold(t)
	w.commit(nodeA, put("common", w.head(), file("x")))
	branch, rejoined := w.restored(), w.restored()
	w.commit(nodeB, put("forgotten", w.head(), file("x")))
	laptop := through(w.sam, branch.addBrowser(nodeA, w.share(w.sam.Person), "laptop", Share{}))
	branch.step(laptop, arriveStep, put("private", branch.head(), file("one")), put("edited", branch.head(), file("two")))
	branch.must(branch.save(w.kim, put("edited", branch.head(), file("theirs"))))
	branch.step(w.sam, withdrawStep, del("private", branch.head()), del("edited", branch.head()))

	merged, _ := w.absorb(branch)
	merged.wantShared("common edited forgotten")

	// A machine that rejoins repeats all of these commits in its own name.
	v := branch.m.View()
	defer v.Close()
	for r := id.Revision(2); r <= branch.head().Revision; r++ {
		c, _, err := v.In(w.folder).Commit(r)
		w.ok(err)
		for _, cmd := range Redo(v.In(w.folder).Entries(), c) {
			rejoined.must(rejoined.do(nodeA, cmd))
		}
	}
	rejoined.wantShared("common edited")
	rejoined.must(rejoined.do(nodeA, command.PruneCmd{Folder: w.folder, Drop: []command.RevisionRange{{First: 2, Last: 2}}}))
	rejoined.wantShared("common edited")
}
