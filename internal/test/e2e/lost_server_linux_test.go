package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// dependOnServer makes a node the only voter, and the only keeper of the test folder.
func dependOnServer(t *testing.T, ctx context.Context, c *harness.Cluster, server *harness.Node) {
	t.Helper()
	lockstep(t, ctx, server, 0, "machine", "set", server.Name, "server=true")
	lockstep(t, ctx, server, 0, "folder", "set", folderName, "copies=1", "history=full")
	for _, n := range c.Nodes {
		untilStatus(t, ctx, n, "the server to have every role", func(st api.Status) bool {
			votesDiffer := slices.ContainsFunc(st.Cluster.Nodes, func(m api.ClusterMember) bool {
				return m.Server != (m.Role == "voter")
			})
			keepers := st.Folders[0].Replication.Keepers
			return !votesDiffer && len(keepers) == 1 && keepers[0].Name == server.Name
		})
	}
}

// passDayWithoutServer restarts n, after moving the start of the absence that it has stored back by a day.
func passDayWithoutServer(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	waitNotice(t, ctx, n, "to add to history again")
	if out := lockstep(t, ctx, n, 0, "status").Stdout; strings.Contains(out, "recover`") {
		t.Errorf("recovery is offered at once: %s", out)
	}
	must(t, n.Stop(ctx))
	options := local.Options{Log: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) }}
	db, err := local.Open(home.Dir(n.Home).LocalDir(), options)
	must(t, err)
	var since time.Time
	_, err = db.ReadNote(cluster.AbsenceNote, &since)
	must(t, err)
	if since.IsZero() {
		t.Error("the absence was not stored")
	}
	note, err := json.Marshal(since.Add(-24 * time.Hour))
	must(t, err)
	must(t, errors.Join(db.SetNote(cluster.AbsenceNote, note, true), db.Close()))
	must(t, n.Start(ctx))
	waitNotice(t, ctx, n, "broken, lost or stolen?")
}

// recoverOnTerminal runs `recover` with the answers to its questions, and returns what it showed on one line.
func recoverOnTerminal(t *testing.T, ctx context.Context, n *harness.Node, code int, answers ...string) string {
	t.Helper()
	return runOnTerminal(t, ctx, n, "recover", code, answers...)
}

// runOnTerminal is like recoverOnTerminal, for any command of one word.
func runOnTerminal(t *testing.T, ctx context.Context, n *harness.Node, command string, code int, answers ...string) string {
	t.Helper()
	ptmx, tty, err := testutil.OpenTerminal(100)
	must(t, err)
	defer ptmx.Close()
	cmd := exec.CommandContext(ctx, binary, "--home", n.Home, command)
	cmd.Env = []string{"TERM=dumb", "LOCKSTEP_NOTIFICATIONS=off", "LOCKSTEP_UI_PORT=0"}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	must(t, errors.Join(cmd.Start(), tty.Close()))
	// An unexpected question gets an empty answer, so that the test fails instead of hanging.
	_, err = ptmx.WriteString(strings.Join(answers, "\n") + "\n\n\n\n")
	must(t, err)
	shown, _ := io.ReadAll(ptmx) // ends with EIO
	t.Logf("%s", shown)
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != code {
		t.Fatalf("%s: %v, want exit code %d", command, err, code)
	}
	return strings.Join(strings.Fields(string(shown)), " ")
}

