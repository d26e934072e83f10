package recovery_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/recovery"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A change is committed and then lost from the disk. That is not a change by the user, and the disk
// gets the committed state back.
func TestLostChangeIsRestored(t *testing.T) {
	for name, edit := range map[string]string{
		"edit":                   "write f=new",
		"new file":               "write new=3",
		"new file with its name": "write new=3; fsync .",
		"new tree":               "write n/s/new=3 link->f",
		"save through temporary": "write tmp=new; mv tmp f",
		"rename before data":     "write tmp=new; mv tmp f; fsync .",
		"deleted file":           "rm f",
		"deleted tree":           "rm d",
		"renamed file":           "mv f d/moved",
		"renamed directory":      "mv d e",
		"swapped files":          "mv f t; mv d/g f; mv t d/g",
		"file becomes directory": "rm f; write f/x=3",
		"mode":                   "chmod 600 f",
	} {
		t.Run(name, func(t *testing.T) {
			withFolder(t, "f=1 d/g=2", func(t *testing.T, f *folder) {
				f.Given(edit)
				want := f.Files("")
				f.crash(memfs.PowerLoss, 0)
				f.start("second boot")
				f.Expect()
				f.checkRestored(want)
				f.Sync()
				f.Expect()
			})
		})
	}
}

// Any part of a series of committed changes may reach the disk, down to single pages of a file.
func TestPartialPowerLossChangesNoHistory(t *testing.T) {
	pages := func(letter string) string { return strings.Repeat(letter, 10_000) }
	for seed := range testutil.Scale[uint64](25, 500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withFolder(t, "d/f=1 d/g=2 old/h=3 edited="+pages("a"), func(t *testing.T, f *folder) {
				f.Given("write edited=" + pages("b") + " n/created=" + pages("c"))
				f.Given("mv d/f n/f; rm old")
				f.Given("write tmp=" + pages("d") + "; mv tmp d/g")
				f.Given("mv d e")
				want := f.Files("")
				f.crash(memfs.PartialPowerLoss, seed)
				f.start("second boot")
				f.Expect()
				f.checkRestored(want)
			})
		})
	}
}

// The content of a damaged file is in no version, so it is kept in case it was the user's after all.
func TestTornFileIsKeptAside(t *testing.T) {
	withFolder(t, "d/f=old", func(t *testing.T, f *folder) {
		f.Edit("write d/f=half; fsync d/f")
		f.Given("write d/f=half-and-half")
		f.crash(memfs.PowerLoss, 0)
		f.start("second boot")
		f.Expect()
		f.checkRestored("d/ d/f=half-and-half")
		if torn := f.Files(id.ReservedName + "/torn"); !strings.HasSuffix(torn, "/d/f=half") {
			t.Errorf("the files that were set aside are %q", torn)
		}
	})
}

// The system keeps running when a disk is unplugged, so the time of its start says nothing about the damage.
func TestTornFileOnUnpluggedDisk(t *testing.T) {
	withFolder(t, "d/f=old", func(t *testing.T, f *folder) {
		booted := time.Now()
		time.Sleep(time.Second)
		f.Edit("write d/f=half; fsync d/f")
		f.Given("write d/f=half-and-half")
		f.crash(memfs.PowerLoss, 0)
		f.booted = booted
		f.start("")
		f.Expect()
		f.checkRestored("d/ d/f=half-and-half")
	})
}

var btrfs = memfs.Options{KeepOldNames: true}

// A move is committed, and the power loss keeps both names. The old one must not be sent as a new file,
// and neither must have its content sent if that was lost.
func TestCommittedMoveThatKeptBothNames(t *testing.T) {
	for name, edits := range map[string][]string{
		"down":              {"mv f d/moved; fsync d"},
		"up":                {"mv d/g moved; fsync ."},
		"without its data":  {"write new=3; fsync .", "mv new d/moved; fsync d"},
		"through temporary": {"write tmp=3; mv tmp d/g; fsync d"},
	} {
		t.Run(name, func(t *testing.T) {
			withFolderOn(t, btrfs, "f=1 d/g=2", func(t *testing.T, f *folder) {
				for _, edit := range edits {
					f.Given(edit)
				}
				want := f.Files("")
				f.crash(memfs.PowerLoss, 0)
				f.start("second boot")
				f.Expect()
				f.checkRestored(want)
				f.Sync()
				f.Expect()
			})
		})
	}
}

