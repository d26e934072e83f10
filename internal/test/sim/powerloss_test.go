package sim

import (
	"context"
	"errors"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// must fails the scenario if a user action returned an error.
func (u *user) must(err error) { u.m.w.must(err) }

// Data lost in a power loss must not be mistaken for a user's change. Committed edits are
// restored, and committed removals and renames stay in effect.
func TestPowerLoss(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a text of some pages. ", 1000)
	for _, k := range []struct {
		name   string
		action func(u *user)
	}{
		{"new file", func(u *user) { u.must(u.write("new", "new")) }},
		{"new directory", func(u *user) { u.must(u.write("new/dir/file", "new")) }},
		{"edit", func(u *user) { u.must(u.write("a", "another text")) }},
		{"edit of the same length", func(u *user) { u.must(u.write("a", "ONE")) }},
		{"long edit", func(u *user) { u.must(u.write("a", long)) }},
		{"save", func(u *user) { u.must(u.save("a", "saved")) }},
		{"removal", func(u *user) { u.must(u.remove("a")) }},
		{"removal of a directory", func(u *user) { u.must(u.remove("dir")) }},
		{"rename", func(u *user) { u.must(u.rename("a", "b")) }},
		{"rename of a directory", func(u *user) { u.must(u.rename("dir", "other")) }},
		{"edit and rename", func(u *user) {
			u.must(u.write("a", "another text"))
			time.Sleep(500 * time.Millisecond)
			u.must(u.rename("a", "b"))
		}},
		{"directory renamed and back, file at the temporary name", func(u *user) {
			u.must(errors.Join(u.rename("dir", "other"), u.rename("other", "dir"), u.write("other", "a file")))
		}},
		{"directory renamed and back, directory at the temporary name", func(u *user) {
			u.must(errors.Join(u.rename("dir", "other"), u.rename("other", "dir"), u.write("other/c", "new")))
		}},
		{"directory renamed and back", func(u *user) {
			u.must(errors.Join(u.rename("dir", "other"), u.rename("other", "dir")))
			time.Sleep(100 * time.Millisecond) // let the node scan; there is no commit to wait for
		}},
		{"directory renamed, committed and renamed back", func(u *user) {
			u.must(u.rename("dir", "other"))
			u.m.w.converge()
			u.must(u.rename("other", "dir"))
		}},
		{"exchange of directories", func(u *user) {
			u.must(errors.Join(u.rename("dir", "aside"), u.rename("dir2", "dir"), u.rename("aside", "dir2")))
		}},
		{"exchange of a directory and a file", func(u *user) {
			u.must(errors.Join(u.m.disk.Plain().Chmod("dir", 0o700), u.rename("dir", "aside"), u.rename("a", "dir"), u.rename("aside", "a")))
		}},
		{"directory renamed, file at the old name", func(u *user) {
			u.must(errors.Join(u.m.disk.Plain().Chmod("dir", 0o700), u.rename("dir", "aside"), u.write("dir", "a file")))
		}},
		{"exchange of nested directories", func(u *user) {
			u.must(errors.Join(u.write("p/sub/file", "five"), u.write("q/other/file", "six")))
			u.m.w.converge()
			time.Sleep(time.Minute)
			u.must(errors.Join(u.rename("p", "aside"), u.rename("q", "p"), u.rename("aside", "q")))
		}},
		{"directory renamed onto a removed one", func(u *user) {
			u.must(errors.Join(u.write("dir2/b", "later"), u.write("dir3/b", "later too")))
			u.m.w.converge()
			time.Sleep(time.Minute)
			u.must(u.remove("dir2"))
			time.Sleep(100 * time.Millisecond)
			u.must(u.rename("dir", "dir2"))
		}},
		{"rotation of directories", func(u *user) {
			u.must(errors.Join(u.rename("dir", "aside"), u.rename("dir2", "dir"), u.rename("dir3", "dir2"), u.rename("aside", "dir3")))
		}},
		{"directory replaces directory", func(u *user) { u.must(errors.Join(u.rename("dir", "moved"), u.write("dir/b", "new"))) }},
		{"exchange", func(u *user) { u.must(u.exchange("a", "dir/b")) }},
		{"file replaces directory", func(u *user) { u.must(errors.Join(u.remove("dir"), u.write("dir", "a file"))) }},
		{"directory replaces file", func(u *user) { u.must(errors.Join(u.remove("a"), u.write("a/b", "a file"))) }},
		{"mode", func(u *user) { u.must(u.m.disk.Plain().Chmod("a", 0o700)) }},
		{"mode of a directory", func(u *user) { u.must(u.m.disk.Plain().Chmod("dir", 0o700)) }},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			for seed := range envUint(t, "LOCKSTEP_CASES", testutil.Scale[uint64](2, 4)) {
				simulate(t, seed, 1, func(w *world) {
					m := w.machines[0]
					u := newUser(m)
					u.must(errors.Join(u.write("a", "one"), u.write("dir/b", "two"), u.write("dir/sub/c", long)))
					time.Sleep(time.Second) // give files with the same base name different mtimes
					u.must(errors.Join(u.write("dir2/b", "three"), u.write("dir3/b", "four")))
					w.converge()
					time.Sleep(time.Minute) // wait until the writes are durable
					k.action(u)
					w.converge()
					before := w.tree(w.head())
					mode := memfs.PartialPowerLoss
					if seed == 0 {
						mode = memfs.PowerLoss
					}
					m.crash(mode, seed)
					m.start()
					w.converge()
					if after := w.tree(w.head()); !maps.Equal(before, after) {
						w.failf("history has\n%swant\n%s", render(after), render(before))
					}
				})
			}
		})
	}
}

