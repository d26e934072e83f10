package rewind

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

var (
	family  = id.Folder{0xf1}
	theMove = command.MoveID{7}
)

// moveFixture has the folders docs and family, and a Service that may change both.
type moveFixture struct {
	*fixture
	both *Service
	// failIn is a folder whose commits fail.
	failIn id.Folder
	// beforeWithdrawal, if set, is called before each commit of that step.
	beforeWithdrawal func()
}

// newMoveFixture returns docs with the files d/a and d/b, which have arrived in family in revisions 1 to 3.
func newMoveFixture(t *testing.T) *moveFixture {
	f := &moveFixture{fixture: newFixture(t)}
	f.arrive(command.Move{ID: theMove, Step: command.MoveArrive, Other: f.Folder})
	f.both = f.actingIn(family)
	f.both.AlsoThrough(f.actingIn(f.Folder))
	return f
}

func (f *moveFixture) arrive(step command.Move) {
	f.DoInCluster(command.FolderCmd{Op: command.FolderCreate, ID: family, Name: "family"})
	f.Commit("dir d", "put d/a 1", "put d/b 2")
	for _, p := range []id.Path{"d", "d/a", "d/b"} {
		x := f.at(f.Folder, p)
		value := x.Entry
		if value.Parent != entry.Root {
			value.Parent = theMove.ArrivalOf(value.Parent)
		}
		arrival := entry.Change{ID: theMove.ArrivalOf(x.ID), Version: entry.VersionID(x.ID), New: value}
		f.commitIn(family, step, []entry.Change{arrival})
	}
}

func (f *moveFixture) actingIn(folder id.Folder) *Service {
	commit := func(_ context.Context, _ command.Key, move command.Move, changes []entry.Change) (id.Revision, error) {
		if folder == f.failIn {
			return 0, errors.New("the machine has stopped")
		}
		if move.Step == command.MoveWithdraw && f.beforeWithdrawal != nil {
			f.beforeWithdrawal()
		}
		return f.commitIn(folder, move, changes), nil
	}
	return f.OnBehalfOf(meta.Share{Folder: folder}, meta.GuestPaths{}, commit)
}

func (f *moveFixture) commitIn(folder id.Folder, move command.Move, changes []entry.Change) id.Revision {
	v := f.Machine.View()
	defer v.Close()
	lane, err := v.Lane(f.Self, folder)
	if err != nil {
		f.T.Fatal(err)
	}
	envelope := meta.Envelope{Node: f.Self, Session: f.Session, Lane: folder, Sequence: lane.Last + 1}
	return f.Apply(envelope, command.CommitCmd{Folder: folder, Origin: command.OriginEdit, Move: move, Changes: changes}).Revision
}

func (f *moveFixture) editIn(folder id.Folder, move command.Move, edit func(*pathedit.Editor)) {
	v := f.Machine.View()
	defer v.Close()
	head, _ := v.In(folder).Head()
	e := pathedit.New(v.In(folder).Entries(), fmt.Sprint("edit", folder, head.Revision))
	edit(e)
	f.commitIn(folder, move, e.Changes())
}

// leave deletes originals, in one revision each.
func (f *moveFixture) leave(paths ...id.Path) {
	for _, p := range paths {
		f.editIn(f.Folder, command.Move{ID: theMove, Step: command.MoveLeave, Other: family}, func(e *pathedit.Editor) { e.Remove(p) })
	}
}

func (f *moveFixture) put(folder id.Folder, p id.Path) {
	other := entry.Entry{Kind: entry.File, Content: entry.Content{Size: 5, Hash: id.Sum([]byte("other"))}}
	other.Mode = 0o644
	f.editIn(folder, command.Move{}, func(e *pathedit.Editor) { e.Put(p, other) })
}

func (f *moveFixture) at(folder id.Folder, p id.Path) entry.Version {
	v := f.Machine.View()
	defer v.Close()
	tree := v.In(folder).Entries()
	if i := entryAt(p, tree.Child); i != entry.Root {
		return tree.Head(i)
	}
	return entry.Version{}
}

