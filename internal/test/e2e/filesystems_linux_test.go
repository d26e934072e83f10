package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// filesystem is a real filesystem that tests can mount.
type filesystem struct {
	name string
	// format and mount are shell commands. $1 is a loop device, or a directory if format is empty.
	// $2 is the mount point.
	format, mount string
	// lacks has the limitations that the probe must find.
	lacks limitations
}

type limitations struct{ permissions, symlinks, inodes, fineTimes, names, exchange bool }

var filesystems = []filesystem{
	{"ext4", "mkfs.ext4 -q $1", "mount $1 $2", limitations{}},
	{"xfs", "mkfs.xfs -q $1", "mount $1 $2", limitations{}},
	{"btrfs", "mkfs.btrfs -q $1", "mount $1 $2", limitations{}},
	{"tmpfs", "", "mount -t tmpfs tmpfs $2", limitations{}},
	{"exfat", "mkfs.exfat $1", "mount.exfat-fuse $1 $2",
		limitations{permissions: true, symlinks: true, inodes: true, fineTimes: true, names: true, exchange: true}},
	{"ntfs", "mkfs.ntfs -Q $1", "ntfs-3g $1 $2", limitations{permissions: true, exchange: true}},
	{"bindfs", "", "bindfs --chmod-deny $1 $2", limitations{permissions: true, exchange: true}},
	{"sshfs", "", "sshfs -o ssh_command=$PWD/testdata/local-sftp localhost:$1 $2", limitations{inodes: true, fineTimes: true, exchange: true}},
}

// volume is an instance of a filesystem.
type volume struct {
	filesystem
	source, dir string
}

