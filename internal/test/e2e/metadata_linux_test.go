package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// metadataPair is two nodes whose trees are changed and examined with shell commands.
type metadataPair struct {
	t    *testing.T
	ctx  context.Context
	c    *harness.Cluster
	a, b *harness.Node
}

func newMetadataPair(t *testing.T, change ...func(*harness.Options)) metadataPair {
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2, change...)
	return metadataPair{t, ctx, c, c.Nodes[0], c.Nodes[1]}
}

func (p metadataPair) output(n *harness.Node, script string) string {
	p.t.Helper()
	cmd := exec.CommandContext(p.ctx, "sh", "-ec", "umask 022; "+script)
	cmd.Dir = n.Tree
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s on %s: %v: %s", script, n.Name, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

// change runs a script, waits until both nodes have scanned and are idle, and returns the revision.
func (p metadataPair) change(n *harness.Node, script string) uint64 {
	p.t.Helper()
	p.output(n, script)
	for _, n := range []*harness.Node{n, p.a, p.b} {
		waitIdle(p.t, p.ctx, p.c)
		must(p.t, harness.Until(p.ctx, "the folder to sync", func() error {
			r, err := n.Run(p.ctx, "wait", folderName) // A new setting interrupts this.
			if err == nil && r.Code != 0 {
				err = errors.New(r.Stderr)
			}
			return err
		}))
	}
	return waitIdle(p.t, p.ctx, p.c).HeadRevision
}

func (p metadataPair) check(n *harness.Node, script, want string) {
	p.t.Helper()
	if got := p.output(n, script); got != want {
		p.t.Errorf("%s on %s:\ngot  %s\nwant %s", script, n.Name, got, want)
	}
}

func (p metadataPair) setXattr(n *harness.Node, path, name, value string) {
	p.t.Helper()
	err := unix.Setxattr(treePath(n, path), name, []byte(value), 0)
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EPERM) {
		p.t.Skipf("cannot set %s: %v", name, err)
	}
	must(p.t, err)
}

func (p metadataPair) checkXattr(n *harness.Node, path, name, want string) {
	p.t.Helper()
	b := make([]byte, 256)
	size, err := unix.Getxattr(treePath(n, path), name, b)
	if got := string(b[:max(size, 0)]); got != want {
		p.t.Errorf("%s of %s on %s is %q (%v), want %q", name, path, n.Name, got, err, want)
	}
}

func TestMetadataIsKeptAndInherited(t *testing.T) {
	requireRoot(t)
	requirePrograms(t, "setfacl")
	p := newMetadataPair(t)
	p.change(p.a, "mkdir share; chgrp 61003 share; chmod g+s share; setfacl -dm u:61002:rwx share;"+
		"echo 1 >f; chown 61001:61001 f; chmod 600 f; setfacl -m u:61002:rw f")
	p.setXattr(p.a, "f", "user.tag", "red")
	before := p.output(p.a, "getfacl -n f")
	p.change(p.b, "echo 2 >f; chmod 775 share; mkdir share/d; echo >share/d/small; head -c 5000000 /dev/zero >share/big; ln -s d share/l")
	p.check(p.a, "cat f; getfacl -n f", "2 "+before)
	p.checkXattr(p.a, "f", "user.tag", "red")
	p.check(p.b, "stat -c %a share", "775")
	p.check(p.a, "cd share; stat -c %a:%g . l", "2775:61003 777:61003")
	want := p.output(p.a, "cd share; mkdir d2; echo >f2; chmod 755 d2; chmod 644 f2; getfacl -n d2 f2 f2 | grep -v file:")
	p.check(p.a, "cd share; getfacl -n d d/small big | grep -v file:", want)
}

