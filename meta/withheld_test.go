package meta

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// addOwner makes the world's folder the own one of a new person, and returns what world.save needs for their saves.
func (w *world) addOwner() Share {
	w.t.Helper()
	c := w.personCommand("sam", w.folder)
	w.must(w.do(nodeA, c))
	sam := w.share(c.ID)
	return through(sam, w.addBrowser(nodeA, sam, "phone", Share{}))
}

// savePersonal is like save at level.PersonalNames.
func (w *world) savePersonal(s Share, ops ...op) Outcome {
	w.t.Helper()
	cmd := w.saveCmd(s, w.guestChanges(ops...))
	cmd.PersonalNames = true
	return w.do(nodeB, cmd)
}

func (w *world) putAll(paths ...id.Path) {
	w.t.Helper()
	for _, p := range paths {
		w.must(w.commit(nodeA, put(p, w.head(), file("machine's"))))
	}
}

// wantInstalled compares the paths that machines write to their disks.
func (w *world) wantInstalled(want string) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	folder := v.In(w.folder)
	tree := folder.Entries()
	var got []string
	w.ok(folder.Tree("", w.head().Revision, func(x Version) error {
		if !IsWithheldAt(tree, x.Path) {
			got = append(got, string(x.Path))
		}
		return nil
	}))
	slices.Sort(got)
	w.equal("installed", strings.Join(got, " "), want)
}

func TestOwnFolderTakesAnyName(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addOwner()
	for _, p := range []id.Path{
		"p/.git/hooks/run", "travel-journal", ".vscode/tasks.json", ".lockstepignore", ".stignore", "p/.lockstep/folder",
		"books.db-wal", "bare/HEAD", "GIT~1/config", ".envrc",
	} {
		w.equal("at level 24: "+string(p), w.reason(w.save(sam, put(p, w.head(), file("x")))), ReasonForbidden)
		w.must(w.savePersonal(sam, put(p, w.head(), file("x"))))
		w.must(w.savePersonal(sam, put(p, w.head(), file("edited"))))
	}
	for _, p := range []id.Path{"travel", "bare/objects/o", "bare/refs/r", "bare/config"} {
		w.must(w.savePersonal(sam, put(p, w.head(), file("x"))))
	}
	w.must(w.savePersonal(sam, mv("p", "q", w.head())))
	w.must(w.savePersonal(sam, mv("bare", "q/b", w.head())))
	w.wantInstalled("q q/b q/b/config q/b/objects q/b/objects/o q/b/refs q/b/refs/r travel")

	w.must(w.savePersonal(sam, mv("q", ".idea", w.head())))
	w.must(w.savePersonal(sam, mv("travel-journal", "journal", w.head())))
	w.must(w.savePersonal(sam, del(".envrc", w.head())))
	w.wantInstalled("journal travel")
	w.equal("symlink", w.reason(w.savePersonal(sam, put("l", w.head(), link("/")))), ReasonForbidden)
	deep := id.Path(".vscode/" + strings.Repeat("d/", MaxGuestDepth) + "f")
	w.equal("depth", w.reason(w.savePersonal(sam, put(deep, w.head(), file("x")))), ReasonForbidden)
}

func TestMachinesKeepTheirNamesInAnOwnFolder(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.putAll(".envrc", "p/.git/config", "half/HEAD", "old/.directory")
	before := w.head()
	sam := w.addOwner()
	w.must(w.savePersonal(sam, put("mine/.git/config", w.head(), file("x"))))
	b := w.head()
	for _, o := range []op{
		put(".envrc", b, file("x")), del(".envrc", b), mv(".envrc", "e", b), put("p/.git/hooks/run", b, file("x")),
		mv("p", "q", b), put("half/commondir", b, file("x")), mv("mine/.git/config", "p/.git/other", b),
	} {
		w.equal(fmt.Sprintf("%q from %q", o.Path, o.From), w.reason(w.savePersonal(sam, o)), ReasonForbidden)
	}
	w.must(w.savePersonal(sam, del("old/.directory", b), del("old", b)))
	w.must(w.do(nodeA, command.RollbackCmd{Folder: w.folder, Path: "old", Target: before.Revision, TargetHash: before.Hash}))
	w.wantInstalled(".envrc half half/HEAD mine old old/.directory p p/.git p/.git/config")
}

func TestPersonCannotJoinARepositoryThatArrivedMeanwhile(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addOwner()
	cmd := w.saveCmd(sam, w.guestChanges(put(".git/hooks/run", w.head(), file("x"))))
	cmd.PersonalNames = true
	w.putAll(".git/config")
	w.equal("save", w.reason(w.do(nodeB, cmd)), ReasonForbidden)
}