// The only voter and keeper is lost, and the user recovers on the laptop that is behind.
func TestLostServer(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 6*time.Minute)
	c := startCluster(t, ctx, 3)
	server, behind, ahead := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	dependOnServer(t, ctx, c, server)
	want := map[string]string{}
	write := func(n *harness.Node, name, text string) {
		writeFile(t, n, name, []byte(text))
		want[name] = text
	}
	write(server, "old", "everyone has it")
	write(server, "edited", "draft")
	lockstep(t, ctx, server, 0, "wait", "--all")
	must(t, behind.Stop(ctx))
	write(server, "missed", "one laptop has it")
	lockstep(t, ctx, server, 0, "history", "tag", "late", folderName)
	lockstep(t, ctx, ahead, 0, "wait", "--linearizable")
	must(t, ahead.Stop(ctx))
	writeFile(t, server, "night", []byte("only the server has it"))
	lockstep(t, ctx, server, 0, "wait")
	must(t, server.Kill())

	t.Log("after a day, a laptop offers to recover")
	must(t, behind.Start(ctx))
	passDayWithoutServer(t, ctx, behind)
	waitNotice(t, ctx, behind, `cannot reach "a" or "c"`)
	if shown := recoverOnTerminal(t, ctx, behind, 1, "n", "yes"); !strings.Contains(shown, "cannot reach: a, c.") {
		t.Error("recover does not name the unreachable machines")
	}

	t.Log("it takes what the other has, which follows")
	write(behind, "queued", "saved during the outage")
	write(ahead, "edited", "also saved during the outage")
	must(t, ahead.Start(ctx))
	untilStatus(t, ctx, behind, "contact", func(st api.Status) bool { return st.Cluster.Nodes[2].Online })
	if shown := recoverOnTerminal(t, ctx, behind, 0, "n", "a"); !strings.Contains(shown, "by themselves: c.") {
		t.Error("recover does not name the machine that follows")
	}
	untilStatus(t, ctx, ahead, "the rejoin", func(st api.Status) bool {
		if strings.Contains(render.ForTerminal(st.Cluster.Reasons...), "run `lockstep recover`") {
			t.Fatalf("a second recovery is suggested: %s", st.Cluster.Notice)
		}
		return st.Cluster.HasQuorum
	})
	waitNotice(t, ctx, ahead, "rejoined the others")
	for _, n := range []*harness.Node{ahead, behind} {
		lockstep(t, ctx, n, 0, "wait", "--all", "--copies", "1", "--timeout", "90s")
		checkContents(t, n, want)
		lockstep(t, ctx, n, 0, "history", "cat", folderName+":missed@late")
		lockstep(t, ctx, n, 0, "status", "--check")
	}

	t.Log("the current files are protected again")
	lockstep(t, ctx, behind, 0, "history", "tag", "safe", folderName)
	lockstep(t, ctx, ahead, 0, "wait", "--linearizable")
	must(t, errors.Join(ahead.Stop(ctx), behind.Stop(ctx)))
	originals := map[string]string{}
	for name, text := range want {
		originals[name] = text
		write(ahead, name, "overwritten")
		write(behind, name, "overwritten")
	}
	must(t, errors.Join(behind.Start(ctx), ahead.Start(ctx)))
	lockstep(t, ctx, ahead, 0, "wait", "--all", "--timeout", "60s")
	for name, text := range originals {
		if got := lockstep(t, ctx, behind, 0, "history", "cat", folderName+":"+name+"@safe").Stdout; got != text {
			t.Errorf("%s was %q, want %q", name, got, text)
		}
	}

	t.Log("the server returns with other history, and loses nothing")
	must(t, server.Start(ctx))
	waitNotice(t, ctx, server, "the cluster has split")
	waitNotice(t, ctx, behind, "the cluster has split")
	lockstep(t, ctx, server, 0, "machine", "rejoin")
	waitNotice(t, ctx, server, "rejoined the others")
	lockstep(t, ctx, server, 0, "wait", "--all", "--timeout", "90s")
	want["night"] = "only the server has it"
	for _, n := range c.Nodes {
		checkContents(t, n, want)
	}
}

// loseServerWithBackup kills the first of two nodes, which has two guests and writes a backup. It returns the
// backup's recovery key.
func loseServerWithBackup(t *testing.T, ctx context.Context, c *harness.Cluster, r api.BackupAddRequest) string {
	t.Helper()
	server, laptop := c.Nodes[0], c.Nodes[1]
	dependOnServer(t, ctx, c, server)
	for _, guest := range []string{"alice", "bob"} {
		lockstep(t, ctx, server, 0, "share", "add", folderName, guest)
	}
	added, err := api.OpBackupAdd.Call(ctx, server.Client(), r)
	must(t, err)
	writeFile(t, server, "photo", []byte("beach"))
	lockstep(t, ctx, server, 0, "wait", "--all")
	untilStatus(t, ctx, server, "the backup", isBackedUp)
	lockstep(t, ctx, laptop, 0, "wait", "--linearizable")
	must(t, server.Kill())
	passDayWithoutServer(t, ctx, laptop)
	return added.Key
}

