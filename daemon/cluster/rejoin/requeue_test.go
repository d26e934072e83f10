package rejoin

import (
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// That its author has committed a carried save does not mean that the saves before it have been sent.
func TestCarriedCommitDoesNotDropOwnSaves(t *testing.T) {
	fx := historytest.New(t)
	create := func(name string) command.CommitCmd {
		change := historytest.Put(name, chunks.File{Size: 1, Content: id.Sum([]byte(name))})
		return command.CommitCmd{
			Folder: fx.Folder, Origin: command.OriginEdit, Changes: []entry.Change{change}, Portable: true,
		}
	}
	fx.Do(create("sent"))
	fx.Do(create("foreign"))
	queue := []proposal{
		{CommitCmd: historytest.SignedBy("laptop", create("uncommitted")), sequence: 1},
		{CommitCmd: create("sent"), sequence: 2},
		{CommitCmd: create("unsent"), sequence: 3},
		{CommitCmd: historytest.SignedBy("laptop", create("foreign")), sequence: 4},
	}
	v := fx.Machine.View()
	defer v.Close()
	_, rest, err := splitApplied(queue, fx.Self, func(s join.Versions) (int, error) { return s.Known(v) })
	if err != nil {
		t.Fatal(err)
	}
	var got []id.Sequence
	for _, p := range rest {
		got = append(got, p.sequence)
	}
	if want := []id.Sequence{1, 3, 4}; !slices.Equal(got, want) {
		t.Errorf("kept %v, want %v", got, want)
	}
}

// A guest's save has no sequence number, and must not hide the earlier commits of the member that carried it.
func TestPrunedCommitIsKnownBehindAGuestsSave(t *testing.T) {
	fx := historytest.New(t)
	change := historytest.Put("f", chunks.File{})
	change.Saved = entry.TimeOf(fx.Now.Add(time.Minute))
	own := command.CommitCmd{Folder: fx.Folder, Origin: command.OriginEdit, Changes: []entry.Change{change}}
	fx.Do(own)
	fx.Commit("put f later")
	fx.Prune(1, 1)
	save := fx.AddGuest("bob")
	save.Changes = []entry.Change{historytest.Put("g", chunks.File{})}
	fx.DoInCluster(save)

	v := fx.Machine.View()
	defer v.Close()
	queue := []proposal{{CommitCmd: own, sequence: 1, saved: own.Saved()}}
	_, rest, err := splitApplied(queue, fx.Self, func(s join.Versions) (int, error) { return s.Known(v) })
	if err != nil || len(rest) != 0 {
		t.Errorf("%d commits would be sent again: %v", len(rest), err)
	}
}

// A folder that was only saved to through a mount has no mapping, and no queue once the saves are committed.
func TestAppendedSavesAreRequeuedAsSuch(t *testing.T) {
	for _, restart := range []bool{false, true} {
		fx := historytest.New(t)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		mounted := id.Folder{7}
		b := fx.Local.NewBatch()
		b.Enqueue(local.Item{Lane: mounted, Sequence: 5})
		b.SetAppended(mounted, 5)
		b.Dequeue(mounted, 5)
		must(b.Commit(false))
		folders, err := editedFolders(fx.Local)
		must(err)
		if !slices.Contains(folders, mounted) {
			t.Errorf("only %v would be searched for forked commits", folders)
		}

		save := proposal{
			CommitCmd: command.CommitCmd{Folder: mounted, Changes: []entry.Change{historytest.Put("f", chunks.File{})}},
		}
		b = fx.Local.NewBatch()
		b.ClearQueue(restart)
		must(enqueue(fx.Local, b, []proposal{save, save}, restart))
		must(b.Commit(false))
		unsent, err := fx.Local.UnsentSaves(mounted)
		must(err)
		if unsent != 2 {
			t.Errorf("restart=%v: %d saves count as appended, want 2", restart, unsent)
		}
	}
}

// The cluster has logins that the fork's saves must not reach: for a directory that the fork has replaced, and for one
// that both have made.
func TestRequeuedSavesSuspendSharesFirst(t *testing.T) {
	fork, joined := historytest.New(t), historytest.New(t)
	common := fork.PlanLines("dir wedding", "dir kept")
	fork.Do(common)
	joined.Do(common)
	swapped := fork.Position("wedding", 1).ID
	value := entry.Entry{Kind: entry.Dir}.At(entry.Location{Name: "wedding"})
	doubt := entry.Change{ID: swapped, Version: entry.VersionID{1}, Old: value, New: value, Doubtful: true}
	fork.Do(command.CommitCmd{Folder: fork.Folder, Origin: command.OriginEdit, Changes: []entry.Change{doubt}})
	fork.Commit("put wedding/pay secret", "dir scans", "put scans/pay secret", "put kept/photo public")
	value.Name = "scans"
	scans := entry.Change{ID: entry.ID{9}, Version: entry.VersionID{9}, New: value}
	joined.Do(command.CommitCmd{Folder: joined.Folder, Origin: command.OriginEdit, Changes: []entry.Change{scans}})
	logins := map[string]command.ShareID{"wedding": {1}, "scans": {2}, "kept": {3}}
	roots := map[string]entry.ID{"wedding": swapped, "scans": scans.ID, "kept": fork.Position("kept", 1).ID}
	for name, login := range logins {
		joined.DoInCluster(command.ShareCmd{
			Op: command.ShareAdd, Kind: command.ShareLogin, ID: login, Folder: joined.Folder, Name: name,
			Invitation: id.Sum([]byte(name)), Guest: id.Node(id.Sum(login[:])), Root: roots[name],
		})
	}

	v := fork.Machine.View()
	defer v.Close()
	forked, err := newQueuePlanner(fork.Self, v, nil).forkedCommits(v.In(fork.Folder), 1, onlyBy(fork.Self))
	if err != nil {
		t.Fatal(err)
	}
	queue, err := withDoubts(v.In(fork.Folder), 1, forked)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range queue {
		if joined.Do(p.CommitCmd).Revision == 0 {
			continue
		}
		after := joined.Machine.View()
		for name, login := range logins {
			share, _, err := after.Shares().Get(login)
			if err != nil || share.Replaced != (name != "kept") {
				t.Errorf("%s: replaced = %v, %v", name, share.Replaced, err)
			}
		}
		after.Close()
	}
	if joined.Position("wedding/pay", 0).ID == entry.Root {
		t.Error("the saves were not merged")
	}
}
