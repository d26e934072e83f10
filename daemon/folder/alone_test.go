package folder

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// session is one run of a test of many. It is the tb of its cluster, and tells on a failure what
// replays it and what was done.
type session struct {
	*testing.T
	seed uint64
	did  strings.Builder
}

func (s *session) Logf(format string, args ...any) { fmt.Fprintf(&s.did, format+"\n", args...) }

func (s *session) Fatalf(format string, args ...any) {
	s.Helper()
	test, _, _ := strings.Cut(s.Name(), "/")
	s.T.Fatalf("%s\nreplay: LOCKSTEP_SEED=%d LOCKSTEP_CASES=1 go test -run '%s$' ./daemon/folder\n%s", fmt.Sprintf(format, args...), s.seed, test, s.did.String())
}

// number is the value of an environment variable.
func number(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// TestOneWriterSessions: one node writes, as users and editors do, and all others only follow: cut
// off, restarted, late. No conflict is ever recorded, not even one that is resolved by rule.
//
// LOCKSTEP_CASES is the number of sessions, LOCKSTEP_SEED that of the first. What they do is
// the same each time; how it falls in with the nodes' own pace is not.
func TestOneWriterSessions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	sessions(t, 12, oneWriter)
}

// sessions runs a number of them, each of which returns how many commits it made.
func sessions(t *testing.T, usual uint64, run func(*session) uint64) {
	first, count := number(t, "LOCKSTEP_SEED", 1), number(t, "LOCKSTEP_CASES", usual)
	var next, done, commits atomic.Uint64
	begun := time.Now()
	t.Run("sessions", func(t *testing.T) {
		for w := range min(8, count) { // they mostly wait for files to settle
			t.Run(fmt.Sprint(w), func(t *testing.T) {
				t.Parallel()
				for i := next.Add(1); i <= count; i = next.Add(1) {
					commits.Add(run(&session{T: t, seed: first + i - 1}))
					if n := done.Add(1); n%500 == 0 {
						fmt.Printf("%d sessions in %v\n", n, time.Since(begun).Round(time.Second))
					}
				}
			})
		}
	})
	t.Logf("%d of %d sessions from seed %d in %v: %d commits, no conflict on record", done.Load(), count, first, time.Since(begun).Round(time.Millisecond), commits.Load())
}

func oneWriter(s *session) (commits uint64) {
	dir, err := os.MkdirTemp("", "lockstep-one-writer")
	if err != nil {
		s.Fatalf("%v", err)
	}
	defer os.RemoveAll(dir)
	rng := rand.New(rand.NewPCG(s.seed, 0))
	nodes := 2 + rng.IntN(2)
	c := newCluster(s, dir, nodes)
	for _, n := range c.nodes {
		n.beside = time.Duration(s.seed%3) * time.Millisecond
	}
	c.start()
	defer c.close()
	count := 0
	u := &user{n: c.nodes[0], rng: rng, count: &count, texts: make(map[string]bool)}
	moves := rng.IntN(4) == 0 // the writer's user goes to another machine at times
	for range 5 + rng.IntN(25) {
		switch k := rng.IntN(20); {
		case k < 13:
			what := u.act
			if rng.IntN(3) == 0 {
				what = u.save
			}
			s.Logf("%s", what())
			if rng.IntN(3) > 0 { // else it falls together with the next
				u.capture()
				s.Logf("capture")
			}
		case k == 13:
			n := c.nodes[rng.IntN(nodes)]
			n.restart()
			s.Logf("restart %s", filepath.Base(n.root))
		case k < 16:
			n := c.nodes[rng.IntN(nodes)]
			n.step()
			s.Logf("step %s", filepath.Base(n.root))
		case k < 19 || !moves:
			n := c.nodes[rng.IntN(nodes)]
			cut, held := rng.IntN(3) == 0, rng.IntN(3) == 0
			n.set(cut, held)
			s.Logf("%s: cut %v held %v", filepath.Base(n.root), cut, held)
		default:
			u.capture()
			c.settled()
			u.n = c.nodes[rng.IntN(nodes)]
			s.Logf("all have it; %s writes now", filepath.Base(u.n.root))
		}
	}
	u.capture()
	c.settled()
	c.equal()
	c.noRecords()
	for text := range u.texts {
		c.inHistory(text)
	}
	return uint64(c.head().Revision)
}

// save writes a file as editors and programs do: in place, by a new file that is renamed
// over it, with the old one kept beside it, or removed first.
func (u *user) save() string {
	*u.count++
	p, text := u.path(), fmt.Sprintf("save %d", *u.count)
	at := u.n.path(p)
	_ = os.MkdirAll(filepath.Dir(at), 0o755)
	how := []string{"in place", "renamed over", "with a backup", "removed first", "twice"}[u.rng.IntN(5)]
	var err error
	switch how {
	case "renamed over":
		if err = os.WriteFile(at+".tmp", []byte(text), 0o644); err == nil {
			if err = os.Rename(at+".tmp", at); err != nil { // a directory is there
				_ = os.Remove(at + ".tmp")
			}
		}
	case "with a backup":
		if in, serr := os.Lstat(at); serr == nil && in.Mode().IsRegular() {
			_ = os.Rename(at, at+"~")
		}
		err = os.WriteFile(at, []byte(text), 0o644)
	case "removed first":
		_ = os.Remove(at)
		err = os.WriteFile(at, []byte(text), 0o600)
	case "twice":
		_ = os.WriteFile(at, []byte("half"), 0o644)
		err = os.WriteFile(at, []byte(text), 0o644)
	default:
		err = os.WriteFile(at, []byte(text), 0o644)
	}
	if err == nil {
		u.fresh = append(u.fresh, p)
	}
	return fmt.Sprint("save ", p, " ", text, " ", how, " ", err)
}

// TestDirectoryGetsItsModeLast: a directory takes a file's place, and gets its mode, as tar
// gives it, while the files in it are read. They do not go without their directory: below
// what history has for a file they would be a conflict of one writer.
func TestDirectoryGetsItsModeLast(t *testing.T) {
	c := startCluster(t, 2)
	a := c.nodes[0]
	a.write("x", "a file")
	c.settled()
	a.end()
	a.remove("x")
	a.write("x/f", "in its place")
	onceAt(t, "chunks.pack.written", func() { a.chmod("x", 0o700) })
	a.start() // its first look finds both at once
	c.done()
	c.noRecords()
	c.nodes[1].has("x/f", "in its place")
}
