//go:build unix

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// nobody is the conventional user ID of the unprivileged "nobody" account.
const nobody = 65534

// waitBlocked waits until n lists path as blocked and returns the reason.
func waitBlocked(t *testing.T, n *harness.Node, path string) (reason string) {
	t.Helper()
	ctx := testContext(t, time.Minute)
	must(t, harness.Until(ctx, path+" to be listed as blocked", func() error {
		f, err := n.Folder(ctx, folderName)
		if err != nil {
			return err
		}
		for _, b := range f.Blocked {
			if b.Path == path {
				reason = b.Reason
				return nil
			}
		}
		return fmt.Errorf("blocked: %+v", f.Blocked)
	}))
	return reason
}

// withoutRoot runs the daemons as another user if this one is root, which can read everything.
func withoutRoot(t *testing.T) func(*harness.Options) {
	return func(o *harness.Options) {
		if os.Getuid() == 0 {
			must(t, os.Chmod(filepath.Dir(binary), 0o755))
			must(t, os.Chmod(o.Dir, 0o755))
			o.UID = nobody
		}
	}
}

// Unreadable paths are reported as blocked and make `wait` fail immediately, while other files
// keep syncing.
func TestUnreadableIsBlocked(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 90*time.Second)
	c := startCluster(t, ctx, 2, withoutRoot(t))
	a, b := c.Nodes[0], c.Nodes[1]
	must(t, os.WriteFile(treePath(a, "secret"), []byte("nobody reads this"), 0)) // unreadable from the moment it exists
	must(t, os.Mkdir(treePath(a, "closed"), 0o300))
	must(t, os.WriteFile(treePath(a, "closed/in"), []byte("nor this"), 0o644))
	must(t, os.Chmod(treePath(a, "closed"), 0))
	writeFile(t, a, "open", []byte("but this"))
	must(t, c.Chown(treePath(a, "secret")))
	must(t, os.Lchown(treePath(a, "closed"), ownerOf(t, a.Tree), -1))
	must(t, c.Chown(treePath(a, "open")))

	for _, p := range []string{"secret", "closed"} {
		if r := waitBlocked(t, a, p); !strings.Contains(r, "permission denied") {
			t.Errorf("%s: reason %q", p, r)
		}
	}
	start := time.Now()
	r := lockstep(t, ctx, a, 1, "wait", folderName, "--timeout", "30s")
	if d := time.Since(start); d > 25*time.Second {
		t.Errorf("wait took %s to fail on a permanent error", d)
	}
	if !strings.Contains(r.Stderr, "secret: ") || !strings.Contains(r.Stderr, "closed: ") {
		t.Errorf("wait does not list the paths: %q", r.Stderr)
	}
	lockstep(t, ctx, a, 5, "status", "--check")
	must(t, harness.Until(ctx, "the readable file to sync", func() error {
		got, err := os.ReadFile(treePath(b, "open"))
		if err == nil && string(got) != "but this" {
			err = fmt.Errorf("got %q", got)
		}
		return err
	}))
	for _, p := range []string{"secret", "closed/in"} {
		if _, err := os.Lstat(treePath(b, p)); err == nil {
			t.Errorf("unreadable path %s was synced", p)
		}
	}
	// The paths sync once their permissions are fixed.
	must(t, os.Chmod(treePath(a, "secret"), 0o600))
	must(t, os.Chmod(treePath(a, "closed"), 0o700))
	must(t, c.Chown(treePath(a, "closed")))
	lockstep(t, ctx, a, 0, "wait", folderName, "--timeout", "30s")
	must(t, harness.Until(ctx, "the unblocked paths to sync", func() error {
		// The directory's mode was synced, so it was blocked on b too. `wait` makes b retry
		// immediately.
		if r, err := b.Run(ctx, "wait", folderName, "--timeout", "30s"); err != nil || r.Code != 0 {
			return fmt.Errorf("exit %d, %v: %s", r.Code, err, r.Stderr)
		}
		if d := harness.Diff(snapshot(t, a), snapshot(t, b)); len(d) > 0 {
			return errors.New(harness.Summary(d))
		}
		return nil
	}))
}

func ownerOf(t *testing.T, path string) int {
	t.Helper()
	st, err := os.Lstat(path)
	must(t, err)
	return int(st.Sys().(*syscall.Stat_t).Uid)
}

// G9: a sender reports the paths that are blocked on a receiver.
func TestBlockedOnReceiverIsReportedBySender(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	const name = "re\x1b[2Jport"
	must(t, syscall.Mkfifo(treePath(b, name), 0o644))
	waitBlocked(t, b, name)
	// A special file is never synced, so `wait` only warns about it until it is in the way.
	if r := lockstep(t, ctx, b, 0, "wait", "--all"); !strings.Contains(r.Stderr, "2Jport") {
		t.Errorf("wait does not warn: %q", r.Stderr)
	}
	writeFile(t, a, name, []byte("blocked"))
	writeFile(t, a, "other", []byte("synced"))
	wait := lockstep(t, ctx, a, 1, "wait", "--all").Stderr
	status := lockstep(t, ctx, a, 5, "status", "--check").Stdout
	why := lockstep(t, ctx, a, 0, "why", folderName+":"+name).Stdout
	for _, out := range []string{wait, status, why} {
		if strings.Contains(out, "in sync") || strings.Contains(out, "\x1b") ||
			!strings.Contains(out, `on "b"`) || !strings.Contains(out, "a special file is in the way") {
			t.Errorf("output does not report the blocked path safely: %q", out)
		}
	}
	if out := lockstep(t, ctx, a, 0, "why", folderName+":other").Stdout; strings.Contains(out, `"b"`) {
		t.Errorf("why reports a problem with a synced path: %s", out)
	}

	must(t, os.Remove(treePath(b, name)))
	lockstep(t, ctx, b, 0, "wait")
	waitSummary(t, ctx, a, "in sync at revision ")
	lockstep(t, ctx, a, 0, "wait", "--all")
	lockstep(t, ctx, a, 0, "status", "--check")
}
