package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// store is a program that keeps data in files that it never writes again, and names for it in
// others, as git does. Each commit makes data and changes both names; now and then all data moves into one file.
type store struct {
	n     *node
	live  []string
	keeps bool                 // all data
	texts map[id.Digest]string // of all names ever written
}

func (s *store) put(p, text string, mode fs.FileMode) {
	s.n.c.t.Helper()
	tmp := s.n.path("tmp")
	s.n.c.ok(os.WriteFile(tmp, []byte(text), 0o600))
	s.n.c.ok(os.Chmod(tmp, mode))
	s.n.c.ok(os.MkdirAll(s.n.path("s/z"), 0o755))
	s.n.c.ok(os.Rename(tmp, s.n.path(p)))
}

func (s *store) commit(i int) {
	s.n.c.t.Helper()
	old := s.live
	data := fmt.Sprintf("s/z/data%d", i)
	s.put(data, data, 0o444)
	s.live = append(s.live, data)
	pack := i%5 == 4 && !s.keeps
	if pack {
		s.live = []string{data}
	}
	names := strings.Join(s.live, "\n")
	if s.texts == nil {
		s.texts = make(map[id.Digest]string)
	}
	s.texts[chunks.Sum(chunks.Chunk, []byte(names))] = names
	s.put(fmt.Sprintf("s/name%d", i%3), names, 0o644)
	s.put("s/head", names, 0o644)
	if pack {
		for k := range 3 {
			s.put(fmt.Sprintf("s/name%d", k), names, 0o644)
		}
		for _, p := range old {
			s.n.c.ok(os.Remove(s.n.path(p)))
		}
	}
}

// whole reports what is named on the node's disk and not there.
func (n *node) whole() error {
	for _, name := range []string{"s/head", "s/name0", "s/name1", "s/name2"} {
		text, err := os.ReadFile(n.path(name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		for _, p := range strings.Split(string(text), "\n") {
			if _, err := os.Stat(n.path(p)); err != nil {
				return fmt.Errorf("%s names what is not there: %w", name, err)
			}
		}
	}
	return nil
}

// atEachStep has look called before each step of bringing something to any disk. The function that
// it returns ends that, and returns how often that was and the first error. Failpoints are the
// process's, so its tests do not run beside others.
func atEachStep(t *testing.T, look func() error) (end func() (int, error)) {
	const place = "materialize/before-step"
	var mu sync.Mutex // guards looks and first
	var looks int
	var first error
	failpoint.Set(place, func() error {
		mu.Lock()
		defer mu.Unlock()
		looks++
		if err := look(); err != nil && first == nil {
			first = err
		}
		return nil
	})
	off := func() { failpoint.Set(place, nil) }
	t.Cleanup(off)
	return func() (int, error) {
		off()
		mu.Lock()
		defer mu.Unlock()
		return looks, first
	}
}

// What names data is never on another disk without it: neither when commits arrive one by one nor
// when several do together.
func TestNamesNeverComeBeforeData(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, together := range []int{1, 7} {
		t.Run(fmt.Sprint(together, " at once"), func(t *testing.T) {
			c := startCluster(t, 2)
			a, b := c.nodes[0], c.nodes[1]
			s := &store{n: a}
			for i := range 60 { // what is deleted is a small part
				a.write(fmt.Sprintf("other/%d", i), "x")
			}
			s.commit(0)
			c.settled()
			end := atEachStep(t, b.whole)
			for i := 1; i <= 14; {
				b.set(false, true)
				for range together {
					s.commit(i)
					a.committed()
					i++
				}
				b.set(false, false)
				b.follows()
			}
			if looks, err := end(); err != nil {
				t.Errorf("in %d looks: %v", looks, err)
			}
			c.noRecords()
		})
	}
}

// A tree that came in one commit is never half there, and of commits that arrive together the
// later never shows before the earlier.
func TestCommitsComeWholeAndInOrder(t *testing.T) {
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.write("d/a", "0")
	a.write("d/b", "0")
	c.settled()
	const files = 200
	look := func() error {
		last, err := os.ReadFile(b.path("d/a")) // written after d/b
		if err != nil {
			return err
		}
		first, err := os.ReadFile(b.path("d/b"))
		if err != nil {
			return err
		}
		if len(last) > len(first) {
			return fmt.Errorf("revision %q is there, and %q of the one before", last, first)
		}
		names, err := os.ReadDir(b.root)
		if err != nil {
			return err
		}
		for _, n := range names {
			if !strings.HasPrefix(n.Name(), "tree") {
				continue
			}
			there := 0
			err := filepath.WalkDir(b.path(n.Name()), func(_ string, d fs.DirEntry, err error) error {
				if err == nil && d.Type().IsRegular() {
					there++
				}
				return err
			})
			if err != nil || there != files {
				return fmt.Errorf("%s has %d files of %d: %w", n.Name(), there, files, err)
			}
		}
		return nil
	}
	end := atEachStep(t, look)
	for round := range 2 {
		b.set(false, true)
		text := strings.Repeat("x", 2+round)
		a.write("d/b", text)
		a.committed()
		a.write("d/a", text)
		a.committed()
		for i := range files {
			a.write(fmt.Sprintf("tree%d/%d/%d", round, i%10, i), fmt.Sprint(i))
		}
		a.committed()
		b.set(false, false)
		b.follows()
	}
	if looks, err := end(); err != nil {
		t.Errorf("in %d looks: %v", looks, err)
	}
}
