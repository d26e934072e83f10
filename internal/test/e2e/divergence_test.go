package e2e

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// corruptHistoryHash changes the latest history hash in a stopped node's metadata, as if its
// state machine had diverged. It leaves the Raft state intact. The hash is stored for both the
// revision and the folder's head. If headOnly is set, only the latter changes, so the
// divergence appears with the next commit.
func corruptHistoryHash(t *testing.T, n *harness.Node, hash string, headOnly bool) {
	t.Helper()
	oldHash, err := hex.DecodeString(hash)
	must(t, err)
	newHash := bytes.Clone(oldHash)
	newHash[0] ^= 0xff
	st, err := store.Open(filepath.Join(n.Home, "meta"), store.Options{})
	must(t, err)
	defer func() { must(t, st.Close()) }()
	db, release := st.Acquire()
	defer release()
	it, err := db.Iter(nil, nil)
	must(t, err)
	var rows [][2][]byte
	for it.Next() {
		if v := it.Value(); bytes.Contains(v, oldHash) {
			rows = append(rows, [2][]byte{bytes.Clone(it.Key()), bytes.ReplaceAll(v, oldHash, newHash)})
		}
	}
	must(t, it.Err())
	must(t, it.Close())
	if len(rows) != 2 {
		t.Fatalf("%d rows on %s contain hash %s, want 2", len(rows), n.Name, hash)
	}
	if headOnly { // The head's key is shorter, since it has no revision number.
		slices.SortFunc(rows, func(x, y [2][]byte) int { return len(x[0]) - len(y[0]) })
		rows = rows[:1]
	}
	b := db.NewBatch()
	for _, r := range rows {
		b.Set(r[0], r[1])
	}
	must(t, b.Commit(false))
	must(t, db.Flush())
}

// A member whose state has diverged is detected by its history hash. It adopts the majority's
// history and keeps its files and uncommitted edits.
func TestDivergedMemberRejoins(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, tt := range []struct {
		name  string
		nodes int
	}{{"a voter", 3}, {"a learner", 2}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 2*time.Minute)
			c := startCluster(t, ctx, tt.nodes)
			a, b := c.Nodes[0], c.Nodes[1]
			for _, name := range []string{"f", "g", "h"} {
				writeFile(t, a, name, []byte("one"))
			}
			lockstep(t, ctx, a, 0, "wait", "--all")
			writeFile(t, a, "last", []byte("one")) // This revision will diverge on b.
			lockstep(t, ctx, a, 0, "wait", "--all")
			head := waitIdle(t, ctx, c)
			must(t, b.Stop(ctx))
			corruptHistoryHash(t, b, head.HistoryHash, false)
			writeFile(t, b, "f", []byte("edited there"))
			writeFile(t, b, "last", []byte("edited there"))
			writeFile(t, b, "new", []byte("made there"))
			writeFile(t, a, "g", []byte("edited elsewhere"))
			lockstep(t, ctx, a, 0, "wait")
			must(t, b.Start(ctx))
			waitNotice(t, ctx, b, "diverged from that of most voters")
			waitNotice(t, ctx, b, "rejoined the others") // Commands fail until the node has rejoined.
			lockstep(t, ctx, b, 0, "wait", "--all", "--timeout", "60s")
			waitIdle(t, ctx, c)
			for _, n := range c.Nodes {
				for name, want := range map[string]string{"f": "edited there", "g": "edited elsewhere", "h": "one", "new": "made there"} {
					if got := strings.Join(contents(t, n)[name], "|"); got != want {
						t.Errorf("%s: %s = %q, want %q", n.Name, name, got, want)
					}
				}
				// This edit is based on the diverged revision, so it may become a conflict
				// copy.
				if got := contents(t, n)["last"]; !slices.Contains(got, "edited there") {
					t.Errorf("%s: the edit to last was lost: %q", n.Name, got)
				}
			}
		})
	}
}

