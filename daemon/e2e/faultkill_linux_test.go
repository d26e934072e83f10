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

// failpointName matches the failpoint names in Go source, which have the form package/name or
// package.group.name.
var pointName = regexp.MustCompile(`"((?:folder|materialize|vfs)/[a-z-]+|chunks\.[a-z]+\.[a-z]+)"`)

// failpoints lists the failpoints found in the source tree.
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

// nextPoint returns the least exercised failpoint. Failpoints that earlier rounds missed are
// tried less often.
func (f *faults) nextPoint(points []string) string {
	turn := func(p string) int {
		return f.log.count(killAtFailpoint, p, roundOK) + 8*f.log.count(killAtFailpoint, p, roundMissed)
	}
	return slices.MinFunc(points, func(a, b string) int { return turn(a) - turn(b) })
}

// setupKills runs conflicting writers on three nodes. Each round arms a kill failpoint on one
// node and drives the node to it.
func beginKills(ctx context.Context, f *faults) func(context.Context) error {
	f.cluster(ctx, 3, nil)
	f.share(ctx)
	lockstep(f.t, ctx, f.c.Nodes[0], 0, "folder", "set", folderName, "merge=text")
	points, err := failpoints()
	must(f.t, err)
	only := os.Getenv("LOCKSTEP_FAULTS_POINT")
	points = slices.DeleteFunc(points, func(p string) bool { return !strings.Contains(p, only) || !playable(p) })
	if len(points) == 0 {
		f.t.Skipf("no supported failpoint matches %q", only)
	}
	return func(ctx context.Context) error {
		point := f.nextPoint(points)
		f.now.What = point
		victim := f.c.Nodes[f.rnd.IntN(3)]
		if leader := f.c.Leader(ctx); leader != nil && f.rnd.IntN(3) == 0 {
			victim = leader
		}
		writers := slices.Clone(f.c.Nodes)
		if reverts(point) { // Reverting would discard writes that the journal expects in history.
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
		if victim.Wrap != nil { // Without its privileges the daemon cannot sync the unreadable files left by the writers.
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

// restart starts a killed node and logs how long that took.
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
	f.t.Logf("  %s started in %.1f s (%.1f s of CPU time, %.1f s waiting for a CPU)",
		n.Name, time.Since(begin).Seconds(), (used.CPU - before.CPU).Seconds(), n.Starved().Seconds())
	f.up(n)
	return nil
}

func reverts(point string) bool { return point == "folder/reverting" || point == "folder/before-aside" }

// supportedPoint reports whether the kill rounds can reach a failpoint in the time available.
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

// driveToKill uses a trigger to drive the victim to a kill failpoint.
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
		nth = 1 // A recovery or a prepared change may reach the failpoint only once.
	}
	arm := fmt.Sprintf("%s=kill@%d", point, nth)
	if w.fails != "" {
		arm += "," + w.fails + "=error"
	}
	return f.killAt(ctx, s, arm, w.do)
}

// killAt restarts the victim with the failpoints in arm and calls do until it dies. If it
// survives, killAt kills it and returns errMissed.
func (f *faults) killAt(ctx context.Context, s *scene, arm string, do func(context.Context, *scene, int)) error {
	n := s.n
	f.journal.down(n.Name)
	if err := n.Kill(); err != nil {
		return err
	}
	err := n.Start(ctx, failpoint.Env+"="+arm)
	if err != nil && strings.Contains(err.Error(), "signal: killed") {
		return n.Kill() // The failpoint was reached during startup.
	} else if err != nil {
		return err
	}
	f.up(n)
	for begin, i := f.journal.now(n.Name), 0; n.Running() && f.patiently(n, begin, 3*time.Second); i++ {
		do(ctx, s, i)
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

// changeOnPeer makes a change on the peer for the victim to install.
func changeSteps(_ context.Context, s *scene, i int) {
	change(s.other, fmt.Sprintf("steps/%d-%d", s.f.seed%10, i%3), i/3)
	time.Sleep(50 * time.Millisecond)
}

// toggleOnly alternates the victim between syncing part of the folder and all of it.
func narrow(ctx context.Context, s *scene, i int) {
	_, _ = s.n.Run(ctx, "folder", "set", folderName, []string{"only=*,!/" + treeArea, "only="}[i%2])
}

// triggerMerge makes concurrent, mergeable edits to a text file on two nodes.
func writeLetters(ctx context.Context, s *scene, i int) {
	p := fmt.Sprintf("letters/%d-%d.txt", s.f.seed, i)
	_ = writeText(s.n, p, letter)
	one, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = harness.Until(one, "the file to sync", func() error {
		_, err := os.Stat(at(s.other, p))
		return err
	})
	_ = writeText(s.n, p, written("Dear all", "Dear Ann"))
	_ = writeText(s.other, p, written("Yours", "Love"))
}

// triggerRevert makes a local-only change on a receive-only node and reverts it.
func revertOwn(ctx context.Context, s *scene, i int) {
	if i == 0 {
		_, _ = s.n.Run(ctx, "folder", "set", folderName, "mode=receive")
	}
	_ = writeText(s.n, fmt.Sprintf("%s/own-%d", treeArea, i), fmt.Sprintf("%d %d", s.f.seed, i))
	time.Sleep(100 * time.Millisecond)
	_, _ = s.n.Run(ctx, "folder", "revert", folderName)
}

// applyChange performs step i of a cycle that exercises every kind of install operation. No
// other writer uses dir.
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
		_ = writeText(n, dir+"/closed/below", "edited") // Root can write to the read-only directory.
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
