package cli_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/cli"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// TestOpenHomeOfFirstRelease must keep passing with the same archive and no manual step. See
// testdata/home-0.2.0/README.md.
func TestOpenHomeOfFirstRelease(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the home directories were written on Linux")
	}
	c := unpackOldCluster(t, "testdata/home-0.2.0/cluster.tar.gz")
	saved := c.tree("b/docs")

	t.Log("history is readable without a quorum")
	address := c.start("b")
	c.checkOldHistory("b")

	t.Log("the queued saves are committed")
	c.start("a")
	c.run("a", "machine", "set", "b", "address="+address) // The ports differ from those in the archive.
	c.waitForTree(saved, "a", "b")
	c.checkOldHistory("a")
	for i, want := range []string{"queued, then replaced\n", "queued last\n"} {
		version := fmt.Sprintf("docs:letters/letter@%d", len(c.oldLog())+1+i)
		if got := c.run("a", "history", "cat", version); got != want {
			t.Errorf("%s is %q, want %q", version, got, want)
		}
	}

	t.Log("syncing goes on")
	c.run("b", "conflicts", "resolve", "docs#1", "--keep", "other")
	if got := c.run("b", "history", "cat", "docs:shared@head"); got != "from b\n" {
		t.Errorf("the resolved file is %q", got)
	}
	for _, name := range []string{"a", "b"} {
		c.run(name, "wait", "--linearizable")
		c.check(os.WriteFile(c.path(name, "docs", "letters", "from-"+name), []byte(name), 0o644))
		c.waitForTree(c.tree(name+"/docs"), "a", "b")
	}

	t.Log("a new machine derives the same history")
	var invite api.Invite
	c.check(json.Unmarshal([]byte(c.run("a", "invite", "--json")), &invite))
	c.check(os.MkdirAll(c.path("c", "home"), 0o700))
	c.check(os.Mkdir(c.path("c", "docs"), 0o755))
	c.check(os.WriteFile(c.path("c", "home", "config.toml"), []byte("mdns = false\nui_listen = \"off\"\n"), 0o600))
	c.run("c", "machine", "join", invite.Token, "--name", "c", "--listen", "127.0.0.1:0")
	c.start("c")
	c.eventually("c", "folder", "add", c.path("c", "docs"), "--name", "docs")
	c.waitForTree(c.tree("a/docs"), "c")
	c.checkOldHistory("c")
	for _, name := range []string{"a", "b"} {
		c.run(name, "history", "verify")
	}
}

// oldCluster is an unpacked copy of machines that an earlier release wrote. Each has a directory
// with its home and the folder "docs".
type oldCluster struct {
	t   *testing.T
	dir string
}

func unpackOldCluster(t *testing.T, archive string) oldCluster {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	c := oldCluster{t, dir}
	c.check(err)
	c.extract(archive)
	c.relocate("a")
	c.relocate("b")
	return c
}

// extract unpacks the archive with its modes and times.
func (c oldCluster) extract(archive string) {
	data, err := os.ReadFile(archive)
	c.check(err)
	unzipped, err := gzip.NewReader(bytes.NewReader(data))
	c.check(err)
	var headers []*tar.Header
	for r := tar.NewReader(unzipped); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		c.check(err)
		headers = append(headers, h)
		if h.Typeflag == tar.TypeDir {
			c.check(os.Mkdir(c.path(h.Name), 0o700))
			continue
		}
		content, err := io.ReadAll(r)
		c.check(err)
		c.check(os.WriteFile(c.path(h.Name), content, 0o600))
	}
	for _, h := range headers {
		c.check(os.Chmod(c.path(h.Name), h.FileInfo().Mode()))
		c.check(os.Chtimes(c.path(h.Name), h.ModTime, h.ModTime))
	}
}

// relocate replaces the path and the port with which a machine was set up. It edits the stored
// bytes, so that the home stays in the old format. The inode numbers have changed too, as after a
// restore from a backup, which the daemon must cope with.
func (c oldCluster) relocate(name string) {
	newPath := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("/tmp/lockstep-fixture"), []byte(c.dir)) }
	c.edit(c.path(name, "home", "folders.json"), newPath)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	c.check(err)
	c.check(listener.Close())
	c.edit(c.path(name, "home", "node.json"), func(b []byte) []byte {
		// With auto_port, the daemon chooses another port if this one has been taken meanwhile.
		listen := fmt.Appendf(nil, `"listen": %q, "auto_port": true`, listener.Addr())
		return regexp.MustCompile(`"listen": ".*?"`).ReplaceAll(b, listen)
	})

	db, err := kv.Open(c.path(name, "home", "local"), kv.Options{})
	c.check(err)
	const folderRows = 'F'
	rows, err := db.Iter([]byte{folderRows}, []byte{folderRows + 1})
	c.check(err)
	batch := db.NewBatch()
	for rows.Next() {
		batch.Set(rows.Key(), newPath(rows.Value()))
	}
	c.check(rows.Close())
	c.check(batch.Commit(true))
	c.check(db.Close())
}

