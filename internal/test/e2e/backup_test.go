package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// versionSet maps "path@revision" to the content that the test wrote.
type versionSet map[string]string

// write commits a new version of a file and records it.
func (k versionSet) write(t *testing.T, ctx context.Context, n *harness.Node, path, content string) {
	t.Helper()
	writeFile(t, n, path, []byte(content))
	lockstep(t, ctx, n, 0, "wait", folderName)
	k[fmt.Sprintf("%s@%d", path, versions(t, ctx, n, path)[0].Revision)] = content
}

// check verifies that n can read every recorded version.
func (k versionSet) check(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	for name, want := range k {
		if got := lockstep(t, ctx, n, 0, "history", "cat", folderName+":"+name).Stdout; got != want {
			t.Errorf("%s: %s has wrong content (%d bytes)", n.Name, name, len(got))
		}
	}
}

// fill creates a short history with edits, a rename and a deletion.
func (k versionSet) fill(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	for v := range 4 {
		for _, f := range []string{"f", "dir/g"} {
			k.write(t, ctx, n, f, strings.Repeat(fmt.Sprintf("%s, version %d\n", f, v), 20_000))
		}
	}
	k.write(t, ctx, n, "gone", "deleted later")
	must(t, os.Remove(treePath(n, "gone")))
	must(t, os.Rename(treePath(n, "dir/g"), treePath(n, "dir/h")))
	lockstep(t, ctx, n, 0, "wait", folderName, "--all")
}

// startWriteLoad rewrites files on n continuously until stop is called.
func startWriteLoad(t *testing.T, n *harness.Node) (stop func()) {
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
			if err := os.WriteFile(treePath(n, fmt.Sprintf("load%d", i%20)), fmt.Appendf(nil, "%d", i), 0o644); err != nil {
				t.Error(err)
				return
			}
		}
	})
	return sync.OnceFunc(func() { close(done); wg.Wait() })
}

// diskBackup is a backup in a directory.
type diskBackup struct{ dir, keyFile string }

// addBackup adds a backup named usb on n. It does not wait for the upload.
func addBackup(t *testing.T, ctx context.Context, n *harness.Node) diskBackup {
	t.Helper()
	b := diskBackup{dir: t.TempDir(), keyFile: filepath.Join(t.TempDir(), "key")}
	added := lockstep(t, ctx, n, 0, "backup", "add", "usb", b.dir)
	must(t, os.WriteFile(b.keyFile, []byte(added.Stdout), 0o600))
	return b
}

// recoverArgs returns the command that recovers n from b. It sets n.Tree to where the folder will be.
func (b diskBackup) recoverArgs(n *harness.Node, flags ...string) []string {
	if filepath.Base(n.Tree) != folderName {
		n.Tree = filepath.Join(n.Tree, folderName)
	}
	args := []string{"backup", "recover", b.dir, "--key-file", b.keyFile, "--to", filepath.Dir(n.Tree), "--listen", "127.0.0.1:0"}
	return append(args, flags...)
}

// checkBackupIsComplete checks that a new backup on n gets every version.
func checkBackupIsComplete(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	b := addBackup(t, ctx, n)
	backUpNow(t, ctx, n)
	trial := []string{"--home", t.TempDir(), "backup", "recover", b.dir, "--key-file", b.keyFile, "--to", t.TempDir()}
	lockstep(t, ctx, n, 0, append(trial, "--read-only", "--listen", "127.0.0.1:0")...)
}

// saveHome copies the home of n, which is stopped meanwhile. The result replaces the stopped node with that copy,
// without its Raft log and local state, so that it has to rejoin and to add them again.
func saveHome(t *testing.T, ctx context.Context, n *harness.Node) (restore func()) {
	t.Helper()
	saved := filepath.Join(t.TempDir(), "home")
	must(t, n.Stop(ctx))
	copyDir(t, n.Home, saved)
	must(t, n.Start(ctx))
	lockstep(t, ctx, n, 0, "wait")
	return func() {
		t.Helper()
		h := home.Dir(n.Home)
		must(t, os.RemoveAll(n.Home))
		copyDir(t, saved, n.Home)
		keepMembers(t, h)
		must(t, os.RemoveAll(h.RaftDir()))
		must(t, os.RemoveAll(h.LocalDir()))
		must(t, os.Remove(h.Path("folders.json")))
		_, err := rejoin.Begin(h, "this machine was restored from the backup of its home")
		must(t, err)
	}
}

