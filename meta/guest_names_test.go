package meta

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestGuestCannotPlantSidecars(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var ops []op
	for _, p := range []id.Path{"f", "d/f", "books.db", "History", "old/x.db-wal", "travel-journal"} {
		ops = append(ops, put(p, command.Base{}, file("one")))
	}
	w.commit(nodeA, ops...)
	s, b := w.addGuest(nodeA, "bob"), w.head()
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: s.ID, Set: command.SetAllowHooks, AllowHooks: true}))
	for _, p := range []id.Path{
		"books.db-wal", "books.db-shm", "books.db-journal", "books.db-mj0A1B2C93D", "later.db-wal", "Cookies-journal",
		"books.db-WAL", "books.db-wal. ", "books.db-\u017fhm", "books.db-w\u200cal", "books.db-wal::$DATA", `d\x-wal`,
		"BOOKS~1.DB-", "books.db-wal (conflict a r1)", "books (conflict a r1).db-wal", "later.db-wal/f",
		".history-12:30.db-journal", "budget: US$.db-journal", `a\-journal`, "x-w (conflict a (conflict a r1) r1)al",
		".g (conflict a (conflict a r1) r1)it/config", ".a:b.git/config",
	} {
		w.equal("create "+string(p), w.reason(w.save(s, put(p, b, file("x")))), ReasonForbidden)
	}
	for _, o := range []op{
		mv("f", "books.db-wal", b), mv("d", "books.db-journal", b), put("History-journal", b, dir()),
		put("old/x.db-wal", b, file("x")), mv("old", "new", b), mv("old", "d/old", b),
		mv("books.db", "old/x.db", b), put("travel", b, file("x")),
	} {
		w.equal(fmt.Sprintf("%q from %q", o.Path, o.From), w.reason(w.save(s, o)), ReasonForbidden)
	}
	w.equal("head", w.head(), b)
	for _, p := range []id.Path{
		"books.db", "my-journal/f", "2026.01-journal/f", "travel-journal.md", "journal", "-wal", "photo-mj23",
	} {
		w.equal("save "+string(p), w.reason(w.save(s, put(p, w.head(), file("x")))), "not refused")
	}
}

func TestGuestNeedsPermissionForHooks(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d/tasks.json", command.Base{}, file("one")), put("p/.envrc", command.Base{}, file("one")))
	s, b := w.addGuest(nodeA, "bob"), w.head()
	hooks := []id.Path{
		".husky/pre-commit", ".envrc", "d/.vscode/tasks.json", ".VSCode./tasks.json", "VSCODE~1/tasks.json",
		"VS1A2B~1/tasks.json", "PRE-CO~1.YAM", ".pro\ufb01le", ".\u00dfh/config", ".npmrc:x", "lefthook-local.yml",
		".cargo/config.toml", "Desktop.ini", ".zshrc (conflict a r1)", ".env (conflict a (conflict a r1) r1)rc",
		".huskyrc.js", "husky.config.js", ".lintstagedrc", "x.code-workspace", "HUSKYR~1.JS", "LINTST~1", "X~1.COD",
		".local/bin/ls", ".Renviron",
	}
	for _, p := range hooks {
		w.equal("create "+string(p), w.reason(w.save(s, put(p, b, file("x")))), ReasonForbidden)
	}
	for _, o := range []op{
		mv("d", ".vscode", b), mv("d/tasks.json", ".envrc", b), put("p/.envrc", b, file("x")), mv("p", "q", b),
	} {
		w.equal(fmt.Sprintf("%q from %q", o.Path, o.From), w.reason(w.save(s, o)), ReasonForbidden)
	}
	for _, p := range []id.Path{".obsidian/app.json", ".gitignore", "tasks.json", "mise.pdf", "PROFIL~1.JPG"} {
		w.equal("save "+string(p), w.reason(w.save(s, put(p, w.head(), file("x")))), "not refused")
	}

	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: s.ID, Set: command.SetAllowHooks, AllowHooks: true}))
	for _, p := range hooks {
		w.equal("allowed "+string(p), w.reason(w.save(s, put(p, w.head(), file("x")))), "not refused")
	}
	w.equal("Git hook", w.reason(w.save(s, put(".git/hooks/x", w.head(), file("x")))), ReasonForbidden)
	w.must(w.do(nodeA, command.ShareCmd{Op: command.ShareSet, ID: s.ID, Set: command.SetAllowHooks}))
	w.equal("taken back", w.reason(w.save(s, put(".envrc", w.head(), file("y")))), ReasonForbidden)
}

// A member that lags applies entries of 0.3.0 after its upgrade, and must get the same result as the others.
func TestOldGuestSavesKeepTheirEffect(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := w.addGuest(nodeA, "bob")
	saveOld := func(o op) {
		cmd := w.saveCmd(s, w.guestChanges(o))
		cmd.CheckNames = false
		cmd.CheckPaths = false
		w.must(w.do(nodeB, cmd))
	}
	saveOld(put("d/a-wal", w.head(), file("x")))
	saveOld(put("d/a", w.head(), file("x")))
	saveOld(put("d/.envrc", w.head(), file("x")))
	saveOld(mv("d", "e", w.head()))
	w.wantTree("e: /", "e/.envrc: x", "e/a: x", "e/a-wal: x")
	saveOld(put(".g (conflict a (conflict a r1) r1)it", w.head(), file("x")))
	saveOld(put(".a:b.git", w.head(), dir()))
}

func TestDatabaseCannotReturnToASidecarDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("away", command.Base{}, file("one")), put("History-journal", command.Base{}, dir()))
	s, b := w.addGuest(nodeA, "bob"), w.head()
	w.equal("later", w.reason(w.save(s, mv("away", "History", b))), ReasonForbidden)
	w.equal("at once", w.reason(w.save(s, mv("away", "Cookies", b), put("Cookies-wal", b, dir()))), ReasonForbidden)
}

func TestHookNamesAreRefusedAndDocumented(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/reference/protected-names.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range hookNames {
		if (GuestPaths{}).MayChange(id.Path(name), entry.File) {
			t.Errorf("%s is allowed", name)
		}
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("%s is not documented", name)
		}
	}
}