func (c oldCluster) edit(path string, change func([]byte) []byte) {
	data, err := os.ReadFile(path)
	c.check(err)
	c.check(os.WriteFile(path, change(data), 0o600))
}

func (c oldCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c oldCluster) path(names ...string) string {
	return filepath.Join(c.dir, filepath.Join(names...))
}

func (c oldCluster) tree(path string) harness.Tree {
	c.t.Helper()
	tree, err := harness.Snapshot(c.path(path))
	c.check(err)
	return tree
}

// try runs a command on the named machine and returns its output.
func (c oldCluster) try(name string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	deps := cli.System()
	deps.In = nil
	deps.Out = &stdout
	deps.Err = &stderr
	if code := cli.Main(c.t.Context(), deps, append([]string{"--home", c.path(name, "home")}, args...)); code != 0 {
		return "", fmt.Errorf("%s on %s: exit code %d: %s%s", strings.Join(args, " "), name, code, &stdout, &stderr)
	}
	return stdout.String(), nil
}

func (c oldCluster) run(name string, args ...string) string {
	c.t.Helper()
	out, err := c.try(name, args...)
	c.check(err)
	return out
}

func (c oldCluster) until(what string, try func() error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	c.check(harness.Until(ctx, what, try))
}

// eventually repeats a command until it succeeds.
func (c oldCluster) eventually(name string, args ...string) (out string) {
	c.t.Helper()
	c.until("a command to succeed", func() (err error) {
		out, err = c.try(name, args...)
		return err
	})
	return out
}

// start runs a machine's daemon until the test ends, and returns its address.
func (c oldCluster) start(name string) string {
	c.t.Helper()
	done := make(chan error, 1)
	go func() { done <- node.Run(c.t.Context(), node.RunOptions{Home: c.path(name, "home")}) }()
	c.t.Cleanup(func() { c.check(<-done) })
	var status api.Status
	c.check(json.Unmarshal([]byte(c.eventually(name, "status", "--json")), &status))
	return status.Node.Listen
}

// waitForTree waits until the named machines have the given files and nothing left to do.
func (c oldCluster) waitForTree(want harness.Tree, names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.until("the files on "+name, func() error {
			got, err := harness.Snapshot(c.path(name, "docs"))
			if err != nil {
				return err
			}
			if diff := harness.Diff(want, got); len(diff) > 0 {
				return errors.New(harness.Summary(diff))
			}
			return nil
		})
		c.eventually(name, "wait", "--linearizable")
	}
}

// loggedRevision is an element of the output of "log --json".
type loggedRevision struct {
	Revision   int
	Node, Hash string
}

// oldLog returns the revisions that the earlier release reported.
func (c oldCluster) oldLog() (log []loggedRevision) {
	data, err := os.ReadFile(c.path("want", "log.json"))
	c.check(err)
	c.check(json.Unmarshal(data, &log))
	return log
}

// checkOldHistory compares a machine's history with what the earlier release reported.
func (c oldCluster) checkOldHistory(name string) {
	c.t.Helper()
	var log []loggedRevision
	c.check(json.Unmarshal([]byte(c.eventually(name, "log", "docs", "--json")), &log))
	for _, want := range c.oldLog() {
		if !slices.Contains(log, want) {
			c.t.Errorf("the log of %s lacks %+v: %+v", name, want, log)
		}
		c.checkRestore(name, fmt.Sprint(want.Revision), want.Revision)
	}
	c.checkRestore(name, "start", 3)
}

// checkRestore restores the folder at a revision or tag, and compares it with an old revision.
func (c oldCluster) checkRestore(name, at string, want int) {
	c.t.Helper()
	to := filepath.Join(name, "restored-"+at)
	c.run(name, "restore", "docs@"+at, "--to", c.path(to))
	if diff := harness.Diff(c.tree(fmt.Sprint("want/", want)), c.tree(to)); len(diff) > 0 {
		c.t.Errorf("docs@%s on %s differs: %s", at, name, harness.Summary(diff))
	}
}
