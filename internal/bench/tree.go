package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zeebo/blake3"
	"golang.org/x/sync/errgroup"
)

// entry holds the attributes of a path that must match between roots.
type entry struct {
	kind   fs.FileMode
	mode   fs.FileMode
	size   int64
	mtime  int64
	sum    [32]byte // content hash; zero if the file was not read
	target string
}

// tree is a directory's content by slash-separated path.
type tree map[string]entry

// toolDirs are the tools' metadata directories, which are not compared.
var toolDirs = []string{".lockstep", ".stfolder", ".git", ".stversions"}

// statEntry returns the entry for p without reading its content.
func statEntry(p string) (entry, fs.FileInfo, error) {
	st, err := os.Lstat(p)
	if err != nil {
		return entry{}, nil, err
	}
	e := entry{kind: st.Mode().Type()}
	switch e.kind {
	case 0:
		e.mode = st.Mode().Perm()
		e.size = st.Size()
		e.mtime = st.ModTime().UnixNano()
	case fs.ModeDir:
		e.mode = st.Mode().Perm()
	case fs.ModeSymlink:
		e.target, err = os.Readlink(p)
	}
	return e, st, err
}

// snapshotReaders is the number of files that snapshot reads at once. A large tree is not in the page cache.
const snapshotReaders = 32

// snapshot reads and hashes a tree. It also returns the newest ctime of its files and symlinks
// (latest) and of its directories (dirs), or zero times if unsupported.
func snapshot(root string) (t tree, latest, dirs time.Time, err error) {
	t = tree{}
	var (
		mu      sync.Mutex // guards the results
		readers errgroup.Group
	)
	readers.SetLimit(snapshotReaders)
	read := func(p, rel string) error {
		e, st, err := statEntry(p)
		if err == nil && e.kind == 0 {
			e.sum, err = sumFile(p, make([]byte, min(st.Size()+1, 256<<10)))
		}
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		newest := &latest
		if e.kind == fs.ModeDir {
			newest = &dirs
		}
		if c := ctime(st); c.After(*newest) {
			*newest = c
		}
		t[filepath.ToSlash(rel)] = e
		return nil
	}
	err = filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil || p == root {
			return err
		}
		rel, err := filepath.Rel(root, p)
		if err != nil {
			return err
		}
		if slices.Contains(toolDirs, rel) {
			if d.IsDir() {
				return filepath.SkipDir
			}
			return nil
		}
		readers.Go(func() error { return read(p, rel) })
		return nil
	})
	err = errors.Join(err, readers.Wait())
	return t, latest, dirs, err
}

func sumFile(p string, buf []byte) (sum [32]byte, err error) {
	f, err := os.Open(p)
	if err != nil {
		return sum, err
	}
	defer f.Close()
	return sumOf(f, buf)
}

func sumOf(r io.Reader, buf []byte) (sum [32]byte, err error) {
	h := blake3.New()
	if _, err := io.CopyBuffer(struct{ io.Writer }{h}, struct{ io.Reader }{r}, buf); err != nil {
		return sum, err
	}
	h.Sum(sum[:0])
	return sum, nil
}

// tolerance describes the attributes that a tool does not preserve exactly.
type tolerance struct {
	ignoreMTimes bool
	// round is the exclusive bound on mtime differences, for tools that round mtimes.
	round time.Duration
}

// normalize returns have with its tolerated differences from want removed.
func (tol tolerance) normalize(want, have entry) entry {
	if d := want.mtime - have.mtime; tol.ignoreMTimes || max(d, -d) < int64(tol.round) {
		have.mtime = want.mtime
	}
	return have
}

// diff lists how have differs from want, in path order; nil for equal trees.
func diff(want, have tree, tol tolerance) []string {
	var out []string
	for p, w := range want {
		h, ok := have[p]
		h = tol.normalize(w, h)
		switch {
		case !ok:
			out = append(out, fmt.Sprintf("%q is missing", p))
		case w != h:
			out = append(out, fmt.Sprintf("%q: %s", p, w.differs(h)))
		}
	}
	for p := range have {
		if _, ok := want[p]; !ok {
			out = append(out, fmt.Sprintf("%q is unexpected", p))
		}
	}
	slices.Sort(out)
	return out
}

func (e entry) differs(f entry) string {
	var d []string
	if e.kind != f.kind {
		d = append(d, fmt.Sprintf("kind %v, %v", e.kind, f.kind))
	}
	if e.mode != f.mode {
		d = append(d, fmt.Sprintf("mode %v, %v", e.mode, f.mode))
	}
	if e.size != f.size {
		d = append(d, fmt.Sprintf("size %d, %d", e.size, f.size))
	}
	if e.mtime != f.mtime {
		d = append(d, fmt.Sprintf("mtime %d, %d", e.mtime, f.mtime))
	}
	if e.sum != f.sum {
		d = append(d, "content")
	}
	if e.target != f.target {
		d = append(d, fmt.Sprintf("target %q, %q", e.target, f.target))
	}
	return strings.Join(d, "; ")
}

// errDiffers is returned when trees that should be equal are not.
var errDiffers = errors.New("the trees differ")

// compare returns an error listing the first few differences, or nil if the trees match.
func compare(want, have tree, tol tolerance) error {
	const show = 3
	d := diff(want, have, tol)
	switch {
	case len(d) == 0:
		return nil
	case len(d) > show:
		return fmt.Errorf("%w: %s, and %d more", errDiffers, strings.Join(d[:show], ", "), len(d)-show)
	}
	return fmt.Errorf("%w: %s", errDiffers, strings.Join(d, ", "))
}

// nest returns t moved into a directory with the given name and mode.
func (t tree) nest(dir string, mode fs.FileMode) tree {
	out := tree{dir: {kind: fs.ModeDir, mode: mode}}
	for p, e := range t {
		out[dir+"/"+p] = e
	}
	return out
}

// paths returns the tree's paths in sorted order.
func (t tree) paths() []string { return slices.Sorted(maps.Keys(t)) }
