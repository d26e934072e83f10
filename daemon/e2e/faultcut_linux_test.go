package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// recoveryPoints are the failpoints in a folder's recovery from power loss. The last two are
// reached only if the user modifies the path during recovery.
var cutPoints = []string{"folder/before-place", "folder/before-torn", "folder/before-place-back", "folder/before-torn-back"}

func cutKinds() []faultKind {
	return []faultKind{{name: "kill after a power cut", want: 40, begin: beginCutKills}}
}

// recoveryItems is the number of files, and of directories, changed just before the power loss.
const cutItems = 6

// recoveryScenario rewrites files and renames directories just before a power loss, and
// optionally edits them again during recovery.
type cutScene struct {
	n         *harness.Node
	dir       string
	forDirs   bool // edit inside the directories during recovery, instead of the files
	atWork    bool
	otherwise error // error from the edits made during recovery
}

func (s *cutScene) file(i int) string            { return fmt.Sprintf("%s/file-%d", s.dir, i) }
func (s *cutScene) was(i int) string             { return fmt.Sprintf("%s/was-%d", s.dir, i) }
func (s *cutScene) is(i int) string              { return fmt.Sprintf("%s/is-%d", s.dir, i) }
func (s *cutScene) text(i int, of string) []byte { return fmt.Appendf(nil, "%s %s %d", of, s.dir, i) }

// prepare commits changes without flushing them to disk, so that after a power loss they exist
// only in history.
func (s *cutScene) prepare(ctx context.Context, disk string) error {
	var err error
	for i := range cutItems {
		err = errors.Join(err, writeText(s.n, s.file(i), string(s.text(i, "first"))), writeText(s.n, s.was(i)+"/in", string(s.text(i, "in"))))
	}
	if err = errors.Join(err, s.committed(ctx)); err != nil {
		return err
	}
	if out, err := exec.Command("sync", "-f", disk).CombinedOutput(); err != nil {
		return fmt.Errorf("sync: %w: %s", err, out)
	}
	for i := range cutItems {
		err = errors.Join(err, s.write(i))
	}
	for i := range cutItems {
		err = errors.Join(err, os.Rename(at(s.n, s.was(i)), at(s.n, s.is(i))))
	}
	return errors.Join(err, s.committed(ctx))
}

// write fsyncs intermediate content and then overwrites it with the second version. The file
// stays open throughout, so the intermediate content must never be committed.
func (s *cutScene) write(i int) error {
	f, err := os.OpenFile(at(s.n, s.file(i)), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(s.text(i, "halfly"))
	err = errors.Join(err, f.Sync())
	_, werr := f.WriteAt(s.text(i, "second"), 0)
	return errors.Join(err, werr, f.Close())
}

func (s *cutScene) committed(ctx context.Context) error {
	r, err := s.n.Run(ctx, "wait", folderName, "--all", "--timeout", "1m")
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("wait: exit %d: %s", r.Code, r.Stderr)
	}
	return err
}

// edit simulates the user changing files after the daemon has checked them but before it acts.
func (s *cutScene) work() {
	s.atWork = true
	for i := range cutItems {
		if s.forDirs {
			dir := s.was(i)
			if _, err := os.Stat(at(s.n, dir)); err != nil {
				dir = s.is(i) // The rename survived the power loss.
			}
			s.otherwise = errors.Join(s.otherwise, writeText(s.n, dir+"/own", string(s.text(i, "own"))))
		} else {
			s.otherwise = errors.Join(s.otherwise, writeText(s.n, s.file(i), string(s.text(i, "own"))))
		}
	}
}