func isBackedUp(st api.Status) bool {
	return len(st.LostBackups) == 0 && len(st.Backups) == 1 && st.Backups[0].State == api.BackupCurrent
}

// checkTookOver checks that n continues the backup, and has resumed the first share only.
func checkTookOver(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	writeFile(t, n, "next", []byte("mountains"))
	lockstep(t, ctx, n, 0, "wait")
	untilStatus(t, ctx, n, "the backup", isBackedUp)
	shares, err := api.OpShares.Call(ctx, n.Client(), api.SharesRequest{})
	must(t, err)
	if shares.Guests[0].State != api.GuestInvited || shares.Guests[1].State != api.GuestSuspended {
		t.Errorf("shares: %+v", shares.Guests)
	}
}

func bucketOn(s3 *s3test.Server) api.BackupAddRequest {
	return api.BackupAddRequest{
		Name: "backup", URL: s3.URL("Home"), Endpoint: s3.Endpoint, AccessKey: s3.AccessKey, SecretKey: s3.SecretKey,
	}
}

func TestLostServerWithBackup(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	r := bucketOn(s3test.New(t))
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2)
	key := loseServerWithBackup(t, ctx, c, r)
	recoverOnTerminal(t, ctx, c.Nodes[1], 0, "n", "a", "y", "n", r.URL, r.Endpoint, r.AccessKey, r.SecretKey, key)
	checkTookOver(t, ctx, c.Nodes[1])
}

// The user first names the wrong directory, and is asked again.
func TestLostServerWithDisk(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	wrong := t.TempDir()
	r := api.BackupAddRequest{Name: "backup", URL: t.TempDir()}
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2)
	key := loseServerWithBackup(t, ctx, c, r)
	recoverOnTerminal(t, ctx, c.Nodes[1], 0, "n", "a", "y", "n", wrong, key, r.URL, key)
	checkTookOver(t, ctx, c.Nodes[1])
}

// nightVideo has many chunks, some of which are zeros.
func nightVideo() string {
	video := make([]byte, 24<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(video)
	clear(video[1<<20 : 4<<20])
	return string(video)
}

// loseServerAtNight kills the first of two nodes after it has backed up what night saves, which the second never
// receives because it is stopped. It returns a backup for each name.
func loseServerAtNight(
	t *testing.T, ctx context.Context, c *harness.Cluster, night func(), names ...string,
) (backups []api.BackupAddResult) {
	t.Helper()
	server, laptop := c.Nodes[0], c.Nodes[1]
	dependOnServer(t, ctx, c, server)
	for _, name := range names {
		added, err := api.OpBackupAdd.Call(ctx, server.Client(), api.BackupAddRequest{Name: name, URL: t.TempDir()})
		must(t, err)
		backups = append(backups, added)
	}
	writeFile(t, server, "day", []byte("day"))
	lockstep(t, ctx, server, 0, "wait", "--all")
	lockstep(t, ctx, laptop, 0, "wait", "--linearizable")
	must(t, laptop.Stop(ctx))
	night()
	backUpNow(t, ctx, server)
	must(t, server.Kill())
	return backups
}

// A machine whose home was restored continues its backups.
func TestRestoredMachineContinuesItsBackup(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, tt := range []struct {
		name        string
		nodes, lost int // lost is an index; 0 is the server
	}{
		{name: "server", nodes: 2},
		{name: "laptop", nodes: 2, lost: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 4*time.Minute)
			c := startCluster(t, ctx, tt.nodes)
			lockstep(t, ctx, c.Nodes[0], 0, "machine", "set", "a", "server=true")
			must(t, c.WaitVoters(ctx, 1))
			lost := c.Nodes[tt.lost]
			writeFile(t, lost, "plan.md", []byte("plan"))
			waitSynced(t, ctx, c, lost)

			addBackup(t, ctx, lost)
			backUpNow(t, ctx, lost)
			restore := saveHome(t, ctx, lost)
			must(t, lost.Stop(ctx))

			restore()
			r := lost
			must(t, os.RemoveAll(r.Tree))
			lockstep(t, ctx, r, 0, "up", "--detach", "--name", folderName, r.Tree)
			defer lockstep(t, context.WithoutCancel(ctx), r, 0, "stop")
			waitContent(t, ctx, treePath(r, "plan.md"), "plan")
			untilStatus(t, ctx, r, "the backup to continue", func(st api.Status) bool {
				return len(st.LostBackups) == 0 && len(st.Backups) == 1 && st.Backups[0].State == api.BackupCurrent
			})
		})
	}
}

