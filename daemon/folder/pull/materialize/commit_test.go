package materialize

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// stageReplacement creates a folder with the file f and stages a new version of it.
func stageReplacement(t *testing.T) (*fixture, *Staged) {
	fx := newFixture(t, memfs.Options{})
	was := fx.file("old bytes", 0o644, 1)
	fx.create("f", was)
	fx.must(fx.user.SyncAll())
	items := fx.diff(map[id.Path]entry.Entry{"f": was}, map[id.Path]entry.Entry{"f": fx.file("new bytes", 0o644, 2)})
	s, err := fx.x.Stage(context.Background(), items)
	fx.must(err)
	return fx, s
}

// userReplaces renames a new file containing text over p.
func (fx *fixture) userReplaces(p id.Path, text string) {
	fx.t.Helper()
	h, err := fx.user.Create("usertmp", 0o644)
	fx.must(err)
	_, err = h.WriteAt([]byte(text), 0)
	fx.must(errors.Join(err, h.Close(), fx.user.Rename("usertmp", p, vfs.Replace)))
}

// onRename calls hooks[n] before the nth rename from or to the path "f".
func (fx *fixture) onRename(hooks map[int]func()) {
	n := 0
	fx.mem.Hook(func(c memfs.Call) error {
		if c.Op == memfs.OpRename && (c.Path == "f" || c.To == "f") {
			n++
			if f := hooks[n]; f != nil {
				f()
			}
		}
		return nil
	})
}

// If a program opens the file for writing during the exchange, the exchange is rolled back.
func TestWriterWaitsForLease(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	ino := fx.stat("f").Ino
	fx.onRename(map[int]func(){1: func() {
		wr, err := fx.mem.OpenWriter("f")
		fx.must(err)
		wr.WriteAt([]byte(userBytes), 0)
		wr.Close()
	}})
	res := fx.commit(s)
	if res["f"].State != Busy || fx.stat("f").Ino != ino || content(t, fx.user, "f") != userBytes {
		t.Errorf("state %v, error %v, f = %q; want busy with the user's write", res["f"].State, res["f"].Err, content(t, fx.user, "f"))
	}
	fx.mem.Hook(nil)
	fx.checkClean()
}

// A file that immediately replaces the new version is not derived from it, so the result is
// Raced.
func TestReplacedRightAfterInstall(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	done := false
	fx.mem.Hook(func(c memfs.Call) error {
		if c.Op == memfs.OpLstat && c.Path.Within(keptDir) && !done {
			done = true
			fx.userReplaces("f", userBytes)
		}
		return nil
	})
	if res := fx.commit(s); res["f"].State != Raced || content(t, fx.user, "f") != userBytes {
		t.Errorf("state %v, f = %q; want raced with the user's last write", res["f"].State, content(t, fx.user, "f"))
	}
	fx.mem.Hook(nil)
	fx.checkClean()
	if len(fx.reingested) > 0 {
		t.Errorf("wrong files reingested: %q", fx.reingested)
	}
}

// The user replaces the file before the exchange and again before the rollback. The newer
// version stays in place and the older one is reingested.
func TestReplacedAgainDuringRollback(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	fx.onRename(map[int]func(){
		1: func() { fx.userReplaces("f", "user one") },
		2: func() { fx.userReplaces("f", "user two") },
	})
	res := fx.commit(s)
	fx.mem.Hook(nil)
	if res["f"].State != Raced || content(t, fx.user, "f") != "user two" {
		t.Errorf("state %v, f = %q; want raced with the user's last write", res["f"].State, content(t, fx.user, "f"))
	}
	fx.checkClean()
	if want := []string{"f=user one"}; !reflect.DeepEqual(fx.reingested, want) {
		t.Errorf("reingested %q, want %q", fx.reingested, want)
	}
}

