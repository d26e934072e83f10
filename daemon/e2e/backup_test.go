package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// versionSet maps "path@revision" to the content that the test wrote.
type kept map[string]string

// write commits a new version of a file and records it.
func (k kept) write(t *testing.T, ctx context.Context, n *harness.Node, path, content string) {
	t.Helper()
	writeFile(t, n, path, []byte(content))
	lockstep(t, ctx, n, 0, "wait", folderName)
	k[fmt.Sprintf("%s@%d", path, versions(t, ctx, n, path)[0].Revision)] = content
}

// check verifies that n can read every recorded version.
func (k kept) check(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	for name, want := range k {
		if got := lockstep(t, ctx, n, 0, "cat", folderName+":"+name).Stdout; got != want {
			t.Errorf("%s: %s has wrong content (%d bytes)", n.Name, name, len(got))
		}
	}
}

// fill creates a short history with edits, a rename and a deletion.
func (k kept) fill(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	for v := range 4 {
		for _, f := range []string{"f", "dir/g"} {
			k.write(t, ctx, n, f, strings.Repeat(fmt.Sprintf("%s, version %d\n", f, v), 20_000))
		}
	}
	k.write(t, ctx, n, "gone", "deleted later")
	must(t, os.Remove(at(n, "gone")))
	must(t, os.Rename(at(n, "dir/g"), at(n, "dir/h")))
	lockstep(t, ctx, n, 0, "wait", folderName, "--all")
}

// addFolder adds the test folder on n and runs `lockstep wait` with the given flags.
func bring(t *testing.T, ctx context.Context, n *harness.Node, wait ...string) {
	t.Helper()
	lockstep(t, ctx, n, 0, "folder", "add", n.Tree, "--name", folderName)
	lockstep(t, ctx, n, 0, append([]string{"wait", folderName}, wait...)...)
}

// startWriteLoad rewrites files on n continuously until stop is called.
func load(t *testing.T, n *harness.Node) (stop func()) {
	t.Helper()
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			default:
			}
			if err := os.WriteFile(at(n, fmt.Sprintf("load%d", i%20)), fmt.Appendf(nil, "%d", i), 0o644); err != nil {
				t.Error(err)
				return
			}
		}
	})
	return sync.OnceFunc(func() { close(done); wg.Wait() })
}

// A backup taken while another node is writing can replace a lost node. The replacement joins
// as a new member, pulls newer changes and commits nothing stale. The same backup is also
// enough to recover from the loss of the whole cluster.
func TestBackup(t *testing.T) {
	t.Parallel()
	ctx := within(t, 4*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	had := make(kept)
	had.fill(t, ctx, a)
	file := filepath.Join(filepath.Dir(b.Home), "b.backup")

	stop := load(t, a)
	defer stop()
	lockstep(t, ctx, b, 0, "backup", file)
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("stat backup = %v, %v; want mode 0600", st, err)
	}
	lockstep(t, ctx, b, 1, "backup", file) // The file already exists.
	stop()
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	now := make(kept)
	now.write(t, ctx, a, "f", "newer than the backup")
	must(t, os.Remove(at(a, "dir/h")))
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")

	r, err := c.New("r")
	must(t, err)
	restoreRefused(t, ctx, r, "is running", "restore-backup", file) // The restored node would replace b.
	must(t, b.Stop(ctx))
	restoreRefused(t, ctx, r, "can be reached", "restore-backup", file, "--i-know-the-others-are-gone")
	must(t, r.Make(ctx, "restore-backup", file))
	must(t, r.Start(ctx))
	tells(t, ctx, r, "restored from the backup")
	want := snapshot(t, a)
	lockstep(t, ctx, r, 0, "folder", "add", r.Tree, "--name", folderName)
	must(t, harness.WaitTree(ctx, want, a, r))
	lockstep(t, ctx, r, 0, "wait", folderName, "--all")
	if got := conflicts(t, ctx, a, "--all"); len(got) > 0 {
		t.Errorf("unexpected conflicts: %+v", got)
	}
	if d := harness.Diff(want, snapshot(t, a)); len(d) > 0 {
		t.Errorf("the restored node committed stale data: %s", harness.Summary(d))
	}

	must(t, a.Stop(ctx)) // Force r to read from its own store.
	had.check(t, ctx, r)
	now.check(t, ctx, r)
	must(t, r.Stop(ctx))

	s, err := c.New("s")
	must(t, err)
	must(t, s.Make(ctx, "restore-backup", file, "--i-know-the-others-are-gone"))
	must(t, s.Start(ctx))
	bring(t, ctx, s)
	had.check(t, ctx, s)
	for name, is := range map[string]string{"f": "f", "dir/h": "dir/g"} {
		got, err := os.ReadFile(at(s, name))
		if err != nil || !strings.HasPrefix(string(got), is+", version 3") {
			t.Errorf("%s = %.20q, %v; want version 3", name, got, err)
		}
	}
	writeFile(t, s, "new", []byte("written after the restore"))
	lockstep(t, ctx, s, 0, "wait", folderName)
}

