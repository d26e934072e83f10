package materialize

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// writer simulates a program that has a file open for writing. Its methods never block. If the
// file is leased, they take effect on the opened inode after the lease is released.
type writer interface {
	WriteAt(b []byte, off int64)
	Truncate(size int64)
	SetMTime(ns int64)
	Close()
}

// disk is the user's view of a folder and of a directory outside it.
type disk struct {
	in          vfs.FS
	open        func(p id.Path) (writer, error)
	out         vfs.FS  // filesystem of the outside directory; may equal in
	prefix      id.Path // path of the outside directory in out
	target      string  // symlink target that points to the outside directory
	moveOutside func(p id.Path, name string) error
	openAs      func(how string, p id.Path) (last func(text string, at int64), err error)
	cleanup     func() // removes both directories
	wait        func() // waits for background writers to finish
	ready       func() // waits for opens that were blocked on a lease
}

// simUser simulates a user and records the changes that must survive.
type simUser struct {
	disk
	t            testing.TB
	mu           sync.Mutex // guards the fields below, because Sweep hits failpoints concurrently
	marks        []mark
	deferred     []func() // run by finish
	releaseLease func()   // releases a lease that would block the user's next action
	originalIno  uint64   // inode initially at the first path of the change
	// outside is the expected state of the outside directory.
	outside map[id.Path]string
	// truncated holds inodes with a possibly pending truncation, which may erase later writes.
	truncated map[uint64]bool
	n         int // number of texts generated
	// ignoreModes is set if the user acted between the executor's chmod and its mtime update.
	ignoreModes bool
}

// A mark is a text that the user wrote to an inode or a mode that the user set on it.
type mark struct {
	text string
	ino  uint64
	mode uint32 // if text is empty
}

// nextText returns a unique text and an offset at which it overlaps no other text.
func (u *simUser) nextText() (string, int64) {
	n := u.n
	u.n++
	return fmt.Sprintf("USER-%03d", n), int64(n * 8)
}

// expectText records that text has been or will be written to the file at p.
func (u *simUser) expectText(p id.Path, text string) {
	if st, err := u.in.Lstat(p); err == nil && st.Kind == vfs.File {
		u.marks = append(u.marks, mark{text: text, ino: st.Ino})
	}
}

// remove deletes p recursively and forgets the marks of the deleted entries.
func (u *simUser) remove(p id.Path) {
	st, err := u.in.Lstat(p)
	if err != nil {
		return
	}
	u.marks = slices.DeleteFunc(u.marks, func(m mark) bool { return m.ino == st.Ino })
	if st.Kind == vfs.Dir {
		names, _ := u.in.ReadDir(p)
		for _, n := range names {
			u.remove(p.Join(n))
		}
	}
	_ = removeAll(u.in, p)
}

// create creates a file with a unique text at p, if possible.
func (u *simUser) create(p id.Path) {
	text, _ := u.nextText()
	h, err := u.in.Create(p, 0o644)
	if err != nil {
		return
	}
	_, err = h.WriteAt([]byte(text), 0)
	if err = errors.Join(err, h.Close()); err != nil {
		u.t.Errorf("write %q as the user: %v", p, err)
	}
	u.expectText(p, text)
}

// withWriter opens p for writing and calls f with a unique text to write. It does nothing
// unless p is a file.
func (u *simUser) withWriter(p id.Path, f func(w writer, size, mtime int64, text string, at int64)) {
	st, err := u.in.Lstat(p)
	if err != nil || st.Kind != vfs.File {
		return
	}
	w, err := u.open(p)
	if err != nil {
		return
	}
	text, at := u.nextText()
	if !u.truncated[st.Ino] {
		u.marks = append(u.marks, mark{text: text, ino: st.Ino})
	}
	f(w, st.Size, st.MTime.UnixNano(), text, at)
}

