package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

const killAtFailpoint = "kill at a failpoint"

func killKinds() []faultKind {
	return []faultKind{{name: killAtFailpoint, want: 500, begin: beginKills}}
}

// pointName is how the program's sources name a failpoint: package/place or package.place.
var pointName = regexp.MustCompile(`"((?:folder|materialize|vfs)/[a-z-]+|chunks\.[a-z]+\.[a-z]+)"`)

// failpoints lists those of the program, from its sources.
func failpoints() ([]string, error) {
	found := map[string]bool{}
	err := filepath.WalkDir("../..", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, "_test.go") {
			return err
		}
		b, err := os.ReadFile(p)
		if err != nil || !strings.Contains(string(b), "internal/failpoint") && !strings.Contains(string(b), "c.renameAt(") {
			return err
		}
		for _, m := range pointName.FindAllSubmatch(b, -1) {
			found[string(m[1])] = true
		}
		return nil
	})
	var out []string
	for p := range found {
		out = append(out, p)
	}
	slices.Sort(out)
	return out, err
}

// nextPoint is the one whose turn it is. One that was not reached is tried less often.
func (f *faults) nextPoint(points []string) string {
	turn := func(p string) int {
		return f.log.count(killAtFailpoint, p, roundOK) + 8*f.log.count(killAtFailpoint, p, roundMissed)
	}
	return slices.MinFunc(points, func(a, b string) int { return turn(a) - turn(b) })
}

// beginKills: three nodes, whose writers clash. One is started with a failpoint at which it
// kills itself, and has to do what leads there.
func beginKills(ctx context.Context, f *faults) func(context.Context) error {
	f.cluster(ctx, 3, nil)
	f.share(ctx)
	lockstep(f.t, ctx, f.c.Nodes[0], 0, "folder", "set", folderName, "merge=text")
	points, err := failpoints()
	must(f.t, err)
	only := os.Getenv("LOCKSTEP_FAULTS_POINT")
	points = slices.DeleteFunc(points, func(p string) bool { return !strings.Contains(p, only) || !playable(p) })
	if len(points) == 0 {
		f.t.Skipf("SKIPPED: no failpoint of these rounds has %q in its name", only)
	}
	return func(ctx context.Context) error {
		point := f.nextPoint(points)
		f.now.What = point
		victim := f.c.Nodes[f.rnd.IntN(3)]
		if leader := f.c.Leader(ctx); leader != nil && f.rnd.IntN(3) == 0 {
			victim = leader
		}
		writers := slices.Clone(f.c.Nodes)
		if reverts(point) { // what is reverted is not in history, as its user wants it
			writers = slices.DeleteFunc(writers, func(n *harness.Node) bool { return n == victim })
		}
		w, s := ways[point], f.scene(victim)
		if w.prepare != nil {
			w.prepare(ctx, s)
		}
		end := f.work(true, writers...)
		defer end()
		missed := f.killOn(ctx, s, point, w)
		if missed != nil && !errors.Is(missed, errMissed) {
			return missed
		}
		if err := f.restart(ctx, victim); err != nil {
			return err
		}
		if err := f.first(ctx, victim, "the daemon before was killed"); err != nil {
			return err
		}
		end()
		if _, err := victim.Run(ctx, "folder", "set", folderName, "only=", "mode=both"); err != nil {
			return err
		}
		if victim.Wrap != nil { // what its user may not read, as the writers leave it, it could not bring
			victim.Wrap = nil
			f.journal.down(victim.Name)
			if err := victim.Stop(ctx); err != nil {
				return err
			}
			if err := f.restart(ctx, victim); err != nil {
				return err
			}
		}
		if err := f.rested(ctx); err != nil {
			return err
		}
		return missed
	}
}

// restart starts a node that was killed, and says how long that took.
func (f *faults) restart(ctx context.Context, n *harness.Node) error {
	begin := time.Now()
	before, err := n.Usage()
	if err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	used, err := n.Usage()
	if err != nil {
		return err
	}
	f.t.Logf("  %s started within %.1f s; it worked for %.1f s, and its threads waited for a processor for %.1f s",
		n.Name, time.Since(begin).Seconds(), (used.CPU - before.CPU).Seconds(), n.Starved().Seconds())
	f.up(n)
	return nil
}

func reverts(point string) bool { return point == "folder/reverting" || point == "folder/before-aside" }

// playable reports whether the rounds can kill a daemon at a failpoint, in the time that they have.
func playable(point string) bool {
	if ways[point].slow && os.Getenv("LOCKSTEP_FAULTS_TIME") != "" && os.Getenv("LOCKSTEP_FAULTS_POINT") == "" {
		return false
	}
	return !slices.ContainsFunc(elsewhere, func(begin string) bool { return strings.HasPrefix(point, begin) })
}

func (f *faults) scene(n *harness.Node) *scene {
	s := &scene{f: f, n: n, other: f.c.Nodes[0]}
	if s.other == n {
		s.other = f.c.Nodes[1]
	}
	return s
}