// A file that is empty or ends in zeros after a power loss may be torn. It is not committed
// until the user decides.
func TestTornFileNeedsUserDecision(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name, left, want string
		resolve          func(w *world, m *machine) error
	}{
		{"empty, reverted", "", "one", func(_ *world, m *machine) error {
			_, err := m.running().engine.Revert(context.Background(), false)
			return err
		}},
		{"empty, approved", "", "", func(_ *world, m *machine) error {
			out, err := m.running().engine.Allow(context.Background(), "me", false)
			if out.Sent != 1 {
				m.w.failf("sent %d files, want 1", out.Sent)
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
				u.must(u.write("a", "one"))
				w.converge()
				m.crash(memfs.Kill, 1)
				time.Sleep(time.Second)
				u.must(u.write("a", k.left))
				u.must(m.disk.Plain().SyncAll())
				m.boots++
				m.start()
				time.Sleep(time.Minute)
				if k.resolve != nil {
					in, err := m.running().engine.Inspect().Info()
					w.must(err)
					if len(in.Kept) != 1 || w.head().Revision != 1 {
						w.failf("blocked files %+v at revision %d, want one at revision 1", in.Kept, w.head().Revision)
					}
					u.must(k.resolve(w, m))
				}
				w.converge()
				if got, _ := read(m.disk.Root(), "a"); got != k.want {
					w.failf("got %q, want %q", got, k.want)
				}
			})
		})
	}
}

// A peer's version replaces a freshly written file just before a power loss. The remains of the
// displaced file must not become a conflict copy.
func TestPowerLossAfterReplacement(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a text of some pages. ", 1000)
	for seed := range envUint(t, "LOCKSTEP_CASES", testutil.Scale[uint64](2, 8)) {
		simulate(t, seed, 2, func(w *world) {
			a, b := w.machines[0], w.machines[1]
			until := func(m *machine, text string) {
				for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
					if got, _ := read(m.disk.Root(), "a"); got == text {
						return
					} else if time.Now().After(end) {
						w.failf("timed out waiting for content %q", text[:3])
					}
				}
			}
			w.must(newUser(a).write("a", "one"))
			w.converge()
			time.Sleep(time.Minute) // wait until the writes are durable
			u, mode := newUser(a), memfs.PartialPowerLoss
			if seed%2 == 0 {
				w.must(u.write("a", long))
			} else {
				w.must(u.save("a", long))
			}
			if seed < 2 {
				mode = memfs.PowerLoss
			}
			until(b, long)
			w.must(newUser(b).write("a", "two"))
			until(a, "two")
			a.crash(mode, seed)
			a.start()
			w.converge()
			time.Sleep(2 * time.Minute) // wait until displaced files have been rechecked
			w.converge()
			if got := w.tree(w.head()); len(got) != 1 {
				w.failf("history has\n%s", render(got))
			}
		})
	}
}

