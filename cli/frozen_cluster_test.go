package cli_test

import (
	"archive/tar"
	"bytes"
	"cmp"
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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/cli"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// frozenRoot is the directory in which the old programs wrote the archives.
const frozenRoot = "/tmp/lockstep-fixture"

var frozenAddress = regexp.MustCompile(`127\.0\.0\.1:[0-9]+`)

// frozenEnvironment keeps commands from using the desktop, and from searching the network for S3 credentials.
var frozenEnvironment = map[string]string{
	"LOCKSTEP_NOTIFICATIONS": "off",
	"AWS_ACCESS_KEY_ID":      "frozen",
	"AWS_SECRET_ACCESS_KEY":  "frozen-secret",
}

// oldCluster is an unpacked archive from testdata/frozen. Each machine has a directory with its home and the
// folder "docs".
type oldCluster struct {
	t   *testing.T
	dir string
	// ports has a listener for each address in the archive. It holds the port that replaces the address, until a daemon
	// of this test needs that port.
	ports map[string]net.Listener
	// isFormat1 is true if the homes must be converted, which gives the revisions new hashes.
	isFormat1 bool
}

func unpackOldCluster(t *testing.T, name string) oldCluster {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	c := oldCluster{t, dir, make(map[string]net.Listener), name == "format-1"}
	c.check(err)
	c.extract(filepath.Join("testdata", "frozen", name+".tar.gz"))
	c.relocate()
	if c.isFormat1 {
		c.prepareFormat1()
	}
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

// relocate replaces the paths and the ports with which the machines were set up. It edits the stored bytes, so that
// the homes stay in the old format. The inode numbers have changed too, as after a restore from a backup, which the
// daemon must cope with.
func (c oldCluster) relocate() {
	for _, home := range append(c.glob("*/home"), c.glob("*/home/shares/*")...) {
		c.relocateRows(filepath.Join(home, "local"))
	}
	for _, pattern := range []string{"*/home/*.json", "*/home/config.toml", "*/home/shares/*/*.json", "want/*.json"} {
		for _, path := range c.glob(pattern) {
			data := frozenAddress.ReplaceAllFunc(c.newPath(c.read(path)), func(old []byte) []byte {
				return []byte(c.port(string(old)).Addr().String())
			})
			c.check(os.WriteFile(path, data, 0o600))
		}
	}
}

func (c oldCluster) newPath(data []byte) []byte {
	return bytes.ReplaceAll(data, []byte(frozenRoot), []byte(c.dir))
}

// port returns the listener that stands for an address in the archive.
func (c oldCluster) port(old string) net.Listener {
	if c.ports[old] == nil {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		c.check(err)
		c.t.Cleanup(func() { _ = listener.Close() })
		c.ports[old] = listener
	}
	return c.ports[old]
}

// releasePorts frees the ports on which a machine's daemon listens.
func (c oldCluster) releasePorts(name string) {
	var state struct{ Listen string }
	c.check(json.Unmarshal(c.read(c.path(name, "home", "node.json")), &state))
	config, _ := os.ReadFile(c.path(name, "home", "config.toml")) // The file is optional.
	own := append(frozenAddress.FindAllString(string(config), -1), state.Listen)
	for _, listener := range c.ports {
		if slices.Contains(own, listener.Addr().String()) {
			_ = listener.Close()
		}
	}
}

// relocateRows replaces the paths of folders in a home's local database.
func (c oldCluster) relocateRows(dir string) {
	db, err := kv.Open(dir, kv.Options{})
	c.check(err)
	const folderRows = 'F'
	rows, err := db.Iter([]byte{folderRows}, []byte{folderRows + 1})
	c.check(err)
	batch := db.NewBatch()
	for rows.Next() {
		batch.Set(rows.Key(), c.newPath(rows.Value()))
	}
	c.check(rows.Close())
	c.check(batch.Commit(true))
	c.check(db.Close())
}

// prepare creates the home of a new machine, with settings that keep the daemon off the network.
func (c oldCluster) prepare(name string) {
	c.check(os.MkdirAll(c.path(name, "home"), 0o700))
	const settings = `
mdns = false
ui_listen = "off"
pause_on_metered = "false"
`
	c.check(os.WriteFile(c.path(name, "home", "config.toml"), []byte(settings), 0o600))
}

func (c oldCluster) glob(pattern string) []string {
	paths, err := filepath.Glob(c.path(pattern))
	c.check(err)
	return paths
}

func (c oldCluster) read(path string) []byte {
	c.t.Helper()
	data, err := os.ReadFile(path)
	c.check(err)
	return data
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
	deps.Getenv = func(key string) string { return cmp.Or(frozenEnvironment[key], os.Getenv(key)) }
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

// start runs a machine's daemon until the test ends.
func (c oldCluster) start(name string) {
	c.t.Helper()
	c.releasePorts(name)
	ready, exited := make(chan struct{}), make(chan struct{})
	options := node.RunOptions{Home: c.path(name, "home"), Ready: func(string) { close(ready) }}
	go func() {
		defer close(exited)
		if err := node.Run(c.t.Context(), options); err != nil {
			c.t.Errorf("the daemon of %s: %v", name, err)
		}
	}()
	c.t.Cleanup(func() { <-exited })
	select {
	case <-ready:
	case <-exited:
		c.t.FailNow()
	}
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
