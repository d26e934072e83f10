package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Bisect finds the first bad revision. The scratch directory matches each revision exactly,
// even if the command modifies it, and is removed afterwards.
func TestBisect(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	scratch := filepath.Join(a.Home, "bisect")
	checkEmpty := func() {
		t.Helper()
		if left, err := os.ReadDir(scratch); err != nil || len(left) > 0 {
			t.Errorf("scratch directory is not empty: %v, %v", left, err)
		}
	}

	writeFile(t, a, "same", []byte("same\n"))
	writeFile(t, a, "d/sub/n", []byte("1"))
	must(t, os.Symlink("same", treePath(a, "link")))
	must(t, os.Chmod(treePath(a, "same"), 0o444))
	lockstep(t, ctx, a, 0, "wait", folderName)
	first := waitIdle(t, ctx, c).HeadRevision
	for i := 2; i <= 8; i++ {
		switch i {
		case 4: // Replace a directory with a file.
			must(t, os.Rename(treePath(a, "d/sub"), treePath(a, "sub")))
			writeFile(t, a, "d/sub", []byte("file"))
		case 5:
			writeFile(t, a, "bug", nil)
		}
		n := "d/sub/n"
		if i >= 4 {
			n = "sub/n"
		}
		writeFile(t, a, n, []byte(fmt.Sprint(i)))
		lockstep(t, ctx, a, 0, "wait", folderName)
	}
	log := versions(t, ctx, a, "bug")
	if len(log) != 1 {
		t.Fatalf("unexpected log: %+v", log)
	}
	bad := log[0].Revision

	good := fmt.Sprint(first)
	list := `{ find . -type f -exec cksum {} +; find . -type d; find . -type l -exec readlink {} \;; find . -perm 444; } | sort | tr '\n' ' '`
	script := `echo "tree $(` + list + `)"
bug=$(ls bug 2>/dev/null)
chmod 644 same; echo other > same; rm -rf d link; mkdir -p litter/closed; touch litter/closed/x; chmod 500 litter/closed
sleep 1000 &
test -z "$bug"`
	r := lockstep(t, ctx, a, 0, "history", "bisect", folderName, "--good", good, "--json", "--", "sh", "-c", script)
	type result struct {
		Good, Bad uint64
		Suspects  []uint64
		Steps     []struct{ Revision uint64 }
	}
	got := decode[result](t, r.Stdout)
	if got.Bad != bad || got.Good != bad-1 || len(got.Suspects) != 1 || len(got.Steps) < 3 {
		t.Errorf("want first bad revision %d, got %+v\n%s", bad, got, r.Stderr)
	}
	for _, step := range got.Steps {
		dir := filepath.Join(t.TempDir(), "then")
		lockstep(t, ctx, a, 0, "restore", fmt.Sprintf("%s@%d", folderName, step.Revision), "--to", dir)
		listCmd := exec.CommandContext(ctx, "sh", "-c", list)
		listCmd.Dir = dir
		want, err := listCmd.Output()
		must(t, err)
		if line := fmt.Sprintf("tree %s\nbisect: %s@%d: ", want, folderName, step.Revision); !strings.Contains(noticeText(t, r.Stderr), line) {
			t.Errorf("want %q in\n%s", line, r.Stderr)
		}
	}
	checkEmpty()
	out := lockstep(t, ctx, a, 0, "history", "bisect", folderName, "--good", good, "--", "test", "!", "-e", "bug").Stdout
	if !strings.HasPrefix(out, fmt.Sprintf("%s@%d is the first bad revision\n", folderName, bad)) || !strings.Contains(out, "  bug\n") {
		t.Errorf("%s", out)
	}
	// Revisions after --bad are not tested.
	next := fmt.Sprint(bad + 1)
	upTo := decode[result](t, lockstep(t, ctx, a, 0, "history", "bisect", folderName, "--good", good, "--bad", next, "--json", "--", "test", "!", "-e", "bug").Stdout)
	if upTo.Bad != bad || upTo.Good != bad-1 || len(upTo.Suspects) != 1 {
		t.Errorf("--bad %s: want %d, have %+v", next, bad, upTo)
	}
	for _, step := range upTo.Steps {
		if step.Revision > bad+1 {
			t.Errorf("--bad %s: tested revision %d", next, step.Revision)
		}
	}
	// If the command fails on the --good revision, no revision is blamed.
	if r := lockstep(t, ctx, a, 1, "history", "bisect", folderName, "--good", good, "--", "false"); r.Stdout != "" || !strings.Contains(r.Stderr, "to be good, but") {
		t.Errorf("%+v", r)
	}
	lockstep(t, ctx, a, 2, "history", "bisect", folderName, "--good", "head", "--bad", good, "--", "true")
	lockstep(t, ctx, a, 2, "history", "bisect", folderName, "--good", good, "--scratch", a.Tree, "--", "true")
	lockstep(t, ctx, a, 1, "history", "bisect", folderName, "--good", good, "--", "sh", "-c", "exit 130")
	checkEmpty()

	// Ctrl-C stops the command and its children and cleans up.
	name := filepath.Join(t.TempDir(), "pid")
	cmd := exec.CommandContext(ctx, binary, "--home", a.Home, "history", "bisect", folderName, "--good", good, "--", "sh", "-c", `sleep 1000 & echo $! > "$0.tmp"; mv "$0.tmp" "$0"; wait`, name)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	must(t, cmd.Start())
	var pid int
	must(t, harness.Until(ctx, "the command to start", func() error {
		b, err := os.ReadFile(name)
		if err == nil {
			pid, err = strconv.Atoi(strings.TrimSpace(string(b)))
		}
		return err
	}))
	must(t, cmd.Process.Signal(os.Interrupt))
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 || !strings.Contains(stderr.String(), "interrupted") {
		t.Errorf("%v: %s", err, stderr.String())
	}
	checkEmpty()
	p, err := os.FindProcess(pid)
	must(t, err)
	must(t, harness.Until(ctx, "the command's child to exit", func() error {
		if p.Signal(syscall.Signal(0)) == nil {
			return fmt.Errorf("process %d is still running", pid)
		}
		return nil
	}))
}

// noticeText returns the notices that a command has printed under --json, one on each line.
func noticeText(t *testing.T, stderr string) (text string) {
	t.Helper()
	for line := range strings.Lines(stderr) {
		text += decode[struct{ Notice string }](t, line).Notice + "\n"
	}
	return text
}