func TestLocalPermissions(t *testing.T) {
	requireRoot(t)
	requirePrograms(t, "setfacl")
	p := newMetadataPair(t)
	const suggestion = "permissions=local"
	start := p.change(p.b, "mkdir acl plain; echo 1 >old; echo 1 >private; chmod 600 private")
	p.output(p.a, "chmod 2775 .")
	doctor := func() string {
		r, err := p.a.Run(p.ctx, "doctor")
		must(t, err)
		return r.Stdout
	}
	if got := doctor(); !strings.Contains(got, suggestion) {
		t.Errorf("doctor does not suggest the setting:\n%s", got)
	}
	lockstep(t, p.ctx, p.a, 0, "folder", "set", folderName, suggestion)
	if got := doctor(); strings.Contains(got, suggestion) {
		t.Errorf("doctor still suggests the setting:\n%s", got)
	}
	if now := p.change(p.a, "chgrp 61003 acl; chmod 2770 acl; setfacl -dm u:61002:rwx,o::- acl; setfacl -m u:61002:rw old"); now != start {
		t.Errorf("the setting and local permissions led from revision %d to %d", start, now)
	}

	// What arrives is like what a program creates in place, and what was there keeps its permissions.
	const kept = "getfacl -n old acl private"
	before := p.output(p.a, kept)
	p.change(p.b, "echo 2 >old; chmod 640 old; chmod 700 acl; chmod 644 private; echo >plain/f; chmod 600 plain/f;"+
		"cd acl; mkdir d; echo >d/small; head -c 5000000 /dev/zero >big; echo >run; chmod 700 run")
	p.check(p.a, "cat old;"+kept, "2 "+before)
	want := p.output(p.a, "cd acl; mkdir d2; echo >f2; cp /bin/sh ../../x; chmod 777 ../../x; cp ../../x x2; getfacl -n d2 f2 f2 x2 | grep -v file:")
	p.check(p.a, "cd acl; getfacl -n d d/small big run | grep -v file:", want)
	must(t, os.WriteFile(treePath(p.a, "plain/f2"), nil, 0o666)) // The daemon has the umask of this process.
	p.check(p.a, "stat -c %a plain/f", p.output(p.a, "stat -c %a plain/f2"))

	// What only its owner may read here does not become readable elsewhere.
	p.change(p.a, "umask 077; mkdir plain/keys; echo >plain/keys/key")
	p.check(p.b, "stat -c %a plain/keys plain/keys/key", "700 600")

	const modes, wantModes = "stat -c %a old acl acl/big acl/d2 acl/f2", "640 700 644 755 644"
	end := p.change(p.a, "echo 3 >old; echo 3 >acl/new; mv acl/new acl/big")
	p.check(p.b, "cat old;"+modes, "3 "+wantModes)

	lockstep(t, p.ctx, p.a, 0, "folder", "set", folderName, "permissions=sync")
	if now := p.change(p.a, "true"); now != end {
		t.Errorf("turning the setting off led from revision %d to %d", end, now)
	}
	p.change(p.a, "echo 4 >old; chmod 604 private")
	p.check(p.b, modes+" private", wantModes+" 604")
}

func TestMetadataGivesNoAccessToAnotherGroup(t *testing.T) {
	requireRoot(t)
	p := newMetadataPair(t, func(o *harness.Options) {
		must(t, errors.Join(os.Chmod(filepath.Dir(binary), 0o755), os.Chmod(o.Dir, 0o755)))
		o.UID = nobody
	})
	p.change(p.a, "echo 1 >../f; chown 65534:61003 ../f; chmod 664 ../f; mv ../f f")
	for _, script := range []string{"echo 2 >f", "echo 3 >f", "touch f"} {
		p.change(p.b, script)
		p.check(p.a, "stat -c %a f", "644")
		p.check(p.b, "stat -c %a f", "664")
	}
}

func TestMetadataOfAnotherUsersEntries(t *testing.T) {
	requireRoot(t)
	p := newMetadataPair(t, func(o *harness.Options) {
		must(t, errors.Join(os.Chmod(filepath.Dir(binary), 0o755), os.Chmod(o.Dir, 0o755)))
		o.UID = nobody
	})
	p.change(p.a, "tree=$PWD; cd ..; umask 2; mkdir d; echo 1 >d/mode; echo 2 >d/time; chown -R 61002:65534 d; mv d $tree")
	p.output(p.b, "chmod 660 d/mode; touch -d @1000 d/time")
	lockstep(t, p.ctx, p.b, 0, "wait", folderName, "--all")
	p.check(p.a, "stat -c %a d/mode; stat -c %Y d/time; cat d/*", "660 1000 1 2")

	p.output(p.b, "chmod 770 d")
	lockstep(t, p.ctx, p.b, 1, "wait", folderName, "--all")
	if r := lockstep(t, p.ctx, p.a, 0, "status"); !strings.Contains(r.Stdout, "chmod 770") {
		t.Errorf("status gives no advice: %s", r.Stdout)
	}
	p.output(p.a, "chmod 770 d")
	lockstep(t, p.ctx, p.a, 0, "wait", folderName, "--all")
}

