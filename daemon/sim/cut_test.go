package sim

import (
	"context"
	"errors"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// do fails the scenario where a user's doing does not succeed.
func (u *user) do(what error) { u.m.w.must(what) }

// What a disk has lost in a power cut is no change of its user's: it comes back, and what he had
// removed or renamed stays so.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a text of some pages. ", 1000)
	for _, k := range []struct {
		name string
		does func(u *user)
	}{
		{"new file", func(u *user) { u.do(u.write("new", "new")) }},
		{"new directory", func(u *user) { u.do(u.write("new/dir/file", "new")) }},
		{"edit", func(u *user) { u.do(u.write("a", "another text")) }},
		{"edit of the same length", func(u *user) { u.do(u.write("a", "ONE")) }},
		{"long edit", func(u *user) { u.do(u.write("a", long)) }},
		{"save", func(u *user) { u.do(u.save("a", "saved")) }},
		{"removal", func(u *user) { u.do(u.remove("a")) }},
		{"removal of a directory", func(u *user) { u.do(u.remove("dir")) }},
		{"rename", func(u *user) { u.do(u.rename("a", "b")) }},
		{"rename of a directory", func(u *user) { u.do(u.rename("dir", "other")) }},
		{"edit and rename", func(u *user) {
			u.do(u.write("a", "another text"))
			time.Sleep(500 * time.Millisecond)
			u.do(u.rename("a", "b"))
		}},
		{"rename of a directory there and back, and a file at its other name", func(u *user) {
			u.do(errors.Join(u.rename("dir", "other"), u.rename("other", "dir"), u.write("other", "a file")))
		}},
		{"rename of a directory there and back, and a directory at its other name", func(u *user) {
			u.do(errors.Join(u.rename("dir", "other"), u.rename("other", "dir"), u.write("other/c", "new")))
		}},
		{"rename of a directory there and back", func(u *user) {
			u.do(errors.Join(u.rename("dir", "other"), u.rename("other", "dir")))
			time.Sleep(100 * time.Millisecond) // nothing else says that the node has looked
		}},
		{"rename of a directory there and back after a while", func(u *user) {
			u.do(u.rename("dir", "other"))
			u.m.w.quiet()
			u.do(u.rename("other", "dir"))
		}},
		{"exchange of directories", func(u *user) {
			u.do(errors.Join(u.rename("dir", "aside"), u.rename("dir2", "dir"), u.rename("aside", "dir2")))
		}},
		{"exchange of a directory and a file", func(u *user) {
			u.do(errors.Join(u.m.disk.Plain().Chmod("dir", 0o700), u.rename("dir", "aside"), u.rename("a", "dir"), u.rename("aside", "a")))
		}},
		{"directory that leaves its name to a file", func(u *user) {
			u.do(errors.Join(u.m.disk.Plain().Chmod("dir", 0o700), u.rename("dir", "aside"), u.write("dir", "a file")))
		}},
		{"exchange of directories with directories in them", func(u *user) {
			u.do(errors.Join(u.write("p/sub/file", "five"), u.write("q/other/file", "six")))
			u.m.w.quiet()
			time.Sleep(time.Minute)
			u.do(errors.Join(u.rename("p", "aside"), u.rename("q", "p"), u.rename("aside", "q")))
		}},
		{"directory at the place of a removed one", func(u *user) {
			u.do(errors.Join(u.write("dir2/b", "later"), u.write("dir3/b", "later too")))
			u.m.w.quiet()
			time.Sleep(time.Minute)
			u.do(u.remove("dir2"))
			time.Sleep(100 * time.Millisecond)
			u.do(u.rename("dir", "dir2"))
		}},
		{"rotation of directories", func(u *user) {
			u.do(errors.Join(u.rename("dir", "aside"), u.rename("dir2", "dir"), u.rename("dir3", "dir2"), u.rename("aside", "dir3")))
		}},
		{"directory for another", func(u *user) { u.do(errors.Join(u.rename("dir", "moved"), u.write("dir/b", "new"))) }},
		{"exchange", func(u *user) { u.do(u.exchange("a", "dir/b")) }},
		{"file for a directory", func(u *user) { u.do(errors.Join(u.remove("dir"), u.write("dir", "a file"))) }},
		{"directory for a file", func(u *user) { u.do(errors.Join(u.remove("a"), u.write("a/b", "a file"))) }},
		{"mode", func(u *user) { u.do(u.m.disk.Plain().Chmod("a", 0o700)) }},
		{"mode of a directory", func(u *user) { u.do(u.m.disk.Plain().Chmod("dir", 0o700)) }},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			for seed := range number(t, "LOCKSTEP_CASES", 4) {
				simulate(t, seed, 1, func(w *world) {
					m := w.machines[0]
					u := newUser(m)
					u.do(errors.Join(u.write("a", "one"), u.write("dir/b", "two"), u.write("dir/sub/c", long)))
					time.Sleep(time.Second) // files of one name have other times
					u.do(errors.Join(u.write("dir2/b", "three"), u.write("dir3/b", "four")))
					w.quiet()
					time.Sleep(time.Minute) // it is durable by now
					k.does(u)
					w.quiet()
					before := w.tree(w.head())
					mode := memfs.PowerCutSome
					if seed == 0 {
						mode = memfs.PowerCut
					}
					m.off(mode, seed)
					m.start()
					w.quiet()
					if after := w.tree(w.head()); !maps.Equal(before, after) {
						w.failf("history has\n%swant\n%s", render(after), render(before))
					}
				})
			}
		})
	}
}

