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

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// requirePrograms skips the test unless all the programs are installed.
func needs(t *testing.T, programs ...string) {
	t.Helper()
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			t.Skipf("%s is not installed", p)
		}
	}
}

// scaleLong returns full if LOCKSTEP_LONG is set, and short otherwise.
func count(short, full int) int {
	if os.Getenv("LOCKSTEP_LONG") != "" {
		return full
	}
	return short
}

// runProgram runs a program in dir without any user configuration and returns its combined
// output.
func program(ctx context.Context, dir, name string, args ...string) (string, error) {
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
func tool(t *testing.T, ctx context.Context, n *harness.Node, below, name string, args ...string) string {
	t.Helper()
	out, err := program(ctx, at(n, below), name, args...)
	must(t, err)
	return out
}

// TestPrograms runs real programs on one node, each in its own directory, and checks the
// results on the others.
func TestPrograms(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Duration(count(3, 15))*time.Minute)
	c := shared(t, ctx, 3)
	for _, p := range []struct {
		name string
		do   func(*testing.T, context.Context, *harness.Cluster, string)
	}{
		{"sqlite3", sqlite}, {"vim", vim}, {"emacs", emacs}, {"tar", tar}, {"rsync", rsync},
	} {
		t.Run(p.name, func(t *testing.T) {
			needs(t, p.name)
			must(t, os.Mkdir(at(c.Nodes[0], p.name), 0o755))
			begun := time.Now()
			p.do(t, ctx, c, p.name)
			t.Logf("%.1f s", time.Since(begun).Seconds())
		})
	}
	settled(t, ctx, c)
	if got := conflicts(t, ctx, c.Nodes[0], "--all"); len(got) > 0 {
		t.Errorf("a single writer caused conflicts: %+v", got)
	}
}

