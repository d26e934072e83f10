package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// runProgram runs a program in dir without any user configuration and returns its combined
// output.
func runProgram(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "HOME="+os.DevNull, "LC_ALL=C", "TERM=dumb",
		"GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "GIT_OPTIONAL_LOCKS=0",
		"GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.org", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.org")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("%s %s in %s: %w\n%s", name, strings.Join(args, " "), dir, err, out)
	}
	return string(out), nil
}

// runInTree runs a program in a subdirectory of n's tree and fails the test on error.
func runInTree(t *testing.T, ctx context.Context, n *harness.Node, subdir, name string, args ...string) string {
	t.Helper()
	out, err := runProgram(ctx, treePath(n, subdir), name, args...)
	must(t, err)
	return out
}

// TestPrograms runs real programs on one node, each in its own directory, and checks the
// results on the others.
func TestPrograms(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, time.Duration(scaleLong(3, 15))*time.Minute)
	c := startCluster(t, ctx, 3)
	for _, p := range []struct {
		name string
		do   func(*testing.T, context.Context, *harness.Cluster, string)
	}{
		{"sqlite3", testSQLite}, {"vim", testVim}, {"emacs", testEmacs}, {"tar", testTar}, {"rsync", testRsync},
	} {
		t.Run(p.name, func(t *testing.T) {
			requirePrograms(t, p.name)
			must(t, os.Mkdir(treePath(c.Nodes[0], p.name), 0o755))
			start := time.Now()
			p.do(t, ctx, c, p.name)
			t.Logf("%.1f s", time.Since(start).Seconds())
		})
	}
	waitIdle(t, ctx, c)
	if got := conflicts(t, ctx, c.Nodes[0], "--all"); len(got) > 0 {
		t.Errorf("a single writer caused conflicts: %+v", got)
	}
}

// testSQLite checks that a database that is modified while syncing is intact on every node.
func testSQLite(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	a := c.Nodes[0]
	rounds := scaleLong(4, 40)
	for _, mode := range []string{"delete", "wal"} {
		db := mode + ".db"
		args := []string{"-bail", db, "pragma journal_mode=" + mode, newTable}
		for i := range rounds {
			args = append(args, transaction(i), ".shell sleep 0.2") // Leave the database open but idle.
		}
		runInTree(t, ctx, a, dir, "sqlite3", args...)
		// A checkpoint is not a change, so its modification time may not have synced.
		lockstep(t, ctx, a, 0, "wait")
		runInTree(t, ctx, a, dir, "touch", db)
		checkDatabase(t, ctx, c, dir, db)
		t.Logf("%s: %d transactions", mode, rounds)
	}
	runInTree(t, ctx, a, dir, "sqlite3", "-bail", "open.db", newTable)
	waitSynced(t, ctx, c, a)
	open := exec.CommandContext(ctx, "sqlite3", "-bail", "open.db")
	open.Dir = treePath(a, dir)
	in, err := open.StdinPipe()
	must(t, err)
	out, err := open.StdoutPipe()
	must(t, err)
	must(t, open.Start())
	scanner := bufio.NewScanner(out)
	for i := range rounds {
		_, err := fmt.Fprintf(in, "%s;\nselect 'done';\n", transaction(i))
		must(t, err)
		if !scanner.Scan() || scanner.Text() != "done" {
			t.Fatalf("sqlite3 printed %q, %v; want done", scanner.Text(), scanner.Err())
		}
		checkDatabase(t, ctx, c, dir, "open.db")
	}
	must(t, in.Close())
	must(t, open.Wait())
}

const newTable = "create table if not exists t(id integer primary key, x text)"

// transaction returns SQL that rewrites a large part of the database.
func transaction(i int) string {
	return fmt.Sprintf("begin; with recursive n(i) as (select 1 union all select i+1 from n where i < 2000)"+
		" insert into t(x) select hex(randomblob(40)) from n; delete from t where id %% 7 = %d; commit", i%7)
}

// checkDatabase checks that every node has an intact copy of the first node's database.
func checkDatabase(t *testing.T, ctx context.Context, c *harness.Cluster, dir, db string) {
	t.Helper()
	want := runInTree(t, ctx, c.Nodes[0], dir, "sqlite3", db, "pragma integrity_check", ".dump")
	waitSynced(t, ctx, c, c.Nodes[0])
	for _, n := range c.Nodes {
		// Without immutable=1, reading a WAL database creates extra files.
		got := runInTree(t, ctx, n, dir, "sqlite3", "file:"+db+"?immutable=1", "pragma integrity_check", ".dump")
		if !strings.HasPrefix(got, "ok\n") || got != want {
			t.Errorf("%s, %s: dump has %d bytes (%.60q), want %d (%.60q)", n.Name, db, len(got), got, len(want), want)
		}
	}
}