// A file is lost in a power loss and cannot be restored because the disk is full. Writing it
// again is an ordinary edit and causes no conflict.
func TestRewriteLostFile(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		a := w.machines[0]
		u := newUser(a)
		w.users = append(w.users, u)
		u.must(u.write("d/a", "zero"))
		w.converge()
		time.Sleep(time.Minute) // wait until the writes are durable
		u.must(u.write("d/b", "one"))
		time.Sleep(time.Second)
		a.crash(memfs.PowerLoss, 1)
		a.disk.Fail(memfs.OpWrite, "", 0, syscall.ENOSPC)
		a.start()
		time.Sleep(time.Second)
		a.disk.ClearFaults()
		u.must(u.save("d/b", "two"))
		w.converge()
	})
}

// Rewriting a file that was torn by a power loss causes no conflict either. If the disk went back
// to an older version instead, the user has not seen the newer one, so both are kept.
func TestRewriteTornFile(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a text of some pages. ", 1000)
	for seed := range envUint(t, "LOCKSTEP_CASES", testutil.Scale[uint64](4, 16)) {
		simulate(t, seed, 2, func(w *world) {
			a := w.machines[0]
			u := newUser(a)
			w.users = append(w.users, u)
			u.must(u.write("a", "zero"))
			w.converge()
			time.Sleep(time.Minute) // wait until the writes are durable
			u.must(u.write("a", long))
			time.Sleep(time.Second)
			a.crash(memfs.PartialPowerLoss, seed)
			a.disk.Fail(memfs.OpWrite, "", 0, syscall.ENOSPC)
			a.start()
			time.Sleep(time.Second)
			a.disk.ClearFaults()
			left, _ := read(a.disk.Root(), "a")
			w.raced = left == "zero"
			u.must(u.write("a", "two"))
			w.converge()
			if have := a.contents(); !have["two"] || have[long] != w.raced {
				w.failf("history has\n%s", render(w.tree(w.head())))
			}
		})
	}
}

// A file created between a power loss and the restart is a real change, whatever was at its
// path before. A directory that had been replaced stays under a conflict name.
func TestCreateBeforeRestart(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name      string
		was, last func(u *user) error
		made      string
	}{
		{"file in place of a lost directory",
			func(u *user) error { return u.write("d", "old") },
			func(u *user) error { return errors.Join(u.remove("d"), u.write("d/a", "two")) }, "d"},
		{"inside a replaced directory that reappeared",
			func(u *user) error { return u.write("d/a", "old") },
			func(u *user) error { return errors.Join(u.remove("d"), u.write("d", "two")) }, "d/sub/new"},
		{"inside a subdirectory that reappeared",
			func(u *user) error { return u.write("d/sub/a", "old") },
			func(u *user) error { return errors.Join(u.remove("d"), u.write("d", "two")) }, "d/sub/new"},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, 2, func(w *world) {
				m := w.machines[1]
				u := newUser(m)
				u.must(errors.Join(u.write("z", "one"), k.was(u)))
				w.converge()
				time.Sleep(time.Minute) // wait until the writes are durable
				u.must(k.last(u))
				time.Sleep(time.Second)
				m.crash(memfs.PowerLoss, 1)
				time.Sleep(time.Minute)
				if st, err := m.disk.Plain().Lstat("d"); err == nil && st.Kind == vfs.File {
					u.must(u.remove("d"))
				}
				u.must(u.write(id.Path(k.made), "new work"))
				m.start()
				w.converge()
				if have := m.contents(); !have["new work"] || have["old"] {
					w.failf("history has\n%s", render(w.tree(w.head())))
				}
			})
		})
	}
}

// Applying a peer's rename to a freshly written file must not mark the file durable if fsync
// fails.
func TestPowerLossAfterRemoteRename(t *testing.T) {
	t.Parallel()
	for seed := range envUint(t, "LOCKSTEP_CASES", testutil.Scale[uint64](2, 4)) {
		simulate(t, seed, 2, func(w *world) {
			a, b := w.machines[0], w.machines[1]
			u := newUser(a)
			u.must(u.write("a", "an old text"))
			w.converge()
			time.Sleep(time.Minute) // wait until the writes are durable
			u.must(u.write("a", "new"))
			time.Sleep(500 * time.Millisecond)
			a.disk.Fail(memfs.OpSync, "", 1, syscall.EIO)
			w.must(newUser(b).rename("a", "b"))
			time.Sleep(500 * time.Millisecond)
			a.crash(memfs.PowerLoss, seed)
			a.start()
			w.converge()
			if got, _ := read(b.disk.Root(), "b"); got != "new" {
				w.failf("the other machine has %q", got)
			}
		})
	}
}

