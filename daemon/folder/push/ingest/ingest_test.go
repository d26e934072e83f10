package ingest_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/foldertest"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher"
)

// withFolder runs a test on a running folder that has committed the given tree.
func withFolder(t *testing.T, tree string, test func(*testing.T, *foldertest.Folder)) {
	foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
		f.Start(ingest.Options{})
		f.Given("write " + tree)
		test(t, f)
	})
}

func checkParked(t *testing.T, got map[id.Path]*reason.Reason, want map[id.Path]reason.Code) {
	t.Helper()
	if !maps.EqualFunc(got, want, func(r *reason.Reason, code reason.Code) bool { return r.Is(code) }) {
		t.Fatalf("the status lists %v, want %v", got, want)
	}
}

// Changes that are found together make one commit, whose content is in the chunk store. A rename keeps
// the entry, and a save keeps the entry of its path however it is made.
func TestChangesAreCommitted(t *testing.T) {
	for name, tc := range map[string]struct{ edit, want string }{
		"new entries":             {"write n/new=3 n/empty= n/s/ link->f", "create link->f, create n/, create n/empty=, create n/new=3, create n/s/"},
		"edits":                   {"write f=new d/g=newer", "edit d/g=newer, edit f=new"},
		"mode":                    {"chmod 600 f", "edit f=1"},
		"deleted file":            {"rm f", "delete f"},
		"deleted tree":            {"rm d", "delete d, delete d/g"},
		"file becomes directory":  {"rm f; write f/x=3", "create f/, create f/x=3, delete f"},
		"renamed file":            {"mv f d/moved", "move f d/moved=1"},
		"renamed directory":       {"mv d e", "move d e/"},
		"move into new directory": {"write n/; mv f n/f", "create n/, move f n/f=1"},
		"move out of deleted":     {"mv d/g g; rm d", "delete d, move d/g g=2"},
		"swapped files":           {"mv f t; mv d/g f; mv t d/g", "move d/g f=2, move f d/g=1"},
		"save through temporary":  {"write tmp=new; mv tmp f", "edit f=new"},
		"save with backup":        {"mv f f.bak; write f=new", "create f.bak=1, edit f=new"},
		"ignored file":            {"write .lockstepignore=*.o f.o=3", "create .lockstepignore=*.o"},
	} {
		t.Run(name, func(t *testing.T) {
			withFolder(t, "f=1 d/g=2", func(t *testing.T, f *foldertest.Folder) {
				f.Edit(tc.edit)
				f.Sync()
				f.Expect(tc.want)
				if s := f.Ingester.Status(); s.Active != 0 || s.Handled != s.Received {
					t.Errorf("work remains: %+v", s)
				}

				f.Start(ingest.Options{})
				f.Sync()
				f.Expect() // A restart finds nothing new.
			})
		})
	}
}

func TestEveryOverwriteIsCommittedDespiteSameSizeAndTime(t *testing.T) {
	withFolder(t, "f=0", func(t *testing.T, f *foldertest.Folder) {
		original, err := f.Disk.Lstat("f")
		f.Must(err)
		for _, word := range []string{"f=1", "f=2", "f=1"} {
			f.Edit("write " + word)
			f.Must(f.Disk.SetMTime("f", original.MTime))
			f.Sync()
			f.Expect("edit " + word)
		}
	})
}

func TestFileThatChangesDuringReadIsNotCommittedTorn(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *foldertest.Folder) {
		// The reader has seen the size of the first version when the second replaces it.
		overwrite := sync.OnceFunc(func() { f.Edit("write f=second-version") })
		f.Disk.Hook(func(c memfs.Call) error {
			if c.Op == memfs.OpRead && c.Path == "f" {
				overwrite()
			}
			return nil
		})
		f.Edit("write f=first")
		f.Sync()
		f.Expect("edit f=second-version")
	})
}