// A second power loss can interrupt the move of a damaged file. It must not come back as the user's edit.
func TestTornFileIsNotCommittedAfterSecondPowerLoss(t *testing.T) {
	for syncs := range 2 {
		withFolderOn(t, btrfs, "d/f=old", func(t *testing.T, f *folder) {
			f.Edit("write d/f=half; fsync d/f")
			f.Given("write d/f=half-and-half")
			f.crash(memfs.PowerLoss, 0)
			f.Disk.Fail(memfs.OpSyncDir, "", syncs+1, syscall.EIO)
			if recovery.NewGuard(f.Workspace, f.booted).Start(t.Context(), "second boot") == nil {
				t.Fatal("the check was not interrupted")
			}
			f.crash(memfs.PowerLoss, 0)
			f.start("third boot")
			f.Expect()
			f.checkRestored("d/ d/f=half-and-half")
		})
	}
}

// The daemon never saw this move, so the old name is the file that it knows, and the new one is a copy.
func TestUnseenMoveThatKeptBothNames(t *testing.T) {
	withFolderOn(t, btrfs, "f=1 d/g=2", func(t *testing.T, f *folder) {
		f.Edit("mv f d/moved; fsync d")
		f.crash(memfs.PowerLoss, 0)
		f.start("second boot")
		f.checkRestored("d/ d/g=2 d/moved=1 f=1")
	})
}

// What the user does before the daemon is back is a real change, even to a file that was at risk.
func TestEditsAroundPowerLossAreCommitted(t *testing.T) {
	for name, tc := range map[string]struct{ before, after, want string }{
		"unseen but fsynced":     {before: "write risky=mine; fsync risky", want: "risky=mine safe=1"},
		"in place":               {after: "write risky=mine", want: "risky=mine safe=1"},
		"back to old content":    {after: "write risky=old", want: "risky=old safe=1"},
		"through temporary":      {after: "write tmp=mine; mv tmp risky", want: "risky=mine safe=1"},
		"replaced by directory":  {after: "rm risky; write risky/f=mine", want: "risky/ risky/f=mine safe=1"},
		"edit of a durable file": {after: "write safe=mine", want: "risky=new safe=mine"},
		"deleted durable file":   {after: "rm safe", want: "risky=new"},
		"renamed durable file":   {after: "mv safe moved", want: "moved=1 risky=new"},
		"renamed file at risk":   {before: "fsync risky", after: "mv risky moved", want: "moved=new safe=1"},
		"new empty file":         {after: "write empty=", want: "empty= risky=new safe=1"},
	} {
		t.Run(name, func(t *testing.T) {
			withFolder(t, "risky=old safe=1", func(t *testing.T, f *folder) {
				f.Given("write risky=new")
				f.Edit(tc.before)
				f.crash(memfs.PowerLoss, 0)
				f.Edit(tc.after)
				f.start("second boot")
				f.checkRestored(tc.want)
			})
		})
	}
}

// A missing file is a deletion if the disk cannot have lost it.
func TestDeletionIsCommittedUnlessWritesMayBeLost(t *testing.T) {
	for name, tc := range map[string]struct {
		end  func(*folder)
		boot string
		want string
	}{
		"killed":       {func(f *folder) { f.crash(memfs.Kill, 0) }, "first boot", "old=1"},
		"stopped":      {func(f *folder) { f.guard.Stop(); f.crash(memfs.PowerLoss, 0) }, "second boot", "old=1"},
		"idle":         {func(f *folder) { f.flush(); f.crash(memfs.PowerLoss, 0) }, "second boot", "old=1"},
		"unknown boot": {func(f *folder) { f.crash(memfs.Kill, 0) }, "", "new=2 old=1"},
		"rebooted":     {func(f *folder) { f.crash(memfs.Kill, 0) }, "second boot", "new=2 old=1"},
	} {
		t.Run(name, func(t *testing.T) {
			withFolder(t, "old=1", func(t *testing.T, f *folder) {
				f.Given("write new=2")
				tc.end(f)
				if got := f.Files(""); got != "new=2 old=1" {
					t.Fatalf("the disk has %q", got)
				}
				f.Edit("rm new")
				f.start(tc.boot)
				f.checkRestored(tc.want)
			})
		})
	}
}

