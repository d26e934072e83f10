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
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// recoveryPoints are the failpoints in a folder's recovery from power loss. In the last two
// cases, the user makes changes during the recovery.
var recoveryPoints = []string{"folder/before-torn", "folder/disk-checked", "folder/disk-checked editing files", "folder/disk-checked editing directories"}

func recoveryKinds() []faultKind {
	return []faultKind{{name: "kill after a power cut", want: 40, setup: setupRecoveryKills}}
}

// recoveryItems is the number of files, and of directories, changed just before the power loss.
const recoveryItems = 6

// recoveryScenario rewrites files and renames directories just before a power loss, and
// optionally edits them again during recovery.
type recoveryScenario struct {
	n        *harness.Node
	dir      string
	editDirs bool // edit inside the directories during recovery, instead of the files
	edited   bool
	editErr  error // error from the edits made during recovery
}

func (s *recoveryScenario) file(i int) string   { return fmt.Sprintf("%s/file-%d", s.dir, i) }
func (s *recoveryScenario) oldDir(i int) string { return fmt.Sprintf("%s/was-%d", s.dir, i) }
func (s *recoveryScenario) newDir(i int) string { return fmt.Sprintf("%s/is-%d", s.dir, i) }
func (s *recoveryScenario) text(i int, label string) []byte {
	return fmt.Appendf(nil, "%s %s %d", label, s.dir, i)
}

// prepare commits changes without flushing them to disk, so that after a power loss they exist
// only in history.
func (s *recoveryScenario) prepare(ctx context.Context, disk string) error {
	var err error
	for i := range recoveryItems {
		err = errors.Join(err, writeText(s.n, s.file(i), string(s.text(i, "first"))), writeText(s.n, s.oldDir(i)+"/in", string(s.text(i, "in"))))
	}
	if err = errors.Join(err, s.waitCommitted(ctx)); err != nil {
		return err
	}
	if out, err := exec.Command("sync", "-f", disk).CombinedOutput(); err != nil {
		return fmt.Errorf("sync: %w: %s", err, out)
	}
	for i := range recoveryItems {
		err = errors.Join(err, s.write(i))
	}
	for i := range recoveryItems {
		err = errors.Join(err, os.Rename(treePath(s.n, s.oldDir(i)), treePath(s.n, s.newDir(i))))
	}
	return errors.Join(err, s.waitCommitted(ctx))
}

// write fsyncs intermediate content and then overwrites it with the second version. The file
// stays open throughout, so the intermediate content must never be committed.
func (s *recoveryScenario) write(i int) error {
	f, err := os.OpenFile(treePath(s.n, s.file(i)), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(s.text(i, "midway"))
	err = errors.Join(err, f.Sync())
	_, werr := f.WriteAt(s.text(i, "second"), 0)
	return errors.Join(err, werr, f.Close())
}

func (s *recoveryScenario) waitCommitted(ctx context.Context) error {
	r, err := s.n.Run(ctx, "wait", folderName, "--all", "--timeout", "1m")
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("wait: exit %d: %s", r.Code, r.Stderr)
	}
	return err
}

// edit simulates the user changing files after the daemon has checked them but before it acts.
func (s *recoveryScenario) edit() {
	s.edited = true
	for i := range recoveryItems {
		if s.editDirs {
			dir := s.oldDir(i)
			if _, err := os.Stat(treePath(s.n, dir)); err != nil {
				dir = s.newDir(i) // The rename survived the power loss.
			}
			s.editErr = errors.Join(s.editErr, writeText(s.n, dir+"/own", string(s.text(i, "own"))))
		} else {
			s.editErr = errors.Join(s.editErr, writeText(s.n, s.file(i), string(s.text(i, "own"))))
		}
	}
}