// userActions are the actions that the matrix applies to a path or its parent.
var userActions = map[string]func(u *simUser, p id.Path){
	"write": func(u *simUser, p id.Path) {
		u.withWriter(p, func(w writer, _, _ int64, text string, at int64) { w.WriteAt([]byte(text), at); w.Close() })
	},
	"append": func(u *simUser, p id.Path) {
		u.withWriter(p, func(w writer, size, _ int64, text string, at int64) { w.WriteAt([]byte(text), size+at); w.Close() })
	},
	"truncate": func(u *simUser, p id.Path) {
		st, _ := u.in.Lstat(p)
		u.marks = slices.DeleteFunc(u.marks, func(m mark) bool { return m.text != "" && m.ino == st.Ino })
		u.withWriter(p, func(w writer, _, _ int64, text string, at int64) {
			u.truncated = map[uint64]bool{st.Ino: true}
			w.Truncate(0)
			w.WriteAt([]byte(text), at)
			w.Close()
		})
	},
	"write preserving mtime": func(u *simUser, p id.Path) {
		u.withWriter(p, func(w writer, _, mtime int64, text string, at int64) {
			w.WriteAt([]byte(text), at)
			w.SetMTime(mtime)
			w.Close()
		})
	},
	"open, write later": func(u *simUser, p id.Path) {
		u.withWriter(p, func(w writer, _, mtime int64, text string, at int64) {
			u.deferred = append(u.deferred, func() { w.WriteAt([]byte(text), at); w.SetMTime(mtime); w.Close() })
		})
	},
	"map, write later": func(u *simUser, p id.Path) {
		if st, err := u.in.Lstat(p); u.openAs == nil || err != nil || st.Size < 64 {
			return // memfs has no mmap, and mapped writes past the end of a file are discarded.
		}
		u.withWriter(p, func(w writer, _, _ int64, text string, at int64) {
			w.(interface{ Map() }).Map()
			u.deferred = append(u.deferred, func() { w.WriteAt([]byte(text), at); w.Close() })
		})
	},
	"replace": func(u *simUser, p id.Path) {
		if st, err := u.in.Lstat(p); err != nil || st.Kind == vfs.Dir {
			return
		}
		u.create("usertmp")
		u.forget(p)
		if u.in.Rename("usertmp", p, vfs.Replace) != nil { // The parent no longer exists.
			u.remove("usertmp")
		}
	},
	"create":       func(u *simUser, p id.Path) { u.create(p) },
	"delete":       func(u *simUser, p id.Path) { u.remove(p) },
	"rename":       func(u *simUser, p id.Path) { _ = u.in.Rename(p, "away", vfs.NoReplace) },
	"move outside": func(u *simUser, p id.Path) { _ = u.moveOutside(p, "away") },
	"child":        func(u *simUser, p id.Path) { u.create(p.Join("mine")) },
	"directory":    func(u *simUser, p id.Path) { u.remove(p); _ = u.in.Mkdir(p, 0o750); u.create(p.Join("mine")) },
	"new empty directory": func(u *simUser, p id.Path) {
		u.remove(p)
		_ = u.in.Mkdir(p, 0o750)
	},
	"symlink":             func(u *simUser, p id.Path) { _ = u.in.Rename(p, "away", vfs.NoReplace); _ = u.in.Symlink(u.target, p) },
	"rename parent":       func(u *simUser, p id.Path) { _ = u.in.Rename(p.Dir(), "away", vfs.NoReplace) },
	"move parent outside": func(u *simUser, p id.Path) { _ = u.moveOutside(p.Dir(), "away") },
	"replace parent": func(u *simUser, p id.Path) {
		_ = u.in.Rename(p.Dir(), "away", vfs.NoReplace)
		_ = u.in.Mkdir(p.Dir(), 0o755)
		u.create(p)
	},
	"replace parent with symlink": func(u *simUser, p id.Path) { _ = u.moveOutside(p.Dir(), "away"); _ = u.in.Symlink(u.target, p.Dir()) },
	"chmod": func(u *simUser, p id.Path) {
		if st, err := u.in.Lstat(p); err == nil && st.Kind != vfs.Symlink && u.in.Chmod(p, 0o711) == nil {
			u.marks = append(u.marks, mark{ino: st.Ino, mode: 0o711})
		}
	},
}

// displacedPath is a placeholder for the location of the original file after it has moved to
// .lockstep. It models a program that resolved the path before the move.
const displacedPath = id.Path("<displaced file>")

var writeActions = []string{"append", "map, write later", "open, write later", "truncate", "write", "write preserving mtime"}

// findDisplaced returns the location of the original file in .lockstep, or "" if it is not
// there.
func (u *simUser) findDisplaced() (at id.Path) {
	walk(u.t, u.in, reserved, func(p id.Path, st vfs.Stat) {
		if st.Ino == u.originalIno && st.Kind == vfs.File {
			at = p
		}
	})
	return at
}

// forget drops the marks of the file at p.
func (u *simUser) forget(p id.Path) {
	if st, err := u.in.Lstat(p); err == nil {
		u.marks = slices.DeleteFunc(u.marks, func(m mark) bool { return m.ino == st.Ino })
	}
}

// perform runs one action and then snapshots the outside directory.
func (u *simUser) perform(action string, p id.Path) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.releaseLease != nil {
		u.releaseLease()
		u.releaseLease = nil
	}
	if p == displacedPath {
		if p = u.findDisplaced(); p == "" {
			return
		}
	}
	if strings.Contains(action, "parent") && p.Dir() == "" {
		return // The root cannot be moved.
	}
	userActions[action](u, p)
	u.outside = u.outsideTree()
}

// outsideTree describes the outside directory, omitting the details of files that the user
// changed.
func (u *simUser) outsideTree() map[id.Path]string {
	got := map[id.Path]string{}
	walk(u.t, u.out, u.prefix, func(p id.Path, st vfs.Stat) {
		if slices.ContainsFunc(u.marks, func(m mark) bool { return m.ino == st.Ino }) {
			got[p] = "changed by the user"
			return
		}
		if u.ignoreModes {
			st.Mode = 0
		}
		got[p] = describe(u.t, u.out, p, st)
	})
	return got
}

// finish runs the deferred writes and waits for all writers.
func (u *simUser) finish() {
	for _, f := range u.deferred {
		f()
	}
	u.deferred = nil
	u.wait()
}

// check fails the test if a change by the user was lost or the outside directory was modified.
func (u *simUser) check(reingested []string, modes bool) {
	u.t.Helper()
	if got := u.outsideTree(); !maps.Equal(got, u.outside) {
		u.t.Errorf("outside directory changed: %s", diffTree(got, u.outside))
	}
	all := strings.Join(reingested, "\n")
	set := map[uint64]uint32{}
	collect := func(fsys vfs.FS, dir id.Path) {
		walk(u.t, fsys, dir, func(p id.Path, st vfs.Stat) {
			set[st.Ino] = st.Mode
			if st.Kind == vfs.File && !p.Within(tmpDir) { // Data in tmp counts as lost.
				all += "\n" + content(u.t, fsys, p)
			}
		})
	}
	collect(u.in, "")
	if u.out != u.in {
		collect(u.out, u.prefix)
	}
	for _, m := range u.marks {
		if m.text != "" && !strings.Contains(all, m.text) {
			u.t.Errorf("write %s was lost", m.text)
		}
		if m.text == "" && modes && set[m.ino] != m.mode {
			u.t.Errorf("the user set mode %o, but the mode is now %o", m.mode, set[m.ino])
		}
	}
}