func TestChangeToIdleFolderIsFlushed(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *folder) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- f.guard.Run(ctx, func(_ context.Context, fn func() error) error { return fn() }) }()
		for _, content := range []string{"new", "newer"} {
			time.Sleep(time.Minute)
			f.Given("write f=" + content)
		}
		time.Sleep(5 * time.Second)
		cancel()
		f.Must(<-done)
		f.crash(memfs.PowerLoss, 0)
		if got := f.Files(""); got != "f=newer" {
			t.Errorf("the disk has %q", got)
		}
	})
}

func TestJournalsAreFlushedOnlyAfterPulls(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *folder) {
		edit := func(when string, want int) {
			f.Given("write f=" + when)
			before := f.Disk.OpCount(memfs.OpSyncDir)
			f.flush()
			if got := f.Disk.OpCount(memfs.OpSyncDir) - before; got != want {
				t.Errorf("%s: %d directories were flushed, want %d", when, got, want)
			}
		}
		f.pull()
		edit("pulled", 2)
		edit("quiet", 1)
		end := f.Workspace.Installs.Begin()
		edit("pulling", 2)
		edit("still-pulling", 2)
		end()
		edit("ended", 2)
		edit("quiet-again", 1)
	})
}

// The system reports a failed write only once, so a later flush that succeeds proves nothing.
func TestFileStaysAtRiskAfterFailedFsync(t *testing.T) {
	withFolder(t, "f=old g=old", func(t *testing.T, f *folder) {
		f.Given("write f=new")
		f.Disk.Fail(memfs.OpSync, "f", 1, syscall.EIO)
		f.flush()
		f.Given("write g=new")
		f.flush()
		f.guard.Stop()
		f.crash(memfs.PowerLoss, 0)
		if got := f.Files(""); got != "f=old g=new" {
			t.Fatalf("the disk has %q", got)
		}
		f.start("second boot")
		f.Expect()
		f.checkRestored("f=new g=new")
	})
}

func TestInterruptedCheckIsRepeated(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *folder) {
		f.Given("write f=new g=new")
		f.crash(memfs.PowerLoss, 0)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := recovery.NewGuard(f.Workspace, f.booted).Start(ctx, "second boot"); err == nil {
			t.Fatal("the check was not interrupted")
		}
		f.start("second boot")
		f.Expect()
		f.checkRestored("f=new g=new")
	})
}

// The disk has got only the first pages of a save that the daemon never saw.
func TestFileThatWasCutShortWaitsForUser(t *testing.T) {
	page := strings.Repeat("x", 4096)
	withFolder(t, "text=old paged="+page, func(t *testing.T, f *folder) {
		f.Edit("write text=" + page + page + " paged=" + page + page + "; fsync text; fsync paged")
		f.crash(memfs.PowerLoss, 0)
		f.start("second boot")
		f.Expect("edit paged=<8192:1e75444c>") // It has always consisted of whole pages.
		if got := f.Ingester.Status().LocalOnly["text"]; !got.Is(reason.ZerosAfterPowerLoss) {
			t.Errorf("the file is held for the reason %v", got)
		}
	})
}