func TestSymlinkDoesNotGetTheTargetOfAnother(t *testing.T) {
	withFolder(t, "a/ b/ b/link->two", func(t *testing.T, f *foldertest.Folder) {
		// The planner has the stat of a/link when another directory with a link of that name takes a's place.
		replace := sync.OnceFunc(func() { f.Edit("mv a c; mv b a") })
		f.Disk.Hook(func(c memfs.Call) error {
			if c.Op == memfs.OpReadlink && c.Path == "a/link" {
				replace()
			}
			return nil
		})
		f.Edit("write a/link->one")
		f.Sync()
		for path, want := range map[id.Path]string{"a/link": "two", "c/link": "one"} {
			row, _, err := f.Workspace.Local.Get(f.Workspace.ID, path)
			f.Must(err)
			if row.Target != want {
				t.Errorf("%s is recorded as a link to %q, want %q", path, row.Target, want)
			}
		}
	})
}

// The clock of a file server may be ahead, so that a symlink never looks older than one tick.
func TestSymlinksFromTheFutureShareOneWait(t *testing.T) {
	foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
		const links = 50
		f.ClockSkew = time.Hour
		f.Workspace.SetCapabilities(vfs.Capabilities{})
		f.Start(ingest.Options{})
		for i := range links {
			f.Edit(fmt.Sprintf("write link%d->target", i))
		}
		// Virtual time advances during a plan only if that sleeps.
		var reads []time.Time
		f.Disk.Hook(func(c memfs.Call) error {
			if c.Op == memfs.OpReadlink {
				reads = append(reads, time.Now())
			}
			return nil
		})
		f.Sync()
		if len(reads) < links {
			t.Fatalf("only %d of %d links were read", len(reads), links)
		}
		if waits := len(slices.CompactFunc(reads, time.Time.Equal)); waits != 1 {
			t.Errorf("the folder waited %d times", waits)
		}
	})
}

func TestUnreadableSymlinkIsReportedAndRetried(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *foldertest.Folder) {
		f.Disk.Fail(memfs.OpReadlink, "bad", 0, syscall.EPERM)
		f.Edit("write bad->one good->two")
		f.Sync()
		f.Expect("create good->two")
		if got := unreadable(f); !slices.Equal(got, []id.Path{"bad"}) {
			t.Errorf("%q are reported as unreadable", got)
		}

		f.Disk.ClearFaults()
		f.Must(f.RunFor(time.Minute))
		f.Expect("create bad->one")
		if got := unreadable(f); len(got) > 0 {
			t.Errorf("%q are still reported as unreadable", got)
		}
	})
}

func TestSyncedSymlinkNeedNotBeReadable(t *testing.T) {
	withFolder(t, "in/d/ in/d/link->one", func(t *testing.T, f *foldertest.Folder) {
		f.Ingester.Reserve(reconcile.Subtrees{"in"})
		f.Edit("mv in/d in/e")
		f.Disk.Fail(memfs.OpReadlink, "in/e/link", 0, syscall.EPERM)
		defer f.Workspace.Chunks.Lease()()
		if _, err := subtreeOf(f, "in").Plan(t.Context(), 100); err != nil {
			t.Errorf("Plan returned %v", err)
		}
	})
}

func TestSaveThatBeginsAfterSettlingIsCommittedOnlyWhenComplete(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *foldertest.Folder) {
		var w *memfs.Writer
		f.BeforeRead = func() {
			var err error
			w, err = f.Disk.OpenWriter("f")
			f.Must(err)
			w.Truncate(0)
			w.WriteAt([]byte("half"), 0)
		}
		f.Edit("write f=first")
		f.Must(f.RunFor(1500 * time.Millisecond)) // After two idle seconds, an open file counts as settled.
		f.Expect()

		w.WriteAt([]byte("-and-half"), 4)
		w.Close()
		f.Sync()
		f.Expect("edit f=half-and-half")
	})
}

func TestVersionThatWasReadSurvivesOverwrite(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *foldertest.Folder) {
		f.BeforePlan = func() { f.Edit("write f=second") }
		f.Edit("write f=first")
		f.Sync()
		f.Expect("edit f=first", "edit f=second")
	})
}

func TestShortLivedFileIsNotCommitted(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *foldertest.Folder) {
		f.BeforePlan = func() { f.Edit("mv tmp f") }
		f.Edit("write tmp=new")
		f.Sync()
		f.Expect("edit f=new")
	})
}