// A modified displaced file is reingested once it is closed, even if its size and mtime are
// unchanged.
func TestModifiedDisplacedFileIsReingested(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	kept := fx.commit(s)["f"].Displaced
	wr, err := fx.mem.OpenWriter(kept)
	fx.must(err)
	sweep := func(want SweepResult) {
		t.Helper()
		fx.advance(time.Minute)
		got, err := fx.x.Sweep(context.Background())
		fx.must(err)
		if got.Next = (time.Time{}); got != want {
			t.Fatalf("Sweep = %+v, want %+v", got, want)
		}
	}
	sweep(SweepResult{Waiting: 1})
	wr.WriteAt([]byte("odd bytes"), 0)
	fx.must(fx.user.SetMTime(kept, filetime.Unix(0, 1)))
	sweep(SweepResult{Waiting: 1})
	wr.Close()
	sweep(SweepResult{Reingested: 1})
	if n := len(fx.reingested); n == 0 || fx.reingested[n-1] != "f=odd bytes" {
		t.Errorf("wrong files reingested: %q", fx.reingested)
	}
	fx.checkClean()
}

// A write between Sweep's comparison and the unlink must not be lost.
func TestWrittenWhileRescued(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	fx.commit(s)
	fx.onRescue = func(k DisplacedFile) {
		wr, err := fx.mem.OpenWriter(k.File)
		fx.must(err)
		wr.WriteAt([]byte(userBytes), 0)
		wr.Close()
	}
	for range 2 {
		fx.advance(time.Minute)
		_, err := fx.x.Sweep(context.Background())
		fx.must(err)
	}
	if want := []string{"f=" + userBytes}; !reflect.DeepEqual(fx.reingested, want) {
		t.Errorf("reingested %q, want %q", fx.reingested, want)
	}
	fx.checkClean()
}

// A second write during Reingest must not be lost, even if a coarse clock gives it the same
// timestamp as the first.
func TestWrittenTwiceWithinATick(t *testing.T) {
	t.Parallel()
	var fx *fixture
	tick := time.Unix(1767225600, 0).UnixNano()
	fx = newFixture(t, memfs.Options{Now: func() int64 { return tick }})
	was := fx.file("old", 0o644, 1)
	fx.create("f", was)
	fx.checkAllDone(fx.run(fx.diff(map[id.Path]entry.Entry{"f": was}, map[id.Path]entry.Entry{"f": fx.file("new", 0o644, 2)})))
	sweep := func() {
		fx.advance(time.Minute)
		_, err := fx.x.Sweep(context.Background())
		fx.must(err)
	}
	write := func(k id.Path, text string) {
		wr, err := fx.mem.OpenWriter(k)
		fx.must(err)
		wr.WriteAt([]byte(text), 0)
		wr.Close()
	}
	var kept id.Path
	for p := range fx.x.displaced {
		kept = p
	}
	fx.advance(time.Minute)
	tick = fx.now().Add(time.Minute).UnixNano() // the time of the sweep
	write(kept, "one")
	fx.onReingest = func(k DisplacedFile) {
		fx.onReingest = nil
		write(k.File, "two")
	}
	for range 3 {
		sweep()
		tick = fx.now().Add(time.Minute).UnixNano()
	}
	if n := len(fx.reingested); n == 0 || fx.reingested[n-1] != "f=two" {
		t.Errorf("wrong files reingested: %q", fx.reingested)
	}
	fx.checkClean()
}

// A displaced file remains, even across restarts, until the handler succeeds.
func TestSweepRetriesAfterHandlerError(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	fx.commit(s)
	fx.handlerErr = errors.New("handler failed")
	for range 2 {
		fx.advance(2 * time.Minute)
		if out, err := fx.x.Sweep(context.Background()); err != nil || out.Waiting != 1 || out.Dropped != 0 {
			t.Fatalf("Sweep = %+v, %v; want one waiting file", out, err)
		}
		fx.restart()
		fx.must(fx.x.Recover(context.Background()))
	}
	fx.handlerErr = nil
	fx.checkClean()
	if len(fx.reingested) > 0 || len(fx.rescued) == 0 {
		t.Errorf("reingested %q and rescued %q, want only rescues", fx.reingested, fx.rescued)
	}
}

// If an exchange displaces the user's new file and the daemon is killed before noticing,
// Recover moves the file back.
func TestKilledAfterWrongExchange(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	var after *memfs.FS
	fx.mem.Hook(func(c memfs.Call) error {
		switch {
		case c.Op == memfs.OpRename && c.To == "f" && after == nil:
			fx.userReplaces("f", userBytes)
		case c.Op == memfs.OpLstat && c.Path.Below(keptDir) && after == nil:
			after = fx.mem.Crash(memfs.Kill, 0)
		}
		return nil
	})
	fx.commit(s)
	n := &fixture{t: t, mem: after, fs: after, user: after.Plain(), store: newStore()}
	n.restart()
	n.must(n.x.Recover(context.Background()))
	if got := content(t, n.user, "f"); got != userBytes {
		t.Errorf("f has wrong content %q after Recover", got)
	}
	n.checkClean()
}