// A machine that version 0.4 restored from a backup file lacks the keys of its backups, and asks for them.
func TestRestoredMachineAsksForItsBackup(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for name, newerDisk := range map[string]bool{"only machine": false, "only machine with a newer disk": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 4*time.Minute)
			c := startCluster(t, ctx, 1)
			lost := c.Nodes[0]
			writeFile(t, lost, "plan.md", []byte("plan"))
			disk := addBackup(t, ctx, lost)
			backUpNow(t, ctx, lost)

			// Like that restore, a read-only recovery gives a machine with the cluster's history and no backup.
			r, err := c.NewNode("r")
			must(t, err)
			lockstep(t, ctx, r, 0, disk.recoverArgs(r, "--read-only")...)
			reminder := api.LostBackup{Name: "usb", Writer: lost.Name}
			db, err := local.Open(home.Dir(r.Home).LocalDir(), local.Options{Fatal: func(err error) { t.Error(err) }})
			must(t, err)
			must(t, backup.SaveLost(db, []backup.Lost{{LostBackup: reminder, Restored: true}}))
			must(t, db.Close())
			if newerDisk {
				writeFile(t, lost, "later.md", []byte("later"))
				backUpNow(t, ctx, lost)
			}
			must(t, lost.Stop(ctx))

			must(t, r.Start(ctx))
			untilStatus(t, ctx, r, "the reminder", func(st api.Status) bool {
				return slices.Equal(st.LostBackups, []api.LostBackup{reminder})
			})
			add := []string{"backup", "add", "usb", disk.dir, "--key-file", disk.keyFile}
			if newerDisk { // The disk has the better history, which must not be replaced.
				checkFails(t, ctx, r, 1, []string{"backup recover"}, add...)
				return
			}
			lockstep(t, ctx, r, 0, add...)
			untilStatus(t, ctx, r, "the backup to continue", func(st api.Status) bool {
				return len(st.LostBackups) == 0 && len(st.Backups) == 1 && st.Backups[0].State == api.BackupCurrent
			})
		})
	}
}

func TestRecoverOnEmptyHomeAsksForTheBackup(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 1)
	lost := c.Nodes[0]
	writeFile(t, lost, "plan.md", []byte("plan"))
	added, err := api.OpBackupAdd.Call(ctx, lost.Client(), api.BackupAddRequest{Name: "usb", URL: t.TempDir()})
	must(t, err)
	backUpNow(t, ctx, lost)
	must(t, lost.Stop(ctx))

	r, err := c.NewNode("r")
	must(t, err)
	must(t, os.MkdirAll(r.Home, 0o700))
	settings := fmt.Sprintf("listen = %q\n", freeAddress(t))
	must(t, os.WriteFile(home.Dir(r.Home).SettingsFile(), []byte(settings), 0o600))
	checkFails(t, ctx, r, 2, []string{"lockstep backup recover"}, "recover")
	recoverOnTerminal(t, ctx, r, 2, "")
	recoverOnTerminal(t, ctx, r, 0, added.URL, added.Key, r.Tree)
	waitContent(t, ctx, filepath.Join(r.Tree, folderName, "plan.md"), "plan")
}