// A pulled file is durable, but a local rename of it is not. The rename must be reapplied after
// a power loss.
func TestPowerLossAfterRenameOfPulledFiles(t *testing.T) {
	t.Parallel()
	for seed := range envUint(t, "LOCKSTEP_CASES", testutil.Scale[uint64](2, 8)) {
		simulate(t, seed, 2, func(w *world) {
			u, v := newUser(w.machines[0]), newUser(w.machines[1])
			u.must(errors.Join(u.write("a", "one"), u.write("dir/b", "two")))
			w.converge()
			time.Sleep(time.Minute)
			v.must(errors.Join(v.rename("a", "c"), v.rename("dir", "other")))
			w.converge()
			before := w.tree(w.head())
			mode := memfs.PartialPowerLoss
			if seed == 0 {
				mode = memfs.PowerLoss
			}
			v.m.crash(mode, seed)
			v.m.start()
			w.converge()
			if after := w.tree(w.head()); !maps.Equal(before, after) {
				w.failf("history has\n%swant\n%s", render(after), render(before))
			}
		})
	}
}

// A directory mode lost in a power loss is restored even if the user has since created a file
// in the directory.
func TestPowerLossDropsDirectoryMode(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		u.must(u.write("d/a", "one"))
		w.converge()
		time.Sleep(time.Minute) // wait until the writes are durable
		u.must(m.disk.Plain().Chmod("d", 0o700))
		time.Sleep(time.Second)
		m.crash(memfs.PowerLoss, 1)
		time.Sleep(time.Minute)
		u.must(u.write("d/b", "two"))
		m.start()
		w.converge()
		if st, err := m.disk.Plain().Lstat("d"); err != nil || st.Mode != 0o700 {
			w.failf("mode is %o, want 700 (error: %v)", st.Mode, err)
		}
	})
}

// A mode or mtime set after a power loss is a real change, even if the file was not yet known
// to be durable.
func TestAttributesAfterPowerLoss(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		u.must(u.write("z", "one"))
		w.converge()
		u.must(errors.Join(u.write("d/a", "one"), u.write("touched", "two"), u.write("edited", "three")))
		time.Sleep(time.Second) // committed but not fsynced
		u.must(m.disk.Plain().SyncAll())
		m.crash(memfs.PowerLoss, 1)
		time.Sleep(time.Minute)
		f := m.disk.Plain()
		u.must(errors.Join(u.write("edited", "four"), f.Chmod("edited", 0o700), f.Chmod("d/a", 0o700), f.Chmod("d", 0o700), f.SetMTime("touched", filetime.Unix(0, 5e9))))
		m.start()
		w.converge()
		for _, m := range w.machines {
			for _, p := range []id.Path{"d", "d/a", "edited"} {
				if st, err := m.disk.Plain().Lstat(p); err != nil || st.Mode != 0o700 {
					w.failf("%s has mode %o on %s, want 700 (error: %v)", p, st.Mode, m.name, err)
				}
			}
			if st, err := m.disk.Plain().Lstat("touched"); err != nil || st.MTime.UnixNano() != 5e9 {
				w.failf("mtime is %d on %s, want 5e9 (error: %v)", st.MTime.UnixNano(), m.name, err)
			}
		}
	})
}

// A node without quorum cannot yet restore an edit lost in a power loss. If the user renames
// the directory meanwhile, the edit must appear under the new name.
func TestRenameAfterPowerLoss(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 3, func(w *world) {
		a, others := w.machines[0], w.machines[1:]
		u := newUser(a)
		u.must(u.write("d/b", "one"))
		w.converge()
		time.Sleep(time.Minute) // wait until the writes are durable
		for _, m := range others {
			m.crash(memfs.Kill, 1)
		}
		u.must(u.save("d/b", "two")) // queued but not fsynced
		time.Sleep(time.Second)
		a.crash(memfs.PowerLoss, 1)
		a.start()
		time.Sleep(time.Second)
		if got, _ := read(a.disk.Root(), "d/b"); got != "one" {
			w.failf("the disk has %q", got)
		}
		u.must(u.rename("d", "e"))
		time.Sleep(time.Second)
		for _, m := range others {
			m.start()
		}
		w.converge()
		for _, m := range w.machines {
			if got, _ := read(m.disk.Root(), "e/b"); got != "two" {
				w.failf("%s has %q", m.name, got)
			}
		}
	})
}

