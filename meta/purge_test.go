package meta

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func (w *world) record(f id.Folder) Folder {
	v := w.m.View()
	defer v.Close()
	rec, _, err := v.Folder(f)
	w.ok(err)
	return rec
}

func (w *world) destroy(f id.Folder) Outcome {
	return w.do(nodeA, command.FolderCmd{Op: command.FolderDestroy, ID: f, RemovedAt: w.record(f).RemovedAt})
}

func (w *world) planPurge(p id.Path) PurgePlan {
	v := w.m.View()
	defer v.Close()
	plan, err := v.In(w.folder).PlanPurge(p)
	w.ok(err)
	return plan
}

func (w *world) purge(p id.Path) {
	w.t.Helper()
	w.must(w.do(nodeA, command.PurgeCmd{Folder: w.folder, Path: p, Versions: w.planPurge(p).Versions}))
}

// wantRetained checks the distinct contents that must be stored, and the hash chain.
func (w *world) wantRetained(want ...string) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	var got []string
	w.ok(v.In(w.folder).Contents(0, w.head().Revision, func(c Content) error {
		got = append(got, texts[c.Hash])
		return nil
	}), v.In(w.folder).CheckChain(1, func(c ChainCheck) error {
		w.equal("chain fault", c.Fault, "")
		return nil
	}))
	slices.Sort(got)
	w.equal("retained", fmt.Sprint(slices.Compact(got)), fmt.Sprint(want))
}

// each commits the operations one by one at the head.
func (w *world) each(ops ...op) {
	w.t.Helper()
	for _, o := range ops {
		o.Base = w.head()
		w.must(w.commit(nodeA, o))
	}
}

func TestPurgeSelection(t *testing.T) {
	var b command.Base
	x, y, z := file("x"), file("y"), file("z")
	for _, c := range []struct {
		name     string
		ops      []op
		path     id.Path
		retained []string
	}{
		{"recreated", []op{put("f", b, x), del("f", b), put("f", b, y), del("f", b), put("g", b, z)}, "f", []string{"z"}},
		{"old name", []op{put("f", b, x), mv("f", "g", b), put("g", b, y), del("g", b)}, "f", nil},
		{"new name", []op{put("f", b, x), mv("f", "g", b), put("g", b, y), del("g", b)}, "g", nil},
		{"current content", []op{put("f", b, y), put("f", b, x), put("f", b, y)}, "f", []string{"y"}},
		{"identical file", []op{put("f", b, x), put("g", b, x), del("f", b), del("g", b)}, "f", []string{"x"}},
		{"renamed directory", []op{put("d", b, dir()), put("d/f", b, x), del("d/f", b), mv("d", "e", b)}, "e", nil},
		{"moved out", []op{put("d", b, dir()), put("d/f", b, x), mv("d/f", "g", b), put("g", b, y)}, "d", []string{"x", "y"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.each(c.ops...)
			w.purge(c.path)
			w.wantRetained(c.retained...)
		})
	}
}

func TestPurgeIncludesConflictCopies(t *testing.T) {
	w := newWorld(t)
	w.setConflicts(conflictsHistory)
	w.each(put("f", command.Base{}, file("x")), put("f", command.Base{}, file("y")))
	w.must(w.commit(nodeB, put("f", w.at(1), file("z"))))
	w.purge("f")
	w.wantRetained("y")
	for _, keep := range []command.Keep{command.KeepLoser, command.KeepBoth, command.KeepWinner} {
		out := w.do(nodeA, command.ResolveCmd{Folder: w.folder, Conflict: 1, Keep: keep, Seen: w.head()})
		w.equal("refusal to keep "+keep.String(), out.Kind == Refused, keep != command.KeepWinner)
	}
}

func TestPurgedContentNeverReturnsToTheHead(t *testing.T) {
	for _, root := range []id.Path{"", "d"} {
		w, b := newWorld(t), command.Base{}
		w.each(put("d", b, dir()), put("d/edited", b, file("x")), put("d/gone", b, file("x")), put("d/new", b, file("x")), put("d/other", b, file("one")))
		target := w.head()
		w.each(put("d/edited", b, file("y")), del("d/gone", b), del("d/new", b), put("d/new", b, file("z")), put("d/other", b, file("two")))
		for _, p := range []id.Path{"d/edited", "d/gone", "d/new"} {
			w.purge(p)
		}
		rollback := func(p id.Path, undelete ...id.Path) OutcomeKind {
			return w.do(nodeA, command.RollbackCmd{
				Folder: w.folder, Path: p, Target: target.Revision, TargetHash: target.Hash, Undelete: undelete,
			}).Kind
		}
		w.equal("file", rollback("d/gone"), Refused)
		w.equal("undelete", rollback("", "d/gone"), Unchanged)
		w.equal("tree", rollback(root), Accepted)
		w.wantTree("d: /", "d/edited: y", "d/new: z", "d/other: one")
		w.wantRetained("one", "two", "y", "z")
		w.each(put("d/edited", b, file("x")))
		w.wantRetained("one", "two", "x", "y", "z")
	}
}

func TestPurgeIsRefusedIfTheContentReturnedMeanwhile(t *testing.T) {
	w := newWorld(t)
	w.each(put("f", command.Base{}, file("x")), put("f", command.Base{}, file("y")))
	plan := w.planPurge("f")
	w.each(put("f", command.Base{}, file("x")))
	w.equal("outcome", w.do(nodeA, command.PurgeCmd{
		Folder: w.folder, Path: "f", Versions: plan.Versions,
	}).Kind, Refused)
}

func TestRestoreAndDestroyFolder(t *testing.T) {
	w := newWorld(t)
	do := func(op command.FolderOp, name string) OutcomeKind {
		return w.do(nodeA, command.FolderCmd{Op: op, ID: w.folder, Name: name}).Kind
	}
	w.setConflicts(conflictsHistory)
	w.each(put("f", command.Base{}, file("x")))
	w.equal("destroy before removal", w.destroy(w.folder).Kind, Refused)
	w.equal("remove", do(command.FolderRemove, ""), Accepted)
	w.wantRetained("x")
	late := command.FolderCmd{Op: command.FolderDestroy, ID: w.folder, RemovedAt: w.record(w.folder).RemovedAt}
	w.must(w.do(nodeA, command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{1}, Name: "docs"}))
	w.equal("restore under a used name", do(command.FolderRestore, ""), Refused)
	w.equal("restore", do(command.FolderRestore, "old"), Accepted)
	w.equal("option", w.record(w.folder).Options[optionConflicts], conflictsHistory)
	w.equal("remove again", do(command.FolderRemove, ""), Accepted)
	w.equal("delayed destruction", w.do(nodeA, late).Kind, Refused)
	w.must(w.destroy(w.folder))
	w.wantRetained()
	w.equal("restore after destruction", do(command.FolderRestore, ""), Refused)
}

// A concurrent rename brings a deleted file back with its last edit, unless that has been purged.
func TestRenameAfterEditAndDeletion(t *testing.T) {
	for want, purges := range map[string]bool{"y": false, "x": true} {
		w := newWorld(t)
		w.each(put("f", command.Base{}, file("x")))
		rename := w.changes(mv("f", "g", w.head()))
		w.each(put("f", command.Base{}, file("y")), del("f", command.Base{}))
		if purges {
			w.purge("f")
		}
		w.must(w.do(nodeB, command.CommitCmd{
			Folder: w.folder, Origin: command.OriginEdit, Changes: rename, KeepLastEdit: true,
		}))
		w.wantTree("g: " + want)
	}
}