// A file that its user was writing when the power was cut, and that is empty or ends in zeros, is
// held until he says what counts.
func TestHeldSinceAPowerCut(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name, left, want string
		says             func(w *world, m *machine) error
	}{
		{"emptied, taken back", "", "one", func(_ *world, m *machine) error {
			_, err := m.running().engine.Revert(context.Background(), false)
			return err
		}},
		{"emptied, sent", "", "", func(_ *world, m *machine) error {
			out, err := m.running().engine.Allow(context.Background(), "me", false)
			if out.Sent != 1 {
				m.w.failf("%d files are sent", out.Sent)
			}
			return err
		}},
		{"zeros, written again", "\x00\x00\x00\x00\x00", "two", func(w *world, m *machine) error {
			u := newUser(m)
			return u.write("a", "two")
		}},
		{"another text", "two", "two", nil},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, 2, func(w *world) {
				m := w.machines[1]
				u := newUser(m)
				u.do(u.write("a", "one"))
				w.quiet()
				m.off(memfs.Kill, 1)
				time.Sleep(time.Second)
				u.do(u.write("a", k.left))
				u.do(m.disk.Plain().SyncAll())
				m.boots++
				m.start()
				time.Sleep(time.Minute)
				if k.says != nil {
					in, err := m.running().engine.Info()
					w.must(err)
					if len(in.Kept) != 1 || w.head().Revision != 1 {
						w.failf("held: %+v, and the head is revision %d", in.Kept, w.head().Revision)
					}
					u.do(k.says(w, m))
				}
				w.quiet()
				if got, _ := read(m.disk.Root(), "a"); got != k.want {
					w.failf("got %q, want %q", got, k.want)
				}
			})
		})
	}
}

// What took the place of a file that its user had just written, and that the disk has lost since,
// stands alone: the old version is in history, and what is left of it is no new work.
func TestPowerCutAfterAReplacement(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a text of some pages. ", 1000)
	for seed := range number(t, "LOCKSTEP_CASES", 8) {
		simulate(t, seed, 2, func(w *world) {
			a, b := w.machines[0], w.machines[1]
			until := func(m *machine, text string) {
				for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
					if got, _ := read(m.disk.Root(), "a"); got == text {
						return
					} else if time.Now().After(end) {
						w.failf("%q does not come", text[:3])
					}
				}
			}
			w.must(newUser(a).write("a", "one"))
			w.quiet()
			time.Sleep(time.Minute) // it is durable by now
			u, mode := newUser(a), memfs.PowerCutSome
			if seed%2 == 0 {
				w.must(u.write("a", long))
			} else {
				w.must(u.save("a", long))
			}
			if seed < 2 {
				mode = memfs.PowerCut
			}
			until(b, long)
			w.must(newUser(b).write("a", "two"))
			until(a, "two")
			a.off(mode, seed)
			a.start()
			w.quiet()
			time.Sleep(2 * time.Minute) // what was replaced has been looked at
			w.quiet()
			if got := w.tree(w.head()); len(got) != 1 {
				w.failf("history has\n%s", render(got))
			}
		})
	}
}