func TestRecoverAfterRecordError(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	errRecord := errors.New("no")
	if _, err := fx.x.Commit(s, nil, func([]Result) error { return errRecord }); !errors.Is(err, errRecord) {
		t.Fatalf("wrong or missing error: %v", err)
	}
	fx.restart()
	fx.must(fx.x.Recover(context.Background()))
	if got := content(t, fx.user, "f"); got != "new bytes" {
		t.Errorf("f has wrong content %q after Recover", got)
	}
	fx.checkClean()
}

// write overwrites the start of the existing file p with text.
func write(t testing.TB, m *memfs.FS, p id.Path, text string) {
	t.Helper()
	wr, err := m.OpenWriter(p)
	if err != nil {
		t.Fatal(err)
	}
	wr.WriteAt([]byte(text), 0)
	wr.Close()
}

// The user writes to the old file just before the exchange and to the new file before the
// rollback, with or without a crash in between. Both writes must survive.
func TestWritesBeforeAndAfterTheExchange(t *testing.T) {
	for _, crash := range []bool{false, true} {
		fx := newFixture(t, memfs.Options{NoLeases: true})
		was := fx.file("old bytes", 0o644, 1)
		fx.create("f", was)
		fx.must(fx.user.SyncAll())
		items := fx.diff(map[id.Path]entry.Entry{"f": was}, map[id.Path]entry.Entry{"f": fx.file("new bytes", 0o644, 2)})
		s, err := fx.x.Stage(context.Background(), items)
		fx.must(err)
		var dead *memfs.FS
		failpoint.Set("materialize/before-exchange", func() error { write(t, fx.mem, "f", "FIRST"); return nil })
		failpoint.Set("materialize/exchanged", func() error {
			if dead = fx.mem.Crash(memfs.Kill, 0); !crash {
				write(t, fx.mem, "f", "SECOND")
			}
			return nil
		})
		_, err = fx.x.Commit(s, nil, nil)
		failpoint.Reset()
		fx.must(err)
		if crash {
			fx = &fixture{t: t, mem: dead, fs: dead, user: dead.Plain(), store: fx.store}
			write(t, dead, "f", "SECOND")
			fx.restart()
			fx.must(fx.x.Recover(context.Background()))
		}
		fx.advance(200 * time.Second)
		_, err = fx.x.Sweep(context.Background())
		fx.must(err)
		all := fmt.Sprint(fx.reingested, tree(t, fx.user))
		for _, text := range []string{"FIRST", "SECOND"} {
			if !strings.Contains(all, text) {
				t.Errorf("crash=%v: write %s was lost: %s", crash, text, all)
			}
		}
	}
}