// While the node is stopped, the user renames a directory, renames it back and removes a file
// in it. A power loss soon after the restart may preserve only the first rename. The other file
// must survive.
func TestRenameAndBackWhileStopped(t *testing.T) {
	t.Parallel()
	for seed := range envUint(t, "LOCKSTEP_CASES", testutil.Scale[uint64](4, 24)) {
		simulate(t, seed, 1, func(w *world) {
			m := w.machines[0]
			u := newUser(m)
			u.must(errors.Join(u.write("d/b", "one"), u.write("d/c", "two")))
			w.converge()
			time.Sleep(time.Minute)
			m.shutdown()
			u.must(errors.Join(u.rename("d", "e"), u.rename("e", "d"), u.remove("d/c")))
			time.Sleep(time.Second)
			m.start()
			time.Sleep(time.Duration(seed/4+1) * 500 * time.Millisecond)
			m.crash(memfs.PartialPowerLoss, seed)
			m.start()
			w.converge()
			if got, _ := read(m.disk.Root(), "d/b"); got != "one" {
				w.failf("d/b is %q; the disk has\n%s", got, render(w.tree(w.head())))
			}
		})
	}
}

// If a directory's entry could not be fsynced, a power loss drops everything in it, even files
// that were fsynced later. All of it must be restored.
func TestPowerLossDropsDirectory(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 1, func(w *world) {
		m := w.machines[0]
		u := newUser(m)
		u.must(u.write("c/a", "one"))
		w.converge()
		time.Sleep(time.Minute) // wait until the writes are durable
		m.disk.Fail(memfs.OpSyncDir, "c", 1, syscall.EIO)
		u.must(u.write("c/d/a", "two"))
		w.converge()
		time.Sleep(time.Minute)
		m.disk.ClearFaults()
		u.must(u.write("c/d/b", "three"))
		w.converge()
		time.Sleep(time.Minute)
		before := w.tree(w.head())
		m.crash(memfs.PowerLoss, 1)
		m.start()
		w.converge()
		if after := w.tree(w.head()); !maps.Equal(before, after) {
			w.failf("history has\n%swant\n%s", render(after), render(before))
		}
	})
}

// A file created at the path of a lost directory, before that is restored, replaces the
// directory.
func TestFileReplacesLostDirectory(t *testing.T) {
	t.Parallel()
	for seed := range envUint(t, "LOCKSTEP_CASES", testutil.Scale[uint64](4, 16)) {
		simulate(t, seed, 2, func(w *world) {
			m := w.machines[seed%2]
			u := newUser(m)
			w.users = append(w.users, u)
			u.must(u.write("z", "one"))
			w.converge()
			u.must(errors.Join(u.write("d/a", "two"), u.write("d/sub/b", "three")))
			time.Sleep(time.Second)
			m.crash(memfs.PowerLoss, seed)
			u.afterPowerLoss()
			u.must(u.write("d", "a file"))
			time.Sleep(time.Duration(seed) * 100 * time.Millisecond)
			m.start()
			w.converge()
			if got := w.tree(w.head()); !strings.HasPrefix(got["d"], "file") || len(got) != 2 {
				w.failf("history has\n%s", render(got))
			}
		})
	}
}

// No file is lost if the power fails at any point while two directories are swapped.
func TestPowerLossDuringDirectorySwap(t *testing.T) {
	t.Parallel()
	for seed := range envUint(t, "LOCKSTEP_CASES", testutil.Scale[uint64](4, 40)) {
		simulate(t, seed, 1, func(w *world) {
			m := w.machines[0]
			u := newUser(m)
			u.must(errors.Join(u.write("p/sub/file", "five"), u.write("q/other/file", "six")))
			w.converge()
			time.Sleep(time.Minute)
			u.must(errors.Join(u.rename("p", "aside"), u.rename("q", "p"), u.rename("aside", "q")))
			time.Sleep(time.Duration(seed) * time.Millisecond / 2)
			m.crash(memfs.PartialPowerLoss, seed)
			m.start()
			w.converge()
			files := 0
			for _, e := range w.tree(w.head()) {
				if strings.HasPrefix(e, "file") {
					files++
				}
			}
			if files != 2 {
				w.failf("got %d files, want 2:\n%s", files, render(w.tree(w.head())))
			}
		})
	}
}