// The disk has got the new size of a file that a save made a little longer, but still has its old last sector.
func TestFileThatGrewByZerosWaitsForUser(t *testing.T) {
	sector := strings.Repeat("\x00", 1021)
	withFolder(t, "byOne=old byFive=old twice=old intact=old zip=o\x00d\x00\x00 padded=o\x00d"+sector, func(t *testing.T, f *folder) {
		f.Edit("write byOne=old\x00 byFive=old\x00\x00\x00\x00\x00 intact=older zip=n\x00ws\x00\x00")
		f.Edit("write twice=older\x00\x00 padded=o\x00d" + sector + "\x00\x00")
		f.Edit("fsync byOne; fsync byFive; fsync twice; fsync padded; fsync intact; fsync zip")
		f.crash(memfs.PowerLoss, 0)
		f.start("second boot")
		held := f.Ingester.Status().LocalOnly
		for _, name := range []id.Path{"byOne", "byFive", "twice", "padded"} {
			if !held[name].Is(reason.ZerosAfterPowerLoss) {
				t.Errorf("%s is held for the reason %v", name, held[name])
			}
		}
		// Some formats, such as zip, always end in a few zeros.
		for _, name := range []id.Path{"intact", "zip"} {
			if cause := held[name]; cause != nil {
				t.Errorf("%s got new content, but is held: %v", name, cause)
			}
		}
	})
}

// The disk has got the last page of a save that the daemon never saw, but not one before it.
func TestFileWithUnwrittenPageWaitsForUser(t *testing.T) {
	start := strings.Repeat("x", 5000)
	torn := start + strings.Repeat("\x00", 8192-5000) + "end"
	withFolder(t, "appended="+start+" sparse="+torn, func(t *testing.T, f *folder) {
		f.Edit("write appended=" + torn + " created=" + torn + " sparse=" + torn + "more")
		f.Edit("fsync appended; fsync created; fsync sparse; fsync .")
		f.crash(memfs.PowerLoss, 0)
		f.start("second boot")
		held := f.Ingester.Status().LocalOnly
		for _, name := range []id.Path{"appended", "created"} {
			if !held[name].Is(reason.ZerosAfterPowerLoss) {
				t.Errorf("%s is held for the reason %v", name, held[name])
			}
		}
		if cause := held["sparse"]; cause != nil {
			t.Errorf("a file that has always had zeros is held: %v", cause)
		}
	})
}

// The unwritten page may be anywhere in a file, and only its end may be missing.
func TestUnwrittenPageIsFoundAnywhere(t *testing.T) {
	text := func(size int) string { return strings.Repeat("x", size) }
	blank := strings.Repeat("\x00", 4096)
	for name, tc := range map[string]struct{ old, torn string }{
		"far from the end":      {"old", blank + text(1<<20+1)},
		"after a short append":  {text(4000), text(4000) + blank[:96] + "end"},
		"beside recorded zeros": {text(4096) + blank + "end", blank + blank + "new"},
	} {
		t.Run(name, func(t *testing.T) {
			withFolder(t, "f="+tc.old, func(t *testing.T, f *folder) {
				f.Edit("write f=" + tc.torn + " d/new=" + tc.torn + "; fsync f; fsync d/new; fsync d; fsync .")
				f.crash(memfs.PowerLoss, 0)
				f.start("second boot")
				for _, p := range []id.Path{"f", "d/new"} {
					if got := f.Ingester.Status().LocalOnly[p]; !got.Is(reason.ZerosAfterPowerLoss) {
						t.Errorf("%s is held for the reason %v", p, got)
					}
				}
			})
		})
	}
}

// Whatever the user does to a torn file before the daemon starts, short of writing it, does not make it an edit.
func TestTornFileIsFoundAfterItWasMoved(t *testing.T) {
	for _, edit := range []string{"mv f g", "mv f d/g", "write n/x=1; mv f n/g", "chmod 600 f"} {
		t.Run(edit, func(t *testing.T) {
			withFolder(t, "f=old d/", func(t *testing.T, f *folder) {
				f.Given("write f=good")
				committed, err := f.Disk.Lstat("f")
				f.Must(err)
				f.Edit("write f=torn") // The disk has got the size and the time of the save, but not its data.
				f.Must(f.Disk.SetMTime("f", committed.MTime))
				f.Edit("fsync f")
				f.crash(memfs.PowerLoss, 0)
				f.Edit(edit)
				f.start("second boot")
				f.pull()
				for _, tree := range []string{f.Head(), f.Files("")} {
					if strings.Contains(tree, "torn") || !strings.Contains(tree, "f=good") {
						t.Errorf("got the tree %q", tree)
					}
				}
			})
		})
	}
}

