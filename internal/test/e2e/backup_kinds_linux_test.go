package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
	"github.com/lockstep-sync/lockstep/internal/test/sshtest"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// kindTest is one machine with a backup of any kind.
type kindTest struct {
	*backupTest
	env      []string
	location []string // the URL and its flags
	dir      string   // where its files are; empty for S3
	keyFile  string
}

func (k *kindTest) options(o *harness.Options) { o.Env, o.Direct = k.env, true }

func (k *kindTest) addCommand(flags ...string) []string {
	return slices.Concat([]string{"backup", "add", "spare"}, k.location, flags)
}

func (k *kindTest) start(t *testing.T) *harness.Node {
	k.t, k.ctx = t, testContext(t, 5*time.Minute)
	k.Cluster = startCluster(t, k.ctx, 1, k.options)
	a := k.Nodes[0]
	k.commit(a, "first", 1, 1000)
	added := decode[api.BackupAddResult](t, k.run(a, k.addCommand("--json")...))
	k.keyFile = filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(k.keyFile, []byte(added.Key), 0o600))
	k.await(a, "")
	return a
}

// recoverTree recovers a new machine, and checks its files.
func (k *kindTest) recoverTree(want harness.Tree, flags ...string) *harness.Node {
	k.t.Helper()
	n, err := newCluster(k.t, k.options).NewNode("a")
	must(k.t, err)
	command := []string{"backup", "recover", "--key-file", k.keyFile, "--to", n.Tree, "--listen", "127.0.0.1:0"}
	k.run(n, slices.Concat(command, k.location, flags)...)
	n.Tree = filepath.Join(n.Tree, folderName)
	if d := harness.Diff(want, snapshot(k.t, n)); len(d) > 0 {
		k.t.Fatalf("the recovered tree differs: %s", harness.Summary(d))
	}
	return n
}

// stored returns the size of all that the backup holds, and the path of its largest file.
func (k *kindTest) stored() (size int, largest string) {
	if k.s3 != nil {
		_, size = k.objects()
		return size, ""
	}
	var most int64
	must(k.t, filepath.Walk(k.dir, func(path string, info os.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return nil // The writer may have renamed it.
		}
		size += int(info.Size())
		if info.Size() > most {
			most, largest = info.Size(), path
		}
		return nil
	}))
	return size, largest
}

func (k *kindTest) corruptLargest() {
	if k.s3 != nil {
		corruptLargestObject(k.t, k.ctx, k.s3)
		return
	}
	_, path := k.stored()
	data, err := os.ReadFile(path)
	must(k.t, err)
	data[len(data)/2] ^= 1
	must(k.t, os.WriteFile(path, data, 0o644))
}

func diskTest(dir string, flags ...string) *kindTest {
	return &kindTest{backupTest: &backupTest{}, location: append([]string{dir}, flags...), dir: dir}
}

func TestBackupKinds(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	t.Run("directory", func(t *testing.T) {
		diskTest(t.TempDir(), "--stays-attached").checkLifeCycle(t, "backend/written")
	})
	t.Run("sftp", func(t *testing.T) {
		server := sshtest.New(t)
		k := diskTest(filepath.Join(server.Dir, "backup"))
		k.location, k.env = []string{server.URL("backup")}, []string{"HOME=" + server.Home}
		k.checkLifeCycle(t, "backend/written")
	})
	t.Run("s3", func(t *testing.T) {
		server := s3test.New(t)
		k := &kindTest{backupTest: &backupTest{s3: server}, env: server.Env()}
		k.location = []string{server.URL("p"), "--endpoint", server.Endpoint}
		k.checkLifeCycle(t, "bucket/uploaded")
	})
}

// checkLifeCycle kills the writer at a failpoint of an upload, and then recovers, verifies and purges.
func (k *kindTest) checkLifeCycle(t *testing.T, point string) {
	a := k.start(t)
	old := k.commit(a, "file", 2, 1000)
	current := k.commit(a, "file", 3, 1000)
	k.run(a, "wait", folderName, "--copies", "2")
	want := snapshot(t, a)
	must(t, a.Stop(k.ctx))
	must(t, a.Start(k.ctx, "LOCKSTEP_FAILPOINTS="+point+"=kill"))
	writeFile(t, a, "cut off", randomBytes(4, 18<<20))
	go a.Run(k.ctx, "wait", folderName, "--copies", "2")
	must(t, errors.Join(waitExit(k.ctx, a), a.Kill()))

	wrong, err := repository.NewKey()
	must(t, errors.Join(err, os.WriteFile(k.keyFile+".wrong", []byte(wrong), 0o600)))
	list := append([]string{"backup", "recover", "--list", "--key-file", k.keyFile + ".wrong"}, k.location...)
	checkFails(t, k.ctx, a, 1, []string{"wrong recovery key"}, list...)
	n := k.recoverTree(want)
	must(t, n.Start(k.ctx))
	k.run(n, "wait", folderName, "--copies", "2")
	checkVersions(t, k.ctx, n, "file", current, old)
	k.run(n, "history", "verify")
	k.run(n, "history", "gc", "--now", "--yes")
	k.await(n, "")

	t.Log("verify finds damage and repairs it")
	k.commit(n, "secret", 5, 2<<20)
	k.run(n, "wait", folderName, "--copies", "2")
	k.corruptLargest()
	if out, _ := n.Run(k.ctx, "history", "verify", "--repair"); !containsWords(out.Stdout, "uploaded its content again") {
		t.Fatalf("verify printed: %s%s", out.Stdout, out.Stderr)
	}
	k.run(n, "history", "verify")
	k.recoverTree(snapshot(t, n), "--read-only") // The damaged pack is still there.

	t.Log("a purge leaves neither the file nor the upload that was cut off")
	must(t, os.Remove(treePath(n, "secret")))
	k.run(n, "wait", folderName)
	k.run(n, "history", "purge", folderName+":secret", "--yes")
	k.run(n, "history", "gc", "--now", "--yes")
	k.await(n, "")
	if size, _ := k.stored(); size > 512<<10 {
		t.Errorf("the remote still has %d bytes", size)
	}
	k.recoverTree(want, "--read-only")
}