// testSQLite checks that a database that is modified while syncing is intact on every node.
// With a rollback journal this holds between transactions, and in WAL mode once the database is
// closed.
func sqlite(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	a := c.Nodes[0]
	rounds := count(4, 40)
	for _, mode := range []string{"delete", "wal"} {
		db := mode + ".db"
		args := []string{"-bail", db, "pragma journal_mode=" + mode, newTable}
		for i := range rounds {
			args = append(args, transaction(i), ".shell sleep 0.2") // Leave the database open but idle.
		}
		tool(t, ctx, a, dir, "sqlite3", args...)
		whole(t, ctx, c, dir, db)
		t.Logf("%s: %d transactions", mode, rounds)
	}
	tool(t, ctx, a, dir, "sqlite3", "-bail", "open.db", newTable)
	everywhere(t, ctx, c, a) // Sync it first, because a new file that stays open is not ingested for a minute.
	open := exec.CommandContext(ctx, "sqlite3", "-bail", "open.db")
	open.Dir = at(a, dir)
	in, err := open.StdinPipe()
	must(t, err)
	out, err := open.StdoutPipe()
	must(t, err)
	must(t, open.Start())
	said := bufio.NewScanner(out)
	for i := range rounds {
		_, err := fmt.Fprintf(in, "%s;\nselect 'done';\n", transaction(i))
		must(t, err)
		if !said.Scan() || said.Text() != "done" {
			t.Fatalf("sqlite3 printed %q, %v; want done", said.Text(), said.Err())
		}
		whole(t, ctx, c, dir, "open.db")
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
func whole(t *testing.T, ctx context.Context, c *harness.Cluster, dir, db string) {
	t.Helper()
	want := tool(t, ctx, c.Nodes[0], dir, "sqlite3", db, "pragma integrity_check", ".dump")
	everywhere(t, ctx, c, c.Nodes[0])
	for _, n := range c.Nodes {
		// Without immutable=1, reading a WAL database creates extra files.
		got := tool(t, ctx, n, dir, "sqlite3", "file:"+db+"?immutable=1", "pragma integrity_check", ".dump")
		if !strings.HasPrefix(got, "ok\n") || got != want {
			t.Errorf("%s, %s: dump has %d bytes (%.60q), want %d (%.60q)", n.Name, db, len(got), got, len(want), want)
		}
	}
}

// checkEditorSaves saves a file repeatedly with each editor setting. Every save must sync and
// extend the file's history, leaving no extra files except the editor's backup.
func saves(t *testing.T, ctx context.Context, c *harness.Cluster, dir string, ways []string, save func(file, way, text string)) {
	a := c.Nodes[0]
	for i, way := range ways {
		file := fmt.Sprintf("%s/%d.txt", dir, i)
		writeFile(t, a, file, []byte("text 0\n"))
		everywhere(t, ctx, c, a)
		times := count(3, 25)
		for k := 1; k <= times; k++ {
			save(filepath.Base(file), way, fmt.Sprint("text ", k))
			everywhere(t, ctx, c, a)
		}
		list := versions(t, ctx, a, file)
		// Some settings change the mode last, which can add a version on a busy machine.
		list = slices.CompactFunc(list, func(x, y control.LogVersion) bool { return x.Content == y.Content })
		if len(list) != times+1 || list[len(list)-1].Action != "create" {
			t.Errorf("%s: %d versions after %d saves: %+v", way, len(list), times, list)
		}
		for k, v := range list {
			if want := fmt.Sprintf("text %d\n", times-k); v.Content != hexSum([]byte(want)) || v.Action == "delete" {
				t.Errorf("%s: version %d is not %q: %+v", way, k, want, v)
			}
		}
		for _, n := range c.Nodes {
			for p := range snapshot(t, n) {
				if strings.HasPrefix(p, file) && p != file && p != file+"~" {
					t.Errorf("%s: %s has unexpected file %q", way, n.Name, p)
				}
			}
		}
	}
}

func vim(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	ways := []string{"nobackup writebackup backupcopy=yes", "nobackup writebackup backupcopy=no", "backup backupcopy=yes", "backup backupcopy=no", "nobackup nowritebackup"}
	saves(t, ctx, c, dir, ways, func(file, way, text string) {
		tool(t, ctx, c.Nodes[0], dir, "vim", "-es", "-u", "NONE", "-i", "NONE", "-c", "set swapfile "+way, "-c", "%s/.*/"+text+"/", "-c", "wq", file)
	})
}

func emacs(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	ways := []string{"backup-by-copying nil", "backup-by-copying t", "make-backup-files nil", "file-precious-flag t"}
	saves(t, ctx, c, dir, ways, func(file, way, text string) {
		tool(t, ctx, c.Nodes[0], dir, "emacs", "-Q", "--batch", file, "--eval",
			fmt.Sprintf("(progn (setq %s) (erase-buffer) (insert %q) (save-buffer))", way, text+"\n"))
	})
}

// goSourceDir returns the path of dir under $GOROOT/src.
func source(t *testing.T, ctx context.Context, dir string) string {
	t.Helper()
	root, err := program(ctx, t.TempDir(), "go", "env", "GOROOT")
	must(t, err)
	return filepath.Join(strings.TrimSpace(root), "src", dir)
}

func tar(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	a := c.Nodes[0]
	archive := filepath.Join(t.TempDir(), "src.tar")
	part := []string{"encoding", "."}[count(0, 1)]
	_, err := program(ctx, source(t, ctx, part), "tar", "cf", archive, fmt.Sprintf("--owner=:%d", os.Getuid()), fmt.Sprintf("--group=:%d", os.Getgid()), ".")
	must(t, err)
	begun := time.Now()
	tool(t, ctx, a, dir, "tar", "xf", archive)
	took := time.Since(begun)
	must(t, harness.WaitTree(ctx, snapshot(t, a), c.Nodes...))
	t.Logf("%d paths, extracted in %.2f s, synced after %.2f s", len(snapshot(t, a)), took.Seconds(), time.Since(begun).Seconds())
	for _, n := range c.Nodes {
		if out := tool(t, ctx, n, dir, "tar", "df", archive); out != "" {
			t.Errorf("%s differs from the archive:\n%s", n.Name, out)
		}
	}
}

// testRsync repeatedly mirrors a changing directory into the folder without waiting for it to
// sync.
func rsync(t *testing.T, ctx context.Context, c *harness.Cluster, dir string) {
	a := c.Nodes[0]
	src := filepath.Join(t.TempDir(), "src")
	must(t, os.CopyFS(src, os.DirFS(source(t, ctx, "encoding"))))
	var files []string
	must(t, filepath.WalkDir(src, func(p string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files = append(files, p)
		}
		return err
	}))
	for round := range count(4, 20) {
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
		tool(t, ctx, a, dir, "rsync", "-a", "--delete", src+"/", "./")
	}
	everywhere(t, ctx, c, a)
	for _, n := range c.Nodes {
		if out := tool(t, ctx, n, dir, "rsync", "-acniO", "--delete", src+"/", "./"); out != "" {
			t.Errorf("%s differs from the source:\n%s", n.Name, out)
		}
	}
}

// A file is overwritten in place twice a second without changing size. Every version that had
// time to settle must be in history. On a busy machine some versions do not, because the writer
// was late or the daemon got no CPU time.
func TestSameSizeOverwrites(t *testing.T) {
	t.Parallel()
	times := count(10, 120)
	ctx := within(t, time.Minute+time.Duration(times)*2*time.Second)
	c := shared(t, ctx, 2)
	a := c.Nodes[0]
	text := func(i int) []byte { return fmt.Appendf(nil, "version %04d\n", i) }
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	short := count(0, 1) == 0
	alone := make([]time.Duration, times) // excludes time the daemon spent waiting for a CPU
	for i := range times {
		begun := time.Now()
		writeFile(t, a, "f", text(i))
		written, starved := time.Now(), a.Starved()
		if short { // Wait for the ingest so that the result does not depend on load.
			queuedAfter(t, a, "f", begun)
		}
		<-tick.C
		alone[i] = time.Since(written) - (a.Starved() - starved)
	}
	everywhere(t, ctx, c, a)
	settled(t, ctx, c)
	list := versions(t, ctx, c.Nodes[1], "f")
	slices.Reverse(list)
	var kept []string
	for _, v := range list {
		kept = append(kept, lockstep(t, ctx, c.Nodes[1], 0, "cat", fmt.Sprintf("%s:f@%d", folderName, v.Revision)).Stdout)
	}
	t.Logf("%d of %d versions are in history; the shortest lifetime was %s", len(kept), times, slices.Min(alone))
	if len(kept) < times*9/10 {
		t.Error("fewer than 90% of the versions are in history")
	}
	for i := range times {
		switch {
		case len(kept) > 0 && kept[0] == string(text(i)):
			kept = kept[1:]
		case short || i == times-1 || alone[i] >= 250*time.Millisecond:
			t.Errorf("version %d existed for %s but is not in history", i, alone[i])
		}
	}
	if len(kept) > 0 {
		t.Errorf("unexpected or reordered versions in history: %q", kept)
	}
}