func TestCanceledRecoverSkipsCallback(t *testing.T) {
	fx, s := stageReplacement(t)
	failpoint.Set("materialize/before-record", func() error { return errors.New("killed") })
	_, err := fx.x.Commit(s, nil, nil)
	failpoint.Reset()
	if err == nil {
		t.Fatal("Commit succeeded despite the failpoint")
	}
	fx.x.opts.OnRecovered = func([]DisplacedFile) error {
		t.Error("OnRecovered was called with unprocessed intent logs")
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := fx.x.Recover(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Recover returned %v, want context.Canceled", err)
	}
}

// If the intent log does not fit on the disk, the items fail but Commit does not.
func TestNoSpaceForIntentLog(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	fx.mem.Hook(func(c memfs.Call) error {
		if c.Op == memfs.OpWrite && strings.Contains(string(c.Path), intentsPrefix) {
			return syscall.ENOSPC
		}
		return nil
	})
	res, err := fx.x.Commit(s, nil, nil)
	fx.must(err)
	if res[0].State != Blocked || !errors.Is(res[0].Err, syscall.ENOSPC) {
		t.Errorf("%+v", res[0])
	}
}

// After a crash, a displaced file must still be at its recorded location, and an unused staged
// file next to it must not be reingested.
func TestDisplacedLocationSurvivesCrash(t *testing.T) {
	for _, point := range []string{"materialize/recorded", ""} {
		fx := newFixture(t, memfs.Options{})
		old, want := map[id.Path]entry.Entry{}, map[id.Path]entry.Entry{}
		for _, p := range []id.Path{"f", "g"} {
			old[p], want[p] = fx.file("old "+string(p), 0o644, 1), fx.file("new "+string(p), 0o644, 2)
			fx.create(p, old[p])
		}
		fx.must(fx.user.SyncAll())
		s, err := fx.x.Stage(context.Background(), fx.diff(old, want))
		fx.must(err)
		fx.userReplaces("g", userBytes)
		var kept []id.Path
		errInterrupted := errors.New("interrupted")
		if point != "" {
			failpoint.Set(point, func() error { return errInterrupted })
		}
		_, err = fx.x.Commit(s, nil, func(res []Result) error {
			for _, r := range res {
				if r.Displaced != "" {
					kept = append(kept, r.Displaced)
				}
			}
			return nil
		})
		failpoint.Reset()
		if point != "" && !errors.Is(err, errInterrupted) || point == "" && err != nil {
			t.Fatal(err)
		}
		var found []DisplacedFile
		fx.restart()
		fx.x.opts.OnRecovered = func(k []DisplacedFile) error { found = k; return nil }
		fx.must(fx.x.Recover(context.Background()))
		if len(kept) != 1 || len(found) != 1 || found[0].File != kept[0] || found[0].Path != "f" {
			t.Errorf("%q: recorded %q, found %+v", point, kept, found)
		}
		if got := content(t, fx.user, kept[0]); got != "old f" {
			t.Errorf("%q: displaced file contains %q, want the old content", point, got)
		}
		fx.advance(2 * time.Minute)
		out, err := fx.x.Sweep(context.Background())
		fx.must(err)
		if out.Dropped != 1 || out.Reingested != 0 || len(fx.reingested) != 0 {
			t.Errorf("%q: Sweep = %+v, reingested %q; want one dropped file", point, out, fx.reingested)
		}
		names, err := fx.user.ReadDir(keptDir)
		if err != nil || len(names) != 0 {
			t.Errorf("%q: ReadDir(kept) = %q, %v; want no entries", point, names, err)
		}
		if point != "" { // The unused staged file must become a leftover.
			names, err := fx.user.ReadDir(tmpDir)
			if err != nil || len(names) != 1 || !strings.HasPrefix(names[0], leftPrefix) {
				t.Errorf("ReadDir(tmp) = %q, %v; want one leftover directory", names, err)
			}
		}
		fx.checkClean()
	}
}

// An entry can carry setuid and setgid bits if an older or malicious node committed it.
func TestSetuidAndSetgidAreNeverInstalled(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, memfs.Options{})
	before := map[id.Path]entry.Entry{
		"chmod":    fx.file("same", 0o644, 1),
		"replaced": fx.file("old", 0o644, 1),
	}
	fx.checkAllDone(fx.run(fx.diff(nil, before)))
	after := map[id.Path]entry.Entry{
		"chmod":    fx.file("same", 0o4755, 1),
		"replaced": fx.file("new", 0o2755, 2),
		"created":  fx.file("created", 0o6755, 2),
	}
	fx.checkAllDone(fx.run(fx.diff(before, after)))
	for p := range after {
		if st, err := fx.user.Lstat(p); err != nil || st.Mode != 0o755 {
			t.Errorf("%s: mode %o, error %v; want mode 755", p, st.Mode, err)
		}
	}
}

// A write that preserves size and mtime must not hide between the exchange and the first stat.
func TestWriteRightAfterExchange(t *testing.T) {
	t.Parallel()
	fx, s := stageReplacement(t)
	fx.mem.Hook(func(c memfs.Call) error {
		if c.Op == memfs.OpLstat && c.Path == "f" {
			fx.mem.Hook(nil)
			w, err := fx.mem.OpenWriter("f")
			fx.must(err)
			w.WriteAt([]byte(userBytes), 0)
			w.SetMTime(2)
			w.Close()
		}
		return nil
	})
	if r := fx.commit(s)["f"]; content(t, fx.user, "f") != userBytes || r.Stat.Same(fx.stat("f")) {
		t.Errorf("the result %+v hides the write", r)
	}
}