// keepMembers copies the list of members from the local store to node.json, so that a rejoin knows whom to ask.
func keepMembers(t *testing.T, h home.Dir) {
	t.Helper()
	db, err := local.Open(h.LocalDir(), local.Options{Fatal: func(err error) { t.Error(err) }})
	must(t, err)
	note, err := db.Members()
	must(t, errors.Join(err, db.Close()))
	var members cluster.SavedMembers
	must(t, local.DecodeNote(note, &members))
	cfg, err := h.LoadConfig()
	must(t, err)
	cfg.Members = members.Nodes
	must(t, h.SaveConfig(cfg))
}

// A backup that is added while another node is writing is enough to recover from the loss of the whole cluster.
func TestBackupAndRestore(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	saved := make(versionSet)
	saved.fill(t, ctx, a)

	stop := startWriteLoad(t, a)
	defer stop()
	disk := addBackup(t, ctx, b)
	stop()
	lockstep(t, ctx, a, 0, "wait", folderName, "--all")
	backUpNow(t, ctx, b)

	s, err := c.NewNode("s")
	must(t, err)
	must(t, b.Stop(ctx))
	checkRestoreFails(t, ctx, s, "some of your machines still work", disk.recoverArgs(s)...)
	must(t, a.Stop(ctx))
	must(t, s.Init(ctx, disk.recoverArgs(s)...))
	must(t, s.Start(ctx))
	saved.check(t, ctx, s)
	for name, origin := range map[string]string{"f": "f", "dir/h": "dir/g"} {
		got, err := os.ReadFile(treePath(s, name))
		if err != nil || !strings.HasPrefix(string(got), origin+", version 3") {
			t.Errorf("%s = %.20q, %v; want version 3", name, got, err)
		}
	}
	writeFile(t, s, "new", []byte("written after the restore"))
	lockstep(t, ctx, s, 0, "wait", folderName)

	t.Log("a machine in the backup may have been stolen since, so its key is of no use")
	stolen, err := transport.LoadIdentity(home.Dir(a.Home).IdentityDir())
	must(t, err)
	restored, err := transport.LoadIdentity(home.Dir(s.Home).IdentityDir())
	must(t, err)
	cfg, err := home.Dir(s.Home).LoadConfig()
	must(t, err)
	next, err := transport.NewIdentity()
	must(t, err)
	status := decode[api.Status](t, lockstep(t, ctx, s, 0, "status", "--json").Stdout)
	member := join.Member{ID: restored.ID(), Addresses: []string{status.Node.Listen}}
	if _, err := join.Replace(ctx, stolen, next, cfg.Cluster, member, "127.0.0.1:1"); !errors.Is(err, join.ErrRemoved) {
		t.Errorf("rejoining without an invite: %v", err)
	}
}

// A restored machine has to rejoin before it can add a folder, and the guide runs up at once. If it was
// the server, one laptop has to recover the cluster first, and the other must follow that one.
func TestUpAfterRestoredHome(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, tt := range []struct {
		name   string
		lost   int // index of the node; 0 is the server
		server bool
	}{{"server", 0, true}, {"laptop", 1, false}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 4*time.Minute)
			c := startCluster(t, ctx, 3)
			lockstep(t, ctx, c.Nodes[0], 0, "machine", "set", "a", "server=true")
			must(t, c.WaitVoters(ctx, 1))
			lost := c.Nodes[tt.lost]
			survivors := slices.Delete(slices.Clone(c.Nodes), tt.lost, tt.lost+1)
			writeFile(t, lost, "plan.md", []byte("plan"))
			waitSynced(t, ctx, c, lost)
			restore := saveHome(t, ctx, lost)
			must(t, lost.Stop(ctx))

			restore()
			r := lost
			must(t, os.RemoveAll(r.Tree))
			up := []string{"up", "--detach", "--json", "--name", folderName, r.Tree}
			if tt.server {
				up = append(up, "--server")
			}
			report := lockstep(t, ctx, r, 0, up...)
			defer lockstep(t, context.WithoutCancel(ctx), r, 0, "stop")
			if isServer := decode[map[string]any](t, report.Stdout)["server"] == true; isServer != tt.server {
				t.Errorf("server = %v, want %v: %s", isServer, tt.server, report.Stderr)
			}
			waitContent(t, ctx, treePath(r, "plan.md"), "plan")
			writeFile(t, r, "new.md", []byte("new"))
			for _, n := range survivors {
				waitContent(t, ctx, treePath(n, "new.md"), "new")
			}
		})
	}
}