// A leader whose state diverges steps down and rejoins automatically. It keeps its files and
// uncommitted edits.
func TestDivergedLeaderRejoins(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	for _, name := range []string{"f", "g"} {
		writeFile(t, a, name, []byte("one"))
		lockstep(t, ctx, a, 0, "wait", "--all")
	}
	head := waitIdle(t, ctx, c)
	must(t, a.Stop(ctx))
	corruptHistoryHash(t, a, head.HistoryHash, true)
	must(t, a.Start(ctx))
	waitIdle(t, ctx, c) // The divergence is not visible yet.
	if leader := waitLeader(t, ctx, c); leader != a {
		lockstep(t, ctx, leader, 0, "machine", "transfer-leadership", "a")
	}
	lockstep(t, ctx, a, 0, "folder", "pause", folderName)
	writeFile(t, a, "f", []byte("edited there"))
	writeFile(t, a, "new", []byte("made there"))
	before, err := api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
	must(t, err)
	if before.Cluster.Leader != "a" || before.Cluster.Notice != "" {
		t.Fatalf("leader = %s, notice = %q; want a and no notice", before.Cluster.Leader, before.Cluster.Notice)
	}

	writeFile(t, b, "g", []byte("edited elsewhere"))
	waitNotice(t, ctx, a, "diverged from that of most voters")
	for _, n := range c.Nodes[1:] {
		must(t, harness.Until(ctx, "another leader", func() error {
			st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
			if err == nil && (!st.Cluster.HasQuorum || st.Cluster.Leader == "" || st.Cluster.Leader == "a") {
				err = fmt.Errorf("%s reports leader %q", n.Name, st.Cluster.Leader)
			}
			return err
		}))
	}
	waitNotice(t, ctx, a, "rejoined the others")
	after, err := api.OpStatus.Call(ctx, a.Client(), api.StatusRequest{})
	must(t, err)
	if after.Node.ID == before.Node.ID {
		t.Errorf("a kept its node ID %s after rejoining", after.Node.ID)
	}
	lockstep(t, ctx, a, 0, "folder", "resume", folderName)
	lockstep(t, ctx, a, 0, "wait", "--all", "--timeout", "60s")
	waitIdle(t, ctx, c)
	for _, n := range c.Nodes {
		for name, want := range map[string]string{"f": "edited there", "g": "edited elsewhere", "new": "made there"} {
			if got := strings.Join(contents(t, n)[name], "|"); got != want {
				t.Errorf("%s: %s = %q, want %q", n.Name, name, got, want)
			}
		}
	}
}

// stopAndOpenStore stops n and opens its metadata. restart closes that, and starts n again.
func stopAndOpenStore(t *testing.T, ctx context.Context, n *harness.Node) (st *store.Store, restart func()) {
	t.Helper()
	must(t, n.Stop(ctx))
	st, err := store.Open(filepath.Join(n.Home, "meta"), store.Options{})
	must(t, err)
	return st, func() {
		must(t, st.Close())
		must(t, n.Start(ctx))
	}
}

// corruptVersion overwrites an old version in n's metadata with its predecessor, which breaks
// the hash chain.
func corruptVersion(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	st, restart := stopAndOpenStore(t, ctx, n)
	defer restart()
	db, release := st.Acquire()
	defer release()
	it, err := db.Iter([]byte("v"), []byte("w"))
	must(t, err)
	var keys, rows [][]byte // newest first
	for it.Next() {
		keys, rows = append(keys, bytes.Clone(it.Key())), append(rows, bytes.Clone(it.Value()))
	}
	must(t, it.Close())
	if len(keys) < 3 {
		t.Fatalf("%s has %d versions", n.Name, len(keys))
	}
	b := db.NewBatch()
	b.Set(keys[1], rows[2])
	must(t, b.Commit(false))
	must(t, db.Flush())
}

// If a member's history does not match its hashes, `verify --repair` makes it rejoin, keeping
// its files and uncommitted edits. It does not rejoin if it did so recently or if the quorum
// depends on it.
func TestVerifyRepairsHistoryByRejoining(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	for _, text := range []string{"one", "two", "three"} {
		writeFile(t, a, "f", []byte(text))
		lockstep(t, ctx, a, 0, "wait", "--all")
	}
	waitIdle(t, ctx, c)
	// Backups are checked after the history, when the rejoin has already canceled the request.
	lockstep(t, ctx, b, 0, "backup", "add", "spare", t.TempDir())
	checkRepair := func(n *harness.Node, note string) {
		t.Helper()
		out := lockstep(t, ctx, n, 5, "history", "verify", "--repair").Stdout
		if out = strings.Join(strings.Fields(out), " "); !strings.Contains(out, "not match its hash") || !strings.Contains(out, note) {
			t.Errorf("verify on %s printed %q, want %q", n.Name, out, note)
		}
	}

	corruptVersion(t, ctx, b)
	lockstep(t, ctx, b, 0, "folder", "pause", folderName)
	writeFile(t, b, "new", []byte("not sent"))
	lockstep(t, ctx, b, 5, "history", "verify")
	checkRepair(b, "will rejoin and fetch the history from the other members")
	waitNotice(t, ctx, b, "rejoined the others")
	lockstep(t, ctx, b, 0, "folder", "resume", folderName)
	lockstep(t, ctx, b, 0, "wait", "--all", "--timeout", "60s")
	lockstep(t, ctx, b, 0, "history", "verify")
	for _, n := range c.Nodes {
		if got := contents(t, n); len(got) != 2 || strings.Join(got["f"], "|") != "three" || strings.Join(got["new"], "|") != "not sent" {
			t.Errorf("%s has unexpected files: %q", n.Name, got)
		}
	}

	corruptVersion(t, ctx, b)
	checkRepair(b, "already fetched again within the last day")
	corruptVersion(t, ctx, a) // the only voter
	checkRepair(a, "no quorum without this machine")
}
