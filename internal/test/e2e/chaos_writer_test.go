package e2e

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// chaosWriter makes random changes to one node's tree and records them. The daemon changes the
// same paths concurrently, so some operations are expected to fail.
type chaosWriter struct {
	n       *harness.Node
	j       *chaosJournal
	private *harness.Journal // journal for this writer's private directory
	rnd     *rand.Rand
}

// These are the top-level directories of the shared tree. clashArea has few names so that
// writers often collide, treeArea has many, and scriptArea holds the scripted conflicts.
const (
	clashArea  = "clash"
	treeArea   = "tree"
	scriptArea = "script"
)

// run makes random changes until stop is closed.
func (w *chaosWriter) run(stop <-chan struct{}) error {
	for i := 0; ; i++ {
		select {
		case <-stop:
			return nil
		case <-time.After(time.Duration(w.rnd.IntN(60)) * time.Millisecond):
		}
		err := func() error {
			if w.rnd.IntN(3) == 0 {
				return privateStep(w.private, w.n, w.rnd)
			}
			return w.step()
		}()
		if err != nil && !isCollision(err) {
			return fmt.Errorf("operation %d on %s: %w", i, w.n.Name, err)
		}
	}
}

// isCollision reports whether err can result from another writer having changed the path.
func isCollision(err error) bool {
	for _, e := range []syscall.Errno{syscall.ENOENT, syscall.ENOTDIR, syscall.EISDIR, syscall.EEXIST, syscall.ENOTEMPTY,
		syscall.ELOOP, syscall.EINVAL, syscall.EXDEV} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// dir returns a random directory name. Some names are also used for files, to cause
// file/directory conflicts.
func (w *chaosWriter) dir() string {
	if w.rnd.IntN(2) == 0 {
		return fmt.Sprintf("%s/%d/%d", treeArea, w.rnd.IntN(5), w.rnd.IntN(4))
	}
	return fmt.Sprintf("%s/%c", clashArea, 'a'+w.rnd.IntN(6))
}

func (w *chaosWriter) file() string {
	switch w.rnd.IntN(4) {
	case 0:
		return fmt.Sprintf("%s/%c", clashArea, 'a'+w.rnd.IntN(12))
	case 1:
		return fmt.Sprintf("%s/%d/%d/%d", treeArea, w.rnd.IntN(5), w.rnd.IntN(4), w.rnd.IntN(50))
	default:
		return fmt.Sprintf("%s/f%d", w.dir(), w.rnd.IntN(8))
	}
}

func (w *chaosWriter) step() error {
	switch k := w.rnd.IntN(100); {
	case k < 25:
		return w.write(w.file(), w.content(4000))
	case k < 45:
		return w.replace(w.file(), w.content(20_000))
	case k < 57:
		return w.appendTo(w.file())
	case k < 66:
		return w.remove(w.file())
	case k < 76:
		return w.rename(w.file(), w.file())
	case k < 80:
		return w.rename(w.dir(), w.dir())
	case k < 84:
		return w.mkdir(w.dir() + "/m/n")
	case k < 87:
		return w.removeAll(w.dir())
	case k < 92:
		return w.chmod(w.file(), []fs.FileMode{0o600, 0o640, 0o644, 0o755}[w.rnd.IntN(4)])
	case k < 93:
		return w.chmod(w.dir(), []fs.FileMode{0o700, 0o755}[w.rnd.IntN(2)])
	case k < 96:
		return w.link(w.file())
	case k < 97:
		return w.replace(w.file(), w.content(4<<20))
	default:
		return w.burst()
	}
}

func (w *chaosWriter) burst() error {
	d := w.dir()
	for i := range 10 + w.rnd.IntN(40) {
		if err := w.write(fmt.Sprintf("%s/f%d", d, i), w.content(1000)); err != nil {
			return err
		}
	}
	return nil
}

// content returns unique random bytes.
func (w *chaosWriter) content(limit int) []byte {
	b := make([]byte, 16+w.rnd.IntN(limit))
	for i := 0; i < len(b); i += 8 {
		v := w.rnd.Uint64()
		for k := i; k < min(i+8, len(b)); k++ {
			b[k] = byte(v >> (8 * (k - i)))
		}
	}
	return b
}

func (w *chaosWriter) abs(p string) string { return treePath(w.n, p) }

// hashesUnder returns the hashes of the files and symlink targets at or under p.
func (w *chaosWriter) hashesUnder(p string) (sums [][32]byte) {
	_ = filepath.WalkDir(w.abs(p), func(full string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil // Skip paths that have disappeared.
		}
		switch d.Type() {
		case 0:
			if s, err := harness.SumFile(full, nil); err == nil {
				sums = append(sums, s)
			}
		case fs.ModeSymlink:
			if to, err := os.Readlink(full); err == nil {
				sums = append(sums, harness.Sum([]byte(to)))
			}
		}
		return nil
	})
	return sums
}

// write creates a file or overwrites it in place.
func (w *chaosWriter) write(p string, content []byte) error {
	return w.edit(p, func(old []byte) (from int64, add []byte) { return 0, content })
}

// appendTo appends to a file, creating it if necessary.
func (w *chaosWriter) appendTo(p string) error {
	return w.edit(p, func(old []byte) (int64, []byte) { return int64(len(old)), w.content(500) })
}