// A failed fsync is reported once, but the loss may show up much later. The stale content must
// not be committed as an edit, even after a rename, a clean shutdown or a remount.
func TestFailedFsyncIsNotAnEdit(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"swapped", "clean shutdown", "mounted elsewhere"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, 2, func(w *world) {
				a := w.machines[0]
				u := newUser(a)
				u.must(errors.Join(u.write("f", "one"), u.write("d/g", "other")))
				w.converge()
				time.Sleep(time.Minute) // wait until the writes are durable
				a.disk.Fail(memfs.OpSync, "f", 1, syscall.EIO)
				u.must(u.write("f", "the second"))
				time.Sleep(time.Minute)
				at := id.Path("f")
				switch how {
				case "mounted elsewhere": // the page cache survives this
					a.shutdown()
					a.mounts++
					a.start()
					time.Sleep(time.Minute)
					a.crash(memfs.PowerLoss, 1)
				case "swapped":
					at = "d"
					u.must(u.exchange("f", "d"))
					time.Sleep(time.Minute)
					a.crash(memfs.PowerLoss, 1)
				default:
					a.shutdown()
					a.disk = a.disk.Crash(memfs.PowerLoss, 1)
					a.boots++
				}
				a.start()
				w.converge()
				for _, m := range w.machines {
					if got, _ := read(m.disk.Root(), at); got != "the second" {
						w.failf("%s has %q", m.name, got)
					}
				}
			})
		})
	}
}

// A lost directory is restored with its contents even if the head has it under another name.
func TestLostDirectoryGetsConflictName(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		a, b := w.machines[0], w.machines[1]
		w.converge()
		time.Sleep(time.Minute)
		w.setLinkDown(a, b, true)
		w.setLinkDown(b, a, true)
		w.must(errors.Join(newUser(a).write("d", "a file"), newUser(b).write("d/sub/f", "one")))
		time.Sleep(time.Second)
		w.must(b.running().local.Sync())
		b.crash(memfs.PowerLoss, 1)
		w.healNetwork()
		b.start()
		w.converge()
		if got := b.contents(); !got["a file"] || !got["one"] {
			w.failf("the folder has %v", got)
		}
	})
}

// A deletion that the disk lost does not undo a move that the user makes before the node starts.
func TestMoveAfterLostDeletion(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		u.must(errors.Join(u.write("d/f", "moved"), u.write("g", "deleted")))
		w.converge()
		time.Sleep(time.Minute)
		u.must(u.remove("g"))
		w.converge()
		m.crash(memfs.PowerLoss, 1)
		time.Sleep(time.Second)
		u.must(errors.Join(u.rename("d", "e"), u.write("d", "new")))
		m.start()
		w.converge()
		w.checkNoConflicts()
		if text, _ := read(m.disk.Root(), "e/f"); text != "moved" || m.contents()["deleted"] {
			w.failf("history has\n%s", render(w.tree(w.head())))
		}
	})
}

// Damaged content is moved aside, and history has it only as that. A file that a program has open is left in
// place, so that what it writes later is an edit.
func TestDamagedFile(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		w.converge()
		for _, round := range []string{"closed", "closed again", "open and written", "open and reverted"} {
			u.must(errors.Join(u.write("a", "half "+round), m.disk.Plain().SyncAll(), u.write("a", round)))
			w.converge()
			want, before := round, w.head()
			files := w.tree(before)
			m.crash(memfs.PowerLoss, 1)
			program, err := m.disk.Plain().OpenWriter("a")
			w.must(err)
			closed := strings.HasPrefix(round, "closed")
			if closed {
				program.Close()
			}
			m.start()
			time.Sleep(5 * time.Minute)
			torn := map[string]bool{}
			m.collectContents(m.disk.Root(), id.ReservedName+"/torn", torn)
			wantRevision := before.Revision
			if closed {
				wantRevision++
			}
			head := w.head()
			if head.Revision != wantRevision || !torn["half closed"] || torn["half "+round] != closed {
				w.failf("%s: revision %d, want %d; moved aside: %v", round, head.Revision, wantRevision, torn)
			}
			isInHistory := w.contents(head)[id.Sum([]byte("half "+round))] != 0
			if isInHistory != closed || !maps.Equal(w.tree(head), files) {
				w.failf("%s: history has the damage: %v; the head has\n%s", round, isInHistory, render(w.tree(head)))
			}
			if round == "open and written" {
				want = "late " + round
				program.WriteAt([]byte("late"), 0)
			}
			program.Close()
			w.converge()
			if got := m.contents(); len(got) != 1 || !got[want] {
				w.failf("%s: the folder has %v, want %q", round, got, want)
			}
		}
	})
}
