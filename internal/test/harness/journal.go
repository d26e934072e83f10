package harness

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/zeebo/blake3"
)

// Journal performs file operations and records their expected result, independently of the
// daemons. It is safe for concurrent use, provided each path has only one writer at a time.
type Journal struct {
	mu   sync.Mutex // guards the fields below
	last map[string]fileState
	all  map[string]map[[32]byte]bool
}

// fileState is the expected content hash and mode of a file.
type fileState struct {
	sum  [32]byte
	mode fs.FileMode
}

// NewJournal returns an empty journal.
func NewJournal() *Journal {
	return &Journal{last: map[string]fileState{}, all: map[string]map[[32]byte]bool{}}
}

// Write writes content to path, relative to root, and records it. Unless inPlace is set, it
// renames a temporary file over path as most editors do, which resets the mode.
func (j *Journal) Write(root, path string, content []byte, inPlace bool) error {
	full := filepath.Join(root, filepath.FromSlash(path))
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		return err
	}
	if inPlace {
		if err := os.WriteFile(full, content, 0o644); err != nil {
			return err
		}
	} else {
		tmp := full + ".tmp~"
		if err := os.WriteFile(tmp, content, 0o644); err != nil {
			return err
		}
		if err := os.Rename(tmp, full); err != nil {
			return err
		}
	}
	st, err := os.Lstat(full)
	if err != nil {
		return err
	}
	sum := blake3.Sum256(content)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.last[path] = fileState{sum, st.Mode().Perm()}
	if j.all[path] == nil {
		j.all[path] = map[[32]byte]bool{}
	}
	j.all[path][sum] = true
	return nil
}

// Remove removes path, relative to root, and records the removal.
func (j *Journal) Remove(root, path string) error {
	if err := os.Remove(filepath.Join(root, filepath.FromSlash(path))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	delete(j.last, path)
	return nil
}

// Chmod sets and records the mode of path, relative to root. It does nothing if path does not
// exist.
func (j *Journal) Chmod(root, path string, mode fs.FileMode) error {
	if err := os.Chmod(filepath.Join(root, filepath.FromSlash(path)), mode); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if w, ok := j.last[path]; ok {
		w.mode = mode
		j.last[path] = w
	}
	return nil
}

// Rename renames a file or directory under root and records the move. Both paths must belong to
// the same writer. It does nothing if from does not exist, or if from is a directory and to
// exists.
func (j *Journal) Rename(root, from, to string) error {
	old, name := filepath.Join(root, filepath.FromSlash(from)), filepath.Join(root, filepath.FromSlash(to))
	st, err := os.Lstat(old)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if _, err := os.Lstat(name); st.IsDir() && err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if err := os.Rename(old, name); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, p := range slices.Collect(maps.Keys(j.last)) {
		rest, below := strings.CutPrefix(p, from+"/")
		if p != from && !below {
			continue
		}
		q := to
		if below {
			q += "/" + rest
		}
		w := j.last[p]
		delete(j.last, p)
		j.last[q] = w
		if j.all[q] == nil {
			j.all[q] = map[[32]byte]bool{}
		}
		j.all[q][w.sum] = true
	}
	return nil
}

// Len returns the number of files that should exist.
func (j *Journal) Len() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.last)
}

// Check describes each way in which t contradicts the journal. Every file must have its latest
// content and mode, and removed files must be absent.
func (j *Journal) Check(t Tree) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var bad []string
	for p, w := range j.last {
		sum := w.sum
		switch e, ok := t[p]; {
		case !ok:
			bad = append(bad, fmt.Sprintf("%q is lost", p))
		case e.Sum != sum && j.all[p][e.Sum]:
			bad = append(bad, fmt.Sprintf("%q has an older version", p))
		case e.Sum != sum:
			bad = append(bad, fmt.Sprintf("%q has content that was never written: %s…", p, hex.EncodeToString(e.Sum[:4])))
		case e.Mode.Perm() != w.mode:
			bad = append(bad, fmt.Sprintf("%q has mode %v, want %v", p, e.Mode.Perm(), w.mode))
		}
	}
	for p := range j.all {
		if _, exists := j.last[p]; !exists {
			if _, ok := t[p]; ok {
				bad = append(bad, fmt.Sprintf("%q reappeared after being removed", p))
			}
		}
	}
	slices.Sort(bad)
	return bad
}
