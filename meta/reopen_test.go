package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const stillConflicted = "open d/f: one two three"

func (w *world) rollBackTo(p id.Path, r id.Revision) {
	w.t.Helper()
	w.must(w.do(nodeA, command.RollbackCmd{
		Folder: w.folder, Path: p, Target: r, TargetHash: w.at(r).Hash, Reopen: true,
	}))
}

func (w *world) resolveFirst(keep command.Keep) {
	w.t.Helper()
	w.must(w.do(nodeC, command.ResolveCmd{Folder: w.folder, Conflict: 1, Keep: keep, Seen: w.head(), Entry: file("x")}))
}

func TestRollingBackAndForwardKeepsConflictOpen(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"copy", "history"} {
		for _, p := range []id.Path{"", "d", "d/f"} {
			for _, limit := range []int{maxBatch, 1} {
				w := conflicted(t, mode)
				w.m.limit = limit
				for range 2 {
					w.rollBackTo(p, 1)
					w.rollBackTo(p, 3)
					w.equal(mode+" "+string(p), w.describeConflict(), stillConflicted)
				}
				w.resolveFirst(command.KeepLoser)
				w.wantTree("d: /", "d/f: three")
			}
		}
	}
}

func TestRollingBackAResolution(t *testing.T) {
	t.Parallel()
	b := command.Base{Revision: 3}
	for name, resolve := range map[string]func(*world){
		"keep current":         func(w *world) { w.resolveFirst(command.KeepWinner) },
		"keep other":           func(w *world) { w.resolveFirst(command.KeepLoser) },
		"merge":                func(w *world) { w.resolveFirst(command.KeepMerged) },
		"delete the copy":      func(w *world) { w.commit(nodeC, del("d/"+copyName, b)) },
		"rename the copy":      func(w *world) { w.commit(nodeC, mv("d/"+copyName, "d/g", b)) },
		"move the copy away":   func(w *world) { w.commit(nodeC, mv("d/"+copyName, copyName, b)) },
		"delete the directory": func(w *world) { w.commit(nodeC, del("d", b)) },
	} {
		w := conflicted(t, "copy")
		resolve(w)
		resolved := w.describeConflict()
		w.rollBackTo("", 1)
		w.rollBackTo("", 4)
		w.equal(name+", then back to the resolved state", w.describeConflict(), resolved)
		w.rollBackTo("", 3)
		w.equal(name+", then back to the unresolved state", w.describeConflict(), stillConflicted)
	}
}

func TestKeepingBothIsFinal(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"copy", "history"} {
		w := conflicted(t, mode)
		w.resolveFirst(command.KeepBoth)
		head := w.head().Revision
		w.rollBackTo("", 1)
		w.rollBackTo("", head)
		w.equal(mode, w.describeConflict(), "both d/f: one two three")
	}
}

func TestReopenAfterPruning(t *testing.T) {
	t.Parallel()
	w := conflicted(t, "copy")
	w.rollBackTo("", 1)
	w.pruneChecked(command.RevisionRange{First: 1, Last: 2})
	w.rollBackTo("", 3)
	w.equal("conflict without its base", w.describeConflict(), "open d/f: absent two three")
}

// Entries from before the fields Reopen and Undoes must keep their effect, because nodes replay them.
func TestOnlyNewCommandsReopen(t *testing.T) {
	t.Parallel()
	const closed = "current d/f: one two three"
	w := conflicted(t, "copy")
	w.resolveFirst(command.KeepWinner)
	w.must(w.do(nodeA, command.RollbackCmd{Folder: w.folder, Target: 3, TargetHash: w.at(3).Hash}))
	w.equal("old rollback", w.describeConflict(), closed)

	for undoes, want := range map[id.Revision]string{0: closed, 4: stillConflicted} {
		w := conflicted(t, "copy")
		w.resolveFirst(command.KeepWinner)
		v := w.m.View()
		x, _, err := v.In(w.folder).Conflict(1)
		deleted := v.In(w.folder).Entries().Head(x.CopyID)
		w.ok(err, v.Close())
		restore := entry.Change{ID: x.CopyID, Version: entry.VersionID{0xff}, Base: deleted.Version, New: deleted.Entry}
		w.must(w.do(nodeA, command.CommitCmd{
			Folder: w.folder, Origin: command.OriginTransaction, Undoes: undoes, Changes: []entry.Change{restore},
		}))
		w.equal("transaction", w.describeConflict(), want)
	}
}

func TestInvalidUndoIsRefused(t *testing.T) {
	t.Parallel()
	w := conflicted(t, "copy")
	for _, cmd := range []command.CommitCmd{
		{Folder: w.folder, Origin: command.OriginEdit, Undoes: 3},
		{Folder: w.folder, Origin: command.OriginTransaction, Undoes: 4},
		{Folder: w.folder, Origin: command.OriginUndo},
	} {
		w.equal("outcome", w.do(nodeA, cmd).Kind, Refused)
	}
}
