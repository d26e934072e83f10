package rescue

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestPlanLeavesOutPurgedContent(t *testing.T) {
	ours := historytest.New(t)
	ours.Commit("put secret password")
	secret := ours.Position("secret", 1)
	ours.Commit("del secret")
	ours.Apply(meta.Envelope{Node: ours.Self, Session: ours.Session, Sequence: 2}, command.PurgeCmd{
		Folder: ours.Folder, Path: "secret", Versions: []meta.Position{secret},
	})
	theirs := historytest.New(t)
	theirs.Commit("put secret password", "put photo sunset")

	ourView := ours.Machine.View()
	defer ourView.Close()
	theirView := theirs.Machine.View()
	defer theirView.Close()
	files, err := Plan(ourView.In(ours.Folder), theirView.In(theirs.Folder))
	if err != nil || len(files) != 1 || files[0].Path != "photo" {
		t.Errorf("Plan = %v, %v; want only the photo", files, err)
	}
}
