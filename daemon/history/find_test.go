package history

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func (fx *fixture) wantFound(r api.FindRequest, want string) {
	fx.T.Helper()
	res, err := fx.Find(fx.T.Context(), r)
	var items []string
	for _, x := range res.Items {
		item := x.Path
		if x.EarlierPath != "" {
			item += " was " + x.EarlierPath
		}
		if x.Deleted != nil {
			item += " deleted"
		}
		items = append(items, item)
	}
	if res.More {
		items = append(items, "more")
	}
	if got := strings.Join(items, ", "); err != nil || got != want {
		fx.T.Errorf("%+v finds %q, %v; want %q", r, got, err, want)
	}
}

func (fx *fixture) wantRecent(r api.RecentRequest, want string) {
	fx.T.Helper()
	res, err := fx.Recent(fx.T.Context(), r)
	var items []string
	for _, x := range res.Items {
		item := x.Action + " " + cmp.Or(x.CurrentPath, x.Path, "/")
		if x.Count > 0 {
			item += fmt.Sprintf(" (%d)", x.Count)
		}
		items = append(items, item)
	}
	if res.More {
		items = append(items, "more")
	}
	if got := strings.Join(items, ", "); err != nil || got != want {
		fx.T.Errorf("the recent changes are %q, %v; want %q", got, err, want)
	}
}

func TestFind(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.wantFound(api.FindRequest{Query: "*"}, "")
	fx.Commit("put syntax 1", "put .git/tax 1", "put 2025/a-tax.pdf 1", "put tax.txt 1", "put .tax.swp 1",
		"put tax-draft 1", "put old/tax-gone 1", "put again 1", "put back 1", "put trip/x 1")
	fx.Commit("mv tax-draft final", "del old/tax-gone", "del again", "del back", "del trip")
	fx.Commit("mv old new", "put again 2", "put back 2")
	fx.Commit("del again")
	for query, want := range map[string]string{
		"tax":        "tax.txt, 2025/a-tax.pdf, final was tax-draft, old/tax-gone deleted, syntax, .git/tax",
		"tax 2025":   "2025/a-tax.pdf",
		"2025/*.pdf": "2025/a-tax.pdf",
		"2025":       "2025",
		"again":      "again deleted",
		"back":       "back",
		"trip":       "trip deleted",
		"trip x":     "trip/x deleted",
		" ":          "",
	} {
		fx.wantFound(api.FindRequest{Query: query}, want)
	}
	fx.wantFound(api.FindRequest{Query: "tax", Limit: 1, Folders: []string{"docs"}}, "tax.txt, more")
	fx.wantFound(api.FindRequest{Query: "tax", Folders: []string{}}, "")
	fx.wantFound(api.FindRequest{Query: "tax", Folder: "docs", Folders: []string{"other"}}, "")
	fx.Prune(1, 1)
	fx.wantFound(api.FindRequest{Query: "tax-"}, "")
}

func TestPurgedFilesAreNeitherFoundNorRecent(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put secrets/first 1", "put other 2")
	fx.Commit("mv secrets/first secrets/second")
	fx.Commit("del secrets")
	fx.wantFound(api.FindRequest{Query: "first"}, "secrets/second was secrets/first deleted")
	fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: 2}, command.PurgeCmd{
		Folder: fx.Folder, Path: "secrets",
		Versions: []meta.Position{fx.Position("secrets/first", 1), fx.Position("secrets/second", 2)},
	})
	fx.wantFound(api.FindRequest{Query: "*"}, "other")
	fx.wantFound(api.FindRequest{Query: "first"}, "")
	fx.wantRecent(api.RecentRequest{}, "create other")
}

func TestStepsOfASaveAreNeitherFoundNorRecent(t *testing.T) {
	t.Parallel()
	for name, steps := range historytest.Programs {
		t.Run(name, func(t *testing.T) {
			fx := newFixture(t)
			fx.SaveThrice(steps)
			fx.wantFound(api.FindRequest{Query: "*"}, "d/f, d")
			fx.wantRecent(api.RecentRequest{}, "modify d/f")
		})
	}
}

func TestRecent(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.wantRecent(api.RecentRequest{}, "")
	fx.Commit("put notes 1", "put gone 1", "put d/letter 1")
	fx.Now = fx.Now.Add(time.Hour)
	for i := range 20 {
		fx.Commit(fmt.Sprintf("put photos/%d/a.jpg 1", i), fmt.Sprint("put notes v", i))
	}
	fx.Commit("put notes last", "put .notes.swp 1", "put .git/index 1")
	fx.Commit("del gone")
	fx.Commit("mv d e")
	fx.wantRecent(api.RecentRequest{}, "rename e, delete gone, modify notes, create photos (20), create e/letter")
	fx.wantRecent(api.RecentRequest{Limit: 1}, "rename e, more")
	fx.wantRecent(api.RecentRequest{Folders: []string{}}, "")
}

func TestAFewDeletionsShareOneRecentChange(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put d/a 1", "put d/b 2", "put d/c 3")
	fx.wantRecent(api.RecentRequest{}, "create d/a, create d/b, create d/c")
	fx.Commit("del d/a")
	fx.Commit("del d/b")
	fx.wantRecent(api.RecentRequest{}, "delete d/b, delete d/a, create d/c")
	fx.Commit("del d/c")
	fx.wantRecent(api.RecentRequest{}, "delete d (3)")
}

func TestFindAndRecentInALargeImport(t *testing.T) {
	t.Parallel()
	fx := largeDirectory(t, maxRecentChanges+2000)
	fx.Commit("del big/000001")
	fx.wantFound(api.FindRequest{Query: "0", Limit: 2}, "big/000000, big/000002, more")
	fx.wantRecent(api.RecentRequest{}, "delete big/000001, mixed / (12000)")
}

func TestRecentTellsARollbackFromAnEdit(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put notes good")
	v := fx.Machine.View()
	good, _, err := v.In(fx.Folder).Commit(1)
	v.Close()
	if err != nil {
		t.Fatal(err)
	}
	fx.Commit("put notes overwritten")
	fx.Do(command.RollbackCmd{Folder: fx.Folder, Path: "notes", Target: 1, TargetHash: good.Hash.Prefix()})
	fx.wantRecent(api.RecentRequest{}, "recover notes")
}

func TestRecentRecognizesARecoveryInARenamedDirectory(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put d/a 1", "put d/b 2")
	fx.Commit("del d/a", "del d/b")
	fx.Commit("mv d e")
	fx.Commit("put e/a 1")
	fx.Commit("put e/b other")
	fx.wantRecent(api.RecentRequest{Limit: 2}, "create e/b, recover e/a, more")
}

func TestRecentRecognizesAVersionThatAGuestSavesAgain(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put notes good")
	fx.Commit("put notes overwritten")
	fx.Commit("put notes good")
	fx.wantRecent(api.RecentRequest{}, "modify notes")

	save := fx.AddGuest("phone")
	saveAsGuest := func(line string) {
		save.Save[0]++
		save.Changes = fx.PlanLines(line).Changes
		fx.DoInCluster(save)
	}
	saveAsGuest("put notes new")
	fx.wantRecent(api.RecentRequest{}, "modify notes")
	saveAsGuest("put notes good")
	fx.wantRecent(api.RecentRequest{}, "recover notes")
}
