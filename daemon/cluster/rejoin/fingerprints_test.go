package rejoin

import (
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestRejoinRenewsFingerprintsOnlyIfAppsWouldLoseFiles(t *testing.T) {
	historyWith := func(files ...string) *historytest.Fixture {
		fx := historytest.New(t)
		fx.DoInCluster(command.ShareCmd{Op: command.PersonAdd, ID: command.ShareID{1}, Name: "sam", Folder: fx.Folder})
		for _, name := range files {
			fx.Write(name, chunks.File{Size: 1, Content: id.Sum([]byte(name))})
		}
		return fx
	}
	left := historyWith("common", "photo")
	v := left.Machine.View()
	defer v.Close()
	shown, err := shownFolders(v)
	if err != nil {
		t.Fatal(err)
	}
	check := func(name string, joined *historytest.Fixture, want bool) {
		v := joined.Machine.View()
		defer v.Close()
		if got, err := needsRenewal(v, shown); err != nil || got != want {
			t.Errorf("%s: got %v, %v, want %v", name, got, err, want)
		}
	}

	left.Write("later", chunks.File{Size: 1, Content: id.Sum([]byte("later"))})
	check("a continuation", left, false)
	check("a shorter history", historyWith("common"), true)
	forked := historyWith("common", "other")
	check("another branch", forked, true)
	forked.DoInCluster(command.ShareCmd{Op: command.PersonRenew})
	check("a branch with its own fingerprint", forked, false)
}
