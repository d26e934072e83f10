//go:build unix

package cli_test

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/cli"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

const migrateData = "../daemon/node/migrate/testdata/"

// oldCluster is a copy of the stopped nodes a, b and c that generate.sh in migrateData made.
type oldCluster struct {
	*testing.T
	dir string
}

func unpackOldCluster(t *testing.T) oldCluster {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	c := oldCluster{t, dir}
	data, readErr := os.ReadFile(migrateData + "format1.tar.gz")
	z, zipErr := gzip.NewReader(bytes.NewReader(data))
	c.check(cmp.Or(err, readErr, zipErr))
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return c
		}
		c.check(err)
		switch p, mode := c.path(h.Name), h.FileInfo().Mode(); h.Typeflag {
		case tar.TypeDir:
			c.check(cmp.Or(os.Mkdir(p, mode), os.Chmod(p, mode)))
		case tar.TypeSymlink:
			c.check(os.Symlink(h.Linkname, p))
		default:
			data, err := io.ReadAll(r)
			switch filepath.Base(p) {
			case "folders.json":
				data = bytes.ReplaceAll(data, []byte("ROOT"), []byte(dir))
			case "config.toml": // Port 0 cannot be advertised.
				data = append(data, "advertise = \"127.0.0.1:1\"\n"...)
			case "node.json":
				data = regexp.MustCompile(`("listen": "127.0.0.1):\d+`).ReplaceAll(data, []byte("$1:0"))
			}
			c.check(cmp.Or(err, os.WriteFile(p, data, mode), os.Chmod(p, mode), os.Chtimes(p, h.ModTime, h.ModTime)))
		}
	}
}

func (c oldCluster) check(err error) {
	if c.Helper(); err != nil {
		c.Fatal(err)
	}
}

func (c oldCluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c oldCluster) home(name string) home.Dir { return home.Dir(c.path(name + "/home")) }

func (c oldCluster) tree(name string) harness.Tree {
	tree, err := harness.Snapshot(c.path(name))
	c.check(err)
	return tree
}

func (c oldCluster) wantTree(name string, want harness.Tree) {
	c.Helper()
	if diff := harness.Diff(want, c.tree(name)); len(diff) > 0 {
		c.Errorf("%s differs: %s", name, harness.Summary(diff))
	}
}

// try runs a command on the node that the first word names.
func (c oldCluster) try(line string, more ...string) (string, error) {
	var out, stderr bytes.Buffer
	d, words := cli.System(), strings.Fields(line)
	d.In, d.Out, d.Err = nil, &out, &stderr
	if code := cli.Main(c.Context(), d, append(append(words[1:], more...), "--home", string(c.home(words[0])))); code != 0 {
		return "", fmt.Errorf("%s: exit code %d: %s%s", line, code, &out, &stderr)
	}
	return out.String(), nil
}

func (c oldCluster) succeeds(line, pattern string) {
	c.Helper()
	if out, err := c.try(line); err != nil || !regexp.MustCompile(pattern).MatchString(out) {
		c.Errorf("%s: got %q, %v; want %q", line, out, err, pattern)
	}
}

func (c oldCluster) fails(line, message string) {
	c.Helper()
	if _, err := c.try(line); err == nil || !strings.Contains(err.Error(), message) {
		c.Errorf("%s: got %v; want %q", line, err, message)
	}
}

func (c oldCluster) eventually(line string) (out string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	c.check(harness.Until(ctx, line, func() (err error) { out, err = c.try(line); return err }))
	return out
}

func (c oldCluster) start(name string) {
	done := make(chan error)
	go func() { done <- node.Run(c.Context(), node.RunOptions{Home: string(c.home(name))}) }()
	c.Cleanup(func() { c.check(<-done) })
	c.eventually(name + " wait --linearizable")
}

// wantOldHistory compares a node's history with what the old build reported.
func (c oldCluster) wantOldHistory(name string) {
	recomputed := regexp.MustCompile(`"changes":\d+,"hash":"\w+"`)
	for file, command := range map[string]string{
		"docs.log": "log docs", "docs.tags": "tags docs", "pruned.log": "log pruned", "pruned.tags": "tags pruned", "conflicts": "conflicts --all",
	} {
		want, err := os.ReadFile(c.path("want/" + file))
		c.check(err)
		if got := c.eventually(name + " --json " + command); recomputed.ReplaceAllString(got, "") != recomputed.ReplaceAllString(string(want), "") {
			c.Errorf("%s:\n%s\nwant:\n%s", command, got, want)
		}
	}
	for _, folder := range []string{"docs", "pruned"} {
		for r := 1; r <= 30; r++ {
			rev := fmt.Sprintf("%s@%d", folder, r)
			_, missing := os.Stat(c.path("want/" + rev))
			if _, err := c.try(name+" restore "+rev, "--to", c.path(rev)); (err == nil) != (missing == nil) {
				c.Errorf("restore %s: %v; retained: %v", rev, err, missing == nil)
			} else if err == nil {
				c.wantTree(rev, c.tree("want/"+rev))
			}
		}
	}
}