// checkRestoreFails checks that a command fails with the given message and leaves no node in
// the home directory.
func restoreRefused(t *testing.T, ctx context.Context, n *harness.Node, says string, args ...string) {
	t.Helper()
	r, err := n.Run(ctx, args...)
	must(t, err)
	if r.Code == 0 || !strings.Contains(r.Stderr, says) {
		t.Fatalf("lockstep %q: exit %d, %s; want %q", args, r.Code, r.Stderr, says)
	}
	left, err := os.ReadDir(n.Home)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	for _, e := range left {
		if e.Name() != "lock" {
			t.Errorf("lockstep %q left %s in the home directory", args, e.Name())
		}
	}
}

// A corrupt backup is rejected wherever the corruption is, and --partial restores the intact
// parts.
func TestDamagedBackup(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	c := shared(t, ctx, 1)
	a := c.Nodes[0]
	had := make(kept)
	had.fill(t, ctx, a)
	file := filepath.Join(filepath.Dir(a.Home), "backup")
	lockstep(t, ctx, a, 0, "backup", file)
	must(t, a.Stop(ctx))
	lockstep(t, ctx, a, 0, "restore-backup", "--dry-run", file)
	whole, err := os.ReadFile(file)
	must(t, err)
	r, err := c.New("r")
	must(t, err)
	for name, b := range map[string][]byte{
		"flipped at the beginning": flipped(whole, 100), "flipped in the middle": flipped(whole, len(whole)/2),
		"flipped near the end": flipped(whole, len(whole)-50), "truncated": whole[:len(whole)*2/3],
	} {
		bad := file + ".bad"
		must(t, os.WriteFile(bad, b, 0o600))
		t.Log(name)
		restoreRefused(t, ctx, r, "damaged", "restore-backup", "--dry-run", bad)
		restoreRefused(t, ctx, r, "--partial", "restore-backup", bad)
	}
	must(t, os.WriteFile(file+".bad", flipped(whole, 100), 0o600)) // Corrupt the first of the two metadata copies.
	must(t, r.Make(ctx, "restore-backup", file+".bad", "--partial"))
	must(t, r.Start(ctx))
	bring(t, ctx, r)
	had.check(t, ctx, r)
	must(t, c.WaitEqual(ctx))
}

func flipped(b []byte, at int) []byte {
	out := append([]byte(nil), b...)
	out[at] ^= 1
	return out
}

// Killing a backup or restore at any failpoint loses nothing and leaves no partial result that
// looks complete. Running the command again succeeds.
func TestKilledBackup(t *testing.T) {
	t.Parallel()
	ctx := within(t, 4*time.Minute)
	c := shared(t, ctx, 1)
	a := c.Nodes[0]
	had := make(kept)
	had.fill(t, ctx, a)
	file := filepath.Join(filepath.Dir(a.Home), "backup")
	for _, point := range []string{"backup/state", "backup/packs"} {
		must(t, a.Stop(ctx))
		must(t, a.Start(ctx, failpoint.Env+"="+point+"=kill"))
		if r, err := a.Run(ctx, "backup", file); err != nil || r.Code == 0 {
			t.Errorf("%s: %+v, %v", point, r, err)
		}
		if left, _ := filepath.Glob(filepath.Join(filepath.Dir(file), "*backup*")); len(left) > 0 {
			t.Errorf("%s: leftover files %q", point, left)
		}
		must(t, a.Kill())
		must(t, a.Start(ctx))
		if _, err := os.Lstat(filepath.Join(a.Home, "backing-up")); err == nil {
			t.Errorf("%s: the backup's temporary directory was not removed", point)
		}
	}
	lockstep(t, ctx, a, 0, "backup", file)
	must(t, a.Stop(ctx))

	r, err := c.New("r")
	must(t, err)
	points := []string{"chunks.pack.written", "chunks.pack.synced", "chunks.index.written", "restore/made"}
	for i := range 4 {
		points = append(points, fmt.Sprintf("restore/moved=kill@%d", i+1))
	}
	for _, point := range points {
		if !strings.Contains(point, "=") {
			point += "=kill"
		}
		killedRestore(t, ctx, r, point, file)
		if strings.HasPrefix(point, "restore/made") { // The restore is complete at this failpoint.
			must(t, r.Start(ctx))
			tells(t, ctx, r, "went on with the cluster alone")
			had.check(t, ctx, r)
			must(t, r.Stop(ctx))
			must(t, os.RemoveAll(r.Home))
		}
	}
	must(t, r.Make(ctx, "restore-backup", file))
	must(t, r.Start(ctx))
	bring(t, ctx, r)
	had.check(t, ctx, r)
	must(t, c.WaitEqual(ctx))
}

