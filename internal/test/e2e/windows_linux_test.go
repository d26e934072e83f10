package e2e

import (
	"bufio"
	"context"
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
	"github.com/lockstep-sync/lockstep/internal/test/sqlitetest"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// wine is a private installation of Wine 10. Tests that use it are named TestWindows*, which is how .ci/soak finds them.
type wine struct {
	t      *testing.T
	ctx    context.Context
	dir    string
	script string   // .ci/wine
	env    []string // overrides the defaults
}

func newWine(t *testing.T, ctx context.Context, env ...string) *wine {
	testutil.SkipUnlessExtended(t)
	script, err := filepath.Abs("../../../.ci/wine")
	must(t, err)
	// Wine loses the events of a directory that has the inode number of one that it watched earlier.
	// A tmpfs does not reuse those numbers.
	dir, err := os.MkdirTemp("/dev/shm", "lockstep-wine-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	w := &wine{t, ctx, dir, script, env}
	if err := w.command("--version").Run(); err != nil {
		t.Skip("needs root and Wine 10, which `.ci/soak windows` installs:", err)
	}
	t.Cleanup(func() {
		w.ctx = context.WithoutCancel(ctx)
		w.command("wineserver", "--kill").Run() // It affects only this installation.
		w.command("wineserver", "--wait").Run()
	})
	w.run("wineserver", "--persistent")
	w.run("wineboot", "--init")
	return w
}

// path returns the Linux path of a file on drive C.
func (w *wine) path(name string) string { return filepath.Join(w.dir, "drive_c", name) }

// command returns a command that runs a Windows program.
func (w *wine) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(w.ctx, w.script, args...)
	cmd.Env = append(os.Environ(), "WINEPREFIX="+w.dir, "DISPLAY=", "LOCKSTEP_UI_PORT=0")
	cmd.Env = append(cmd.Env, w.env...)
	return cmd
}

// run returns the output of a program that must succeed.
func (w *wine) run(args ...string) string {
	w.t.Helper()
	out, err := w.output(args...)
	if err != nil {
		w.t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return out
}

// output collects what a program prints in a file, because Wine's background processes would keep a pipe open.
func (w *wine) output(args ...string) (string, error) {
	f, err := os.CreateTemp(w.dir, "output")
	must(w.t, err)
	defer f.Close()
	cmd := w.command(args...)
	cmd.Stdout, cmd.Stderr = f, f
	err = cmd.Run()
	out, _ := os.ReadFile(f.Name())
	return string(out), err
}

// build compiles the program in dir, which is relative to the source tree, and puts it on drive C.
func (w *wine) build(dir string) (exe string) {
	exe = w.path(filepath.Base(dir) + ".exe")
	cmd := exec.CommandContext(w.ctx, "go", "build", "-C", "../../..", "-ldflags=-w", "-o", exe, "./"+dir)
	cmd.Env = append(os.Environ(), "GOOS=windows", "GOARCH=amd64", "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		w.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return exe
}

// hold runs testdata/hold until release is called.
func (w *wine) hold(args ...string) (release func()) {
	w.t.Helper()
	cmd := w.command(append([]string{w.path("hold.exe")}, args...)...)
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	must(w.t, cmd.Start())
	if line, err := bufio.NewReader(stdout).ReadString('\n'); line != "ready\n" {
		w.t.Fatalf("%s: %q, %v", cmd, line, err)
	}
	return func() { stdin.Close(); must(w.t, cmd.Wait()) }
}

// TestWindows syncs the Windows build with a Linux node.
func TestWindows(t *testing.T) {
	requirePrograms(t, "sqlite3")
	w := newWine(t, testContext(t, 15*time.Minute), `LOCKSTEP_HOME=C:\home`)
	w.build("internal/test/e2e/testdata/hold")
	exe := w.build("cli/lockstep")

	ctx := testContext(t, 3*time.Minute)
	linux := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	windows := &harness.Node{Tree: w.path("tree")}
	defer func() {
		if t.Failed() {
			log, _ := os.ReadFile(w.path("home/logs/daemon.log"))
			t.Logf("log of the Windows node:\n%s", log)
		}
	}()
	cli := func(args ...string) string { t.Helper(); return w.run(append([]string{exe}, args...)...) }
	shell := func(commands ...string) {
		t.Helper()
		w.run("cmd", "/c", `cd /d C:\tree&&`+strings.Join(commands, "&&"))
	}
	want := map[string]string{}
	put := func(path, content string) { want[path] = content; writeFile(t, linux, path, []byte(content)) }
	converge := func() {
		t.Helper()
		for _, n := range []*harness.Node{linux, windows} {
			must(t, harness.Until(ctx, "the expected files in "+n.Tree, func() error {
				tree, err := harness.Snapshot(n.Tree)
				got := map[string]string{}
				for path, e := range tree {
					if content, _ := os.ReadFile(treePath(n, path)); e.Kind != "dir" {
						got[path] = strings.TrimSpace(string(content))
					}
				}
				if err == nil && !maps.Equal(got, want) {
					err = fmt.Errorf("got %q, want %q", got, want)
				}
				return err
			}))
		}
	}
	moved := func(from, to string) { want[to] = want[from]; delete(want, from) }
	explains := func(path, why string) {
		t.Helper()
		must(t, harness.Until(ctx, fmt.Sprintf("%q to be reported with %q", path, why), func() error {
			if out, _ := w.command(exe, "why", folderName+":"+path).CombinedOutput(); !strings.Contains(string(out), why) {
				return fmt.Errorf("got %s", out)
			}
			return nil
		}))
	}

	t.Log("Linux creates files")
	for _, path := range []string{"private", "edit", "rename", "delete", "dir/sub/café", strings.Repeat(strings.Repeat("long", 40)+"/", 2) + "file"} {
		put(path, filepath.Base(path))
	}
	must(t, os.Chmod(treePath(linux, "private"), 0o700))
	for i := range 70 { // enough to be flushed as a group
		put(fmt.Sprint("many/", i), "")
	}
	lockstep(t, ctx, linux, 0, "wait")
	invite, err := api.OpInvite.Call(ctx, linux.Client(), api.InviteRequest{Role: "auto", TTL: time.Hour})
	must(t, err)
	// Wine maps ACLs to modes, but always adds the parent's entries.
	must(t, errors.Join(os.Mkdir(w.path("home"), 0o755), os.Chmod(w.path(""), 0o700)))
	cli("machine", "join", invite.Token, "--name", "windows", "--listen", "127.0.0.1:0")
	cli("up", "--detach")
	must(t, os.Mkdir(windows.Tree, 0o755))
	cli("folder", "add", `C:\tree`, "--name", folderName)
	converge()
	if st, err := os.Stat(w.path("home")); err != nil || st.Mode()&0o007 != 0 {
		t.Errorf("the home directory is not private: %v, %v", st, err)
	}
	if record, _ := os.ReadFile(w.path("home/lock")); !strings.Contains(string(record), "started") {
		t.Errorf("the lock file has no run record: %q", record)
	}

	t.Log("Linux edits, renames and deletes")
	put("edit", "edited on Linux")
	must(t, os.Rename(treePath(linux, "rename"), treePath(linux, "Rename")))
	must(t, os.Rename(treePath(linux, "dir"), treePath(linux, "dir2")))
	must(t, os.Remove(treePath(linux, "delete")))
	moved("rename", "Rename")
	moved("dir/sub/café", "dir2/sub/café")
	delete(want, "delete")
	converge()

	t.Log("Windows creates, edits, renames and deletes")
	cli("wait")
	before, err := os.Stat(treePath(linux, "Rename"))
	must(t, err)
	shell("mkdir new", `echo created>new\file`, "echo edited>private", "ren Rename renamed", "ren dir2 dir3", "del edit")
	want["new/file"], want["private"] = "created", "edited"
	moved("Rename", "renamed")
	moved("dir2/sub/café", "dir3/sub/café")
	delete(want, "edit")
	converge()
	if after, _ := os.Stat(treePath(linux, "renamed")); !os.SameFile(before, after) {
		t.Error("the rename arrived as a new file")
	}
	if mode := snapshot(t, linux)["private"].Mode; mode != 0o700 {
		t.Errorf("an edit on Windows changed the mode to %o", mode)
	}

	t.Log("An edit waits for a locked file")
	release := w.hold(`C:\tree\renamed`)
	put("renamed", "unlocked")
	explains("renamed", "open")
	release()
	converge()

	t.Log("A transaction is committed, and a failed one is discarded")
	if out := cli("history", "commit", `C:\tree\new`, "-m", "two files", "--", `C:\windows\system32\cmd.exe`, "/c", `echo a>C:\tree\new\file&&echo b>C:\tree\new\b`); !strings.Contains(out, "committed") {
		t.Errorf("commit printed %q", out)
	}
	want["new/file"], want["new/b"] = "a", "b"
	out, err := w.command(exe, "history", "commit", `C:\tree\new`, "-m", "fails", "--", `C:\windows\system32\cmd.exe`, "/c", `echo c>C:\tree\new\file&&exit 1`).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "the discarded files are in") {
		t.Errorf("a failed commit returned %v and printed %q", err, out)
	}
	converge()

	t.Log("Names that Windows cannot store are reported")
	for _, name := range []string{"aux.c", `..\escaped`} {
		writeFile(t, linux, name, nil)
		explains(name, "rename it")
		must(t, os.Remove(treePath(linux, name)))
	}
	lockstep(t, ctx, linux, 0, "wait")

	t.Log("The node restarts and restores")
	cli("stop")
	shell("echo offline>private")
	want["private"] = "offline"
	cli("up", "--detach")
	converge()
	cli("restore", `c:\TREE@head`, "--to", `C:\restored`)
	windows.Tree = w.path("restored")
	converge()

	t.Log("An open database is captured with its log, and replaced only after its program has died")
	// Exclusive locking avoids shared memory, which needs placeholders.
	release = w.hold(`C:\tree\db`, "pragma locking_mode=exclusive; pragma journal_mode=wal; create table t(v); insert into t values('from Windows')")
	arrives := func(path, value string) {
		t.Helper()
		must(t, harness.Until(ctx, value+" in "+path, func() error {
			if content, _ := os.ReadFile(path); !strings.Contains(string(content), value) {
				return errors.New(cli("status"))
			}
			return nil
		}))
		if got := sqlitetest.Run(t, path, "pragma integrity_check", "select v from t"); got != "ok\n"+value+"\n" {
			t.Errorf("%s has %q, want %q", path, got, value)
		}
	}
	arrives(treePath(linux, "db"), "from Windows")
	sqlitetest.Run(t, treePath(linux, "db"), "update t set v = 'from Linux'")
	explains("db", "database")
	release()
	arrives(w.path("tree/db"), "from Linux")

	if open := conflicts(t, ctx, linux); len(open) > 0 {
		t.Errorf("unexpected conflicts: %+v", open)
	}
	cli("stop")
}