// checkEditorSaves saves a file repeatedly with each editor setting. Every save must sync and
// extend the file's history, leaving no extra files except the editor's backup.
func checkEditorSaves(t *testing.T, ctx context.Context, c *harness.Cluster, dir string, settings []string, save func(file, setting, text string)) {
	a := c.Nodes[0]
	for i, setting := range settings {
		file := fmt.Sprintf("%s/%d.txt", dir, i)
		writeFile(t, a, file, []byte("text 0\n"))
		waitSynced(t, ctx, c, a)
		times := scaleLong(3, 25)
		for k := 1; k <= times; k++ {
			save(filepath.Base(file), setting, fmt.Sprint("text ", k))
			waitSynced(t, ctx, c, a)
		}
		list := versions(t, ctx, a, file)
		// Some settings change the mode last, which can add a version on a busy machine.
		list = slices.CompactFunc(list, func(x, y api.LogVersion) bool { return x.Content == y.Content })
		if len(list) != times+1 || list[len(list)-1].Action != "create" {
			t.Errorf("%s: %d versions after %d saves: %+v", setting, len(list), times, list)
		}
		for k, v := range list {
			if want := fmt.Sprintf("text %d\n", times-k); v.Content != hexSum([]byte(want)) || v.Action == "delete" {
				t.Errorf("%s: version %d is not %q: %+v", setting, k, want, v)
			}
		}
		for _, n := range c.Nodes {
			for p := range snapshot(t, n) {
				if strings.HasPrefix(p, file) && p != file && p != file+"~" {
					t.Errorf("%s: %s has unexpected file %q", setting, n.Name, p)
				}
			}
		}
	}
}

func testVim(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	settings := []string{"nobackup writebackup backupcopy=yes", "nobackup writebackup backupcopy=no", "backup backupcopy=yes", "backup backupcopy=no", "nobackup nowritebackup"}
	checkEditorSaves(t, ctx, c, dir, settings, func(file, setting, text string) {
		runInTree(t, ctx, c.Nodes[0], dir, "vim", "-es", "-u", "NONE", "-i", "NONE", "-c", "set swapfile "+setting, "-c", "%s/.*/"+text+"/", "-c", "wq", file)
	})
}

func testEmacs(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	settings := []string{"backup-by-copying nil", "backup-by-copying t", "make-backup-files nil", "file-precious-flag t"}
	checkEditorSaves(t, ctx, c, dir, settings, func(file, setting, text string) {
		runInTree(t, ctx, c.Nodes[0], dir, "emacs", "-Q", "--batch", file, "--eval",
			fmt.Sprintf("(progn (setq %s) (erase-buffer) (insert %q) (save-buffer))", setting, text+"\n"))
	})
}

// goSourceDir returns the path of dir under $GOROOT/src.
func goSourceDir(t *testing.T, ctx context.Context, dir string) string {
	t.Helper()
	root, err := runProgram(ctx, t.TempDir(), "go", "env", "GOROOT")
	must(t, err)
	return filepath.Join(strings.TrimSpace(root), "src", dir)
}

func testTar(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	a := c.Nodes[0]
	archive := filepath.Join(t.TempDir(), "src.tar")
	part := []string{"encoding", "."}[scaleLong(0, 1)]
	_, err := runProgram(ctx, goSourceDir(t, ctx, part), "tar", "cf", archive, fmt.Sprintf("--owner=:%d", os.Getuid()), fmt.Sprintf("--group=:%d", os.Getgid()), ".")
	must(t, err)
	start := time.Now()
	runInTree(t, ctx, a, dir, "tar", "xf", archive)
	took := time.Since(start)
	must(t, harness.WaitTree(ctx, snapshot(t, a), c.Nodes...))
	t.Logf("%d paths, extracted in %.2f s, synced after %.2f s", len(snapshot(t, a)), took.Seconds(), time.Since(start).Seconds())
	for _, n := range c.Nodes {
		if out := runInTree(t, ctx, n, dir, "tar", "df", archive); out != "" {
			t.Errorf("%s differs from the archive:\n%s", n.Name, out)
		}
	}
}

// testRsync repeatedly mirrors a changing directory into the folder without waiting for it to
// sync.
func testRsync(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	a := c.Nodes[0]
	src := filepath.Join(t.TempDir(), "src")
	must(t, os.CopyFS(src, os.DirFS(goSourceDir(t, ctx, "encoding"))))
	var files []string
	must(t, filepath.WalkDir(src, func(p string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files = append(files, p)
		}
		return err
	}))
	for round := range scaleLong(4, 20) {
		for i, f := range files {
			var err error
			switch (i + round) % 20 {
			case 0:
				err = os.WriteFile(f, fmt.Appendf(nil, "round %d of %d", round, i), 0o644)
			case 1:
				err = os.Remove(f)
			case 2:
				err = os.Rename(f, f+"x")
			case 3:
				err = os.Chmod(f, 0o755)
			}
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				t.Fatal(err)
			}
		}
		runInTree(t, ctx, a, dir, "rsync", "-a", "--delete", src+"/", "./")
	}
	waitSynced(t, ctx, c, a)
	for _, n := range c.Nodes {
		if out := runInTree(t, ctx, n, dir, "rsync", "-acniO", "--delete", src+"/", "./"); out != "" {
			t.Errorf("%s differs from the source:\n%s", n.Name, out)
		}
	}
}