// create mounts a new volume, or skips the test if this machine cannot.
func (f filesystem) create(t *testing.T) *volume {
	t.Helper()
	requireRoot(t)
	v := &volume{f, t.TempDir(), t.TempDir()}
	run := func(script string) string {
		out, err := v.shell(script).CombinedOutput()
		if err != nil {
			t.Skipf("cannot mount %s: %s: %v: %s", f.name, script, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	if f.format != "" {
		v.source = run("truncate -s 320M $1/image && losetup --find --show $1/image")
		t.Cleanup(func() { mustRun(t, "losetup", "-d", v.source) })
		run(f.format)
	}
	run(f.mount)
	t.Cleanup(func() { syscall.Unmount(v.dir, syscall.MNT_DETACH) })
	return v
}

func (v *volume) shell(script string) *exec.Cmd {
	return exec.Command("sh", "-c", script, "sh", v.source, v.dir)
}

// replug unmounts the volume until n has noticed, and mounts it again.
func (v *volume) replug(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	must(t, harness.Until(ctx, "the unmount", func() error { return syscall.Unmount(v.dir, 0) }))
	waitHalted(t, ctx, n)
	must(t, harness.Until(ctx, "the mount", func() error { return v.shell(v.mount).Run() }))
	lockstep(t, ctx, n, 0, "wait", folderName)
}

func TestFilesystemConformance(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, f := range filesystems {
		t.Run(f.name, func(t *testing.T) {
			v := f.create(t)
			root, err := vfs.OpenReal(v.dir)
			must(t, err)
			defer root.Close()
			c, err := vfs.Probe(root, "probe")
			must(t, err)
			if got := (limitations{c.NoPermissions, c.NoSymlinks, c.NoInodes, c.CoarseTimes(), c.RestrictsCharacters, c.NoExchange}); got != f.lacks || c.NoModTimes {
				t.Errorf("the probe found %+v, want the limitations %+v", c, f.lacks)
			}
			vfstest.Run(t, func(t *testing.T) vfs.FS {
				dir, err := os.MkdirTemp(v.dir, "")
				must(t, err)
				sub, err := vfs.OpenReal(dir)
				must(t, err)
				return vfs.Adapt(sub, c)
			})
		})
	}
}

func TestLimitedFilesystems(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, f := range filesystems {
		if f.lacks == (limitations{}) {
			continue
		}
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			p := &diskPair{t: t, ctx: testContext(t, 3*time.Minute), volume: f.create(t)}
			for _, step := range []func(){p.join, p.receive, p.send, p.alias, p.attributes, p.remount, p.restore, p.commit, p.revert, p.refuse} {
				step()
			}
		})
	}
}

// diskPair is node a on an ordinary disk, and node b on a volume.
type diskPair struct {
	*volume
	t    *testing.T
	ctx  context.Context
	c    *harness.Cluster
	a, b *harness.Node
}

// sh runs a script in a node's folder.
func (p *diskPair) sh(n *harness.Node, script string) {
	p.t.Helper()
	mustRun(p.t, "sh", "-exc", `cd "$0"; `+script, n.Tree)
}

// sync waits for both nodes, compares their files, and returns the head revision.
func (p *diskPair) sync() uint64 {
	p.t.Helper()
	for _, n := range []*harness.Node{p.a, p.b} {
		lockstep(p.t, p.ctx, n, 0, "wait", folderName, "--all", "--timeout", "60s")
	}
	p.sh(p.a, "diff -r -x .lockstep . "+p.b.Tree)
	if list := conflicts(p.t, p.ctx, p.a); len(list) > 0 {
		p.t.Fatalf("conflicts: %+v", list)
	}
	return p.head()
}

func (p *diskPair) head() uint64 {
	f, err := p.a.Folder(p.ctx, folderName)
	must(p.t, err)
	return f.HeadRevision
}

// checkSilent checks that b proposes nothing because of an action.
func (p *diskPair) checkSilent(action func()) {
	p.t.Helper()
	before := p.head()
	if action(); p.sync() != before {
		p.t.Fatalf("revisions after %d:\n%s", before, lockstep(p.t, p.ctx, p.a, 0, "log", folderName).Stdout)
	}
}

func (p *diskPair) join() {
	c := newCluster(p.t)
	for _, name := range []string{"a", "b"} {
		_, err := c.Add(p.ctx, name)
		must(p.t, err)
	}
	p.c, p.a, p.b = c, c.Nodes[0], c.Nodes[1]
	p.b.Tree = filepath.Join(p.dir, "folder")
	must(p.t, os.Mkdir(p.b.Tree, 0o755))
	for _, n := range c.Nodes {
		p.sh(n, "mkdir keys empty1 empty2; echo secret >keys/key")
	}
	p.sh(p.a, `chmod 700 keys; chmod 600 keys/key; mkdir -m 700 music; echo program >tool; chmod 755 tool
		for f in music/a music/b music/c letter old readme ancient; do echo $f >$f; done; touch -d 1971-01-01 ancient`)
	addFolder(p.t, p.ctx, p.a)
	p.checkSilent(func() { addFolder(p.t, p.ctx, p.b) })
}

func (p *diskPair) receive() {
	p.sh(p.a, "echo draft1 >letter; rm old; mv music songs; mv readme README; chmod 750 tool")
	lockstep(p.t, p.ctx, p.a, 0, "wait", folderName)
	p.checkSilent(func() {})
}

// hiddenEdit returns a script that keeps the letter's size and time, as a second write within one tick does.
func hiddenEdit(text string) string {
	return `time=$(stat -c %y letter); echo ` + text + ` 1<>letter; touch -d "$time" letter`
}

func (p *diskPair) send() {
	p.sh(p.b, "echo edited >keys/key; umask 022; mkdir new; echo new >new/file; "+hiddenEdit("draft2"))
	p.sync()
	p.sh(p.b, "mv keys private; mv tool program")
	p.sync()
	p.sh(p.a, `test "$(stat -c %a private private/key program new new/file | xargs)" = "700 600 750 755 644"`)
}

// alias edits a file through another spelling of its path, which FUSE caches separately.
func (p *diskPair) alias() {
	if _, err := os.Stat(treePath(p.b, "NEW")); err != nil {
		return
	}
	p.sh(p.b, "echo NEW >NEW/file; until [ $(stat -c %Y new/file) = $(stat -c %Y NEW/file) ]; do sleep 0.1; done")
	p.sync()
	p.sh(p.a, "grep NEW new/file")
}

// attributes turns on owners and extended attributes, and checks that changes on b leave them intact.
func (p *diskPair) attributes() {
	m := metadataPair{p.t, p.ctx, p.c, p.a, p.b}
	for _, n := range p.c.Nodes {
		lockstep(p.t, p.ctx, n, 0, "folder", "set", folderName, "xattrs=true", "owners=true", "privileged=true")
	}
	m.setXattr(p.a, "private/key", "user.tag", "red")
	m.change(p.a, "chown -R 61001:61002 private; touch -d @1000000001.5 songs empty1")
	m.change(p.b, "echo more >>private/key; touch private/other; mv songs/a songs/d")
	m.checkXattr(p.a, "private/key", "user.tag", "red")
	m.check(p.a, "stat -c %u:%g private private/key; stat -c %.1Y empty1", "61001:61002 61001:61002 1000000001.5")
	m.check(p.b, "date -r empty1 +%Y", "2001")
}

func (p *diskPair) remount() {
	p.checkSilent(func() { p.replug(p.t, p.ctx, p.b) })
	doctor, err := p.b.Run(p.ctx, "doctor")
	if must(p.t, err); !strings.Contains(doctor.Stdout, "may not report every change") {
		p.t.Errorf("doctor does not explain the scans:\n%s", doctor.Stdout)
	}
}

func (p *diskPair) restore() {
	to := filepath.Join(p.dir, "restored")
	lockstep(p.t, p.ctx, p.b, 0, "restore", fmt.Sprintf("%s@%d", folderName, p.head()), "--to", to)
	p.sh(p.a, "diff -r -x .lockstep . "+to)
	first := versions(p.t, p.ctx, p.a, "letter")
	lockstep(p.t, p.ctx, p.b, 0, "restore", fmt.Sprintf("%s:letter@%d", folderName, first[len(first)-1].Revision), "--to", p.b.Tree, "--force")
	p.sync()
	p.sh(p.a, "grep letter letter")
}

// commit runs a transaction that succeeds, one that fails, and a rollback.
func (p *diskPair) commit() {
	run := func(exit int, script string) {
		lockstep(p.t, p.ctx, p.b, exit, "history", "commit", p.b.Tree, "-m", "test", "--", "sh", "-ec", `cd "$0"; `+script, p.b.Tree)
	}
	if _, err := os.Stat(treePath(p.b, "SONGS")); err == nil { // The disk ignores case.
		lockstep(p.t, p.ctx, p.b, 1, "history", "commit", treePath(p.b, "SONGS"), "-m", "test", "--", "true")
	}
	before := p.head()
	run(0, "echo again >private/key; mv songs tunes; rm tunes/c; "+hiddenEdit("draft3"))
	if got := p.sync() - before; got != 1 {
		p.t.Errorf("the transaction made %d revisions", got)
	}
	p.sh(p.a, `test "$(stat -c %a tunes private/key | xargs)" = "700 600"`)
	run(1, "mv README Readme; rm -r new; "+hiddenEdit("draft4")+"; false")
	p.sync()
	if got := len(published(p.t, p.ctx, p.a, before)); got != 1 {
		p.t.Fatalf("a failed transaction made %d revisions that do more than set files aside", got-1)
	}
	lockstep(p.t, p.ctx, p.b, 0, "rollback", fmt.Sprintf("%s@%d", folderName, before))
	p.sync()
	if got := len(published(p.t, p.ctx, p.a, before)); got != 2 {
		p.t.Errorf("the transaction and its rollback made %d revisions", got)
	}
	p.sh(p.b, "grep letter letter; test -f songs/c")
}

func (p *diskPair) revert() {
	before := p.head()
	lockstep(p.t, p.ctx, p.b, 0, "folder", "set", folderName, "mode=receive")
	p.sh(p.b, "echo mistake >ancient; rm program")
	lockstep(p.t, p.ctx, p.b, 0, "folder", "revert", folderName)
	after := p.sync()
	if got := published(p.t, p.ctx, p.a, before); after != before+1 || len(got) > 0 {
		p.t.Fatalf("the revert made %d revisions, and published %+v", after-before, got)
	}
	p.sh(p.b, "grep mistake .lockstep/reverted/*/ancient")
	lockstep(p.t, p.ctx, p.b, 0, "folder", "set", folderName, "mode=both")
}

// refuse checks that what b cannot store is reported, and neither deleted nor in the way of other files.
func (p *diskPair) refuse() {
	outside := p.t.TempDir()
	p.sh(p.a, "mkdir odd; echo 1 >odd/plain; echo 2 >'odd/why?'; touch -d @1000 "+outside+"; ln -s "+outside+" odd/link")
	if !p.lacks.symlinks {
		lockstep(p.t, p.ctx, p.a, 0, "wait", folderName, "--all", "--timeout", "60s")
		p.sh(p.b, "test -L odd/link; test $(stat -c %Y "+outside+") = 1000") // The symlink's time must not reach its target.
		return
	}
	must(p.t, harness.Until(p.ctx, "blocked paths", func() error {
		f, err := p.b.Folder(p.ctx, folderName)
		if text := fmt.Sprint(f.Blocked); err != nil || !strings.Contains(text, "store symlinks") || !strings.Contains(text, "store the name") {
			return fmt.Errorf("blocked: %s, error: %v", text, err)
		}
		return nil
	}))
	lockstep(p.t, p.ctx, p.b, 5, "status", "--check")
	doctor, err := p.b.Run(p.ctx, "doctor")
	must(p.t, err)
	restore := lockstep(p.t, p.ctx, p.b, 1, "restore", fmt.Sprintf("%s:odd@%d", folderName, p.head()), "--to", filepath.Join(p.dir, "odd"))
	for _, out := range []string{doctor.Stdout, restore.Stdout + restore.Stderr} {
		if !strings.Contains(out, "cannot store symlinks") {
			p.t.Errorf("the output does not mention symlinks:\n%s", out)
		}
	}
	lockstep(p.t, p.ctx, p.b, 0, "folder", "set", folderName, "only=*,!link,!why*")
	lockstep(p.t, p.ctx, p.b, 0, "wait", folderName, "--all")
	p.sh(p.b, "test -f odd/plain")
	p.sh(p.a, "test -L odd/link; test -f 'odd/why?'")
}
