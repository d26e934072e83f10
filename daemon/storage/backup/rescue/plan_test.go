package rescue

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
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

func TestPlanRenamesAPersonsProtectedNames(t *testing.T) {
	ours, theirs := historytest.New(t), historytest.New(t)
	sam, pc := command.ShareID{1}, command.ShareID{2}
	theirs.DoInCluster(command.ShareCmd{Op: command.PersonAdd, ID: sam, Name: "sam", Folder: theirs.Folder})
	theirs.DoInCluster(command.ShareCmd{
		Op: command.PersonAddDevice, ID: pc, Person: sam, Kind: command.ShareApp, Name: "sam.pc", Invitation: id.Digest{1},
	})
	before := theirs.Machine.View()
	defer before.Close()
	device, _, err := before.Shares().Get(pc)
	if err != nil {
		t.Fatal(err)
	}
	theirs.DoInCluster(command.GuestCommitCmd{
		Share: sam, Guest: device.Guest, Changes: theirs.PlanLines("put p/.git/config hers").Changes,
		CheckNames: true, CheckPaths: true, PersonalNames: true,
	})

	ourView := ours.Machine.View()
	defer ourView.Close()
	theirView := theirs.Machine.View()
	defer theirView.Close()
	files, err := Plan(ourView.In(ours.Folder), theirView.In(theirs.Folder))
	if err != nil || len(files) != 1 || files[0].Path != "p/.git_/config" {
		t.Errorf("Plan = %v, %v; want the file under a harmless name", files, err)
	}
}