// edit reads and writes a file through one descriptor, so the recorded contents are accurate
// even if the daemon replaces the path. It cannot write through a symlink, because they all
// dangle.
func (w *chaosWriter) edit(p string, change func(old []byte) (from int64, add []byte)) error {
	full := w.abs(p)
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(full, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	old, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	from, add := change(old)
	w.j.recordTouch(w.n.Name, opWrite, harness.Sum(old))
	if err := f.Truncate(from); err != nil {
		return err
	}
	if _, err := f.WriteAt(add, from); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	all := append(old[:from:from], add...)
	w.j.recordWrite(w.n.Name, p, harness.Sum(all), len(all))
	return nil
}

// replace writes a temporary file and renames it over p, as editors do.
func (w *chaosWriter) replace(p string, content []byte) error {
	tmp := path.Join(path.Dir(p), "."+w.n.Name+"-"+path.Base(p)+".tmp~")
	if err := w.write(tmp, content); err != nil {
		return err
	}
	return w.renameTemp(tmp, p)
}

// renameTemp renames tmp to p, and removes tmp if that fails.
func (w *chaosWriter) renameTemp(tmp, p string) error {
	err := w.rename(tmp, p)
	if err != nil {
		return errors.Join(err, w.remove(tmp))
	}
	return nil
}

func (w *chaosWriter) rename(from, to string) error {
	st, err := os.Lstat(w.abs(from))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(w.abs(to)), 0o755); err != nil {
		return err
	}
	moved, over := w.hashesUnder(from), [][32]byte(nil)
	if !st.IsDir() && from != to {
		over = w.hashesUnder(to)
	}
	if t, err := os.Lstat(w.abs(to)); err == nil && t.IsDir() {
		return syscall.EEXIST
	}
	w.j.recordTouch(w.n.Name, opRename, moved...)
	w.j.recordTouch(w.n.Name, opWrite|opRemove, over...)
	w.j.recordOp(w.n.Name, "renames", st.IsDir(), from, to)
	if err := os.Rename(w.abs(from), w.abs(to)); err != nil {
		return err
	}
	w.j.recordTouch(w.n.Name, opRename, moved...) // Restart the settle timer now that the rename is done.
	if !st.IsDir() {
		w.j.recordMove(w.n.Name, to, moved...)
	}
	return nil
}

func (w *chaosWriter) remove(p string) error {
	if st, err := os.Lstat(w.abs(p)); err != nil || st.IsDir() {
		return err
	}
	w.j.recordTouch(w.n.Name, opRemove, w.hashesUnder(p)...)
	w.j.recordOp(w.n.Name, "removes", false, p)
	return os.Remove(w.abs(p))
}

// removeAll removes paths one at a time, like rm -r. Paths created concurrently survive.
func (w *chaosWriter) removeAll(p string) error {
	var dirs []string
	err := filepath.WalkDir(w.abs(p), func(full string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(w.n.Tree, full)
		if err != nil {
			return err
		}
		if d.IsDir() {
			dirs = append(dirs, filepath.ToSlash(rel))
			return nil
		}
		return w.remove(filepath.ToSlash(rel))
	})
	for i := len(dirs) - 1; i >= 0 && err == nil; i-- {
		w.j.recordOp(w.n.Name, "removes the directory", true, dirs[i])
		err = os.Remove(w.abs(dirs[i]))
	}
	return err
}

func (w *chaosWriter) mkdir(p string) error {
	w.j.recordOp(w.n.Name, "makes the directory", false, p)
	return os.MkdirAll(w.abs(p), 0o755)
}

func (w *chaosWriter) chmod(p string, m fs.FileMode) error {
	if st, err := os.Lstat(w.abs(p)); err != nil || st.Mode().Type() == fs.ModeSymlink {
		return err
	}
	w.j.recordOp(w.n.Name, fmt.Sprintf("sets the mode %o of", m), false, p)
	return os.Chmod(w.abs(p), m)
}

// link replaces p with a dangling symlink.
func (w *chaosWriter) link(p string) error {
	if err := os.MkdirAll(filepath.Dir(w.abs(p)), 0o755); err != nil {
		return err
	}
	tmp := path.Join(path.Dir(p), "."+w.n.Name+"-"+path.Base(p)+".link~")
	target := fmt.Sprintf("/nonexistent/%d", w.rnd.Uint64())
	if err := os.Symlink(target, w.abs(tmp)); err != nil {
		return err
	}
	w.j.recordSymlink(w.n.Name, tmp, target)
	return w.renameTemp(tmp, p)
}

// A symlink that could not be created, for example on a full disk, must not be required in
// history.
func TestChaosWriterIgnoresFailedSymlink(t *testing.T) {
	t.Parallel()
	j := newChaosJournal(func(string) time.Duration { return 0 })
	w := &chaosWriter{n: &harness.Node{Name: "a", Tree: t.TempDir()}, j: j, rnd: rand.New(rand.NewPCG(1, 0))}
	if err := w.link(strings.Repeat("x", 255)); err == nil { // The temporary name is too long.
		t.Fatal("link succeeded, want an error")
	}
	if required := j.required(); len(required) > 0 {
		t.Errorf("required = %v, want none", required)
	}
}