func TestMetadataExistingXattrsMerge(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	p := newMetadataPair(t)
	p.change(p.a, "mkdir d; echo 1 >f")
	for _, path := range []string{"d", "f"} {
		p.setXattr(p.a, path, "user.a", "1")
		p.setXattr(p.b, path, "user.b", "2")
	}
	p.change(p.a, ":")
	lockstep(t, p.ctx, p.b, 0, "folder", "pause", folderName)
	lockstep(t, p.ctx, p.a, 0, "folder", "set", folderName, "xattrs=true")
	lockstep(t, p.ctx, p.a, 0, "wait", folderName)
	lockstep(t, p.ctx, p.b, 0, "status", "--linearizable")
	lockstep(t, p.ctx, p.b, 0, "folder", "resume", folderName)
	p.change(p.b, ":")
	for _, n := range p.c.Nodes {
		for _, path := range []string{"d", "f"} {
			p.checkXattr(n, path, "user.a", "1")
			p.checkXattr(n, path, "user.b", "2")
		}
	}
}

func TestMetadataTimes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	p := newMetadataPair(t)
	const times = "stat -c %n@%y d d/*"
	rev := p.change(p.a, "echo '*.o' >.lockstepignore; mkdir -p d/sub; echo >d/f; echo >d/g; ln -s f d/l; touch -d 2300-01-01T00:00:00.5 d/f; touch -hd 1965-01-01 d/l d/sub d")
	first, original := rev, p.output(p.a, times)
	p.check(p.b, times, original)
	for _, script := range []string{"ln -s f d/new", "chmod 600 d/g", "mv d/g d/sub", "touch -d 2001-01-01 d", "touch -hd 2002-01-01 d/l", "rm d/new"} {
		want := p.output(p.a, script+"; "+times)
		if rev++; p.change(p.a, ":") != rev {
			t.Fatalf("%s did not make exactly one revision", script)
		}
		p.check(p.a, times, want)
		p.check(p.b, times, want)
		if v := versions(t, p.ctx, p.b, "d"); v[0].Revision != rev || v[1].Revision == rev {
			t.Errorf("log after %s: %+v, want one change", script, v[:2])
		}
	}
	if p.change(p.b, "echo >d/ignored.o; rm d/ignored.o") != rev {
		t.Error("an ignored file made a revision")
	}
	lockstep(t, p.ctx, p.a, 0, "restore", fmt.Sprintf("%s@%d", folderName, first), "--to", treePath(p.a, "../out"))
	p.check(p.a, "cd ../out; "+times, original)
	lockstep(t, p.ctx, p.a, 0, "rollback", fmt.Sprintf("%s@%d", folderName, first))
	p.change(p.a, ":")
	p.check(p.b, times, original)

	// Concurrent times neither conflict nor undo a deletion.
	must(t, p.b.Stop(p.ctx))
	p.output(p.a, "rmdir d/sub")
	lockstep(t, p.ctx, p.a, 0, "wait", folderName)
	p.output(p.b, "touch -d 2003-01-01 d/sub; echo >d/h")
	must(t, p.b.Start(p.ctx))
	p.change(p.b, ":")
	p.check(p.a, "ls d", "f g h l")
	p.check(p.b, times, p.output(p.a, times))
	if list := conflicts(t, p.ctx, p.a, "--all"); len(list) > 0 {
		t.Errorf("conflicts: %+v", list)
	}

	lockstep(t, p.ctx, p.b, 0, "folder", "set", folderName, "mode=receive")
	p.change(p.b, "touch -d 2004-01-01 d")
	p.change(p.a, "echo >d/i")
	p.check(p.b, times, p.output(p.a, times))
	checkFails(t, p.ctx, p.b, 1, nil, "folder", "revert", folderName) // There is nothing to revert.
}

