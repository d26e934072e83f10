package harness

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zeebo/blake3"
)

// Entry describes one path in a Tree.
type Entry struct {
	Kind string // "file", "dir", "symlink" or "special"
	// Mode is set for files and directories. MTime (Unix nanoseconds), Size and Sum
	// (BLAKE3-256) are set for files, and Target for symlinks.
	Mode   fs.FileMode
	MTime  int64
	Size   int64
	Sum    [32]byte
	Target string
}

// Tree is a snapshot of a directory, keyed by slash-separated relative path.
type Tree map[string]Entry

// Snapshot walks root and hashes every file. It skips the top-level .lockstep directory and any
// path that disappears during the walk.
func Snapshot(root string) (Tree, error) {
	t := Tree{}
	buf := make([]byte, 256<<10)
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) && p != root {
			return nil
		}
		if err != nil || p == root {
			return err
		}
		rel, err := filepath.Rel(root, p)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		if rel == ".lockstep" {
			return filepath.SkipDir
		}
		e, err := readEntry(p, buf)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		t[rel] = e
		return err
	})
	return t, err
}

func readEntry(p string, buf []byte) (e Entry, err error) {
	st, err := os.Lstat(p)
	if err != nil {
		return e, err
	}
	const bits = fs.ModePerm | fs.ModeSetuid | fs.ModeSetgid | fs.ModeSticky
	switch st.Mode().Type() {
	case 0:
		e = Entry{Kind: "file", Mode: st.Mode() & bits, MTime: st.ModTime().UnixNano(), Size: st.Size()}
		e.Sum, err = SumFile(p, buf)
	case fs.ModeDir:
		e = Entry{Kind: "dir", Mode: st.Mode() & bits}
	case fs.ModeSymlink:
		e.Kind = "symlink"
		e.Target, err = os.Readlink(p)
	default:
		e.Kind = "special"
	}
	return e, err
}

// Sum returns the BLAKE3-256 of b.
func Sum(b []byte) [32]byte { return blake3.Sum256(b) }

// SumFile returns the BLAKE3-256 of a file; buf may be nil.
func SumFile(p string, buf []byte) (sum [32]byte, err error) {
	f, err := os.Open(p)
	if err != nil {
		return sum, err
	}
	defer f.Close()
	h := blake3.New()
	if buf == nil {
		buf = make([]byte, 256<<10)
	}
	// Hide ReadFrom and WriteTo so that CopyBuffer uses buf.
	if _, err := io.CopyBuffer(struct{ io.Writer }{h}, struct{ io.Reader }{f}, buf); err != nil {
		return sum, err
	}
	h.Sum(sum[:0])
	return sum, nil
}

// Diff lists how b differs from a, in path order.
func Diff(a, b Tree) []string {
	var out []string
	for p, x := range a {
		y, ok := b[p]
		switch {
		case !ok:
			out = append(out, fmt.Sprintf("%q is missing", p))
		case x != y:
			out = append(out, fmt.Sprintf("%q: %s", p, x.describeDiff(y)))
		}
	}
	for p := range b {
		if _, ok := a[p]; !ok {
			out = append(out, fmt.Sprintf("%q is unexpected", p))
		}
	}
	slices.Sort(out)
	return out
}

func (e Entry) describeDiff(f Entry) string {
	var d []string
	if e.Kind != f.Kind {
		d = append(d, fmt.Sprintf("kind %s, %s", e.Kind, f.Kind))
	}
	if e.Mode != f.Mode {
		d = append(d, fmt.Sprintf("mode %v, %v", e.Mode, f.Mode))
	}
	if e.MTime != f.MTime {
		d = append(d, fmt.Sprintf("mtime %d, %d", e.MTime, f.MTime))
	}
	if e.Size != f.Size || e.Sum != f.Sum {
		d = append(d, fmt.Sprintf("content %x… of %d bytes, %x… of %d", e.Sum[:4], e.Size, f.Sum[:4], f.Size))
	}
	if e.Target != f.Target {
		d = append(d, fmt.Sprintf("target %q, %q", e.Target, f.Target))
	}
	return strings.Join(d, "; ")
}

// Summary formats the first few differences on one line.
func Summary(diffs []string) string {
	const show = 5
	if len(diffs) <= show {
		return strings.Join(diffs, ", ")
	}
	return fmt.Sprintf("%s, and %d more", strings.Join(diffs[:show], ", "), len(diffs)-show)
}

// Find returns the paths of t for which keep is true, in order.
func (t Tree) Find(keep func(path string, e Entry) bool) []string {
	var out []string
	for p, e := range t {
		if keep(p, e) {
			out = append(out, p)
		}
	}
	slices.Sort(out)
	return out
}

// Bytes returns the total size of the files in t.
func (t Tree) Bytes() (n int64) {
	for _, e := range t {
		n += e.Size
	}
	return n
}

// CopyTree recursively copies the directory from to the directory to, preserving permissions
// and file modification times. It skips special and unreadable files and returns their paths.
func CopyTree(to, from string) (skipped []string, err error) {
	type dir struct {
		path string
		st   fs.FileInfo
	}
	var dirs []dir
	err = filepath.WalkDir(from, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			if p == from {
				return err
			}
			skipped = append(skipped, p)
			return nil
		}
		rel, err := filepath.Rel(from, p)
		if err != nil {
			return err
		}
		if rel == ".lockstep" {
			return filepath.SkipDir
		}
		dst := filepath.Join(to, rel)
		switch d.Type() {
		case fs.ModeDir:
			st, err := d.Info()
			if err != nil {
				return err
			}
			dirs = append(dirs, dir{dst, st})
			return os.MkdirAll(dst, 0o755)
		case fs.ModeSymlink:
			target, err := os.Readlink(p)
			if err != nil {
				return err
			}
			return os.Symlink(target, dst)
		case 0:
			if err := copyFile(dst, p); errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
				skipped = append(skipped, p)
			} else if err != nil {
				return err
			}
			return nil
		}
		skipped = append(skipped, p)
		return nil
	})
	for _, d := range slices.Backward(dirs) { // Set modes last, because a directory may be read-only.
		if d.path != filepath.Clean(to) && err == nil {
			err = os.Chmod(d.path, d.st.Mode().Perm())
		}
	}
	return skipped, err
}

func copyFile(dst, src string) error {
	in, err := os.Open(src)
	if err != nil {
		return err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(dst, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	err = errors.Join(err, out.Close())
	if err == nil {
		err = os.Chmod(dst, st.Mode().Perm())
	}
	if err == nil {
		err = os.Chtimes(dst, st.ModTime(), st.ModTime())
	}
	return err
}
