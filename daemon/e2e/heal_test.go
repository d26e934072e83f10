package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// harm is one way in which a disk spoils a file.
type harm struct {
	name string
	do   func(t *testing.T, file string)
}

var harms = []harm{
	{"flipped", func(t *testing.T, file string) {
		data, err := os.ReadFile(file)
		must(t, err)
		for i := len(data) / 3; i < len(data); i += 1 + len(data)/100 { // in many places: half of Raft's log is not in use
			data[i] ^= 0x55
		}
		must(t, os.WriteFile(file, data, 0o600))
	}},
	{"cut", func(t *testing.T, file string) {
		st, err := os.Stat(file)
		must(t, err)
		must(t, os.Truncate(file, st.Size()/2))
	}},
	{"gone", func(t *testing.T, file string) { must(t, os.Remove(file)) }},
}

// largest is the largest file of a node's home that fits a pattern.
func largest(t *testing.T, n *harness.Node, pattern string) (file string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Home, pattern))
	must(t, err)
	size := int64(-1)
	for _, f := range files {
		if st, err := os.Stat(f); err == nil && st.Size() > size {
			file, size = f, st.Size()
		}
	}
	if file == "" {
		t.Fatalf("no file %s", pattern)
	}
	return file
}

// newest is the one that is in use of a store's manifests or logs: it may keep the one before, which can be larger.
func newest(t *testing.T, n *harness.Node, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Home, pattern))
	must(t, err)
	if len(files) == 0 {
		t.Fatalf("no file %s", pattern)
	}
	return slices.Max(files) // their numbers have one width
}

// notices is what status says first after a start.
func notices(ctx context.Context, n *harness.Node) (string, error) {
	st, err := n.Client().Status(ctx, control.StatusRequest{})
	return strings.Join(append(st.Notices, st.Cluster.Notice), "\n"), err
}

// holds checks that a node can give all versions of a file, newest first.
func holds(t *testing.T, ctx context.Context, n *harness.Node, path string, want ...string) {
	t.Helper()
	all := versions(t, ctx, n, path)
	if len(all) != len(want) {
		t.Errorf("%s has %d versions on %s, want %d", path, len(all), n.Name, len(want))
		return
	}
	for i, v := range all {
		at := fmt.Sprintf("%s:%s@%d", folderName, path, v.Revision)
		if got := lockstep(t, ctx, n, 0, "cat", at).Stdout; got != want[i] {
			t.Errorf("%s on %s has %d other bytes", at, n.Name, len(got))
		}
	}
}

// killedBefore is what status says after any kill.
const killedBefore = "the daemon before was killed"

// memberID is another one after each re-join.
func memberID(t *testing.T, ctx context.Context, n *harness.Node) string {
	t.Helper()
	st, err := n.Client().Status(ctx, control.StatusRequest{})
	must(t, err)
	return st.Node.ID
}