// killRestore runs restore-backup and checks that the given failpoint kills it.
func killedRestore(t *testing.T, ctx context.Context, n *harness.Node, point string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(ctx, binary, append([]string{"--home", n.Home, "restore-backup"}, args...)...)
	cmd.Env = append(os.Environ(), failpoint.Env+"="+point)
	out, err := cmd.CombinedOutput()
	if st, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); err == nil || !ok || !st.Signaled() {
		t.Fatalf("%s: not killed: %v\n%s", point, err, out)
	}
}

// A node that joined late has no old versions. Its backup fetches them from peers and lists
// those that no online peer has. With a token, the backup can be restored while the original
// node is still running.
func TestBackupOfALateMachine(t *testing.T) {
	t.Parallel()
	ctx := within(t, 4*time.Minute)
	c := shared(t, ctx, 1)
	a := c.Nodes[0]
	had := make(kept)
	had.fill(t, ctx, a)
	b, err := c.Add(ctx, "b")
	must(t, err)
	bring(t, ctx, b)
	file := filepath.Join(filepath.Dir(b.Home), "b.backup")
	lockstep(t, ctx, b, 0, "backup", file)
	token := strings.TrimSpace(lockstep(t, ctx, a, 0, "invite").Stdout)

	r, err := c.New("r")
	must(t, err)
	killedRestore(t, ctx, r, "restore/moved=kill@4", file, "--join", token, "--name", r.Name, "--listen", "127.0.0.1:0")
	must(t, r.Make(ctx, "restore-backup", file, "--join", token)) // The killed attempt used the token, but a retry may reuse it.
	must(t, r.Start(ctx))
	bring(t, ctx, r, "--all")
	must(t, c.WaitEqual(ctx))
	if nodes, err := a.Client().Nodes(ctx); err != nil || len(nodes) != 3 {
		t.Errorf("unexpected members: %+v, %v", nodes, err)
	}
	must(t, harness.Until(ctx, "the backup's redundant metadata to be removed", func() error {
		if left, _ := filepath.Glob(filepath.Join(r.Home, "branch-*")); len(left) > 0 {
			return fmt.Errorf("%q still exists", left)
		}
		return nil
	}))
	must(t, a.Stop(ctx))
	must(t, b.Stop(ctx))
	had.check(t, ctx, r)
	must(t, r.Stop(ctx))

	must(t, b.Start(ctx))
	lacks := lockstep(t, ctx, b, 5, "backup", file, "--force")
	old := fmt.Sprintf("%s:f@%d", folderName, versions(t, ctx, b, "f")[1].Revision)
	if !strings.Contains(lacks.Stderr, "7 versions") || !strings.Contains(lacks.Stderr, old) {
		t.Errorf("backup does not list the missing versions: %s", lacks.Stderr)
	}
	s, err := c.New("s")
	must(t, err)
	must(t, b.Stop(ctx))
	if err := s.Make(ctx, "restore-backup", file, "--i-know-the-others-are-gone"); err == nil || !strings.Contains(err.Error(), "exit 5") {
		t.Errorf("restore of an incomplete backup returned %v, want exit 5", err)
	}
	must(t, s.Start(ctx)) // Everything else was restored.
	bring(t, ctx, s)
	must(t, c.WaitEqual(ctx))
}

// If both metadata copies in a backup are corrupt, its file contents are still usable with
// another member's metadata.
func TestBackupWithoutMetadata(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	had := make(kept)
	had.fill(t, ctx, b)
	file := filepath.Join(filepath.Dir(b.Home), "b.backup")
	lockstep(t, ctx, b, 0, "backup", file)
	whole, err := os.ReadFile(file)
	must(t, err)
	second := bytes.LastIndex(whole, []byte(`{"program"`)) // Truncate at the second copy.
	must(t, os.WriteFile(file, flipped(whole, 4000)[:second], 0o600))
	must(t, b.Stop(ctx))
	r, err := c.New("r")
	must(t, err)
	restoreRefused(t, ctx, r, "the metadata is not whole", "restore-backup", file)
	must(t, r.Make(ctx, "restore-backup", file, "--partial"))
	must(t, r.Start(ctx))
	lockstep(t, ctx, r, 0, "folder", "add", r.Tree, "--name", folderName)
	must(t, harness.WaitTree(ctx, snapshot(t, a), r))
	lockstep(t, ctx, r, 0, "wait", folderName, "--all")
	must(t, a.Stop(ctx))
	had.check(t, ctx, r)
}
