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

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// corruption is a way to damage a file.
type corruption struct {
	name string
	do   func(t *testing.T, file string)
}

var corruptions = []corruption{
	{"flipped", func(t *testing.T, file string) {
		data, err := os.ReadFile(file)
		must(t, err)
		for i := len(data) / 3; i < len(data); i += 1 + len(data)/100 { // Corrupt many offsets, because half of the Raft log file is unused.
			data[i] ^= 0x55
		}
		must(t, os.WriteFile(file, data, 0o600))
	}},
	{"truncated", func(t *testing.T, file string) {
		st, err := os.Stat(file)
		must(t, err)
		must(t, os.Truncate(file, st.Size()/3)) // Half of the Raft log file can be unused.
	}},
	{"deleted", func(t *testing.T, file string) { must(t, os.Remove(file)) }},
}

// flipEverySector is the corruption "flipped" for the tail of the Raft log. Nearly all of that file is unused,
// and damage to that part is harmless.
func flipEverySector(t *testing.T, file string) {
	data, err := os.ReadFile(file)
	must(t, err)
	for i := 0; i < len(data); i += 512 {
		data[i] ^= 0x55
	}
	must(t, os.WriteFile(file, data, 0o600))
}

// largestFile returns the largest file in n's home directory that matches pattern.
func largestFile(t *testing.T, n *harness.Node, pattern string) (file string) {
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
		t.Fatalf("no file matches %s", pattern)
	}
	return file
}

// newestFile returns the highest-numbered file that matches pattern. For a store's manifests
// and logs this is the active one, which need not be the largest.
func newestFile(t *testing.T, n *harness.Node, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Home, pattern))
	must(t, err)
	if len(files) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	return slices.Max(files) // The numbers are zero-padded.
}

// killedNotice is the status notice shown after a kill.
const killedNotice = "the previous daemon was killed"

// memberID returns n's node ID, which changes when it rejoins.
func memberID(t *testing.T, ctx context.Context, n *harness.Node) string {
	t.Helper()
	st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
	must(t, err)
	return st.Node.ID
}