func (f *moveFixture) want(inDocs, inFamily string) {
	f.T.Helper()
	for folder, want := range map[id.Folder]string{f.Folder: inDocs, family: inFamily} {
		isGone := func(p string) bool { return !f.at(folder, id.Path(p)).IsLive() }
		if got := strings.Join(slices.DeleteFunc([]string{"d", "d/a", "d/b"}, isGone), " "); got != want {
			f.T.Errorf("folder %s has %q, want %q", folder, got, want)
		}
	}
}

// undoInFamily returns the result, and the paths that were left alone.
func (f *moveFixture) undoInFamily(revision uint64, dryRun bool) (_ api.UndoResult, skipped string, _ error) {
	var list []string
	request := api.UndoRequest{Target: api.Target{Folder: "family"}, Rev: new(number(revision)), DryRun: dryRun}
	res, err := f.both.Undo(f.T.Context(), request, func(c api.RollbackChange) error {
		if c.Why != "" {
			list = append(list, fmt.Sprintf("%s:%s %s", c.Folder, c.Path, c.Why))
		}
		return nil
	})
	return res, strings.Join(list, ", "), err
}

func TestUndoOfAMove(t *testing.T) {
	const all = "d d/a d/b"
	for name, c := range map[string]struct {
		prepare               func(*moveFixture)
		docs, family, skipped string
	}{
		"of several revisions": {func(f *moveFixture) { f.leave("d/a", "d/b", "d") }, all, "", ""},
		"that is unfinished":   {func(f *moveFixture) { f.leave("d/a") }, all, "", ""},
		"whose arrival was edited": {
			func(f *moveFixture) { f.leave("d"); f.put(family, "d/a") },
			all, "d d/a", "family:d not_empty, family:d/a changed",
		},
		"whose original's name is taken": {
			func(f *moveFixture) { f.leave("d/a", "d/b"); f.put(f.Folder, "d/a") },
			all, "d d/a", "docs:d/a occupied, family:d not_empty",
		},
		"whose original was deleted instead": {
			func(f *moveFixture) { f.editIn(f.Folder, command.Move{}, func(e *pathedit.Editor) { e.Remove("d/a") }) },
			"d d/b", "d d/a", "family:d not_empty, family:d/a only_copy",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newMoveFixture(t)
			c.prepare(f)
			preview, _, err := f.undoInFamily(2, true)
			if err != nil {
				t.Fatal(err)
			}
			res, skipped, err := f.undoInFamily(2, false)
			if err != nil || skipped != c.skipped {
				t.Errorf("left alone %q, %v; want %q", skipped, err, c.skipped)
			}
			if res.Changes != preview.Changes || res.Skipped != preview.Skipped || res.Notice != preview.Notice {
				t.Errorf("got %+v after the preview %+v", res, preview)
			}
			f.want(c.docs, c.family)
			if again, _, err := f.undoInFamily(1, false); err != nil || again.Changes != 0 {
				t.Errorf("another undo gives %+v, %v", again, err)
			}
		})
	}
}

func TestUndoOfAMoveWithdrawsWhatIsDeletedAlready(t *testing.T) {
	remove := func(f *moveFixture, p id.Path) {
		f.editIn(family, command.Move{}, func(e *pathedit.Editor) { e.Remove(p) })
	}
	for name, c := range map[string]struct {
		prepare func(*moveFixture)
		visible string
	}{
		"a file":      {func(f *moveFixture) { remove(f, "d/a") }, ""},
		"a directory": {func(f *moveFixture) { remove(f, "d") }, ""},
		"an edit":     {func(f *moveFixture) { f.put(family, "d/a"); remove(f, "d/a") }, "a d"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newMoveFixture(t)
			f.leave("d")
			c.prepare(f)
			res, skipped, err := f.undoInFamily(2, false)
			if err != nil || skipped != "" {
				t.Fatalf("left alone %q, %v", skipped, err)
			}
			f.want("d d/a d/b", "")
			f.wantShared(c.visible)
			if strings.Contains(res.Notice, "1 file is still in the history of family") != (c.visible != "") {
				t.Errorf("the notice is %q", res.Notice)
			}
			if again, _, err := f.undoInFamily(2, false); err != nil || again.Changes != 0 {
				t.Errorf("another undo gives %+v, %v", again, err)
			}
		})
	}
}