func TestMetadataXattrsSync(t *testing.T) {
	p := newMetadataPair(t)
	checkTags := func(n *harness.Node, dir, want string) {
		t.Helper()
		p.checkXattr(n, dir, "user.tag", want)
		p.checkXattr(n, dir+"/f", "user.tag", want)
	}
	p.output(p.a, "mkdir d; echo 1 >d/f")
	p.setXattr(p.a, "d", "user.tag", "red")
	p.setXattr(p.a, "d/f", "user.tag", "red")
	p.change(p.a, "chmod 444 d/f")
	checkTags(p.b, "d", "")
	lockstep(t, p.ctx, p.a, 0, "folder", "set", folderName, "xattrs=true")
	tagged := fmt.Sprintf("%s@%d", folderName, p.change(p.a, ":"))
	checkTags(p.b, "d", "red")

	must(t, p.b.Stop(p.ctx))
	p.output(p.b, "chmod 644 d/f")
	must(t, errors.Join(unix.Removexattr(treePath(p.b, "d"), "user.tag"), unix.Removexattr(treePath(p.b, "d/f"), "user.tag")))
	must(t, p.b.Start(p.ctx))
	p.change(p.b, "echo 2 >d/f")
	checkTags(p.a, "d", "")

	lockstep(t, p.ctx, p.a, 0, "restore", tagged, "--to", treePath(p.a, "../out"))
	checkTags(p.a, "../out/d", "red")
	lockstep(t, p.ctx, p.a, 0, "rollback", tagged)
	p.change(p.a, ":")
	checkTags(p.b, "d", "red")
}

func TestMetadataOwnersNeedOptIn(t *testing.T) {
	requireRoot(t)
	p := newMetadataPair(t)
	const owners, original = "stat -c %u:%g d d/f d/l", "61001:61003 61001:61003 61001:61003"
	lockstep(t, p.ctx, p.a, 0, "folder", "set", folderName, "xattrs=true", "owners=true", "privileged=true")
	p.output(p.a, "mkdir d; echo 1 >d/f; ln -s f d/l; chown -hR 61001:61003 d")
	p.setXattr(p.a, "d/f", "trusted.x", "1")
	p.change(p.a, ":")
	p.check(p.b, owners, "0:0 0:0 0:0")
	p.checkXattr(p.b, "d/f", "trusted.x", "")

	p.setXattr(p.b, "d/f", "user.tag", "red")
	rev := p.change(p.b, "echo 2 >d/f; chown 61002 d")
	p.check(p.a, owners, original)
	p.checkXattr(p.a, "d/f", "trusted.x", "1")
	p.checkXattr(p.a, "d/f", "user.tag", "red")

	lockstep(t, p.ctx, p.b, 0, "folder", "set", folderName, "privileged=true")
	if p.change(p.b, ":") != rev {
		t.Error("opting in made a revision")
	}
	p.check(p.b, owners, original)
	p.checkXattr(p.b, "d/f", "trusted.x", "1")
	p.change(p.b, "chown -hR 0:1 d")
	p.check(p.a, owners, "0:1 0:1 0:1")
	lockstep(t, p.ctx, p.a, 0, "restore", fmt.Sprintf("%s@%d", folderName, rev), "--privileged", "--to", treePath(p.a, "../out"))
	p.check(p.a, "cd ../out; "+owners, original)
}

func TestMetadataCapabilityNeedsItsContent(t *testing.T) {
	requireRoot(t)
	p := newMetadataPair(t)
	const name = "security.capability"
	setuid := "\x01\x00\x00\x02\x80" + strings.Repeat("\x00", 15) // cap_setuid=ep
	lockstep(t, p.ctx, p.a, 0, "folder", "set", folderName, "xattrs=true", "privileged=true")
	p.output(p.a, "echo trusted >f")
	p.setXattr(p.a, "f", name, setuid)
	rev := p.change(p.a, ":")
	p.change(p.b, "echo hostile >f")
	p.checkXattr(p.a, "f", name, "")
	lockstep(t, p.ctx, p.a, 0, "restore", fmt.Sprintf("%s@%d", folderName, rev), "--privileged", "--to", treePath(p.a, "../out"))
	p.checkXattr(p.a, "../out/f", name, setuid)
}