func TestPersonMovesAndDeletesDirectoriesWithSettings(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.putAll("d/.directory", "d/Desktop.ini", "d/sub/.vscode/settings.json", ".idea/x")
	pinned := []id.Path{"git/.git", "ignore/.lockstepignore", "shell/.envrc", "db/a-wal", "both/lefthook.code-workspace"}
	w.putAll(pinned...)
	person := w.addPerson("sam")
	sam := through(w.grant(person), w.addBrowser(nodeA, person, "phone", Share{}))
	guest := w.addGuest(nodeA, "bob")
	remove := func(dir id.Path) (ops []op) {
		for _, p := range []id.Path{"/sub/.vscode/settings.json", "/sub/.vscode", "/sub", "/.directory", "/Desktop.ini", ""} {
			ops = append(ops, del(dir+p, w.head()))
		}
		return ops
	}
	b := w.head()
	for _, ops := range [][]op{{mv("d", "e", b)}, remove("d")} {
		w.equal("at level 24", w.reason(w.save(sam, ops...)), ReasonForbidden)
		w.equal("by a guest", w.reason(w.savePersonal(guest, ops...)), ReasonForbidden)
	}
	refused := [][]op{
		{put("travel-journal", b, file("x"))}, {put(".vscode/x", b, file("x"))}, {put("d/.directory", b, file("x"))},
		{del("d/.directory", b)}, {mv("d/.directory", ".directory", b)}, {del(".idea/x", b), del(".idea", b)},
		{del("d/sub/.vscode/settings.json", b), del("d/sub/.vscode", b)},
	}
	for _, p := range pinned {
		refused = append(refused, []op{mv(p.Dir(), "moved", b)}, []op{del(p, b), del(p.Dir(), b)})
	}
	for _, ops := range refused {
		w.equal(fmt.Sprintf("%q from %q", ops[0].Path, ops[0].From), w.reason(w.savePersonal(sam, ops...)), ReasonForbidden)
	}
	w.must(w.savePersonal(sam, mv("d", "e", w.head())))
	w.equal("moved along", w.current("e/sub/.vscode/settings.json").IsLive(), true)
	w.must(w.savePersonal(sam, remove("e")...))
	w.equal("deleted", strings.Contains(w.tree(), ".vscode"), false)
}

// A rollback makes a new entry for one that has moved away.
func TestRollbackInstallsNothingOfAPerson(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addOwner()
	w.must(w.savePersonal(sam, put("d/.envrc", w.head(), file("x")), put("e/.vscode/tasks.json", w.head(), file("x"))))
	then := w.head()
	w.must(w.savePersonal(sam, mv("d/.envrc", "text", then), mv("e/.vscode", "plain", then)))
	for _, cmd := range []command.RollbackCmd{{Path: "d"}, {Undelete: []id.Path{"e/.vscode/tasks.json"}}} {
		w.must(w.rollBackWith(then, cmd))
	}
	w.equal("restored", w.current("d/.envrc").IsLive() && w.current("e/.vscode/tasks.json").IsLive(), true)
	w.wantInstalled("d e plain plain/tasks.json text")
}

func TestAbsorbInstallsNothingOfAPerson(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addOwner()
	branch := w.restored()
	w.putAll(".git/config", ".npmrc")
	for _, p := range []id.Path{".envrc", ".git/hooks/run", "plain"} {
		branch.must(branch.savePersonal(sam, put(p, branch.head(), file("x"))))
	}
	merged, _ := w.absorb(branch)
	merged.equal("kept", merged.current(".envrc").IsLive() && merged.current(".git/hooks/run").IsLive(), true)
	merged.wantInstalled(".npmrc plain")
}

func (w *world) rollBackWith(then command.Base, cmd command.RollbackCmd) Outcome {
	cmd.Folder = w.folder
	cmd.Target = then.Revision
	cmd.TargetHash = then.Hash
	return w.do(nodeA, cmd)
}

func TestRollbackKeepsAPersonOutOfAMachinesDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addOwner()
	w.must(w.savePersonal(sam, put(".git/hooks/run", w.head(), file("x")), put("x/tasks.json", w.head(), file("x"))))
	w.must(w.savePersonal(sam, mv("x", ".vscode", w.head())))
	then := w.head()
	w.must(w.savePersonal(sam, del(".git/hooks/run", then), del(".git/hooks", then), del(".git", then), mv(".vscode", "x", then)))
	w.putAll(".git/config", ".vscode/settings.json")
	const installed = ".git .git/config .vscode .vscode/settings.json x x/tasks.json"
	for _, p := range []id.Path{".git/hooks/run", ".git/hooks", ".vscode/tasks.json"} {
		w.equal("undelete", w.rollBackWith(then, command.RollbackCmd{Undelete: []id.Path{p}}).Kind, Unchanged)
		w.equal("rollback", w.rollBackWith(then, command.RollbackCmd{Path: p}).Kind, Refused)
		w.wantInstalled(installed)
	}

	// Another directory of hers can take the file.
	w.must(w.commit(nodeA, mv(".git", "old", w.head())))
	w.must(w.savePersonal(sam, put(".git/config", w.head(), file("x"))))
	w.must(w.rollBackWith(then, command.RollbackCmd{Undelete: []id.Path{".git/hooks/run"}}))
	w.equal("restored", w.current(".git/hooks/run").IsLive(), true)
	w.wantInstalled(".vscode .vscode/settings.json old old/config x x/tasks.json")
}

func TestPersonsFileDoesNotReplacePurgedContent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addOwner()
	w.putAll(".vscode/tasks.json")
	then := w.head()
	w.must(w.commit(nodeA, del(".vscode/tasks.json", then), del(".vscode", then)))
	w.purge(".vscode/tasks.json")
	w.must(w.savePersonal(sam, put(".vscode/tasks.json", w.head(), file("x"))))
	w.must(w.rollBackWith(then, command.RollbackCmd{}))
	w.wantInstalled(".vscode")
}

func TestResolutionInstallsNothingOfAPerson(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sam := w.addOwner()
	branch := w.restored()
	w.putAll(".envrc")
	branch.must(branch.savePersonal(sam, put(".envrc", branch.head(), file("x"))))
	merged, _ := w.absorb(branch)
	merged.wantInstalled(".envrc")
	merged.must(merged.do(nodeA, command.ResolveCmd{Folder: merged.folder, Conflict: 1, Keep: command.KeepLoser, Seen: merged.head()}))
	merged.wantInstalled("")
}