// editWhileStopped waits until the daemon stops at a failpoint, calls edit and resumes the
// daemon.
func (s *cutScene) whileStopped(ctx context.Context) {
	for ctx.Err() == nil {
		pid := s.n.PID()
		st, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if _, state, ok := strings.Cut(string(st), ") "); pid != 0 && err == nil && ok && strings.HasPrefix(state, "T") {
			s.work()
			s.otherwise = errors.Join(s.otherwise, syscall.Kill(pid, syscall.SIGCONT))
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// setupRecoveryKills makes a folder's disk lose committed changes and kills the daemon while it
// restores them. The next start must finish the recovery.
func beginCutKills(ctx context.Context, f *faults) func(context.Context) error {
	var d *machineDisk
	f.cluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newMachineDisk(n, "disk", "ext4", "300M", 30_000, n.Tree)
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	return func(ctx context.Context) error {
		point := slices.MinFunc(cutPoints, func(a, b string) int { return f.tried(a) - f.tried(b) })
		f.now.What = point
		s := &cutScene{n: a, dir: fmt.Sprintf("cut-%d", f.seed), forDirs: strings.Contains(point, "place")}
		if err := s.prepare(ctx, d.dir); err != nil {
			return err
		}
		f.journal.down(a.Name)
		if err := errors.Join(d.shutdown(false), a.Kill(), d.unmount(ctx), d.mount()); err != nil {
			return err
		}
		end := f.work(true, f.c.Nodes[1:]...)
		defer end()
		missed := s.killAt(ctx, point)
		if missed != nil && missed != errMissed {
			return missed
		}
		if err := f.restart(ctx, a); err != nil {
			return err
		}
		if err := f.first(ctx, a, "the daemon before was killed"); err != nil {
			return err
		}
		end()
		if err := f.rested(ctx); err != nil {
			return err
		}
		if err := s.check(ctx, f); err != nil {
			return err
		}
		return missed
	}
}

// attempts returns the number of rounds that targeted a failpoint.
func (f *faults) tried(point string) int {
	return f.log.count(f.kind.name, point, roundOK) + f.log.count(f.kind.name, point, roundMissed)
}

// killAt starts the daemon with a kill failpoint. It returns errMissed if the failpoint is not
// reached.
func (s *cutScene) killAt(ctx context.Context, point string) error {
	arm := point + "=kill@1"
	if before, back := strings.CutSuffix(point, "-back"); back {
		arm += "," + before + "=stop@1"
		one, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		go func() { defer close(done); s.whileStopped(one) }()
		defer func() { cancel(); <-done }()
	}
	err := s.n.Start(ctx, failpoint.Env+"="+arm)
	if err != nil && !strings.Contains(err.Error(), "signal: killed") {
		return err
	}
	one, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	missed := harness.Until(one, "the daemon to be killed", func() error {
		if s.n.Running() {
			return errors.New("still running")
		}
		return nil
	})
	if err := s.n.Kill(); err != nil {
		return err
	}
	if missed != nil {
		return errMissed
	}
	return nil
}

// check verifies that all of the user's edits survived and that no content resurrected by the
// power loss was committed.
func (s *cutScene) check(ctx context.Context, f *faults) error {
	if s.otherwise != nil {
		return s.otherwise
	}
	tree, err := harness.Snapshot(f.c.Nodes[1].Tree)
	if err != nil {
		return err
	}
	has := func(text []byte) bool {
		return len(tree.Find(func(_ string, e harness.Entry) bool { return e.Sum == harness.Sum(text) })) > 0
	}
	for i := range cutItems {
		file, moved := tree[s.file(i)], tree[s.is(i)+"/in"]
		times := map[string]int{}
		for _, v := range versions(f.t, ctx, s.n, s.file(i)) {
			times[v.Content]++
		}
		switch {
		case times[hexSum(s.text(i, "first"))] != 1 || times[hexSum(s.text(i, "second"))] != 1, times[hexSum(s.text(i, "halfly"))] != 0:
			err = errors.Join(err, fmt.Errorf("unexpected version counts for %s: %v", s.file(i), times))
		case s.atWork && !has(s.text(i, "own")), !has(s.text(i, "in")):
			err = errors.Join(err, fmt.Errorf("an edit in %s was lost", s.dir))
		case (!s.atWork || s.forDirs) && file.Sum != harness.Sum(s.text(i, "second")):
			err = errors.Join(err, fmt.Errorf("%s is not at its latest version", s.file(i)))
		case !s.atWork && moved.Sum != harness.Sum(s.text(i, "in")):
			err = errors.Join(err, fmt.Errorf("%s is missing", s.is(i)))
		}
	}
	return err
}