func TestMetadataOfConflictCopyFollowsOriginal(t *testing.T) {
	requireRoot(t)
	p := newMetadataPair(t)
	p.change(p.b, "echo 1 >f.txt; chown 61001:61003 f.txt")
	must(t, p.b.Stop(p.ctx))
	p.output(p.b, "echo b >f.txt")
	p.output(p.a, "echo a >f.txt")
	lockstep(t, p.ctx, p.a, 0, "wait")
	must(t, p.b.Start(p.ctx))
	p.change(p.b, ":")
	p.check(p.b, "stat -c %u:%g f*", "61001:61003 61001:61003")
}

func TestMetadataInTransactions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	p := newMetadataPair(t)
	const times = "stat -c %n@%y p/q p/q/d"
	begin := func(script, rest string) func(int) harness.Result {
		return beginTransaction(t, p.ctx, p.a, treePath(p.a, "p/q"), "cd '"+treePath(p.a, "p/q")+"'; "+script, rest)
	}
	lockstep(t, p.ctx, p.a, 0, "folder", "set", folderName, "xattrs=true")
	rev := p.change(p.a, "mkdir -p p/q/d; echo >p/q/f")

	// Both nodes change the time of p/q.
	finish := begin("echo >a; chmod 750 .; touch -d @1000 d", ":")
	p.setXattr(p.a, "p/q/d", "user.tag", "red")
	p.setXattr(p.a, "p/q/f", "user.tag", "red")
	p.output(p.b, "ln -s f p/q/b")
	lockstep(t, p.ctx, p.b, 0, "wait", folderName)
	finish(0)
	if got := p.change(p.a, ":"); got != rev+2 {
		t.Fatalf("two commits made %d revisions", got-rev)
	}
	p.check(p.b, times, p.output(p.a, times))
	p.check(p.b, "stat -c %Y p/q/d", "1000")
	p.checkXattr(p.b, "p/q/d", "user.tag", "red")
	p.checkXattr(p.b, "p/q/f", "user.tag", "red")

	finish = begin("echo >c; chmod 700 .; touch -d @2000 d", "exit 1")
	p.setXattr(p.a, "p/q/d", "user.tag", "blue")
	p.setXattr(p.a, "p/q/f", "user.tag", "blue")
	finish(1)
	begin(":", "echo >tmp; rm tmp")(0)
	p.checkHead(rev + 2) // A failed or empty transaction changes nothing.
	p.check(p.a, "stat -c %Y p/q/d", "1000")
	p.checkXattr(p.a, "p/q/d", "user.tag", "red")
	p.checkXattr(p.a, "p/q/f", "user.tag", "red")
}

func TestMetadataBusyDirectoriesMakeNoRevisions(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	p := newMetadataPair(t)
	p.change(p.a, "echo '*.o' >.lockstepignore; mkdir -p d/x d/y")
	done := make(chan error, 1)
	go func() {
		cmd := exec.CommandContext(p.ctx, "sh", "-ec", "for i in $(seq 40); do echo $i >d/x/$i; echo $i >d/y/$i; sleep 0.05; done")
		cmd.Dir = p.a.Tree
		done <- cmd.Run()
	}()
	// Like a build tool, the other node's user changes and lists the directories at once.
	for i, running := 0, true; running; i++ {
		for _, dir := range []string{treePath(p.b, "d/x"), treePath(p.b, "d/y")} {
			must(t, os.WriteFile(fmt.Sprintf("%s/%d.o", dir, i), nil, 0o644))
			_, err := os.ReadDir(dir)
			must(t, err)
		}
		select {
		case err := <-done:
			must(t, err)
			running = false
		case <-time.After(5 * time.Millisecond):
		}
	}
	p.change(p.b, ":")
	if out := lockstep(t, p.ctx, p.a, 0, "log", folderName, "--json").Stdout; strings.Contains(out, `"node":"`+p.b.Name+`"`) {
		t.Errorf("%s made revisions without changing a synced file:\n%s", p.b.Name, out)
	}
}
