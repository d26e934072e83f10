package pull_test

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A crash before any change of the disk, or around the journal, must not look like a local change.
func TestCrashAnywhere(t *testing.T) {
	t.Run("POSIX", func(t *testing.T) { crashAnywhere(t, nil, false) })
	t.Run("keeper", func(t *testing.T) { crashAnywhere(t, nil, true) })
	t.Run("FAT", func(t *testing.T) { crashAnywhere(t, &fat, false) })
}

var fat = vfs.Capabilities{NoPermissions: true, NoInodes: true, NoCTime: true, NoExchange: true, IgnoresCase: true, Precision: 2 * time.Second}

func crashAnywhere(t *testing.T, limits *vfs.Capabilities, keeper bool) {
	for name, tc := range map[string]struct {
		from, to string
		disk     memfs.Options
	}{
		"create":                   {to: "a=1 d/:555 d/e/ d/e/f=2 l>a"},
		"edit":                     {from: "a=1 l>x", to: "a=2 l>y"},
		"without exchange":         {"a=1 d/ d/x=2", "a=3 d=4", memfs.Options{NoExchange: true, NoLeases: true}},
		"attributes":               {from: "a=1 d/", to: "a=1:600 d/:700"},
		"remove":                   {from: "a=1 d/:555 d/x=2"},
		"change kinds":             {from: "a=1 d/ d/x=2", to: "a/ a/x=3 d=4"},
		"change IDs":               {from: "a=1 b=2 d/ d/x=3", to: "a=4@A b=2:600@B d/@D d/x=3@X"},
		"move and edit":            {from: "a=1 d/", to: "d/ d/b=2@a"},
		"swap":                     {from: "a=1 b=2", to: "a=2@b b=1@a"},
		"nested moves":             {from: "d/ d/e/:555 d/e/x=1 d/e/y=2 d/e/z=3", to: "m/@d m/f/:555@d/e m/f/u=1@d/e/x m/f/v=2@d/e/y m/w=3@d/e/z"},
		"read-only move":           {from: "a/:555 a/d/:555 b/:555", to: "a/:555 b/:555 b/d/:555@a/d"},
		"removal keeps both names": {"a=1 d/ d/x=2", "d/", memfs.Options{KeepOldNames: true}},
		"move keeps both names":    {"a/ b/ b/x=1 b/l>x", "a/ b/ a/x=1@b/x a/l>x@b/l", memfs.Options{KeepOldNames: true}},
		"moves keep both names":    {"a/ b/ b/x=1", "a/ z/@b a/x=1@b/x", memfs.Options{KeepOldNames: true}},
		"change case":              {"d/ d/x=1 f=2", "D/@d D/X=1@d/x F=2@f", memfs.Options{FoldCase: true}},
		"change case and ID":       {"d/ d/x=1 f=2", "D/ D/x=3 F=4", memfs.Options{FoldCase: true}},
	} {
		t.Run(name, func(t *testing.T) {
			if limits == &fat && tc.disk.KeepOldNames {
				t.Skip("a file cannot have two names on FAT")
			}
			n := newLimitedNode(t, tc.disk, limits, tc.from)
			n.keeper = keeper
			n.set(tc.to)
			var images []*node
			var labels []string
			crash := func(at any) error {
				for _, mode := range []memfs.CrashMode{memfs.Kill, memfs.PowerLoss, memfs.PartialPowerLoss}[:testutil.Scale(2, 3)] {
					images, labels = append(images, n.crash(mode)), append(labels, fmt.Sprintf("crash mode %v at %v", mode, at))
				}
				return nil
			}
			n.disk.Hook(func(c memfs.Call) error {
				if !c.Op.Changes() || c.Op != memfs.OpRename && c.Path.Within(id.ReservedName) {
					return nil
				}
				return crash(c)
			})
			defer failpoint.Reset()
			for _, point := range []string{"pull/journaled", "materialize/before-record", "pull/recorded"} {
				failpoint.Set(point, func() error { return crash(point) })
			}
			n.converge()
			failpoint.Reset()
			for i, image := range images {
				func() {
					defer image.start()()
					t.Log(labels[i])
					if index, err := image.ws.Local.Committed(); err != nil || index != n.index {
						t.Fatalf("committed index is %d (%v), want %d", index, err, n.index)
					}
					image.converge()
				}()
			}
		})
	}
}

