package sim

import (
	"errors"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
)

// the node is alone: it comes to the new name.
func TestRenamedAfterAPowerCut(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 3, func(w *world) {
		a, others := w.machines[0], w.machines[1:]
		u := newUser(a)
		u.do(u.write("d/b", "one"))
		w.quiet()
		time.Sleep(time.Minute) // it is durable by now
		for _, m := range others {
			m.off(memfs.Kill, 1)
		}
		u.do(u.save("d/b", "two")) // queued, and its file not synced
		time.Sleep(time.Second)
		a.off(memfs.PowerCut, 1)
		a.start()
		time.Sleep(time.Second)
		if got, _ := read(a.disk.Root(), "d/b"); got != "one" {
			w.failf("the disk has %q", got)
		}
		u.do(u.rename("d", "e"))
		time.Sleep(time.Second)
		for _, m := range others {
			m.start()
		}
		w.quiet()
		for _, m := range w.machines {
			if got, _ := read(m.disk.Root(), "e/b"); got != "two" {
				w.failf("%s has %q", m.name, got)
			}
		}
	})
}

// cut soon after the node's start: the disk may keep the first rename only.
func TestRenamedAndBackWhileOff(t *testing.T) {
	t.Parallel()
	for seed := range number(t, "LOCKSTEP_CASES", 24) {
		simulate(t, seed, 1, func(w *world) {
			m := w.machines[0]
			u := newUser(m)
			u.do(errors.Join(u.write("d/b", "one"), u.write("d/c", "two")))
			w.quiet()
			time.Sleep(time.Minute)
			m.shutdown()
			u.do(errors.Join(u.rename("d", "e"), u.rename("e", "d"), u.remove("d/c")))
			time.Sleep(time.Second)
			m.start()
			time.Sleep(time.Duration(seed/4+1) * 500 * time.Millisecond)
			m.off(memfs.PowerCutSome, seed)
			m.start()
			w.quiet()
			if got, _ := read(m.disk.Root(), "d/b"); got != "one" {
				w.failf("d/b is %q; the disk has\n%s", got, render(w.tree(w.head())))
			}
		})
	}
}

// made durable there later.
func TestDirectoryLostToAPowerCut(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 1, func(w *world) {
		m := w.machines[0]
		u := newUser(m)
		u.do(u.write("c/a", "one"))
		w.quiet()
		time.Sleep(time.Minute) // it is durable by now
		m.disk.Fail(memfs.OpSyncDir, "c", 1, syscall.EIO)
		u.do(u.write("c/d/a", "two"))
		w.quiet()
		time.Sleep(time.Minute)
		m.disk.ClearFaults()
		u.do(u.write("c/d/b", "three"))
		w.quiet()
		time.Sleep(time.Minute)
		before := w.tree(w.head())
		m.off(memfs.PowerCut, 1)
		m.start()
		w.quiet()
		if after := w.tree(w.head()); !maps.Equal(before, after) {
			w.failf("history has\n%swant\n%s", render(after), render(before))
		}
	})
}

// as ever, and what was in the directory is in history.
func TestFileForALostDirectory(t *testing.T) {
	t.Parallel()
	for seed := range number(t, "LOCKSTEP_CASES", 16) {
		simulate(t, seed, 2, func(w *world) {
			m := w.machines[seed%2]
			u := newUser(m)
			w.users = append(w.users, u)
			u.do(u.write("z", "one"))
			w.quiet()
			u.do(errors.Join(u.write("d/a", "two"), u.write("d/sub/b", "three")))
			time.Sleep(time.Second)
			m.off(memfs.PowerCut, seed)
			u.lost()
			u.do(u.write("d", "a file"))
			time.Sleep(time.Duration(seed) * 100 * time.Millisecond)
			m.start()
			w.quiet()
			if got := w.tree(w.head()); !strings.HasPrefix(got["d"], "file") || len(got) != 2 {
				w.failf("history has\n%s", render(got))
			}
		})
	}
}

// Whenever the power is cut while two directories change places, what is in them stays in the folder.
func TestPowerCutWhileDirectoriesAreExchanged(t *testing.T) {
	t.Parallel()
	for seed := range number(t, "LOCKSTEP_CASES", 40) {
		simulate(t, seed, 1, func(w *world) {
			m := w.machines[0]
			u := newUser(m)
			u.do(errors.Join(u.write("p/sub/file", "five"), u.write("q/other/file", "six")))
			w.quiet()
			time.Sleep(time.Minute)
			u.do(errors.Join(u.rename("p", "aside"), u.rename("q", "p"), u.rename("aside", "q")))
			time.Sleep(time.Duration(seed) * time.Millisecond / 2)
			m.off(memfs.PowerCutSome, seed)
			m.start()
			w.quiet()
			files := 0
			for _, e := range w.tree(w.head()) {
				if strings.HasPrefix(e, "file") {
					files++
				}
			}
			if files != 2 {
				w.failf("%d files are left of 2:\n%s", files, render(w.tree(w.head())))
			}
		})
	}
}