func TestFileThatReturnsIsNotDeleted(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *foldertest.Folder) {
		f.BeforeRead = func() { f.Edit("write f=new") }
		f.Edit("rm f")
		f.Sync()
		f.Expect("edit f=new")
	})
}

// unreadable lists the paths that the ingester reports, or has left to the watcher to report.
func unreadable(f *foldertest.Folder) []id.Path {
	paths := slices.Collect(maps.Keys(f.Ingester.Status().Unreadable))
	for _, blocked := range f.Watcher.Blocked() {
		paths = append(paths, blocked.Path)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// A file that cannot be read is reported and keeps its committed version. Other files still sync.
func TestUnreadableFileIsReportedAndRetried(t *testing.T) {
	for _, op := range []memfs.Op{memfs.OpOpen, memfs.OpRead, memfs.OpLstat} {
		t.Run(string(op), func(t *testing.T) {
			withFolder(t, "bad=old good=old", func(t *testing.T, f *foldertest.Folder) {
				f.BeforeRead = func() { f.Disk.Fail(op, "bad", 0, syscall.EIO) }
				f.Edit("write bad=new good=new")
				f.Sync()
				f.Expect("edit good=new")
				// Sync ends with a scan, which takes a file off the watcher's list until it is tried again.
				f.Must(f.RunFor(100 * time.Millisecond))
				if got := unreadable(f); !slices.Equal(got, []id.Path{"bad"}) {
					t.Errorf("%q are reported as unreadable", got)
				}

				f.Disk.ClearFaults()
				f.Must(f.RunFor(time.Minute))
				f.Expect("edit bad=new")
				if got := unreadable(f); len(got) > 0 {
					t.Errorf("%q are still reported as unreadable", got)
				}
			})
		})
	}
}

// The disk disappears after the watcher has reported a deletion, or while the deletion is planned.
func TestNothingIsDeletedWithoutMarker(t *testing.T) {
	for _, when := range []string{"before the plan", "during the plan"} {
		t.Run(when, func(t *testing.T) {
			withFolder(t, "f=1", func(t *testing.T, f *foldertest.Folder) {
				unmount := func() { f.Must(f.Disk.Unlink(foldertest.Marker)) }
				f.Start(ingest.Options{Review: func(vfs.FS, reconcile.LocalPlan, int) (ingest.Verdict, error) {
					unmount()
					return ingest.Verdict{}, nil
				}})
				if when == "before the plan" {
					f.BeforeRead = unmount
				}
				f.Edit("rm f")
				if err := f.RunFor(time.Minute); !errors.Is(err, watcher.ErrRootMissing) {
					t.Errorf("the folder halted with %v, want %v", err, watcher.ErrRootMissing)
				}
				f.CommitQueue()
				f.Expect()
			})
		})
	}
}

func TestNothingIsQueuedUnlessItsContentIsDurable(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *foldertest.Folder) {
		f.Packs.Fail(memfs.OpSync, "", 0, syscall.EIO)
		f.Edit("write f=new")
		if err := f.RunFor(time.Minute); err == nil {
			t.Error("the folder did not halt")
		}
		f.CommitQueue()
		f.Expect()
	})
}

// A large file is the only copy of its version when that is committed, so it has to be durable.
func TestLargeFileIsFsyncedBeforeItsCommit(t *testing.T) {
	withFolder(t, "large=start", func(t *testing.T, f *foldertest.Folder) {
		w, err := f.Disk.OpenWriter("large")
		f.Must(err)
		w.Truncate(chunks.LocateBytes)
		w.Close()
		f.Disk.Fail(memfs.OpSync, "large", 0, syscall.EIO)
		if err := f.RunFor(time.Minute); !errors.Is(err, syscall.EIO) {
			t.Errorf("the folder halted with %v, want %v", err, syscall.EIO)
		}
		f.CommitQueue()
		f.Expect()

		f.Disk.ClearFaults()
		f.Start(ingest.Options{})
		f.Sync()
		want := make([]byte, chunks.LocateBytes)
		copy(want, "start")
		f.Expect("edit " + foldertest.FileWord("large", want))
	})
}