// A received version survives being overwritten at once, even across a power loss.
func TestKeeperPacksOnArrival(t *testing.T) {
	n := newNode(t, memfs.Options{}, "old=1")
	n.keeper = true
	n.set("old=1 copy=1 new=2")
	n.converge()
	image := n.crash(memfs.PowerLoss)
	defer image.start()()
	for _, p := range []id.Path{"old", "copy", "new"} {
		image.write(p, "x")
	}
	image.checkStored("1")
	image.checkStored("2")
}

func TestEditAfterCrashIsBasedOnPulledVersion(t *testing.T) {
	n := newNode(t, memfs.Options{}, "a=1")
	n.set("a=2")
	var image *node
	failpoint.Set("materialize/before-record", func() error { image = n.crash(memfs.Kill); return nil })
	defer failpoint.Reset()
	n.converge()
	image.write("a", "3")
	check(t, image.user.SetMTime("a", n.Stat("a").MTime))
	defer image.start()()
	if row, _, _ := image.ws.Local.Get(folderID, "a"); row.Entry != n.head[row.ID] || len(image.scan()) != 1 {
		t.Errorf("row %+v is not the pulled version, or hides the edit", row)
	}
}

// Each case has one failure, which must not keep an unrelated file from arriving.
func TestFailures(t *testing.T) {
	deny := func(n *node) error { // memfs does not enforce search permission.
		n.disk.Hook(func(c memfs.Call) error {
			if c.Path.Below("d") || c.To.Below("d") {
				return fs.ErrPermission
			}
			return nil
		})
		return nil
	}
	write := func(p id.Path) func(*node) error { return func(n *node) error { n.write(p, "user"); return nil } }
	for name, tc := range map[string]struct {
		from, to string
		user     func(*node) error
		path     id.Path
		state    materialize.State
		code     reason.Code
	}{
		"edited":        {"a=1", "a=2", write("a"), "a", materialize.Raced, reason.ChangedDuringPull.Code()},
		"name taken":    {"", "d/ d/e/ d/e/x=1", write("d"), "d", materialize.Raced, reason.ChangedDuringPull.Code()},
		"target taken":  {"a=1", "b=1@a", write("b"), "b", materialize.Raced, reason.ChangedDuringPull.Code()},
		"child edited":  {"d/ d/x=1", "d=2", write("d/x"), "d/x", materialize.Raced, reason.ChangedDuringPull.Code()},
		"child moved":   {"d/ d/x=1", "d=2", func(n *node) error { return n.user.Rename("d/x", "y", vfs.NoReplace) }, "d/x", materialize.Raced, reason.ChangedDuringPull.Code()},
		"child added":   {"d/ d/e/", "", write("d/e/x"), "d/e", materialize.Busy, reason.DirectoryNotEmpty.Code()},
		"open":          {"a=1", "a/ a/x=2", func(n *node) error { _, err := n.user.OpenWriter("a"); return err }, "a", materialize.Busy, reason.FileBusy.Code()},
		"ignored child": {"d/ d/x=1", "d=2", write("d/ignored"), "d", materialize.Blocked, reason.IgnoredFilesInWay.Code()},
		"special child": {"d/", "", func(n *node) error { return n.user.MakeOther("d/x") }, "d", materialize.Blocked, reason.ChildBlocked.Code()},
		"special file":  {"", "a=1", func(n *node) error { return n.user.MakeOther("a") }, "a", materialize.Blocked, reason.SpecialFileInWay.Code()},
		"locked parent": {"d/:600", "d/:600 d/x=1", deny, "d/x", materialize.Blocked, reason.ParentMode.Code()},
		"collision":     {"d/", "d/ D/ D/x=1", nil, "D", materialize.Blocked, reason.NameCollision.Code()},
		"new collision": {"", "d/ d/X=1 d/x=2", nil, "d/x", materialize.Blocked, reason.NameCollision.Code()},
		"missing":       {"", "d/ d/x=missing d/y=1", nil, "d/x", materialize.Missing, reason.ContentUnavailable.Code()},
		"too large":     {"", "d/ d/y=1 d/x=" + strings.Repeat("x", 9000), nil, "d/x", materialize.NoSpace, reason.DiskFull.Code()},
		"I/O error":     {"", "d/ d/x=1", func(n *node) error { n.disk.Fail(memfs.OpCreate, ".lockstep/tmp/*/*/x", 1, syscall.EIO); return nil }, "d/x", materialize.Blocked, reason.WriteFailed.Code()},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, memfs.Options{FoldCase: true, Capacity: 8000}, tc.from)
			if n.set(tc.to + " other=ok"); tc.user != nil {
				check(t, tc.user(n))
			}
			failed := n.pull()
			if r := failed[tc.path]; len(failed) != 1 || r.State != tc.state || r.Reason.Code != tc.code || strings.Contains(r.Reason.Detail, id.ReservedName) {
				t.Errorf("failures are %v, with the reason %+v", failed, r.Reason)
			}
			if n.read("other") != "ok" {
				t.Error("the unrelated file did not arrive")
			}
		})
	}
}

