package folder

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestInTurns: users on several machines work one after the other, each on what the one before him
// left, while the others are off, cut off or late. What each does stays so: it is no change of
// anything older, though there are few texts, modes and times, so that versions come again.
//
// LOCKSTEP_CASES is the number of sessions, LOCKSTEP_SEED that of the first.
func TestInTurns(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	sessions(t, 12, inTurns)
}

func inTurns(s *session) (commits uint64) {
	dir, err := os.MkdirTemp("", "lockstep-in-turns")
	if err != nil {
		s.Fatalf("%v", err)
	}
	defer os.RemoveAll(dir)
	rng := rand.New(rand.NewPCG(s.seed, 1))
	c := newCluster(s, dir, 2+rng.IntN(2)).start()
	defer c.close()
	want := map[string]string{}
	same := func(n *node) {
		if got := n.disk(); !maps.Equal(got, want) {
			s.Fatalf("%s has\n%swant, as it was left\n%s%s", filepath.Base(n.root), renderTree(got), renderTree(want), c.story())
		}
	}
	all := func() {
		for _, n := range c.nodes {
			n.set(false, false)
			if n.engine == nil {
				n.start()
			}
		}
	}
	for range 3 + rng.IntN(8) {
		n := c.nodes[rng.IntN(len(c.nodes))]
		n.set(false, false)
		n.caught()
		if n.engine == nil {
			n.start()
		}
		n.follows()
		same(n)
		if head := c.head().Revision; head > 0 && rng.IntN(4) == 0 {
			all() // who has the old versions
			to, err := n.commitOf(1 + id.Revision(rng.Uint64N(uint64(head))))
			c.ok(err)
			n.rollback(to)
			n.follows()
			s.Logf("%s: rollback to %d", filepath.Base(n.root), to.Revision)
		}
		for _, other := range c.nodes {
			switch k := rng.IntN(6); {
			case other == n:
			case k == 0 && other.engine != nil:
				other.end()
				s.Logf("%s is off", filepath.Base(other.root))
			case k < 4:
				cut, held := k < 3, k == 3
				other.set(cut, held)
				s.Logf("%s: cut %v held %v", filepath.Base(other.root), cut, held)
			}
		}
		for range 1 + rng.IntN(4) {
			s.Logf("%s: %s", filepath.Base(n.root), again(n, rng))
			if rng.IntN(3) > 0 { // else it falls together with the next
				n.committed()
				s.Logf("committed")
			}
		}
		n.committed()
		want = n.disk()
	}
	all()
	c.settled()
	for _, n := range c.nodes {
		same(n)
	}
	c.noRecords()
	return uint64(c.head().Revision)
}

// again does one thing that may have been done before, and undone.
func again(n *node, rng *rand.Rand) string {
	path := func() string { return []string{"f", "g", "d/f", "d/g", "d", "e"}[rng.IntN(6)] }
	p, q := path(), path()
	at := n.path(p)
	switch rng.IntN(9) {
	case 0, 1, 2, 3:
		text, when := []string{"one", "two"}[rng.IntN(2)], time.Unix(1_700_000_000+rng.Int64N(2), 0)
		_ = os.MkdirAll(filepath.Dir(at), 0o755)
		err := os.WriteFile(at, []byte(text), 0o644)
		if err == nil && rng.IntN(2) == 0 { // as rsync, cp -p and tar do
			return fmt.Sprint("write ", p, " ", text, " of ", when.Unix(), os.Chtimes(at, when, when))
		}
		return fmt.Sprint("write ", p, " ", text, err)
	case 4, 5:
		mode := []os.FileMode{0o644, 0o755}[rng.IntN(2)]
		if in, err := os.Lstat(at); err != nil || in.IsDir() {
			mode = []os.FileMode{0o700, 0o755}[rng.IntN(2)]
		}
		return fmt.Sprintf("chmod %s %o %v", p, mode, os.Chmod(at, mode))
	case 6, 7:
		return fmt.Sprint("rename ", p, " ", q, os.Rename(at, n.path(q)))
	default:
		return fmt.Sprint("remove ", p, os.RemoveAll(at))
	}
}