func TestBackupUnplugged(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	dir := t.TempDir()
	diskTest(dir).checkUnplugging(t,
		func() error { return errors.Join(os.Rename(dir, dir+".away"), os.Mkdir(dir, 0o755)) },
		func() error { return syscall.Rename(dir+".away", dir) })
}

func TestBackupOnExFAT(t *testing.T) {
	testutil.SkipUnlessLong(t)
	exfat := filesystems[slices.IndexFunc(filesystems, func(f filesystem) bool { return f.name == "exfat" })]
	v := exfat.create(t)
	diskTest(v.dir).checkUnplugging(t,
		func() error { return syscall.Unmount(v.dir, 0) },
		func() error { return v.shell(v.mount).Run() })
	diskTest(exfat.create(t).dir, "--stays-attached").checkLifeCycle(t, "backend/written")
}

func (k *kindTest) checkUnplugging(t *testing.T, unplug, plug func() error) {
	a := k.start(t)
	checkCalm := func() {
		t.Helper()
		must(t, harness.Until(k.ctx, "the disk to be reported as unplugged", func() error {
			if out := k.run(a, "status"); !containsWords(out, "unplugged, and its copy was last updated") {
				return errors.New(out)
			}
			return nil
		}))
		k.run(a, "wait", folderName, "--copies", "1")
		k.run(a, "status", "--check")
		if out := k.run(a, "history", "verify"); !strings.Contains(out, "skipped backup spare") {
			t.Errorf("verify printed: %s", out)
		}
	}
	if f, err := a.Folder(k.ctx, folderName); err != nil || f.Replication.Copies != 1 || len(f.Replication.Keepers) != 1 {
		t.Errorf("the disk counts as a copy: %+v, %v", f.Replication, err)
	}
	must(t, harness.Until(k.ctx, "the disk to be ejected", unplug))
	checkCalm()
	k.commit(a, "meanwhile", 2, 1<<20)
	restartAll(t, k.ctx, k.Cluster)
	checkCalm()
	if list := decode[[]api.Backup](t, k.run(a, "backup", "ls", "--json")); list[0].Behind != 1 {
		t.Errorf("got %+v, want it one revision behind", list)
	}
	checkFails(t, k.ctx, a, 1, []string{"plug it in"}, k.addCommand()...)
	if entries, err := os.ReadDir(k.dir); err != nil || len(entries) > 0 {
		t.Fatalf("the mount point has %v: %v", entries, err)
	}
	must(t, harness.Until(k.ctx, "the disk to be mounted", plug))
	k.await(a, "")
	k.recoverTree(snapshot(t, a), "--read-only")

	t.Log("a disk that stays attached counts, and is missed")
	k.run(a, k.addCommand("--stays-attached")...)
	k.run(a, "wait", folderName, "--copies", "2")
	must(t, harness.Until(k.ctx, "the disk to be ejected", unplug))
	k.await(a, reason.BackupUnplugged.Code())
	lockstep(t, k.ctx, a, 5, "status", "--check")
}

func TestBackupDirectoryPlace(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	parent := t.TempDir()
	k := diskTest(filepath.Join(parent, "backup"))
	a := k.start(t)
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(a.Tree, link))
	for dir, message := range map[string]string{
		a.Tree:                  "inside the synced folder",
		link + "/new":           "inside the synced folder",
		a.Home + "/new":         "home directory",
		parent + "/usb/backups": "plugged in",
		k.dir:                   "--key-file",
	} {
		checkFails(t, k.ctx, a, 1, []string{message}, "backup", "add", "other", dir)
	}
	checkFails(t, k.ctx, a, 1, []string{"contains the backup spare"}, "folder", "add", parent, "--name", "other")

	t.Log("the disk comes back under another path")
	must(t, os.Rename(k.dir, k.dir+"2"))
	k.commit(a, "later", 2, 1000)
	k.run(a, "backup", "add", "spare", k.dir+"2")
	k.await(a, "")
	k.run(a, "backup", "rm", "spare")
	if list := decode[[]api.Backup](t, k.run(a, "backup", "ls", "--json")); len(list) != 0 {
		t.Errorf("remotes after the removal: %+v", list)
	}
}