func TestRecoverOnCopyOffersToRejoin(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2)
	original := c.Nodes[0]
	lockstep(t, ctx, original, 0, "wait", "--all")
	must(t, original.Stop(ctx))
	clone := cloneNode(t, ctx, c, original)
	must(t, original.Start(ctx))
	writeFile(t, original, "plan.md", []byte("plan"))
	lockstep(t, ctx, original, 0, "wait", "--all")
	must(t, clone.Start(ctx))
	waitNotice(t, ctx, clone, "lockstep machine rejoin --name")

	checkFails(t, ctx, clone, 2, []string{"lockstep machine rejoin"}, "recover")
	recoverOnTerminal(t, ctx, clone, 1, "")
	if shown := recoverOnTerminal(t, ctx, clone, 0, "1", "twin"); !strings.Contains(shown, "as twin") {
		t.Errorf("the copy has not joined under its new name: %s", shown)
	}
	waitContent(t, ctx, treePath(clone, "plan.md"), "plan")
}

// A stolen server had backed up files that the laptop never received.
func TestLostServerWithNewerBackup(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 2)
	server, laptop := c.Nodes[0], c.Nodes[1]
	userHome := t.TempDir()
	backups := loseServerAtNight(t, ctx, c, func() {
		writeFile(t, server, "day", []byte("draft"))
		lockstep(t, ctx, server, 0, "wait")
		writeFile(t, server, "day", []byte("edited at night"))
		writeFile(t, server, "video", []byte(nightVideo()))
		scans := t.TempDir()
		must(t, os.WriteFile(filepath.Join(scans, "bill"), []byte("bill"), 0o600))
		lockstep(t, ctx, server, 0, "folder", "add", scans, "--name", "scans")
	}, "backup", "later", "spare")
	keyFile := func(r api.BackupAddResult) string {
		name := filepath.Join(t.TempDir(), "key")
		must(t, os.WriteFile(name, []byte(r.Key), 0o600))
		return name
	}
	expect := func(dir, pattern, want string) {
		t.Helper()
		names, _ := filepath.Glob(filepath.Join(dir, pattern))
		if len(names) != 1 {
			t.Fatalf("%s matches %q", pattern, names)
		}
		if got, err := os.ReadFile(names[0]); string(got) != want {
			t.Errorf("%s is %.20q, %v; want %.20q", pattern, got, err, want)
		}
	}
	writeFile(t, laptop, "day", []byte("edited in the morning"))
	must(t, laptop.Start(ctx, "HOME="+userHome))
	waitNotice(t, ctx, laptop, "to add to history again")
	shown := recoverOnTerminal(t, ctx, laptop, 0, "y", "a", backups[0].URL, backups[0].Key)
	for _, text := range []string{"lockstep invite", "rescued 3 files", "not synced", "now makes backup backup"} {
		if !strings.Contains(shown, text) {
			t.Errorf("recover does not mention %q", text)
		}
	}
	expect(userHome, "Rescued from backup/scans/bill", "bill")
	lockstep(t, ctx, laptop, 5, "status", "--check")

	t.Log("a skipped backup can be added later, or given up")
	lockstep(t, ctx, laptop, 0, "wait")
	lockstep(t, ctx, laptop, 0, "backup", "add", "later", backups[1].URL, "--key-file", keyFile(backups[1]))
	lockstep(t, ctx, laptop, 0, "backup", "rm", "spare")
	backUpNow(t, ctx, laptop)
	lockstep(t, ctx, laptop, 0, "status", "--check")

	t.Log("the continued backup has every version once")
	next, err := newCluster(t).NewNode("next")
	must(t, err)
	restored := t.TempDir()
	lockstep(t, ctx, next, 0, "backup", "recover", backups[0].URL, "--read-only", "--to", restored,
		"--key-file", keyFile(backups[0]), "--listen", "127.0.0.1:0")
	expect(restored, "*/day", "edited in the morning")
	expect(restored, "*/Rescued from */day", "edited at night")
	expect(restored, "*/Rescued from */video", nightVideo())
	expect(restored, "*/Rescued from */Older versions/*/day", "draft")
	lockstep(t, ctx, laptop, 0, "backup", "rm", "backup", "--force")
	lockstep(t, ctx, laptop, 0, "status", "--check")
}