// A directory is renamed after a power cut, before what the disk has lost of it could come back, for
// A directory is renamed and gets its name back while its node is off, and something in it is removed. The power is
// What a power cut has taken cannot come back at once, for the disk is full, and its user writes it
// again: that is an edit.
func TestWrittenAgainAfterAPowerCut(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		a := w.machines[0]
		u := newUser(a)
		w.users = append(w.users, u)
		u.do(u.write("d/a", "zero"))
		w.quiet()
		time.Sleep(time.Minute) // it is durable by now
		u.do(u.write("d/b", "one"))
		time.Sleep(time.Second)
		a.off(memfs.PowerCut, 1)
		a.disk.Fail(memfs.OpWrite, "", 0, syscall.ENOSPC)
		a.start()
		time.Sleep(time.Second)
		a.disk.ClearFaults()
		u.do(u.save("d/b", "two"))
		w.quiet()
	})
}

// So too where the power cut has left a torn file, which is set aside.
func TestWrittenAgainAfterATornOne(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a text of some pages. ", 1000)
	for seed := range number(t, "LOCKSTEP_CASES", 16) {
		simulate(t, seed, 2, func(w *world) {
			a := w.machines[0]
			u := newUser(a)
			w.users = append(w.users, u)
			u.do(u.write("a", "zero"))
			w.quiet()
			time.Sleep(time.Minute) // it is durable by now
			u.do(u.write("a", long))
			time.Sleep(time.Second)
			a.off(memfs.PowerCutSome, seed)
			a.disk.Fail(memfs.OpWrite, "", 0, syscall.ENOSPC)
			a.start()
			time.Sleep(time.Second)
			a.disk.ClearFaults()
			u.do(u.write("a", "two"))
			w.quiet()
		})
	}
}

// A directory whose name could not be made durable is lost with all that is in it, also with what was
// A file is written where a power cut has taken a directory, before that is back: it takes its place,
// What a user makes after a power cut, before the node has started, is his, whatever the path was before.
func TestMadeAfterAPowerCut(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name      string
		was, last func(u *user) error
		made      string
	}{
		{"a file, where one was before the directory that is lost",
			func(u *user) error { return u.write("d", "old") },
			func(u *user) error { return errors.Join(u.remove("d"), u.write("d/a", "two")) }, "d"},
		{"in a directory that is back, and was replaced by a file",
			func(u *user) error { return u.write("d/a", "old") },
			func(u *user) error { return errors.Join(u.remove("d"), u.write("d", "two")) }, "d/sub/new"},
		{"deeper in such a directory",
			func(u *user) error { return u.write("d/sub/a", "old") },
			func(u *user) error { return errors.Join(u.remove("d"), u.write("d", "two")) }, "d/sub/new"},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, 2, func(w *world) {
				m := w.machines[1]
				u := newUser(m)
				u.do(errors.Join(u.write("z", "one"), k.was(u)))
				w.quiet()
				time.Sleep(time.Minute) // it is durable by now
				u.do(k.last(u))
				time.Sleep(time.Second)
				m.off(memfs.PowerCut, 1)
				time.Sleep(time.Minute)
				if st, err := m.disk.Plain().Lstat("d"); err == nil && st.Kind == vfs.File {
					u.do(u.remove("d"))
				}
				u.do(u.write(id.Path(k.made), "new work"))
				m.start()
				w.quiet()
				if got, _ := read(m.disk.Root(), id.Path(k.made)); got != "new work" {
					w.failf("got %q, and history has\n%s", got, render(w.tree(w.head())))
				}
			})
		})
	}
}

