package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The cluster is lost twice. The second time, the backup is also damaged.
func TestRecoverFromBackup(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	server := s3test.New(t)
	ctx := testContext(t, 5*time.Minute)
	withKeys := func(o *harness.Options) { o.Env, o.Direct = server.Env(), true }
	c := startCluster(t, ctx, 2, withKeys)
	a := c.Nodes[0]
	lockstep(t, ctx, a, 0, "folder", "set", folderName, "copies=3")
	location := []string{server.URL("home"), "--endpoint", server.Endpoint}
	added := decode[api.BackupAddResult](t, lockstep(t, ctx, a, 0, append([]string{"--json", "backup", "add", "cloud"}, location...)...).Stdout)
	saved := make(versionSet)
	saved.fill(t, ctx, c.Nodes[1])
	tagged := snapshot(t, a)
	lockstep(t, ctx, a, 0, "history", "tag", "first", folderName)
	saved.write(t, ctx, a, "f", "after the tag")
	lockstep(t, ctx, a, 0, "wait", "--copies", "3")
	want := snapshot(t, a)

	keyFile := filepath.Join(t.TempDir(), "key")
	command := func(more ...string) []string {
		return slices.Concat([]string{"backup", "recover", "--key-file", keyFile, "--listen", "127.0.0.1:0"}, location, more)
	}
	newMachine := func() (c *harness.Cluster, n *harness.Node, to string) {
		c = newCluster(t, withKeys)
		n, err := c.NewNode("a")
		must(t, err)
		to, n.Tree = n.Tree, filepath.Join(n.Tree, folderName)
		return c, n, to
	}
	checkTree := func(n *harness.Node) {
		t.Helper()
		if d := harness.Diff(want, snapshot(t, n)); len(d) > 0 {
			t.Fatalf("the recovered tree differs: %s", harness.Summary(d))
		}
	}

	t.Log("refusals, and a rehearsal that leaves the bucket to its writer")
	_, r, to := newMachine()
	wrong, err := repository.NewKey()
	must(t, errors.Join(err, os.WriteFile(keyFile, []byte(wrong), 0o600)))
	checkRestoreFails(t, ctx, r, "wrong recovery key", command("--to", to)...)
	must(t, os.WriteFile(keyFile, []byte(added.Key+"\n"), 0o600))
	checkRestoreFails(t, ctx, r, "is not empty", command()...)
	checkRestoreFails(t, ctx, r, "some of your machines still work", command("--to", to)...)
	lockstep(t, ctx, r, 0, command("--to", to, "--read-only")...)
	checkTree(r)
	saved.write(t, ctx, a, "large", "an older version")
	lockstep(t, ctx, a, 0, "wait", "--copies", "3")
	want = snapshot(t, a)
	before, err := a.Folder(ctx, folderName)
	must(t, err)

	t.Log("an interrupted recovery to the former path")
	for _, n := range c.Nodes {
		must(t, errors.Join(n.Kill(), os.RemoveAll(n.Home), os.RemoveAll(n.Tree)))
	}
	c, r, _ = newMachine()
	r.Tree = a.Tree
	for _, point := range []string{"chunks.pack.written=kill", "restore/moved=kill@3", "restore/made=kill"} {
		cmd := exec.CommandContext(ctx, binary, command("--home", r.Home)...)
		cmd.Env = append(server.Env(), failpoint.Env+"="+point)
		if out, err := cmd.CombinedOutput(); err == nil || cmd.ProcessState.Exited() {
			t.Fatalf("%s: not killed: %v\n%s", point, err, out)
		}
	}
	lockstep(t, ctx, r, 0, command()...)
	checkTree(r)
	checkFails(t, ctx, r, 1, []string{"is already set up"}, command()...)
	must(t, r.Start(ctx))
	lockstep(t, ctx, r, 0, "wait")
	if after, err := r.Folder(ctx, folderName); err != nil || after.HistoryHash != before.HistoryHash {
		t.Errorf("history differs: %+v, %v", after, err)
	}
	saved.check(t, ctx, r)
	checkRestore(t, ctx, r, "first", tagged)

	t.Log("the recovered node writes the bucket and admits members")
	writeFile(t, r, "large", randomBytes(1, 2<<20))
	saved.write(t, ctx, r, "new/dir/file", "after the recovery")
	lockstep(t, ctx, r, 0, "wait", "--copies", "2")
	want = snapshot(t, r)
	_, err = c.Add(ctx, "b")
	must(t, errors.Join(err, c.Stop(ctx)))

	t.Log("the snapshots from before the recovery are still offered")
	_, trial, to := newMachine()
	snapshots := decode[[]struct{ Time time.Time }](t, lockstep(t, ctx, trial, 0, command("--list", "--json")...).Stdout)
	if len(snapshots) < 2 {
		t.Fatalf("the snapshots are %v", snapshots)
	}
	first := snapshots[0].Time.Local().Format(time.RFC3339)
	checkFails(t, ctx, trial, 1, []string{"no snapshot from before", first}, command("--to", to, "--read-only", "--before", first)...)

	t.Log("a corrupt object costs only the versions in its damaged part")
	corruptLargestObject(t, ctx, server)
	_, r, to = newMachine()
	res := decode[recovery.RestoreResult](t, lockstep(t, ctx, r, 5, command("--to", to, "--json")...).Stdout)
	if len(res.Corruption) != 1 || len(res.IncompleteNames) != 1 || !strings.HasPrefix(res.IncompleteNames[0], folderName+":large@") {
		t.Errorf("got %+v, want one corrupt object and one lost version of large", res)
	}
	delete(want, "large")
	checkTree(r)
	must(t, r.Start(ctx))
	saved.check(t, ctx, r)
	lockstep(t, ctx, r, 0, "rollback", fmt.Sprintf("%s:large@%d", folderName, before.HeadRevision))
	lockstep(t, ctx, r, 0, "wait")
}

// corruptLargestObject flips a bit in the middle of the server's largest object.
func corruptLargestObject(t *testing.T, ctx context.Context, server *s3test.Server) {
	t.Helper()
	all := slices.Collect(server.Client.ListObjectsIter(ctx, s3test.Bucket, minio.ListObjectsOptions{Recursive: true}))
	o := slices.MaxFunc(all, func(a, b minio.ObjectInfo) int { return int(a.Size - b.Size) })
	body, err := server.Client.GetObject(ctx, s3test.Bucket, o.Key, minio.GetObjectOptions{})
	must(t, err)
	b, err := io.ReadAll(body)
	must(t, errors.Join(err, body.Close()))
	b[len(b)/2] ^= 1
	_, err = server.Client.PutObject(ctx, s3test.Bucket, o.Key, bytes.NewReader(b), o.Size, minio.PutObjectOptions{})
	must(t, err)
}