// Some programs, such as editors of photos' tags, put the mtime back after they have written a file.
func TestEditThatKeepsItsTimeIsCommittedAfterPowerLoss(t *testing.T) {
	withFolder(t, "d/f=old", func(t *testing.T, f *folder) {
		f.Given("write d/f=good")
		committed, err := f.Disk.Lstat("d/f")
		f.Must(err)
		f.Edit("fsync d/f")
		f.crash(memfs.PowerLoss, 0)
		f.Edit("write d/f=mine")
		f.Must(f.Disk.SetMTime("d/f", committed.MTime))
		f.start("second boot")
		f.checkRestored("d/ d/f=mine")
	})
}

// A file that was being created is not synced as the disk happens to have it.
func TestIncompleteNewFileWaitsForUser(t *testing.T) {
	withFolder(t, "moved=", func(t *testing.T, f *folder) {
		f.Edit("write empty= paged=" + strings.Repeat("x", 4096) + " zeros=\x00\x00 whole=1; mv moved there")
		f.Edit("fsync empty; fsync paged; fsync zeros; fsync whole; fsync .")
		f.crash(memfs.PowerLoss, 0)
		f.start("second boot")
		if got, want := f.Head(), "there= whole=1"; got != want {
			t.Errorf("the head has %q, want %q", got, want)
		}
		if held := f.Ingester.Status().LocalOnly; len(held) != 3 {
			t.Errorf("held: %v, want the three incomplete files", held)
		}
	})
}

// Renaming a held file does not make its damage an edit.
func TestRenamedFileStaysHeld(t *testing.T) {
	withFolder(t, "f=old", func(t *testing.T, f *folder) {
		f.Edit("write f=; fsync f")
		f.crash(memfs.PowerLoss, 0)
		f.start("second boot")
		f.Edit("mv f g")
		f.Sync()
		if slices.Contains(strings.Fields(f.Head()), "g=") {
			t.Errorf("the head has the empty file: %q", f.Head())
		}
		if got := f.Ingester.Status().LocalOnly["g"]; !got.Is(reason.EmptyAfterPowerLoss) {
			t.Errorf("the file is held for the reason %v", got)
		}
	})
}

// A save that the daemon never saw is left empty or full of zeros. Only the user knows whether that
// was intended.
func TestSuspiciousFileWaitsForUser(t *testing.T) {
	for code, content := range map[reason.Code]string{
		reason.EmptyAfterPowerLoss.Code(): "",
		reason.ZerosAfterPowerLoss.Code(): "\x00\x00\x00",
	} {
		hold := func(f *folder) {
			f.Edit("write f=" + content + "; fsync f")
			f.crash(memfs.PowerLoss, 0)
			for range 2 { // The hold survives a restart.
				f.start("second boot")
				f.Expect()
				if got := f.Ingester.Status().LocalOnly["f"]; !got.Is(code) {
					f.t.Fatalf("the file is held for the reason %v, want %v", got, code)
				}
			}
		}
		t.Run(fmt.Sprint(code, "/allowed"), func(t *testing.T) {
			withFolder(t, "f=old", func(t *testing.T, f *folder) {
				hold(f)
				f.Must(f.guard.Release())
				f.Ingester.Retry()
				f.Sync()
				f.Expect("edit f=" + content)
			})
		})
		t.Run(fmt.Sprint(code, "/saved again"), func(t *testing.T) {
			withFolder(t, "f=old", func(t *testing.T, f *folder) {
				hold(f)
				f.Edit("write f=new")
				f.Sync()
				f.Expect("edit f=new")
			})
		})
	}
}