// A file that others rename right after its user has written it is not durable for that, where
// the disk has failed to make it so.
func TestPowerCutAfterAnothersRename(t *testing.T) {
	t.Parallel()
	for seed := range number(t, "LOCKSTEP_CASES", 4) {
		simulate(t, seed, 2, func(w *world) {
			a, b := w.machines[0], w.machines[1]
			u := newUser(a)
			u.do(u.write("a", "an old text"))
			w.quiet()
			time.Sleep(time.Minute) // it is durable by now
			u.do(u.write("a", "new"))
			time.Sleep(500 * time.Millisecond)
			a.disk.Fail(memfs.OpSync, "", 1, syscall.EIO)
			w.must(newUser(b).rename("a", "b"))
			time.Sleep(500 * time.Millisecond)
			a.off(memfs.PowerCut, seed)
			a.start()
			w.quiet()
			if got, _ := read(b.disk.Root(), "b"); got != "new" {
				w.failf("the other machine has %q", got)
			}
		})
	}
}

// What others have sent is durable here, its new name is not: after a power cut it has that again.
func TestPowerCutAfterARenameOfWhatWasReceived(t *testing.T) {
	t.Parallel()
	for seed := range number(t, "LOCKSTEP_CASES", 8) {
		simulate(t, seed, 2, func(w *world) {
			u, v := newUser(w.machines[0]), newUser(w.machines[1])
			u.do(errors.Join(u.write("a", "one"), u.write("dir/b", "two")))
			w.quiet()
			time.Sleep(time.Minute)
			v.do(errors.Join(v.rename("a", "c"), v.rename("dir", "other")))
			w.quiet()
			before := w.tree(w.head())
			mode := memfs.PowerCutSome
			if seed == 0 {
				mode = memfs.PowerCut
			}
			v.m.off(mode, seed)
			v.m.start()
			w.quiet()
			if after := w.tree(w.head()); !maps.Equal(before, after) {
				w.failf("history has\n%swant\n%s", render(after), render(before))
			}
		})
	}
}

// The mode that a power cut has taken from a directory comes back, though its user has made something in it since.
func TestDirectoryModeLostToAPowerCut(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		u.do(u.write("d/a", "one"))
		w.quiet()
		time.Sleep(time.Minute) // it is durable by now
		u.do(m.disk.Plain().Chmod("d", 0o700))
		time.Sleep(time.Second)
		m.off(memfs.PowerCut, 1)
		time.Sleep(time.Minute)
		u.do(u.write("d/b", "two"))
		m.start()
		w.quiet()
		if st, err := m.disk.Plain().Lstat("d"); err != nil || st.Mode != 0o700 {
			w.failf("the mode is %o: %v", st.Mode, err)
		}
	})
}

// A mode or time that its user gives after the last record, to what was not durable yet, is his change.
func TestAttributesAfterAPowerCut(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		u.do(u.write("z", "one"))
		w.quiet()
		u.do(errors.Join(u.write("d/a", "one"), u.write("touched", "two"), u.write("edited", "three")))
		time.Sleep(time.Second) // committed, and not firm
		u.do(m.disk.Plain().SyncAll())
		m.off(memfs.PowerCut, 1)
		time.Sleep(time.Minute)
		f := m.disk.Plain()
		u.do(errors.Join(u.write("edited", "four"), f.Chmod("edited", 0o700), f.Chmod("d/a", 0o700), f.Chmod("d", 0o700), f.SetMTime("touched", 5e9)))
		m.start()
		w.quiet()
		for _, m := range w.machines {
			for _, p := range []id.Path{"d", "d/a", "edited"} {
				if st, err := m.disk.Plain().Lstat(p); err != nil || st.Mode != 0o700 {
					w.failf("%s has the mode %o on %s: %v", p, st.Mode, m.name, err)
				}
			}
			if st, err := m.disk.Plain().Lstat("touched"); err != nil || st.MTime != 5e9 {
				w.failf("the time is %d on %s: %v", st.MTime, m.name, err)
			}
		}
	})
}