// killOn leads a node to a failpoint at which it kills itself.
func (f *faults) killOn(ctx context.Context, s *scene, point string, w way) (err error) {
	if w.do == nil {
		w.do = changeSteps
	}
	if s.n.Wrap, err = lacking(w.lacks); err != nil {
		return err
	}
	nth := 1 + f.rnd.IntN(2)
	if len(w.after) > 0 {
		before := fmt.Sprintf("%s=kill@%d", w.after[f.rnd.IntN(len(w.after))], 2+f.rnd.IntN(3))
		if err := f.killAt(ctx, s, before, w.do); err != nil && !errors.Is(err, errMissed) {
			return err
		}
	}
	if len(w.after) > 0 || w.prepare != nil {
		nth = 1 // there may be no more to recover, or of what was prepared
	}
	arm := fmt.Sprintf("%s=kill@%d", point, nth)
	if w.fails != "" {
		arm += "," + w.fails + "=error"
	}
	return f.killAt(ctx, s, arm, w.do)
}

// killAt starts a node anew so that it kills itself as arm says, and returns when it is dead.
// errMissed: it had to be killed from outside.
func (f *faults) killAt(ctx context.Context, s *scene, arm string, do func(context.Context, *scene, int)) error {
	n := s.n
	f.journal.down(n.Name)
	if err := n.Kill(); err != nil {
		return err
	}
	err := n.Start(ctx, failpoint.Env+"="+arm)
	if err != nil && strings.Contains(err.Error(), "signal: killed") {
		return n.Kill() // it came there before it was ready
	} else if err != nil {
		return err
	}
	f.up(n)
	for begin, i := f.journal.now(n.Name), 0; n.Running() && f.patiently(n, begin, 3*time.Second); i++ {
		do(ctx, s, i) // what a dying daemon answers does not matter
		time.Sleep(10 * time.Millisecond)
	}
	missed := n.Running()
	f.journal.down(n.Name)
	if err := n.Kill(); err != nil {
		return err
	}
	if missed {
		return errMissed
	}
	return nil
}

// changeSteps: what another node does comes to this one's disk.
func changeSteps(_ context.Context, s *scene, i int) {
	change(s.other, fmt.Sprintf("steps/%d-%d", s.f.seed%10, i%3), i/3)
	time.Sleep(50 * time.Millisecond)
}

// narrow has the node keep less of the folder, and all again.
func narrow(ctx context.Context, s *scene, i int) {
	_, _ = s.n.Run(ctx, "folder", "set", folderName, []string{"only=*,!/" + treeArea, "only="}[i%2])
}

// writeLetters writes to both ends of a text on two nodes at once.
func writeLetters(ctx context.Context, s *scene, i int) {
	p := fmt.Sprintf("letters/%d-%d.txt", s.f.seed, i)
	_ = writeText(s.n, p, letter)
	one, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = harness.Until(one, "the letter", func() error {
		_, err := os.Stat(at(s.other, p))
		return err
	})
	_ = writeText(s.n, p, written("Dear all", "Dear Ann")) // both at once, in different paragraphs
	_ = writeText(s.other, p, written("Yours", "Love"))
}

// revertOwn has a receiving node's user take back what he has changed.
func revertOwn(ctx context.Context, s *scene, i int) {
	if i == 0 {
		_, _ = s.n.Run(ctx, "folder", "set", folderName, "mode=receive")
	}
	_ = writeText(s.n, fmt.Sprintf("%s/own-%d", treeArea, i), fmt.Sprintf("%d %d", s.f.seed, i))
	time.Sleep(100 * time.Millisecond)
	_, _ = s.n.Run(ctx, "folder", "revert", folderName)
}

// change does the i-th of some changes to a directory, so that all ways to bring a change to a disk
// are taken. Nobody else writes there.
func change(n *harness.Node, dir string, i int) {
	p := func(name string) string { return filepath.Join(at(n, dir), name) }
	switch i % 4 {
	case 0:
		for _, name := range []string{"mode", "edit", "gone", "moves", "to a directory", "sub/below", "closed/below"} {
			_ = writeText(n, dir+"/"+name, fmt.Sprint(name, i))
		}
		_ = os.MkdirAll(p("to a file"), 0o755)
		_ = os.Chmod(p("closed"), 0o555)
	case 1:
		_ = os.Chmod(p("mode"), 0o700)
		_ = os.Chmod(p("sub"), 0o700)
		_ = os.Chtimes(p("gone"), time.Unix(1, 0), time.Unix(1, 0))
		_ = writeText(n, dir+"/edit", "edited")
		_ = writeText(n, dir+"/closed/below", "edited") // we are root
	case 2:
		_ = os.Rename(p("moves"), p("moved"))
		_ = os.Rename(p("sub"), p("sub moved"))
		_ = os.Remove(p("gone"))
		_ = errors.Join(os.Remove(p("to a directory")), os.Mkdir(p("to a directory"), 0o755))
		_ = errors.Join(os.Remove(p("to a file")), writeText(n, dir+"/to a file", "a file"))
	case 3:
		_ = os.RemoveAll(at(n, dir))
	}
}

func writeText(n *harness.Node, path, text string) error {
	if err := os.MkdirAll(filepath.Dir(at(n, path)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(at(n, path), []byte(text), 0o644)
}