// While a server is being restored, the laptops give no advice that would be wrong a minute later.
func TestAdviceWhileServerIsRestored(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 3)
	server, first, second := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	lockstep(t, ctx, server, 0, "machine", "set", "a", "server=true")
	must(t, c.WaitVoters(ctx, 1))
	// Without a number, one copy would do until the server has rejoined, which its first attempt need not achieve.
	lockstep(t, ctx, server, 0, "folder", "set", folderName, "copies=2")
	must(t, second.Stop(ctx)) // That makes the first laptop the one that recovers.
	writeFile(t, server, "plan.md", []byte("plan"))
	waitContent(t, ctx, treePath(first, "plan.md"), "plan")
	restore := saveHome(t, ctx, server)
	must(t, server.Stop(ctx))
	waitNotice(t, ctx, first, "switch on")
	restore()
	must(t, rejoin.Resume(ctx, home.Dir(server.Home)))

	checkStatus := func(n *harness.Node, awaited string) {
		t.Helper()
		var status string
		must(t, harness.Until(ctx, n.Name+" to report "+awaited, func() error {
			result, err := n.Run(ctx, "status")
			status = strings.Join(strings.Fields(result.Stdout), " ")
			if err == nil && !strings.Contains(status, awaited) {
				return errors.New(status)
			}
			return err
		}))
		for _, wrong := range []string{"copies=1", "switch on", "voter"} {
			if strings.Contains(status, wrong) {
				t.Errorf("the status of %s has %q: %s", n.Name, wrong, status)
			}
		}
	}
	checkStatus(first, "too few machines can store it")
	must(t, second.Start(ctx))
	checkStatus(second, "is about to rejoin")

	// They run side by side, because the laptop does not wait for them before it rejoins.
	var commands sync.WaitGroup
	for _, args := range [][]string{
		{"invite"}, {"machine", "leave", "--yes"}, {"doctor"}, {"wait", folderName, "--timeout", "1s"}, {"recover", "--dry-run"},
	} {
		commands.Go(func() {
			result, err := second.Run(ctx, args...)
			output := strings.Join(strings.Fields(result.Stdout+result.Stderr), " ")
			if err != nil || !strings.Contains(output, "is about to rejoin") {
				t.Errorf("%s does not mention the rejoin: %s (%v)", args[0], output, err)
			}
			for _, wrong := range []string{"switch on", "switch it on", "`lockstep recover`"} {
				if strings.Contains(output, wrong) {
					t.Errorf("%s says %q: %s", args[0], wrong, output)
				}
			}
		})
	}
	commands.Wait()
	waitNotice(t, ctx, second, "rejoined the others")
}

// A server without folders is restored while the only other machine is off.
func TestUpAfterRestoredHomeWaitsForOthers(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2)
	lost, laptop := c.Nodes[0], c.Nodes[1]
	restore := saveHome(t, ctx, lost)
	must(t, laptop.Stop(ctx))
	must(t, lost.Stop(ctx))
	restore()
	r := lost

	up := exec.CommandContext(ctx, binary, "--home", r.Home, "up", "--detach", "--server")
	stderr, err := up.StderrPipe()
	must(t, err)
	must(t, up.Start())
	defer lockstep(t, context.WithoutCancel(ctx), r, 0, "stop")
	lines := bufio.NewScanner(stderr)
	for !strings.Contains(lines.Text(), "as soon as it can connect to b") {
		if !lines.Scan() {
			t.Fatalf("up did not say what it waits for: %v", up.Wait())
		}
	}
	must(t, laptop.Start(ctx))
	rest, err := io.ReadAll(stderr)
	must(t, errors.Join(err, up.Wait()))
	if nodes := lockstep(t, ctx, r, 0, "status").Stdout; !strings.Contains(nodes, "(server)") {
		t.Errorf("there is no server:\n%s\nup printed: %s", nodes, rest)
	}
}