// sed edits the files numbered from through to-1 in place, in batches.
func sed(ctx context.Context, n *harness.Node, script string, from, to int) error {
	for from < to {
		args := []string{"-i", script}
		for ; from < to && len(args) < 1000; from++ {
			args = append(args, fmt.Sprintf("%04d", from))
		}
		if _, err := runProgram(ctx, treePath(n, "d"), "sed", args...); err != nil {
			return err
		}
	}
	return nil
}

// One node runs sed -i on all files while another edits half of them. The trees must converge
// and preserve both edits. A file conflicts exactly when both edits started from the same
// version, which is always the case during a partition.
func TestSedOnTwoNodes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "sed")
	t.Parallel()
	files := scaleLong(100, 5000)
	for _, partitioned := range []bool{true, false} {
		t.Run(fmt.Sprintf("partitioned=%v", partitioned), func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 2*time.Minute+time.Duration(files)*100*time.Millisecond)
			c := startCluster(t, ctx, 3)
			a, b := c.Nodes[0], c.Nodes[1]
			for i := range files {
				writeFile(t, a, fmt.Sprintf("d/%04d", i), fmt.Appendf(nil, "file %d\nhas a colour\nand an end\n", i))
			}
			waitSynced(t, ctx, c, a)
			waitIdle(t, ctx, c)
			if partitioned {
				partition(t, b, harness.Reset)
			}
			peerDone := make(chan error, 1)
			go func() { peerDone <- sed(ctx, b, "s/an end/another end/", 0, files/2) }()
			must(t, sed(ctx, a, "s/colour/color/", 0, files))
			must(t, <-peerDone)
			if partitioned {
				lockstep(t, ctx, a, 0, "wait", folderName)
				must(t, harness.Until(ctx, "b to see its own edits", func() error {
					f, err := b.Folder(ctx, folderName)
					if err == nil && f.LocalChanges < files/2 {
						err = fmt.Errorf("%d local changes", f.LocalChanges)
					}
					return err
				}))
				b.Heal()
			}
			for _, n := range c.Nodes {
				lockstep(t, ctx, n, 0, "wait", folderName, "--all", "--timeout", "10m")
			}
			must(t, c.WaitEqual(ctx))
			waitIdle(t, ctx, c)
			must(t, c.WaitEqual(ctx))
			checkBothEdits(t, ctx, c, files, partitioned)
		})
	}
}

func checkBothEdits(t *testing.T, ctx context.Context, c *harness.Cluster, files int, partitioned bool) {
	t.Helper()
	copies := make(map[string]string)
	for _, k := range conflicts(t, ctx, c.Nodes[2], "--all") {
		if copies[k.Path] != "" || k.CopyPath == "" {
			t.Errorf("a second conflict, or one without a copy: %+v", k)
		}
		copies[k.Path] = k.CopyPath
	}
	read := func(p string) string {
		text, err := os.ReadFile(treePath(c.Nodes[2], p))
		must(t, err)
		return string(text)
	}
	overwritten := 0
	for i := range files {
		p := fmt.Sprintf("d/%04d", i)
		text := read(p)
		both := strings.Contains(text, "a color\n") && (i >= files/2 || strings.Contains(text, "another end"))
		if !partitioned && !both && copies[p] == "" && i < files/2 {
			was := fmt.Sprintf("file %d\nhas a colour\nand an end\n", i)
			one, other := strings.Replace(was, "an end", "another end", 1), strings.Replace(was, "colour", "color", 1)
			if text != one {
				one, other = other, one
			}
			if text == one && slices.ContainsFunc(versions(t, ctx, c.Nodes[2], p), func(v api.LogVersion) bool { return v.Content == hexSum([]byte(other)) }) {
				overwritten++ // sed read the file before the other edit arrived and then overwrote it.
				continue
			}
		}
		switch copied := copies[p]; {
		case both != (copied == ""), partitioned && (i < files/2) != (copied != ""):
			t.Errorf("%s has content %q and conflict copy %q", p, text, copied)
		case copied != "":
			if all := text + read(copied); !strings.Contains(all, "a color\n") || !strings.Contains(all, "another end") {
				t.Errorf("%s and its conflict copy are missing an edit: %q", p, all)
			}
		}
	}
	if overwritten > max(2, files/50) {
		t.Errorf("in %d files one edit overwrote the other without a conflict", overwritten)
	}
	names, err := filepath.Glob(treePath(c.Nodes[2], "d/*"))
	must(t, err)
	if len(names) != files+len(copies) {
		t.Errorf("%d files, want %d and %d copies", len(names), files, len(copies))
	}
	t.Logf("%d files, %d conflicts", files, len(copies))
}