func TestUndoOfAMoveFollowsItsArrivals(t *testing.T) {
	f := newMoveFixture(t)
	f.leave("d")
	f.editIn(family, command.Move{}, func(e *pathedit.Editor) {
		e.Create("Work", entry.Entry{Kind: entry.Dir})
		e.Move("d/a", "Work/a")
		e.Move("d/b", "Work/b")
	})
	f.put(family, "Work/b")
	res, skipped, err := f.undoInFamily(2, false)
	if err != nil || skipped != "family:Work/b changed" {
		t.Errorf("left alone %q, %v", skipped, err)
	}
	if want := "1 file is still in family, where others can see it: Work/b;"; !strings.HasPrefix(res.Notice, want) {
		t.Errorf("the notice is %q", res.Notice)
	}
	f.want("d d/a d/b", "")
	f.wantShared("Work b d")
}

func TestInterruptedUndoOfAMoveIsFinishedByTheNext(t *testing.T) {
	const all = "d d/a d/b"
	f := newMoveFixture(t)
	f.leave("d")
	attempt := func(revision uint64, failIn id.Folder, inDocs, inFamily string) uint64 {
		t.Helper()
		f.failIn = failIn
		res, _, err := f.undoInFamily(revision, false)
		if (err == nil) != failIn.IsZero() {
			t.Fatalf("got the error %v", err)
		}
		f.want(inDocs, inFamily)
		return res.Revision
	}
	attempt(1, f.Folder, "", all)
	attempt(1, family, all, all)
	withdrawal := attempt(1, id.Folder{}, all, "")

	attempt(withdrawal, family, all, "")
	attempt(withdrawal, f.Folder, all, all)
	attempt(withdrawal, id.Folder{}, "", all)
	attempt(1, id.Folder{}, all, "")
}

func TestUndoReturnsOriginalsThatLeaveMeanwhile(t *testing.T) {
	f := newMoveFixture(t)
	f.leave("d/a")
	f.beforeWithdrawal = func() { f.leave("d/b") }
	if _, skipped, err := f.undoInFamily(1, false); err != nil || skipped != "" {
		t.Errorf("left alone %q, %v", skipped, err)
	}
	f.want("d d/a d/b", "")
}

func TestUndoOfAQueuedMoveIsQueued(t *testing.T) {
	f := newMoveFixture(t)
	f.quorum = noQuorum{}
	move := command.Move{ID: command.MoveID{8}, Step: command.MoveArrive, Other: f.Folder}
	original := f.at(f.Folder, "d/a")
	arrival := entry.Change{
		ID: move.ID.ArrivalOf(original.ID), Version: entry.VersionID{8}, New: original.At(entry.Location{Name: "queued"}),
		Saved: entry.TimeOf(f.Now),
	}
	if err := f.authors.AppendCommit(command.CommitCmd{Folder: family, Move: move, Changes: []entry.Change{arrival}}); err != nil {
		t.Fatal(err)
	}
	queued, err := f.queuedHead(family)
	if err != nil {
		t.Fatal(err)
	}
	res, err := f.Undo(t.Context(), api.UndoRequest{Target: api.Target{Folder: "family"}, Rev: new(number(queued))}, discard)
	if err != nil || res.Move == nil || res.Counts["delete"] != 1 || !api.IsQueued(res.Revision) {
		t.Fatalf("got %+v, %v", res, err)
	}
	v, err := f.views.Queued(family)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	commits, err := v.In(family).MoveCommits(move.ID)
	if err != nil || len(commits) != 2 || commits[1].Move.Step != command.MoveWithdraw {
		t.Errorf("the queue has %+v, %v", commits, err)
	}
}

type noQuorum struct{ localQuorum }

func (noQuorum) Unreachable(context.Context) bool { return true }