// checkRestoreFails checks that a command fails with the given message and leaves no node in
// the home directory.
func checkRestoreFails(t *testing.T, ctx context.Context, n *harness.Node, wantText string, args ...string) {
	t.Helper()
	r, err := n.Run(ctx, args...)
	must(t, err)
	if r.Code == 0 || !strings.Contains(r.Stderr, wantText) {
		t.Fatalf("lockstep %q: exit %d, %s; want %q", args, r.Code, r.Stderr, wantText)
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

// Killing a recovery at any failpoint loses nothing and leaves no partial result that
// looks complete. Running the command again succeeds.
func TestKillDuringBackupRecovery(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	saved := make(versionSet)
	saved.fill(t, ctx, a)
	disk := addBackup(t, ctx, a)
	backUpNow(t, ctx, a)
	must(t, a.Stop(ctx))

	r, err := c.NewNode("r")
	must(t, err)
	var points []string
	for _, download := range []string{"chunks.pack.written", "chunks.pack.synced", "chunks.index.written"} {
		points = append(points, download, "restore/made") // The second attempt continues the first one's download.
	}
	for i := range 4 {
		points = append(points, fmt.Sprintf("restore/moved=kill@%d", i+1))
	}
	for _, point := range points {
		if !strings.Contains(point, "=") {
			point += "=kill"
		}
		killRestore(t, ctx, r, point, disk.recoverArgs(r, "--read-only")...)
		if strings.HasPrefix(point, "restore/made") { // The restore is complete at this failpoint.
			must(t, r.Start(ctx))
			waitNotice(t, ctx, r, "carried on alone")
			saved.check(t, ctx, r)
			must(t, r.Stop(ctx))
			must(t, os.RemoveAll(r.Home))
			must(t, os.RemoveAll(r.Tree))
		}
	}
	must(t, r.Init(ctx, disk.recoverArgs(r)...))
	must(t, r.Start(ctx))
	saved.check(t, ctx, r)
	must(t, c.WaitEqual(ctx))
}

// killRestore runs a command and checks that the given failpoint kills it.
func killRestore(t *testing.T, ctx context.Context, n *harness.Node, point string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(ctx, binary, append([]string{"--home", n.Home}, args...)...)
	cmd.Env = append(os.Environ(), failpoint.Env+"="+point)
	out, err := cmd.CombinedOutput()
	if st, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); err == nil || !ok || !st.Signaled() {
		t.Fatalf("%s: not killed: %v\n%s", point, err, out)
	}
}

// A node that joined late may lack old versions. Its backup fetches them from peers.
func TestBackupOfLateJoiner(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 1)
	a := c.Nodes[0]
	saved := make(versionSet)
	saved.fill(t, ctx, a)
	b, err := c.Add(ctx, "b")
	must(t, err)
	must(t, b.Stop(ctx))
	must(t, b.Start(ctx, failingKeeper))
	addFolder(t, ctx, b)
	disk := addBackup(t, ctx, b)
	backUpNow(t, ctx, b)
	must(t, a.Stop(ctx))
	must(t, b.Stop(ctx))

	r, err := c.NewNode("r")
	must(t, err)
	must(t, r.Init(ctx, disk.recoverArgs(r)...))
	must(t, r.Start(ctx))
	saved.check(t, ctx, r)
}

