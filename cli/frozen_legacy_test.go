package cli_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// unpackFormat1 unpacks the machines a and b, whose homes have format 1.
func unpackFormat1(t *testing.T) oldCluster {
	if runtime.GOOS == "windows" {
		t.Skip("the archives were written on Linux")
	}
	return unpackOldCluster(t, "format-1")
}

// prepareFormat1 gives a and b the settings and the address books that format 1 did not have. Their other records
// have the ports from before relocate.
func (c oldCluster) prepareFormat1() {
	for name, peer := range map[string]string{"a": "b", "b": "a"} {
		c.prepare(name)
		identity, err := transport.LoadIdentity(c.path(peer, "home", "identity"))
		c.check(err)
		var config struct{ Listen string }
		c.check(json.Unmarshal(c.read(c.path(peer, "home", "node.json")), &config))
		c.check(home.Dir(c.path(name, "home")).Addresses().Set(identity.ID(), addrbook.Manual, config.Listen))
	}
}

// up converts a machine's home, and runs its daemon until the test ends.
func (c oldCluster) up(name, first string) {
	c.t.Helper()
	c.releasePorts(name)
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		if _, err := c.try(name, "up", "--first", first); err != nil && c.t.Context().Err() == nil {
			c.t.Error(err)
		}
	}()
	c.t.Cleanup(func() { <-exited })
	c.eventually(name, "status")
}

// refuses checks that a command fails with a message, and changes nothing on the machine.
func (c oldCluster) refuses(message, name string, args ...string) {
	c.t.Helper()
	before := c.tree(name)
	_, err := c.try(name, args...)
	if err == nil || !strings.Contains(err.Error(), message) {
		c.t.Errorf("%v: got %v, want %q", args, err, message)
	}
	if diff := harness.Diff(before, c.tree(name)); len(diff) > 0 {
		c.t.Errorf("%v changed the machine: %s", args, harness.Summary(diff))
	}
}

// It is not parallel, because the failpoint would stop other conversions too.
func TestInterruptedConversionIsRepeated(t *testing.T) {
	c := unpackFormat1(t)
	saved := c.tree("b/docs")
	oldStore := c.tree("b/home/meta")
	defer failpoint.Set("format1/step", nil)
	// The first attempt stops before the switch. Each of the others gets one step further, until the role is recorded.
	for attempt := 0; len(c.glob("b/home/identity.next")) == 0; attempt++ {
		steps := 0
		failpoint.Set("format1/step", func() error {
			steps++
			if attempt == 1 && steps == 1 { // This lets the switch begin.
				return nil
			}
			return errors.New("interrupted")
		})
		if _, err := c.try("b", "up", "--first", "a"); err == nil || !strings.Contains(err.Error(), "interrupted") {
			t.Fatalf("attempt %d: got %v", attempt, err)
		}
		c.refuses("run `lockstep up`", "b", "daemon")
	}
	failpoint.Set("format1/step", nil)

	t.Log("the user changes their mind, and the machine with the queued saves goes first")
	c.up("b", "b")
	c.up("a", "b")
	c.waitForTree(saved, "a", "b")
	c.checkVersion("a", "docs:letters/letter@8", "queued, then replaced\n")
	if diff := harness.Diff(oldStore, c.tree("b/home/format-1/meta")); len(diff) > 0 {
		t.Errorf("the old metadata was not kept: %s", harness.Summary(diff))
	}
}

func TestChangesBeforeConversionSync(t *testing.T) {
	t.Parallel()
	c := unpackFormat1(t)
	write := func(path, content string) { c.check(os.WriteFile(c.path(path), []byte(content), 0o644)) }
	c.check(os.Remove(c.path("a/docs/last")))
	write("a/docs/shared", "base\n")         // It had this content earlier.
	write("a/docs/obsolete", "obsolete\n")   // It was deleted with this content.
	write("a/docs/letters/letter", "on a\n") // This conflicts with the saves in b's queue.
	c.check(os.Rename(c.path("b/docs/large"), c.path("b/docs/renamed")))
	c.check(os.Remove(c.path("b/docs/new"))) // Its creation is still queued.
	write("b/docs/shared (conflict b r6)", "on b\n")
	write("b/docs/done", "")

	c.up("a", "a")
	c.eventually("a", "wait")
	c.up("b", "a")
	c.waitForFile("a", "done", "")
	c.eventually("b", "wait", "--all")
	c.waitForTree(c.tree("a/docs"), "a", "b")

	want := []string{"done", "letters", "obsolete", "renamed", "shared", "shared (conflict b r6)"}
	var got []string
	for _, path := range c.glob("b/docs/[^.]*") {
		got = append(got, filepath.Base(path))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the files %q, want %q", got, want)
	}
	c.checkVersion("b", "docs:shared@head", "base\n")
	c.checkVersion("b", "docs:shared (conflict b r6)@head", "on b\n")
	c.checkVersion("b", "docs:letters/letter@head", "on a\n")
	copies := c.glob("b/docs/letters/letter (conflict*")
	if len(copies) != 1 || string(c.read(copies[0])) != "queued last\n" {
		t.Errorf("got the conflict copies %q, want one with b's last save", copies)
	}
}