func TestMigrateCluster(t *testing.T) {
	c := unpackOldCluster(t)
	// Each attempt gets one step further than the one before.
	failpoint.Set("migrate/step", func() error {
		if _, err := os.Stat(c.home("a").Path("format-1/raft")); err != nil {
			return nil
		}
		return errors.New("interrupted")
	})
	defer failpoint.Set("migrate/step", nil)
	for range 6 {
		c.fails("a migrate --first", "interrupted")
		c.fails("a daemon", "lockstep migrate")
	}
	failpoint.Set("migrate/step", nil)
	c.succeeds("a migrate --first", "format-1")
	c.succeeds("a migrate --rejoin", "already")
	c.start("a")
	first, err := transport.LoadIdentity(c.home("a").IdentityDir())
	c.check(err)
	address := regexp.MustCompile(`"listen": ?"(.*?)"`).FindStringSubmatch(c.eventually("a status --json"))[1]
	for _, name := range []string{"b", "c"} {
		files := c.tree(name + "/docs")
		before, err := os.Stat(c.path(name + "/docs/papers/large"))
		c.check(cmp.Or(err, c.home(name).Addresses().Set(first.ID(), addrbook.Manual, address)))
		c.succeeds(name+" migrate --rejoin --json", `"converted": ?true`)
		c.start(name)
		c.wantTree(name+"/docs", files)
		if after, _ := os.Stat(c.path(name + "/docs/papers/large")); !os.SameFile(before, after) {
			t.Errorf("%s replaced a file", name)
		}
	}
	c.wantOldHistory("a") // Only b has the content of docs:private.
	c.succeeds("a show docs@3", `papers <- dir\n1 renamed`)
	c.succeeds("c folder set docs", `(?s)receive.*/papers`)
	c.succeeds("c folder set pruned", `last=1`)
	c.succeeds("a verify", "")
	for _, folder := range []string{"docs", "pruned"} {
		c.succeeds("b conflicts resolve --keep other "+folder+"#3", "")
		c.succeeds("b cat "+folder+":papers/still-open@head", "^b\n$")
		c.succeeds("b rollback "+folder+"@start", "")
		c.wantTree("b/"+folder+"/dir", c.tree("want/"+folder+"@1/dir"))
	}
}

func TestMigrateRefusals(t *testing.T) {
	c := unpackOldCluster(t)
	before := c.tree("a")
	for _, command := range []string{"daemon", "daemon --log-to-file", "up", "up --detach", "status", "doctor", "config", "join TOKEN", "recover --dry-run"} {
		c.fails("a "+command, "lockstep migrate")
	}
	c.fails("a init", "already contains")
	c.fails("a restore-backup "+migrateData+"format1.backup", "already contains")
	c.wantTree("a", before)
	c.fails("new restore-backup "+migrateData+"format1.backup", "lockstep migrate")
	c.fails("a migrate", "exit code 2")

	c.check(os.WriteFile(c.path("a/docs/.lockstep/kept/1.batch"), nil, 0o600))
	c.fails("a migrate --first", "recently replaced")
	c.check(os.WriteFile(c.home("a").LockFile(), []byte(`{"started":"2026-01-01T00:00:00Z"}`), 0o600))
	c.fails("a migrate --first", "did not stop cleanly")

	for name, key := range map[string]string{"b": "Mcommitted", "c": "Q"} {
		db, err := kv.Open(c.home(name).LocalDir(), kv.Options{})
		c.check(err)
		b := db.NewBatch()
		b.Set([]byte(key), bytes.Repeat([]byte{1}, 8))
		c.check(cmp.Or(b.Commit(true), db.Close()))
	}
	c.fails("b migrate --rejoin", "behind the Raft log")
	c.fails("c migrate --rejoin", "queued changes")
	c.succeeds("c migrate --rejoin --discard-queue", "converted")
}