// A node loses its home directory but keeps its files, which become stale. After a restore,
// files that match a version in history are updated or deleted without a commit, even if that
// version is newer than the backup. Offline edits and pruned versions are preserved. Pruned
// versions look like new work, so `folder add` shows a plan and requires --prefer.
func TestRestoredHomeWithStaleFiles(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	const offline = "without a daemon"
	for _, tt := range []struct {
		name, policy                          string
		older, deletedThere, onlyHere, differ int
		want                                  map[string][]string // each file's content, followed by that of its conflict copies
	}{
		{"all history", "all", 2, 2, 0, 2,
			map[string][]string{"same": {"1"}, "old": {"3"}, "since": {"3"}, "edited": {"1", offline}, "both": {"3", offline}}},
		{"pruned history", "last=1", 0, 0, 2, 4,
			map[string][]string{"same": {"1"}, "old": {"3", "1"}, "since": {"3", "2"}, "edited": {"1", offline}, "both": {"3", offline},
				"gone": {"1"}, "short-lived": {"2"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 2*time.Minute)
			c := startCluster(t, ctx, 2)
			a, b := c.Nodes[0], c.Nodes[1]
			lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention="+tt.policy)
			restore := loseHome(t, ctx, c, a, b, offline)
			lockstep(t, ctx, a, 0, "folder", "retention", folderName, "--apply")
			head, err := a.Folder(ctx, folderName)
			must(t, err)

			restore()
			must(t, rejoin.Resume(ctx, home.Dir(b.Home)))
			must(t, b.Start(ctx))
			waitNotice(t, ctx, b, "restored from the backup")
			add := []string{"folder", "add", b.Tree, "--name", folderName}
			if tt.onlyHere > 0 {
				if stderr := lockstep(t, ctx, b, 1, add...).Stderr; !strings.Contains(stderr, "may be old versions") || !strings.Contains(stderr, "short-lived: only on this machine") {
					t.Errorf("without --prefer: %s", stderr)
				}
				if now, err := a.Folder(ctx, folderName); err != nil || now.HeadRevision != head.HeadRevision {
					t.Fatalf("head changed without confirmation: %+v, %v", now, err)
				}
				add = append(add, "--prefer", "both")
			}
			for _, dry := range []string{"--dry-run=true", "--dry-run=false"} {
				p := decode[api.FolderAddResult](t, lockstep(t, ctx, b, 0, append(add, "--json", dry)...).Stdout).Plan
				if p == nil || [...]int{p.Equal.Count, p.Outdated.Count, p.DeletedRemotely.Count, p.LocalOnly.Count, p.Different.Count} !=
					[...]int{1, tt.older, tt.deletedThere, tt.onlyHere, tt.differ} {
					t.Errorf("%s: unexpected plan %+v", dry, p)
				}
			}
			lockstep(t, ctx, b, 0, "wait", folderName, "--all")
			must(t, c.WaitEqual(ctx))
			if got := contents(t, a); !maps.EqualFunc(got, tt.want, slices.Equal) {
				t.Errorf("the folder has %q, want %q", got, tt.want)
			}
			for name, want := range tt.want {
				if got, err := os.ReadFile(treePath(a, name)); err != nil || string(got) != want[0] {
					t.Errorf("%s has wrong content: %q, %v", name, got, err)
				}
			}
			if got := conflicts(t, ctx, b); len(got) != tt.differ {
				t.Errorf("unexpected conflicts: %+v", got)
			}
			unchanged := []string{"same", "old", "since"}
			if tt.onlyHere == 0 {
				unchanged = append(unchanged, "gone", "short-lived")
			}
			for _, name := range unchanged {
				if newest := versions(t, ctx, a, name)[0].Revision; newest > head.HeadRevision {
					t.Errorf("revision %d changes %s, which the user did not modify", newest, name)
				}
			}
		})
	}
}

// loseHome backs up b, commits more versions and deletes b's home directory. It then edits both
// trees independently and returns what restores the home.
func loseHome(t *testing.T, ctx context.Context, c *harness.Cluster, a, b *harness.Node, offline string) (restore func()) {
	t.Helper()
	for _, name := range []string{"same", "old", "since", "gone", "edited", "both"} {
		writeFile(t, a, name, []byte("1"))
	}
	waitSynced(t, ctx, c, a)
	restore = saveHome(t, ctx, b)
	for _, name := range []string{"since", "short-lived"} { // These versions are newer than the backup.
		writeFile(t, a, name, []byte("2"))
	}
	waitSynced(t, ctx, c, a)
	waitIdle(t, ctx, c)

	must(t, b.Stop(ctx))
	must(t, os.RemoveAll(b.Home))
	for _, name := range []string{"edited", "both"} {
		writeFile(t, b, name, []byte(offline))
	}
	for _, name := range []string{"old", "since", "both"} {
		writeFile(t, a, name, []byte("3"))
	}
	for _, name := range []string{"gone", "short-lived"} {
		must(t, os.Remove(treePath(a, name)))
	}
	lockstep(t, ctx, a, 0, "wait", folderName)
	return restore
}

func backUpNow(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	lockstep(t, ctx, n, 0, "wait")
	lockstep(t, ctx, n, 0, "history", "gc") // This updates the backups at once.
	untilStatus(t, ctx, n, "the backups", func(st api.Status) bool {
		return !slices.ContainsFunc(st.Backups, func(r api.Backup) bool { return r.State != api.BackupCurrent })
	})
}
