package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// swap commits what a machine sends when another directory has taken the path p. The doubt itself makes no revision.
func (w *world) swap(p id.Path) {
	w.t.Helper()
	value := dir().At(entry.Location{Name: string(p)})
	doubt := entry.Change{ID: w.current(p).ID, Version: entry.VersionID{1}, Old: value, New: value, Doubtful: true}
	w.must(w.do(nodeA, command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: []entry.Change{doubt}}))
	w.commit(nodeA, put(p+"/pay", command.Base{}, file("secret")))
}

func (w *world) addLoginFor(name string, p id.Path) Share {
	w.t.Helper()
	return w.addWithSecret(name, command.ShareCmd{Kind: command.ShareLogin, Root: w.current(p).ID})
}

func TestAbsorbSuspendsTheSharesOfReplacedDirectories(t *testing.T) {
	t.Parallel()
	makeDir := func(w *world) { w.commit(nodeA, put("new", command.Base{}, dir())) }
	for name, diverge := range map[string]func(forgotten, branch *world, common Share) (Share, id.Path){
		"swapped on the branch": func(_, branch *world, common Share) (Share, id.Path) {
			branch.swap("d")
			return common, "d"
		},
		"swapped on the branch, shared on the forgotten day": func(forgotten, branch *world, _ Share) (Share, id.Path) {
			branch.swap("d")
			return forgotten.addLoginFor("anna", "d"), "d"
		},
		"swapped on the forgotten day, shared on the branch": func(forgotten, branch *world, _ Share) (Share, id.Path) {
			forgotten.swap("d")
			return branch.addLoginFor("anna", "d"), "d"
		},
		"made by both, shared on the branch": func(forgotten, branch *world, _ Share) (Share, id.Path) {
			makeDir(forgotten)
			makeDir(branch)
			return branch.addLoginFor("anna", "new"), "new"
		},
		"made by both, shared on the forgotten day": func(forgotten, branch *world, _ Share) (Share, id.Path) {
			makeDir(forgotten)
			makeDir(branch)
			return forgotten.addLoginFor("anna", "new"), "new"
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.commit(nodeA, put("d", command.Base{}, dir()), put("earlier", command.Base{}, dir()))
			w.swap("earlier")
			spared := w.addLoginFor("spared", "earlier")
			common := w.addLoginFor("common", "d")
			branch := w.restored()
			branch.commit(nodeA, put("own", command.Base{}, dir()))
			own := branch.addLoginFor("own", "own")
			exposed, p := diverge(w, branch, common)

			merged, _ := w.absorb(branch)
			merged.wantStates(ShareActive, spared.ID, own.ID)
			merged.wantStates(ShareSuspended, exposed.ID)
			w.equal("replaced", merged.share(exposed.ID).Replaced, true)
			w.equal("root", merged.share(exposed.ID).Root, merged.current(p).ID)
		})
	}
}

func TestRedoneDoubtsChangeNoFiles(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, p := range []id.Path{"moved", "deleted here", "deleted there"} {
		w.commit(nodeA, put(p, command.Base{}, dir()))
	}
	shared := w.head().Revision
	fork := w.restored()
	w.commit(nodeA, del("deleted there", w.head()))
	fork.commit(nodeA, put("own", command.Base{}, dir()))
	for _, p := range []id.Path{"moved", "deleted here", "deleted there", "own"} {
		fork.swap(p)
	}
	fork.commit(nodeA, mv("moved", "own/moved", fork.head()))
	fork.commit(nodeA, del("deleted here/pay", fork.head()), del("deleted here", fork.head()))

	v := fork.m.View()
	defer v.Close()
	doubts, err := v.In(w.folder).Doubts(shared)
	w.ok(err)
	commands := doubts.Redo(v.In(w.folder).Entries(), w.folder, entry.TimeOf(w.now))
	w.equal("doubts", len(commands[0].Changes), 4)
	w.equal("outcome", w.do(nodeA, commands[0]).Kind, Unchanged)
}
