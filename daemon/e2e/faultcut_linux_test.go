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

// cutPoints are where a start puts right what a power cut has done to a folder. To the last two comes only one
// whose user does something in that moment.
var cutPoints = []string{"folder/before-place", "folder/before-torn", "folder/before-place-back", "folder/before-torn-back"}

func cutKinds() []faultKind {
	return []faultKind{{name: "kill after a power cut", want: 40, begin: beginCutKills}}
}

// cutItems is how many files and directories a power cut finds changed.
const cutItems = 6

// cutScene is what a node's user has done before the power cut, in a directory: files have a second version,
// directories another name.
type cutScene struct {
	n         *harness.Node
	dir       string
	forDirs   bool // he is at work in the directories after the cut, not at the files
	atWork    bool
	otherwise error // of his work
}

func (s *cutScene) file(i int) string            { return fmt.Sprintf("%s/file-%d", s.dir, i) }
func (s *cutScene) was(i int) string             { return fmt.Sprintf("%s/was-%d", s.dir, i) }
func (s *cutScene) is(i int) string              { return fmt.Sprintf("%s/is-%d", s.dir, i) }
func (s *cutScene) text(i int, of string) []byte { return fmt.Appendf(nil, "%s %s %d", of, s.dir, i) }

// prepare does what the power cut is to take from the disk, but for history.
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

// write writes a file's second version, of which the disk has half for sure: that is no version, for the file was
// open all the time.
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

// work is what the user does while the daemon stands where it has looked at what is there.
func (s *cutScene) work() {
	s.atWork = true
	for i := range cutItems {
		if s.forDirs {
			dir := s.was(i)
			if _, err := os.Stat(at(s.n, dir)); err != nil {
				dir = s.is(i) // the disk kept this one's new name
			}
			s.otherwise = errors.Join(s.otherwise, writeText(s.n, dir+"/own", string(s.text(i, "own"))))
		} else {
			s.otherwise = errors.Join(s.otherwise, writeText(s.n, s.file(i), string(s.text(i, "own"))))
		}
	}
}

// whileStopped does the user's work as soon as the daemon has stopped itself, and has it go on then.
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

// beginCutKills: a folder's disk loses what was done last, though it is in history. The start that puts that
// right is killed while it does, and the next one has to do it.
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

// tried is how many rounds had a failpoint for their place.
func (f *faults) tried(point string) int {
	return f.log.count(f.kind.name, point, roundOK) + f.log.count(f.kind.name, point, roundMissed)
}

// killAt starts the daemon so that it kills itself at a failpoint. errMissed: it did not come there.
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
	missed := harness.Until(one, "the kill", func() error {
		if s.n.Running() {
			return errors.New("it runs")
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

// check looks at what has come of the user's work: all of it is there, and nothing that the disk went back to
// has come into history.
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
			err = errors.Join(err, fmt.Errorf("the versions of %s: %v", s.file(i), times))
		case s.atWork && !has(s.text(i, "own")), !has(s.text(i, "in")):
			err = errors.Join(err, fmt.Errorf("what was written in %s is gone", s.dir))
		case (!s.atWork || s.forDirs) && file.Sum != harness.Sum(s.text(i, "second")):
			err = errors.Join(err, fmt.Errorf("%s has another version than its last", s.file(i)))
		case !s.atWork && moved.Sum != harness.Sum(s.text(i, "in")):
			err = errors.Join(err, fmt.Errorf("%s is not there", s.is(i)))
		}
	}
	return err
}