func TestBrowserStolenServer(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	u := newUITest(t)
	must(t, u.cluster.Share(u.ctx, folderName))
	night := func() { writeFile(t, u.desktop, "night", []byte("stars")) }
	backup := loseServerAtNight(t, u.ctx, u.cluster, night, "backup")[0]
	must(t, u.laptop.Start(u.ctx))
	u.signIn(u.laptop)
	waitNotice(t, u.ctx, u.laptop, "to add to history again")
	u.see("switch on or reconnect")
	u.click("Show machines")
	u.see("from a backup: Join again…")
	u.seeNo("lockstep recover")
	u.audit("first-day")
	u.click("Carry on without desktop…",
		"Could someone else have it? Lock desktop out. Each of your other machines then needs a new invite.")
	u.fill("If desktop is gone for good, type its name", "desktop")
	u.click("Recover")
	u.see("All other machines are locked out")
	u.click("Reconnect backup")
	u.fill("Directory", backup.URL)
	u.fill("Recovery key", backup.Key)
	u.click("Continue the backup")
	u.see("Rescued from backup")
	u.audit("rescued")
	u.click("Continue")
	u.see("All other machines are locked out")
	backUpNow(t, u.ctx, u.laptop)
	got := lockstep(t, u.ctx, u.laptop, 0, "history", "cat", folderName+":Rescued from backup/night@head")
	if got.Stdout != "stars" {
		t.Errorf("the rescued file is %q", got.Stdout)
	}

	t.Log("the thief switches the server on")
	must(t, u.desktop.Start(u.ctx))
	waitNotice(t, u.ctx, u.desktop, "the cluster has split")
	checkFails(t, u.ctx, u.desktop, 1, []string{"have removed this one"}, "machine", "rejoin")
	lockstep(t, u.ctx, u.laptop, 0, "status", "--check")
}

func TestBrowserLostServer(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	u := newUITest(t)
	r := bucketOn(s3test.New(t))
	must(t, u.cluster.Share(u.ctx, folderName))
	lockstep(t, u.ctx, u.desktop, 0, "public", "on", "files.example.org", "--proxy", "localhost", "--listen", freeAddress(t))
	lockstep(t, u.ctx, u.desktop, 0, "share", "link", folderName, "--name", "granny")
	key := loseServerWithBackup(t, u.ctx, u.cluster, r)
	u.signIn(u.laptop)
	u.see("broken, lost or stolen?")
	u.see("from a backup: Join again…")
	u.click("Carry on without desktop…")
	u.fill("If desktop is gone for good, type its name", "desktop")
	u.audit("recover")
	u.click("Recover", "Resume alice in "+folderName)
	u.seeNo("The guest alice")
	checkOffersFormerAddress(u.browser, "Carrying on without desktop")
	u.see("When you have a new server, invite it")
	u.see("Continue it on the machine that has its disk")
	u.audit("recovered")
	u.click("Reconnect backup", "Cancel")
	u.until("the checklist with its own button, which Home has too",
		`() => [...document.querySelectorAll("dialog button")].some((b) => b.innerText === "Reconnect backup")`)

	// Reconnecting never starts a new backup.
	_, err := api.OpBackupReconnect.Call(u.ctx, u.laptop.Client(), r)
	if !strings.Contains(fmt.Sprint(err), "required") {
		t.Errorf("reconnecting without a key: %v", err)
	}
	u.click("Reconnect backup")
	u.fill("Where is the backup?", "bucket")
	u.fill("Bucket", r.URL)
	u.fill("S3 server", r.Endpoint)
	u.fill("Access key ID", r.AccessKey)
	u.fill("Secret access key", r.SecretKey)
	u.fill("Recovery key", key)
	u.click("Continue the backup")
	u.see("The guest bob")
	checkTookOver(t, u.ctx, u.laptop)
}
