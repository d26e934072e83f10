package chunks

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// crashFS wraps the real filesystem. It injects errors and tracks what has been synced in order
// to simulate power loss.
type crashFS struct {
	osFS
	mu     sync.Mutex
	synced map[string]int64 // durable length of each file
	names  map[string]bool  // durable directory entries
	fail   func(op, name string) error
}

func newCrashFS() *crashFS {
	return &crashFS{synced: map[string]int64{}, names: map[string]bool{}}
}

func (c *crashFS) hit(op, name string) error {
	c.mu.Lock()
	fail := c.fail
	c.mu.Unlock()
	if fail != nil {
		return fail(op, name)
	}
	return nil
}

func (c *crashFS) setFail(fail func(op, name string) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fail = fail
}

type crashFile struct {
	packFile
	c    *crashFS
	name string
}

func (c *crashFS) wrap(f packFile, name string, err error) (packFile, error) {
	if err != nil {
		return nil, err
	}
	return crashFile{f, c, name}, nil
}

func (c *crashFS) Create(name string) (packFile, error) {
	if err := c.hit("create", name); err != nil {
		return nil, err
	}
	f, err := c.osFS.Create(name)
	return c.wrap(f, name, err)
}

func (c *crashFS) Open(name string) (packFile, error) {
	f, err := c.osFS.Open(name)
	return c.wrap(f, name, err)
}

func (c *crashFS) SyncDir(dir string) error {
	if err := c.hit("syncdir", dir); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	names, err := filepath.Glob(filepath.Join(dir, "*.pack"))
	dead, gerr := filepath.Glob(filepath.Join(dir, "*"+removedSuffix))
	if err = errors.Join(err, gerr); err != nil {
		return err
	}
	for _, n := range dead {
		if err := os.Remove(n); err != nil {
			return err
		}
	}
	for _, n := range names {
		c.names[n] = true
	}
	return err
}

func (f crashFile) Sync() error {
	if err := f.c.hit("sync", f.name); err != nil {
		return err
	}
	n, err := f.Size()
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	f.c.synced[f.name] = n
	return err
}

func (f crashFile) WriteAt(b []byte, off int64) (int, error) {
	if err := f.c.hit("write", f.name); err != nil {
		n, _ := f.packFile.WriteAt(b[:len(b)/2], off) // short write
		return n, err
	}
	return f.packFile.WriteAt(b, off)
}

// removedSuffix marks files whose removal is not yet durable.
const removedSuffix = ".removed"

func (c *crashFS) Remove(name string) error {
	if err := c.hit("remove", name); err != nil {
		return err
	}
	return os.Rename(name, name+removedSuffix)
}

// undoRemovals restores a random subset of the files whose removal was not synced.
func undoRemovals(t testing.TB, dir string, r *rand.Rand) {
	names, err := filepath.Glob(filepath.Join(dir, "*"+removedSuffix))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if r.IntN(2) == 0 {
			err = os.Remove(name)
		} else {
			err = os.Rename(name, strings.TrimSuffix(name, removedSuffix))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// crash simulates a power loss by discarding random parts of the unsynced data.
func (c *crashFS) crash(t testing.TB, dir string, r *rand.Rand) {
	undoRemovals(t, dir, r)
	names, err := filepath.Glob(filepath.Join(dir, "*.pack"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if !c.names[name] && r.IntN(2) == 0 {
			if err := os.Remove(name); err != nil {
				t.Fatal(err)
			}
			continue
		}
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		tail := b[min(int64(len(b)), c.synced[name]):]
		switch r.IntN(5) {
		case 0: // everything survives
		case 1:
			tail = tail[:0]
		case 2:
			tail = tail[:r.IntN(len(tail)+1)]
		case 3: // the length survives but not all of the data
			clear(tail[r.IntN(len(tail)+1):])
		case 4: // one page is lost
			if len(tail) > 0 {
				i := r.IntN(len(tail))
				clear(tail[i:min(len(tail), i+4096)])
			}
		}
		b = b[:int(min(int64(len(b)), c.synced[name]))+len(tail)]
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
