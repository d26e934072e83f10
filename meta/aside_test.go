package meta

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// setAside commits what the operations create in an empty folder as set aside.
func (w *world) setAside(ops ...op) Outcome {
	w.t.Helper()
	return w.must(w.do(nodeB, command.CommitCmd{Folder: w.folder, Origin: command.OriginSetAside, Changes: fresh(ops...)}))
}

// wantSetAside checks what was set aside from root against "REVISION PATH: CONTENT" lines, and that the paths can be read.
func (w *world) wantSetAside(root id.Path, lines ...string) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	folder := v.In(w.folder)
	var got []string
	w.ok(folder.SetAside(root, ^id.Revision(0), 1, func(x Version) error {
		read, _, err := folder.At(x.Path, x.Revision)
		got = append(got, fmt.Sprintf("%d %s: %s", x.Revision, x.Path, show(read.Lost)))
		return err
	}))
	w.equal("set aside", got, lines)
	w.ok(folder.CheckChain(w.head().Revision, func(c ChainCheck) error {
		w.equal("fault", c.Fault, "")
		return nil
	}))
}

func TestSetAsideChangesNoFile(t *testing.T) {
	t.Parallel()
	var none command.Base
	w := newWorld(t)
	w.commit(nodeA, put("d/f", none, file("one")), put("aside-r2", none, file("mine")))
	w.setAside(put("d/f", none, file("two")), put("new", none, link("d")))
	w.commit(nodeA, put("aside-r2-2", none, file("three")))
	w.setAside(put("d/g", none, file("four")))

	w.wantTree("aside-r2: mine", "aside-r2-2: three", "d: /", "d/f: one")
	w.wantConflicts()
	w.wantSetAside("", "4 aside-r4/d/g: four", "2 aside-r2-2/d/f: two", "2 aside-r2-2/new: -> d")
	w.wantSetAside("d/f", "2 aside-r2-2/d/f: two")
	w.wantSetAside("new/x")

	edit := w.changes(put("d/f", w.head(), file("edit")))
	out := w.do(nodeB, command.CommitCmd{Folder: w.folder, Origin: command.OriginSetAside, Changes: edit})
	w.equal("setting aside a change to an entry", out.Kind, Refused)
}

func TestSetAsideIsPrunedWithItsRevision(t *testing.T) {
	t.Parallel()
	var none command.Base
	w := newWorld(t)
	w.setAside(put("d/f", none, file("v1")))
	w.setAside(put("g", none, file("v2")))
	w.commit(nodeA, put("h", none, file("current")))
	stored := func(drop []command.RevisionRange) (texts []string) {
		v := w.m.View()
		defer v.Close()
		w.ok(v.ContentsAfterPrune(map[id.Folder][]command.RevisionRange{w.folder: drop}, func(_ id.Folder, x Version) error {
			if x.Lost.Size > 0 {
				texts = append(texts, show(x.Lost))
			}
			return nil
		}))
		slices.Sort(texts)
		return texts
	}
	drop := []command.RevisionRange{{First: 1, Last: 1}}
	w.equal("stored", stored(nil), []string{"v1", "v2"})
	w.equal("stored after a planned prune", stored(drop), []string{"v2"})
	w.must(w.do(nodeA, command.PruneCmd{Folder: w.folder, Drop: drop}))
	w.equal("stored after the prune", stored(nil), []string{"v2"})
	w.wantSetAside("", "2 aside-r2/g: v2")
}

func TestPurgeCoversWhatWasSetAside(t *testing.T) {
	t.Parallel()
	var none command.Base
	w := newWorld(t)
	w.commit(nodeA, put("old", none, file("secret")))
	w.setAside(put("old", none, file("secret 2")), put("other", none, file("public")))
	w.commit(nodeA, mv("old", "key", w.head()))
	w.setAside(put("key", none, file("secret 3")))
	v := w.m.View()
	defer v.Close()
	plan, err := v.In(w.folder).PlanPurge("key")
	w.ok(err)
	w.equal("paths", slices.Sorted(maps.Keys(plan.Paths)), []id.Path{"aside-r2/old", "aside-r4/key"})
}

// When two histories are merged, what one has set aside must not become a file in the other.
func TestRedoKeepsContentAside(t *testing.T) {
	t.Parallel()
	branch := newWorld(t)
	out := branch.setAside(put("d/f", command.Base{}, file("two")))
	v := branch.m.View()
	defer v.Close()
	original, _, err := v.In(branch.folder).Commit(out.Revision)
	branch.ok(err)

	w := newWorld(t)
	w.commit(nodeA, put("g", command.Base{}, file("one")))
	for range 2 {
		for _, cmd := range Redo(v.In(branch.folder).Entries(), original) {
			w.must(w.do(nodeA, cmd))
		}
	}
	w.wantTree("g: one")
	w.wantSetAside("", "2 aside-r2/d/f: two")
}