// Each kind of file in the home directory, except the key and node.json, is corrupted while the
// daemon is down and a synced file is edited. The daemon must start on the first attempt,
// report the corruption, and keep both its history and the edit. With LOCKSTEP_LONG every
// corruption is applied to every kind.
func TestCorruptHome(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	kinds := []struct {
		name            string
		file            func(t *testing.T, n *harness.Node, pattern string) string
		pattern         string
		short           string // the corruption applied without LOCKSTEP_LONG
		notice          string // expected status notice
		noticeIfDeleted string // expected notice if the file is deleted, where that differs
	}{
		{"pack", largestFile, "packs/*.pack", "", killedNotice, ""}, // See TestCorruptPackIsRepaired.
		{"local store table", largestFile, "local/*.sst", "flipped", "local index was corrupt", ""},
		{"local store log", newestFile, "local/*.log", "deleted", killedNotice, "local index was corrupt"}, // A truncated log is normal after a kill.
		{"local store manifest", newestFile, "local/MANIFEST-*", "deleted", "local index was corrupt", ""},
		{"metadata table", largestFile, "meta/gen-*/*.sst", "truncated", "metadata store was corrupt", ""},
		{"metadata manifest", newestFile, "meta/gen-*/MANIFEST-*", "flipped", "metadata store was corrupt", ""},
		{"metadata pointer", newestFile, "meta/CURRENT", "deleted", "metadata store was corrupt", ""},
		{"folder list", newestFile, "folders.json", "truncated", "folder locations was corrupt", killedNotice}, // The file is optional.
		{"raft log", newestFile, "raft/log", "truncated", "rejoined", ""},                                      // The node may have voted, so it needs a new key.
		{"raft log tail", newestFile, "raft/log.tail", "flipped", "rejoined", ""},
	}
	ctx := testContext(t, 15*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	for i := range 40 {
		writeFile(t, a, fmt.Sprintf("d%d/f%d", i%4, i), []byte(strings.Repeat(fmt.Sprintf("file %d;", i), 300)))
	}
	waitSynced(t, ctx, c, a)
	for _, k := range kinds {
		for _, h := range corruptions {
			if os.Getenv("LOCKSTEP_LONG") == "" && h.name != k.short {
				continue
			}
			t.Run(k.name+" "+h.name, func(t *testing.T) {
				name := strings.ReplaceAll(k.name+" "+h.name, " ", "-")
				writeFile(t, b, name, []byte("first "+name))
				lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
				must(t, b.Stop(ctx))
				must(t, b.Start(ctx)) // Restarting flushes the write-ahead logs to tables.
				member := memberID(t, ctx, b)
				must(t, b.Kill())
				writeFile(t, b, name, []byte("second "+name))
				want := snapshot(t, b)
				must(t, os.RemoveAll(filepath.Join(b.Home, "damaged"))) // Remove earlier quarantined stores to clear their notices.
				damage := h.do
				if k.pattern == "raft/log.tail" && h.name == "flipped" {
					damage = flipEverySector
				}
				damage(t, k.file(t, b, k.pattern))
				must(t, b.Start(ctx))
				wantText := k.notice
				if h.name == "deleted" {
					wantText = cmp.Or(k.noticeIfDeleted, k.notice)
				}
				must(t, harness.Until(ctx, "status to report the corruption", func() error {
					st, err := api.OpStatus.Call(ctx, b.Client(), api.StatusRequest{}) // A corrupt table is detected only when it is read.
					if err != nil {
						return err
					}
					text := strings.Join(append(st.Notices, st.Node.Notice, st.Cluster.Notice), "\n")
					if !strings.Contains(text, wantText) || wantText == "rejoined" && st.Node.ID == member {
						err = fmt.Errorf("node %s (previously %s) reports %q", st.Node.ID, member, text)
					}
					return err
				}))
				must(t, harness.WaitTree(ctx, want, c.Nodes...))
				lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
				for _, n := range []*harness.Node{a, b} {
					checkVersions(t, ctx, n, name, "second "+name, "first "+name)
				}
				if l := conflicts(t, ctx, b); len(l) > 0 {
					t.Errorf("got %d conflicts, want none", len(l))
				}
			})
		}
	}
}

// The contents of a corrupt pack are restored from synced files and peers, and are then
// readable with the peers offline.
func TestCorruptPackIsRepaired(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 10*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	const files = 12
	text := func(i, version int) string { return strings.Repeat(fmt.Sprintf("%d of %d;", version, i), 500+i) }
	for v := 1; v <= 2; v++ {
		for i := range files {
			writeFile(t, a, fmt.Sprintf("f%d", i), []byte(text(i, v)))
		}
		lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--timeout", "1m")
	}
	for i, h := range corruptions {
		if os.Getenv("LOCKSTEP_LONG") == "" && i > 0 {
			break
		}
		t.Run(h.name, func(t *testing.T) {
			must(t, a.Kill())
			h.do(t, largestFile(t, a, "packs/*.pack"))
			must(t, a.Start(ctx))
			for i := range files { // Reading detects the corruption and falls back to another source.
				checkVersions(t, ctx, a, fmt.Sprintf("f%d", i), text(i, 2), text(i, 1))
			}
			must(t, harness.Until(ctx, "the repair to finish", func() error {
				text, err := notices(ctx, a)
				if err == nil && !strings.Contains(text, "corrupt packs were repaired") {
					err = fmt.Errorf("status is %q", text)
				}
				return err
			}))
			must(t, b.Stop(ctx))
			for i := range files {
				checkVersions(t, ctx, a, fmt.Sprintf("f%d", i), text(i, 2), text(i, 1))
			}
			must(t, b.Start(ctx))
		})
	}
}

// A corrupt Raft snapshot is reported at startup and replaced. The test is too short for an
// automatic snapshot, so it creates one with `recover`.
func TestCorruptSnapshot(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	c := startCluster(t, ctx, 3)
	a := c.Nodes[0]
	writeFile(t, a, "f", []byte("first"))
	waitSynced(t, ctx, c, a)
	for _, n := range c.Nodes[1:] {
		must(t, n.Kill())
	}
	must(t, harness.Until(ctx, "no quorum", func() error {
		st, err := api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
		if err == nil && st.Cluster.HasQuorum {
			err = errors.New("the node still has a quorum")
		}
		return err
	}))
	lockstep(t, ctx, a, 0, "recover", "--i-know-the-others-are-gone")
	lockstep(t, ctx, a, 0, "wait", "--timeout", "1m")
	for _, h := range corruptions {
		t.Run(h.name, func(t *testing.T) {
			must(t, a.Kill())
			writeFile(t, a, "f", []byte("after "+h.name))
			h.do(t, largestFile(t, a, "raft/snapshots/snap-*/state/MANIFEST-*")) // The snapshot's tables are shared with the live store, so leave them intact.
			must(t, a.Start(ctx))
			if text, err := notices(ctx, a); err != nil || !strings.Contains(text, "a Raft snapshot was corrupt") {
				t.Errorf("status does not report the corruption: %q, %v", text, err)
			}
			must(t, harness.Until(ctx, "the snapshot to be replaced", func() error {
				text, err := notices(ctx, a)
				if err == nil && !strings.Contains(text, "has been replaced") {
					err = fmt.Errorf("status is %q", text)
				}
				return err
			}))
			lockstep(t, ctx, a, 0, "wait", "--timeout", "1m")
		})
	}
	// These nodes catch up from the snapshot. Together they would have a quorum, and would not follow the recovery.
	for _, n := range c.Nodes[1:] {
		must(t, n.Start(ctx))
		waitContent(t, ctx, treePath(n, "f"), "after "+corruptions[len(corruptions)-1].name)
	}
	waitSynced(t, ctx, c, a)
}

// A node that loses its queue commits what is on its disk. Intermediate versions and queued
// deletions are lost, but committed data is not. An edit of another node's version becomes a
// conflict, because its base is no longer known.
func TestCorruptQueue(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	for p, n := range map[string]*harness.Node{"own": b, "theirs": a, "deleted": a, "d/deleted": b, "same": a} {
		writeFile(t, n, p, []byte("first"))
		waitSynced(t, ctx, c, n)
	}
	must(t, b.Stop(ctx)) // Flush the history to b's store, so that b does not need to fetch it again.
	must(t, b.Start(ctx))
	must(t, a.Kill())
	for _, v := range []string{"second", "third", "fourth"} {
		for _, p := range []string{"own", "theirs", "new"} {
			t0 := time.Now()
			writeFile(t, b, p, []byte(v))
			waitQueued(t, b, p, t0)
		}
	}
	for _, p := range []string{"deleted", "d/deleted"} {
		t0 := time.Now()
		must(t, os.Remove(treePath(b, p)))
		waitQueued(t, b, p, t0)
	}
	must(t, b.Kill())
	must(t, os.Remove(newestFile(t, b, "local/MANIFEST-*")))
	must(t, a.Start(ctx))
	must(t, b.Start(ctx))
	if text, err := notices(ctx, b); err != nil || !strings.Contains(text, "local index was corrupt") {
		t.Errorf("status does not report the corruption: %q, %v", text, err)
	}
	lockstep(t, ctx, b, 0, "wait", folderName, "--all", "--timeout", "1m")
	must(t, c.WaitEqual(ctx))
	waitOneConflict(t, ctx, c, "theirs", "first", "fourth")
	for _, n := range c.Nodes {
		checkVersions(t, ctx, n, "own", "fourth", "first")
		checkVersions(t, ctx, n, "new", "fourth")
		for _, p := range []string{"deleted", "d/deleted", "same"} {
			checkVersions(t, ctx, n, p, "first")
			if got, err := os.ReadFile(treePath(n, p)); err != nil || string(got) != "first" {
				t.Errorf("%s on %s: %q, %v", p, n.Name, got, err)
			}
		}
	}
}