func TestChangedFileIsNotDownloaded(t *testing.T) {
	n := newNode(t, memfs.Options{}, "a=1")
	n.set("a=2")
	n.write("a", "user")
	if n.pull(); n.pulled.Load() != 1 {
		t.Error("the second version was downloaded")
	}
}

func TestMoveKeepsEditOfOpenFile(t *testing.T) {
	n := newNode(t, memfs.Options{}, "a=1")
	w, err := n.user.OpenWriter("a")
	check(t, err)
	w.WriteAt([]byte("2"), 0)
	n.set("b=1@a")
	if failed, changed := n.pull(), n.scan(); len(failed) > 0 || len(changed) != 1 || n.read("b") != "2" {
		t.Errorf("failed: %v; changed: %q", failed, changed)
	}
}

func TestUntrack(t *testing.T) {
	n := newNode(t, memfs.Options{}, "d/ d/x=1 e/")
	n.write("e/ignored", "user")
	n.set("d/ d/x=1")
	n.policy.Includes = func(p id.Path, _ bool) bool { return p == "e" }
	if failed := n.pull(); len(failed) > 0 || len(n.list("")) != 4 {
		t.Errorf("failed: %v; on disk: %q", failed, n.list(""))
	}
	for row := range n.ws.Local.Tree(folderID).All(entry.Location{}) {
		t.Errorf("%q still has a row", row.Name)
	}
	check(t, n.user.Unlink("d/x"))
	n.checkStored("1")
}

func TestLateWrite(t *testing.T) {
	for name, receiveOnly := range map[string]bool{"two-way": false, "receive-only": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, memfs.Options{}, "a=old b=removed").crash(memfs.Kill)
			n.policy.ReceiveOnly = receiveOnly
			defer n.start()()
			old, _, _ := n.ws.Local.Get(folderID, "a")
			n.set("a=new")
			n.converge()
			_, displaced, _, _ := n.ws.Local.FilePath(old.File)
			n.write(displaced, "old, and more")
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			n.disk.Observe(func(c memfs.Call) {
				if c.Op == memfs.OpUnlink && strings.HasSuffix(string(c.Path), ".batch") {
					cancel()
				}
			})
			check(t, n.puller.Run(ctx))
			n.converge()
			if receiveOnly {
				if saved := n.list(vfs.RevertedDir); len(n.proposed) > 0 || len(saved) != 2 || n.read(saved[1]) != "old, and more" {
					t.Errorf("saved %q and proposed %d changes", saved, len(n.proposed))
				}
				return
			}
			if len(n.proposed) != 1 {
				t.Fatalf("proposed %d changes, want 1", len(n.proposed))
			}
			if c := <-n.proposed; c.Check() != nil || c.ID != old.ID || c.Base != old.Version || c.Old != old.Entry || c.New.Size != 13 {
				t.Errorf("proposed %+v, want an edit of the old version", c)
			}
			n.checkStored("old, and more")
		})
	}
}

// The status shows a failure only until the next attempt succeeds, but a failing disk must leave a trace.
func TestIOErrorIsLoggedOnce(t *testing.T) {
	n := newNode(t, memfs.Options{}, "a=1")
	var log strings.Builder
	n.ws.Log = slog.New(slog.NewTextHandler(&log, nil))
	n.set("a=1 b=2")
	for range 2 {
		n.disk.Fail(memfs.OpCreate, ".lockstep/tmp/*/*", 1, syscall.EIO)
		if failed := n.pull(); len(failed) != 1 {
			t.Fatalf("failures are %v", failed)
		}
	}
	if got := strings.Count(log.String(), syscall.EIO.Error()); got != 1 {
		t.Errorf("the error was logged %d times:\n%s", got, &log)
	}
}