func TestEmptiedDirectoryDeletesNothingAfterConversion(t *testing.T) {
	t.Parallel()
	c := unpackFormat1(t)
	saved := c.tree("b/docs")
	for _, path := range c.glob("a/docs/[^.]*") {
		c.check(os.RemoveAll(path))
	}
	c.up("a", "a")
	c.up("b", "a")
	c.waitForTree(saved, "a", "b")
}

func TestDamagedHomeIsNotConverted(t *testing.T) {
	t.Parallel()
	corrupt := func(path string) error { return os.WriteFile(path, []byte("junk"), 0o600) }
	for _, damage := range []struct {
		pattern string
		apply   func(string) error
	}{
		{"folders.json", corrupt},
		{"folders.json", os.Remove},
		{"local", os.RemoveAll},
		{"local/*", os.Remove},
		{"meta", os.RemoveAll},
		{"meta/*/*.sst", corrupt},
	} {
		c := unpackFormat1(t)
		for _, path := range c.glob("b/home/" + damage.pattern) {
			c.check(damage.apply(path))
		}
		// A conversion that succeeds would run the daemon. The token is refused before that.
		c.refuses("from a backup", "b", "up", "--first", "a", "--join", "junk")
	}
}

func TestFirstWithoutEffectIsReported(t *testing.T) {
	t.Parallel()
	c := unpackFormat1(t)
	c.up("b", "a")
	_, err := c.try("b", "up", "--first", "b", "--join", "junk") // Only a failure returns the notices.
	if err == nil || !strings.Contains(err.Error(), "--first has no effect") {
		t.Errorf("got %v, want advice on --first", err)
	}
}

func TestConversionRefusals(t *testing.T) {
	t.Parallel()
	c := unpackFormat1(t)
	c.refuses("`lockstep up --first NAME`", "b", "up")
	c.refuses(`no machine "c"`, "b", "up", "--first", "c")

	// Each of these problems is found before the one above it.
	for _, row := range []struct{ key, message string }{{"Mcommitted", "behind its log"}, {"H", "deletions are held"}} {
		db, err := kv.Open(c.path("b", "home", "local"), kv.Options{})
		c.check(err)
		batch := db.NewBatch()
		batch.Set([]byte(row.key), bytes.Repeat([]byte{1}, 8))
		c.check(errors.Join(batch.Commit(true), db.Close()))
		c.refuses(row.message, "b", "up", "--first", "a")
	}
	c.check(os.MkdirAll(c.path("b", "docs", ".lockstep", "kept"), 0o700))
	c.check(os.WriteFile(c.path("b", "docs", ".lockstep", "kept", "1.batch"), nil, 0o600))
	c.refuses("recently replaced files", "b", "up", "--first", "a")
	c.check(os.WriteFile(c.path("b", "home", "lock"), []byte(`{"started":"2026-01-01T00:00:00Z"}`), 0o600))
	c.refuses("did not stop cleanly", "b", "up", "--first", "a")
	release, err := home.Dir(c.path("a", "home")).Lock()
	c.check(err)
	defer release()
	c.refuses("still running", "a", "up", "--first", "a")
}

func TestBackupFileRefusals(t *testing.T) {
	t.Parallel()
	c := unpackFormat1(t)
	c.prepare("new")
	file := c.path("backups", "file")
	recoverFile := []string{"backup", "recover", file, "--to", c.path("new", "to"), "--listen", "127.0.0.1:0"}
	for _, flag := range []string{"--list", "--before=2d", "--key-file=key", "--endpoint=x", "--region=x", "--ssh-key=x", "--stays-attached"} {
		c.refuses("cannot be used with a file", "new", append(recoverFile, flag)...)
	}

	intact := c.read(file)
	damaged := bytes.Clone(intact)
	damaged[len(damaged)/2] ^= 1
	for message, content := range map[string][]byte{
		"cut short": intact[:len(intact)-1], "damaged": damaged, "not a Lockstep backup": []byte("a letter"),
	} {
		c.check(os.WriteFile(file, content, 0o600))
		c.refuses(message, "new", recoverFile...)
	}
	if _, err := os.Stat(c.path("new", "to")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory for the folders: got %v, want none", err)
	}
}