// TestDamagedHome damages each kind of file that a node keeps, but for its key and node.json, while it
// does not run and a file is edited.
// It starts at the first attempt, says what happened, and has all that it had: what was
// committed, and the edit. The short form does one kind of harm to each.
func TestDamagedHome(t *testing.T) {
	t.Parallel()
	kinds := []struct {
		name  string
		file  func(t *testing.T, n *harness.Node, pattern string) string
		at    string
		short string // the harm that is done in the short form
		says  string // the first status
		gone  string // if that is something else for a file that is gone
	}{
		{"pack", largest, "packs/*.pack", "", killedBefore, ""}, // see TestDamagedPackComesBack
		{"table of the local store", largest, "local/*.sst", "flipped", "index of this disk was damaged", ""},
		{"log of the local store", newest, "local/*.log", "gone", killedBefore, "index of this disk was damaged"}, // one that ends early does so after any kill
		{"manifest of the local store", newest, "local/MANIFEST-*", "gone", "index of this disk was damaged", ""},
		{"table of the metadata", largest, "meta/gen-*/*.sst", "cut", "store of the history was damaged", ""},
		{"manifest of the metadata", newest, "meta/gen-*/MANIFEST-*", "flipped", "store of the history was damaged", ""},
		{"pointer of the metadata", newest, "meta/CURRENT", "gone", "store of the history was damaged", ""},
		{"note of the folders", newest, "folders.json", "cut", "note of where the folders are was damaged", killedBefore}, // a home need not have one
		{"raft log", newest, "raft/log", "cut", "re-joined", ""},                                                          // under a new key: it may have voted
	}
	ctx := within(t, 15*time.Minute)
	c := shared(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	for i := range 40 {
		writeFile(t, a, fmt.Sprintf("d%d/f%d", i%4, i), []byte(strings.Repeat(fmt.Sprintf("file %d;", i), 300)))
	}
	everywhere(t, ctx, c, a)
	for _, k := range kinds {
		for _, h := range harms {
			if os.Getenv("LOCKSTEP_LONG") == "" && h.name != k.short {
				continue
			}
			t.Run(k.name+" "+h.name, func(t *testing.T) {
				name := strings.ReplaceAll(k.name+" "+h.name, " ", "-")
				writeFile(t, b, name, []byte("first "+name))
				lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
				must(t, b.Stop(ctx))
				must(t, b.Start(ctx)) // so that what was in a log is in a table
				member := memberID(t, ctx, b)
				must(t, b.Kill())
				writeFile(t, b, name, []byte("second "+name))
				want := snapshot(t, b)
				must(t, os.RemoveAll(filepath.Join(b.Home, "damaged"))) // of an earlier harm: status tells of it until then
				h.do(t, k.file(t, b, k.at))
				must(t, b.Start(ctx))
				says := k.says
				if h.name == "gone" {
					says = cmp.Or(k.gone, k.says)
				}
				must(t, harness.Until(ctx, "status to say what happened", func() error {
					st, err := b.Client().Status(ctx, control.StatusRequest{}) // damage in a table is found when it is read
					if err != nil {
						return err
					}
					said := strings.Join(append(st.Notices, st.Node.Notice, st.Cluster.Notice), "\n")
					if !strings.Contains(said, says) || says == "re-joined" && st.Node.ID == member {
						err = fmt.Errorf("%s, which was %s, says %q", st.Node.ID, member, said)
					}
					return err
				}))
				must(t, harness.WaitTree(ctx, want, c.Nodes...))
				lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
				for _, n := range []*harness.Node{a, b} {
					holds(t, ctx, n, name, "second "+name, "first "+name)
				}
				if l := conflicts(t, ctx, b); len(l) > 0 {
					t.Errorf("%d conflicts", len(l))
				}
			})
		}
	}
}

// TestDamagedPackComesBack: what a damaged pack held comes back from the files on the disk and from
// the other members, and is there when they are not.
func TestDamagedPackComesBack(t *testing.T) {
	t.Parallel()
	ctx := within(t, 10*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	const files = 12
	text := func(i, version int) string { return strings.Repeat(fmt.Sprintf("%d of %d;", version, i), 500+i) }
	for v := 1; v <= 2; v++ {
		for i := range files {
			writeFile(t, a, fmt.Sprintf("f%d", i), []byte(text(i, v)))
		}
		lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--timeout", "1m")
	}
	for i, h := range harms {
		if os.Getenv("LOCKSTEP_LONG") == "" && i > 0 {
			break
		}
		t.Run(h.name, func(t *testing.T) {
			must(t, a.Kill())
			h.do(t, largest(t, a, "packs/*.pack"))
			must(t, a.Start(ctx))
			for i := range files { // who reads what is damaged finds it, and gets it from elsewhere
				holds(t, ctx, a, fmt.Sprintf("f%d", i), text(i, 2), text(i, 1))
			}
			must(t, harness.Until(ctx, "all to be back", func() error {
				said, err := notices(ctx, a)
				if err == nil && !strings.Contains(said, "all that they held is back") {
					err = fmt.Errorf("it says %q", said)
				}
				return err
			}))
			must(t, b.Stop(ctx))
			for i := range files {
				holds(t, ctx, a, fmt.Sprintf("f%d", i), text(i, 2), text(i, 1))
			}
			must(t, b.Start(ctx))
		})
	}
}

// TestDamagedSnapshot: the first status says that a snapshot of the history is damaged, and a sound one takes its
// place. By itself a node takes none in a test's time, so one is made by `recover`.
func TestDamagedSnapshot(t *testing.T) {
	t.Parallel()
	ctx := within(t, 5*time.Minute)
	c := shared(t, ctx, 3)
	a := c.Nodes[0]
	writeFile(t, a, "f", []byte("first"))
	everywhere(t, ctx, c, a)
	for _, n := range c.Nodes[1:] {
		must(t, n.Kill())
	}
	must(t, harness.Until(ctx, "no quorum", func() error {
		st, err := a.Client().Status(ctx, control.StatusRequest{})
		if err == nil && st.Cluster.HasQuorum {
			err = errors.New("there is one")
		}
		return err
	}))
	lockstep(t, ctx, a, 0, "recover", "--i-know-the-others-are-gone")
	lockstep(t, ctx, a, 0, "wait", "--timeout", "1m")
	for _, h := range harms {
		t.Run(h.name, func(t *testing.T) {
			must(t, a.Kill())
			writeFile(t, a, "f", []byte("after "+h.name))
			h.do(t, largest(t, a, "raft/snapshots/snap-*/state/MANIFEST-*")) // the tables are the store's too
			must(t, a.Start(ctx))
			if said, err := notices(ctx, a); err != nil || !strings.Contains(said, "a snapshot of the history was damaged") {
				t.Errorf("the first status says %q, %v", said, err)
			}
			must(t, harness.Until(ctx, "a sound snapshot", func() error {
				said, err := notices(ctx, a)
				if err == nil && !strings.Contains(said, "a sound one is in its place") {
					err = fmt.Errorf("it says %q", said)
				}
				return err
			}))
			lockstep(t, ctx, a, 0, "wait", "--timeout", "1m")
		})
	}
	for _, n := range c.Nodes[1:] { // they begin with the snapshot
		must(t, n.Start(ctx))
	}
	everywhere(t, ctx, c, a)
}

// TestDamagedQueue: of what a node had not sent when its queue was lost, others get what is on its disk: of
// several versions the newest, and no deletion. It is in conflict where the committed version was another
// node's, for it is not known any more that the edit was made from that. Nothing that was committed is lost.
func TestDamagedQueue(t *testing.T) {
	t.Parallel()
	ctx := within(t, 3*time.Minute)
	c := shared(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	for p, n := range map[string]*harness.Node{"own": b, "theirs": a, "deleted": a, "d/deleted": b, "same": a} {
		writeFile(t, n, p, []byte("first"))
		everywhere(t, ctx, c, n)
	}
	must(t, b.Stop(ctx)) // so that its store has the history, which it would get from others otherwise
	must(t, b.Start(ctx))
	must(t, a.Kill())
	for _, v := range []string{"second", "third", "fourth"} {
		for _, p := range []string{"own", "theirs", "new"} {
			t0 := time.Now()
			writeFile(t, b, p, []byte(v))
			queuedAfter(t, b, p, t0)
		}
	}
	for _, p := range []string{"deleted", "d/deleted"} {
		t0 := time.Now()
		must(t, os.Remove(at(b, p)))
		queuedAfter(t, b, p, t0)
	}
	must(t, b.Kill())
	must(t, os.Remove(newest(t, b, "local/MANIFEST-*")))
	must(t, a.Start(ctx))
	must(t, b.Start(ctx))
	if said, err := notices(ctx, b); err != nil || !strings.Contains(said, "index of this disk was damaged") {
		t.Errorf("the first status says %q, %v", said, err)
	}
	lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
	must(t, c.WaitEqual(ctx))
	oneConflict(t, ctx, c, "theirs", "first", "fourth")
	for _, n := range c.Nodes {
		holds(t, ctx, n, "own", "fourth", "first")
		holds(t, ctx, n, "new", "fourth")
		for _, p := range []string{"deleted", "d/deleted", "same"} {
			holds(t, ctx, n, p, "first")
			if got, err := os.ReadFile(at(n, p)); err != nil || string(got) != "first" {
				t.Errorf("%s on %s: %q, %v", p, n.Name, got, err)
			}
		}
	}
}
