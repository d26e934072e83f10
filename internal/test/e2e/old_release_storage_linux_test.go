package e2e

import (
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
)

func TestOldReleaseRefusesHome(t *testing.T) {
	r := newReleaseTest(t, 3*time.Minute)
	owner := r.start(binary).Nodes[0]
	guest := r.addGuest(owner, "guest", r.old)
	r.install(guest, binary)
	r.checkSyncs("before", owner, guest)
	tooNew := "needs a newer version of Lockstep"
	for _, n := range []*harness.Node{guest, owner} {
		r.finish(n)
		must(t, n.Stop(r.ctx))
		writeFile(t, n, "unsent by "+n.Name, []byte("kept"))
		n.Binary = r.old
		r.checkRefusesHome(n, tooNew, "doctor")
		r.checkRefusesHome(n, tooNew, "init") // That release has no `machine init`.
		r.checkRefusesHome(n, "is not running", "status")
		r.checkRefusesHome(n, "is not running", "machine", "leave", "--yes")
		r.checkRefusesHome(n, tooNew, "daemon")
		r.checkRefusesHome(n, tooNew, "up", n.Tree)
		n.Binary = binary
		must(t, n.Start(r.ctx))
	}
	waitContent(t, r.ctx, treePath(owner, "unsent by guest"), "kept")
	waitContent(t, r.ctx, treePath(guest, "unsent by a"), "kept")
}

// checkRefusesHome checks that a command fails with the message, and changes neither n's home nor its folder.
func (r releaseTest) checkRefusesHome(n *harness.Node, message string, args ...string) {
	r.t.Helper()
	root := filepath.Dir(n.Home)
	files := func() harness.Tree {
		tree, err := harness.Snapshot(root)
		must(r.t, err)
		return tree
	}

	before := files()
	res, err := n.Run(testContext(r.t, time.Minute), args...)
	if err != nil || res.Code == 0 || !containsWords(res.Stdout+res.Stderr, message) {
		r.t.Errorf("%q on %s: got %+v, %v; want a failure that says %q", args, n.Name, res, err, message)
	}
	if diff := harness.Diff(before, files()); len(diff) > 0 {
		r.t.Errorf("%q on %s changed files: %q", args, n.Name, diff)
	}
}

func TestOldReleaseBackup(t *testing.T) {
	r := newReleaseTest(t, 5*time.Minute)
	backup := &backupTest{Cluster: r.start(binary), t: t, ctx: r.ctx, s3: s3test.New(t)}
	a := backup.Nodes[0]
	key := backup.add(a, "created")
	saved := make(versionSet)
	upload := func(content string) {
		t.Helper()
		saved.write(t, r.ctx, a, "f", content)
		r.run(a, "wait", "--copies", "2")
	}
	recoverWith := func(program string, flags ...string) (*harness.Node, string, error) {
		n := r.newNode(newCluster(t, withoutProxies), "a", program)
		cmd := exec.CommandContext(r.ctx, program, "--home", n.Home, "backup", "recover", backup.s3.URL("p"),
			"--endpoint", backup.s3.Endpoint, "--to", n.Tree, "--listen", "127.0.0.1:0")
		cmd.Args = append(cmd.Args, flags...)
		cmd.Env = append(backup.s3.Env(), "LOCKSTEP_RECOVERY_KEY="+key)
		out, err := cmd.CombinedOutput()
		return n, string(out), err
	}
	checkRecovers := func(program string, want level.Level, flags ...string) {
		t.Helper()
		n, out, err := recoverWith(program, flags...)
		if err != nil {
			t.Fatalf("remote recover: %v: %s", err, out)
		}
		must(t, n.Start(r.ctx))
		saved.check(t, r.ctx, n)
		must(t, n.Stop(r.ctx))
		r.checkLevel(want, n)
	}
	// The backup still has snapshots that the old release can read. It must not quietly fall back to one.
	checkRefused := func(flags ...string) {
		t.Helper()
		before, _ := backup.objects()
		_, out, err := recoverWith(r.old, flags...)
		if err == nil || !strings.Contains(out, "needs a newer version of Lockstep") {
			t.Errorf("remote recover %q: got %v and %q, want advice to upgrade", flags, err, out)
		}
		if after, _ := backup.objects(); !reflect.DeepEqual(before, after) {
			t.Errorf("remote recover %q changed the bucket", flags)
		}
	}

	upload("by the new release")
	checkRecovers(r.old, level.Floor, "--read-only")
	checkRecovers(binary, level.Floor, "--read-only")
	r.install(a, r.old)
	upload("by the old release")
	checkRecovers(binary, level.Floor, "--read-only")

	r.install(a, binary)
	r.finish(a)
	upload("after the upgrade")
	must(t, a.Stop(r.ctx))
	checkRefused("--read-only")
	checkRefused()
	checkRecovers(binary, level.Latest)
	checkRefused()
}