// editWhileStopped waits until the daemon stops at a failpoint, calls edit and resumes the
// daemon.
func (s *recoveryScenario) editWhileStopped(ctx context.Context) {
	for ctx.Err() == nil {
		pid := s.n.PID()
		st, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if _, state, ok := strings.Cut(string(st), ") "); pid != 0 && err == nil && ok && strings.HasPrefix(state, "T") {
			s.edit()
			s.editErr = errors.Join(s.editErr, syscall.Kill(pid, syscall.SIGCONT))
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// setupRecoveryKills makes a folder's disk lose committed changes and kills the daemon while it
// restores them. The next start must finish the recovery.
func setupRecoveryKills(ctx context.Context, f *faultRunner) func(context.Context) error {
	var d *faultDisk
	f.startCluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newDisk(n, "disk", "ext4", "300M", 30_000, n.Tree)
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	return func(ctx context.Context) error {
		point := slices.MinFunc(recoveryPoints, func(a, b string) int { return f.attempts(a) - f.attempts(b) })
		f.current.What = point
		s := &recoveryScenario{n: a, dir: fmt.Sprintf("cut-%d", f.seed), editDirs: strings.Contains(point, "directories")}
		if err := s.prepare(ctx, d.dir); err != nil {
			return err
		}
		f.journal.down(a.Name)
		if err := errors.Join(d.shutdown(false), a.Kill(), d.unmount(ctx), d.mount()); err != nil {
			return err
		}
		stopWriters := f.startWriters(true, f.c.Nodes[1:]...)
		defer stopWriters()
		missed := s.killAt(ctx, point)
		if missed != nil && missed != errMissed {
			return missed
		}
		if err := f.restart(ctx, a); err != nil {
			return err
		}
		if err := f.checkStatus(ctx, a, killedNotice); err != nil {
			return err
		}
		stopWriters()
		if err := f.finishRound(ctx); err != nil {
			return err
		}
		if err := s.check(ctx, f); err != nil {
			return err
		}
		return missed
	}
}

// attempts returns the number of rounds that targeted a failpoint.
func (f *faultRunner) attempts(point string) int {
	return f.log.count(f.kind.name, point, roundOK) + f.log.count(f.kind.name, point, roundMissed)
}

// killAt starts the daemon with a kill failpoint. It returns errMissed if the failpoint is not
// reached.
func (s *recoveryScenario) killAt(ctx context.Context, point string) error {
	point, _, editing := strings.Cut(point, " ")
	arm := point + "=kill@1"
	if editing {
		arm += ",folder/before-torn=stop@1"
		stepCtx, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		go func() { defer close(done); s.editWhileStopped(stepCtx) }()
		defer func() { cancel(); <-done }()
	}
	err := s.n.Start(ctx, failpoint.Env+"="+arm)
	if err != nil && !strings.Contains(err.Error(), "signal: killed") {
		return err
	}
	stepCtx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	missed := waitExit(stepCtx, s.n)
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
func (s *recoveryScenario) check(ctx context.Context, f *faultRunner) error {
	if s.editErr != nil {
		return s.editErr
	}
	tree, err := harness.Snapshot(f.c.Nodes[1].Tree)
	if err != nil {
		return err
	}
	has := func(text []byte) bool {
		return len(tree.Find(func(_ string, e harness.Entry) bool { return e.Sum == harness.Sum(text) })) > 0
	}
	for i := range recoveryItems {
		file, moved := tree[s.file(i)], tree[s.newDir(i)+"/in"]
		times := map[string]int{}
		for _, v := range versions(f.t, ctx, s.n, s.file(i)) {
			times[v.Content]++
		}
		switch {
		case times[hexSum(s.text(i, "first"))] != 1 || times[hexSum(s.text(i, "second"))] != 1, times[hexSum(s.text(i, "midway"))] != 0:
			err = errors.Join(err, fmt.Errorf("unexpected version counts for %s: %v", s.file(i), times))
		case s.edited && !has(s.text(i, "own")), !has(s.text(i, "in")):
			err = errors.Join(err, fmt.Errorf("an edit in %s was lost", s.dir))
		case (!s.edited || s.editDirs) && file.Sum != harness.Sum(s.text(i, "second")):
			err = errors.Join(err, fmt.Errorf("%s is not at its latest version", s.file(i)))
		case !s.edited && moved.Sum != harness.Sum(s.text(i, "in")):
			err = errors.Join(err, fmt.Errorf("%s is missing", s.newDir(i)))
		}
	}
	return err
}
