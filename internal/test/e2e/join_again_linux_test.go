package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The backup is behind when the server is lost. The first laptop that joins the recovered server brings the saves of
// all three machines, and the second adds only those that the first has not seen.
func TestJoinAgainBringsEveryonesSaves(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 4*time.Minute)
	c := startCluster(t, ctx, 3)
	server, anna, ben := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	run := func(n *harness.Node, args ...string) string {
		t.Helper()
		return lockstep(t, ctx, n, 0, args...).Stdout
	}
	want := make(map[string]string)
	save := func(n *harness.Node, path, text string) {
		t.Helper()
		writeFile(t, n, path, []byte(text))
		want[path] = text
	}
	remove := func(n *harness.Node, path string) {
		t.Helper()
		must(t, os.Remove(treePath(n, path)))
		delete(want, path)
	}
	run(server, "machine", "set", server.Name, "server=true")
	run(anna, "folder", "set", folderName, "history=thin", "copies=1")
	for _, path := range []string{"photo", "edited", "deleted", "on the server", "twice", "late"} {
		save(server, path, "in the backup: "+path)
	}
	run(server, "wait", "--all")
	disk := t.TempDir()
	key := decode[api.BackupAddResult](t, run(server, "backup", "add", "usb", disk, "--json")).Key
	untilStatus(t, ctx, server, "the backup to be current", func(st api.Status) bool {
		return len(st.Backups) == 1 && st.Backups[0].State == api.BackupCurrent
	})
	run(server, "backup", "rm", "usb")

	t.Log("all machines work on after the last backup")
	must(t, os.Remove(treePath(anna, "photo")))
	run(anna, "wait", "--all")
	deletion, err := anna.Folder(ctx, folderName)
	must(t, err)
	run(ben, "undo", fmt.Sprintf("%s@%d", folderName, deletion.HeadRevision))
	save(ben, "edited", "by ben")
	remove(ben, "deleted")
	run(ben, "wait", "--all")
	save(server, "on the server", "by the server")
	run(server, "wait", "--all")

	t.Log("anna never receives the content of one version, and misses the last saves")
	run(anna, "folder", "pause", folderName)
	first := strings.Repeat("first ", 5000)
	for _, text := range []string{first, "second"} {
		save(ben, "twice", text)
		run(ben, "wait")
	}
	run(anna, "status", "--linearizable")
	run(anna, "folder", "resume", folderName)
	run(anna, "wait", "--all")
	must(t, anna.Stop(ctx))
	onAnna := maps.Clone(want)
	save(ben, "late", "only ben has this")
	run(ben, "wait")
	must(t, errors.Join(ben.Stop(ctx), server.Stop(ctx)))

	recovered, err := newCluster(t, func(o *harness.Options) { o.Direct = true }).NewNode("a")
	must(t, err)
	recovery := exec.CommandContext(ctx, binary, "--home", recovered.Home,
		"backup", "recover", disk, "--to", recovered.Tree, "--listen", "127.0.0.1:0")
	recovery.Env = []string{"LOCKSTEP_RECOVERY_KEY=" + key}
	if out, err := recovery.CombinedOutput(); err != nil {
		t.Fatalf("backup recover: %v: %s", err, out)
	}
	recovered.Tree = filepath.Join(recovered.Tree, folderName)
	must(t, recovered.Start(ctx))
	joinAgain := func(n *harness.Node) {
		t.Helper()
		must(t, n.Start(ctx))
		run(n, "machine", "join", decode[api.Invite](t, run(recovered, "invite", "--json")).Token)
		waitNotice(t, ctx, n, "rejoined the others")
		run(n, "wait", "--all", "--timeout", "60s")
	}
	joinAgain(anna)
	for _, n := range []*harness.Node{recovered, anna} {
		checkContents(t, n, onAnna)
	}
	joinAgain(ben)
	for _, n := range []*harness.Node{recovered, anna, ben} {
		checkContents(t, n, want)
	}
	checkVersions(t, ctx, recovered, "twice", "second", first, "in the backup: twice")
}