func TestHeldDeletionWaitsWhileOtherChangesContinue(t *testing.T) {
	withFolder(t, "d/f=1 g=2 h=3", func(t *testing.T, f *foldertest.Folder) {
		verdict := ingest.Verdict{Held: true}
		f.Start(ingest.Options{Review: func(vfs.FS, reconcile.LocalPlan, int) (ingest.Verdict, error) {
			return verdict, nil
		}})
		f.Edit("rm d; write g=new; mv h moved")
		f.Sync()
		f.Expect("edit g=new, move h moved=3")
		checkParked(t, f.Ingester.Status().Held, map[id.Path]reason.Code{"d": reason.DeletionHeld.Code()})

		verdict = ingest.Verdict{Message: "allowed"}
		f.Ingester.Retry()
		f.Sync()
		f.Expect("delete d, delete d/f")
		checkParked(t, f.Ingester.Status().Held, nil)
		if got := f.Commits[len(f.Commits)-1].Message; got != "allowed" {
			t.Errorf("the deletion has the message %q", got)
		}
	})
}

func TestReceiveOnlyReportsChangesWithoutCommitting(t *testing.T) {
	withFolder(t, "changed=1 deleted=2 undone=3", func(t *testing.T, f *foldertest.Folder) {
		f.Start(ingest.Options{ReceiveOnly: true})
		f.Edit("write changed=new created=new undone=new; rm deleted")
		f.Sync()
		f.Edit("write undone=3")
		f.Sync()
		f.Expect()
		checkParked(t, f.Ingester.Status().LocalOnly, map[id.Path]reason.Code{
			"changed": reason.ChangedLocally.Code(),
			"created": reason.CreatedLocally.Code(),
			"deleted": reason.DeletedLocally.Code(),
		})
	})
}

func subtreeOf(f *foldertest.Folder, root id.Path) ingest.Subtree {
	return ingest.NewSubtree(f.Workspace, f.Watcher, ingest.Options{}, root, reconcile.Policy{})
}

func TestReservedSubtreeIsPlannedOnlyAsAWhole(t *testing.T) {
	withFolder(t, "in/edited=1 in/deleted=2 in/same=3 out=4", func(t *testing.T, f *foldertest.Folder) {
		f.Ingester.Reserve(reconcile.Subtrees{"in"})
		subtree := subtreeOf(f, "in")
		if changed, _, err := subtree.Check(); changed != "" || err != nil {
			t.Fatalf("Check of an unchanged subtree = %q, %v", changed, err)
		}

		f.Edit("write in/edited=new in/d/created=new out=new; rm in/deleted")
		f.Sync()
		f.Expect("edit out=new")
		if changed, _, err := subtree.Check(); changed == "" || err != nil {
			t.Errorf("Check of a changed subtree = %q, %v", changed, err)
		}
		if _, err := subtree.Plan(t.Context(), 2); err == nil {
			t.Error("a plan was cut short at the limit without an error")
		}

		defer f.Workspace.Chunks.Lease()()
		plan, err := subtree.Plan(t.Context(), 100)
		f.Must(err)
		f.Must(f.NewOutbox().Record(plan.Updates, plan.Changes, ""))
		f.CommitQueue()
		f.Expect("create in/d/, create in/d/created=new, delete in/deleted, edit in/edited=new")
	})
}

func TestSubtreeWithUnreadablePathHasNoPlan(t *testing.T) {
	for op, path := range map[memfs.Op]string{memfs.OpReadDir: "in/d", memfs.OpLstat: "in/d/f", memfs.OpRead: "in/d/f"} {
		t.Run(string(op), func(t *testing.T) {
			withFolder(t, "in/d/f=old", func(t *testing.T, f *foldertest.Folder) {
				f.Ingester.Reserve(reconcile.Subtrees{"in"})
				f.Edit("write in/d/f=new")
				f.Disk.Fail(op, path, 0, syscall.EIO)
				defer f.Workspace.Chunks.Lease()()
				if _, err := subtreeOf(f, "in").Plan(t.Context(), 100); !errors.Is(err, syscall.EIO) {
					t.Errorf("Plan returned %v, want %v", err, syscall.EIO)
				}
			})
		})
	}
}
