package replay

import (
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// counter is a Checker that counts commands and verifies that exactly the accepted commits
// advance the head.
type counter map[string]int

func (c counter) Commit(before, after *meta.View, _ id.Node, seq id.Sequence, cmd meta.CommitCmd, o meta.Outcome) []string {
	c["commits"]++
	c["commits "+map[meta.OutcomeKind]string{meta.Accepted: "accepted", meta.Unchanged: "without effect", meta.Refused: "refused"}[o.Kind]]++
	c["changes"] += len(cmd.Changes)
	prev, e1 := before.Head(cmd.Folder)
	cur, e2 := after.Head(cmd.Folder)
	if added := cur.Revision - prev.Revision; e1 != nil || e2 != nil || o.Sequence != seq || (added == 1) != (o.Kind == meta.Accepted) {
		return []string{fmt.Sprintf("outcome %+v: head is %s, was %s: %v, %v", o, cur.Revision, prev.Revision, e1, e2)}
	}
	return nil
}

func (c counter) Other(*meta.View, id.Folder, id.Node, id.Sequence, meta.Outcome) []string {
	c["other commands"]++
	return nil
}

// records counts the conflict records in v.
func (c counter) records(v *meta.View) error {
	folders, err := v.Folders()
	for _, f := range folders {
		if err == nil {
			err = v.Conflicts(f.ID, func(x meta.Conflict) error {
				c["records"]++
				c["records "+x.Kind.String()]++
				return nil
			})
		}
	}
	return err
}

// TestSavedLogStats prints statistics for the saved logs that match the glob in LOCKSTEP_LOGS.
func TestSavedLogStats(t *testing.T) {
	t.Parallel()
	pattern := os.Getenv("LOCKSTEP_LOGS")
	if pattern == "" {
		t.Skip("set LOCKSTEP_LOGS to analyze saved logs")
	}
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no files match %s: %v", pattern, err)
	}
	for _, p := range paths {
		f, err := os.Open(p)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		log, err := Load(f)
		if err != nil {
			t.Fatal(err)
		}
		c := counter{}
		start := time.Now()
		violations, err := All(log, c, c.records)
		if err != nil || len(violations) > 0 {
			t.Errorf("%s: %v, %q", p, err, violations[:min(len(violations), 10)])
		}
		t.Logf("%s: %d entries in %s", filepath.Base(p), len(log), time.Since(start).Round(time.Millisecond))
		for _, what := range slices.Sorted(maps.Keys(c)) {
			t.Logf("  %6d %s", c[what], what)
		}
	}
}

// recorder is a Checker that records its calls and reports one violation per commit.
type recorder []string

func (s *recorder) Commit(_, _ *meta.View, _ id.Node, seq id.Sequence, c meta.CommitCmd, _ meta.Outcome) []string {
	*s = append(*s, fmt.Sprintf("%s: %d changes", seq, len(c.Changes)))
	return []string{"wrong"}
}

func (s *recorder) Other(_ *meta.View, f id.Folder, _ id.Node, seq id.Sequence, _ meta.Outcome) []string {
	*s = append(*s, fmt.Sprintf("%s: other of %x", seq, f[0]))
	return nil
}

// The checker sees a multi-part command in one piece, and a retried command only once.
func TestCheckerSeesEachCommandOnce(t *testing.T) {
	t.Parallel()
	node, folder := id.Node{1}, id.Folder{0xf0}
	var log []meta.IndexedEntry
	var session id.Session
	propose := func(lane id.Folder, seq id.Sequence, c meta.Command) (parts int) {
		body, err := meta.EncodeCommand(c)
		if err != nil {
			t.Fatal(err)
		}
		entries, err := meta.LogEntries(meta.Envelope{Node: node, Session: session, Lane: lane, Sequence: seq}, body, time.Unix(1, 0))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			log = append(log, meta.IndexedEntry{Index: uint64(len(log)) + 1, Data: e})
		}
		return len(entries)
	}
	propose(id.Folder{}, 0, meta.ClusterCmd{ID: id.Cluster{1}, First: meta.NodeRecord{ID: node, Name: "a"}})
	session = id.Session{2}
	propose(id.Folder{}, 0, meta.Session{})
	propose(id.Folder{}, 1, meta.FolderCmd{Op: meta.FolderCreate, ID: folder, Name: "docs"})
	var many []meta.Change
	for i := range 10_000 {
		e := meta.Entry{Kind: meta.File, Size: 1, Mode: 0o644}
		_, _ = rand.Read(e.Content[:])
		many = append(many, meta.Change{Op: meta.OpPut, Path: id.Path(fmt.Sprint("f", i)), Entry: e, Mask: meta.FieldsAll})
	}
	large := meta.CommitCmd{Folder: folder, Origin: meta.OriginEdit, Changes: many}
	if n := propose(folder, 1, large); n < 2 {
		t.Fatalf("test setup: command has %d parts, want at least 2", n)
	}
	log = append(log, meta.IndexedEntry{Index: uint64(len(log)) + 1})
	propose(folder, 1, large)                                                                  // retry
	propose(folder, 3, meta.CommitCmd{Folder: folder, Origin: meta.OriginEdit})                // sequence gap
	propose(folder, 2, meta.CommitCmd{Folder: folder, Origin: meta.OriginEdit, Changes: many}) // no effect
	var got recorder
	violations, err := All(log, &got, nil)
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"1: other of f0", "1: 10000 changes", "2: 10000 changes"}; !slices.Equal(got, want) || len(violations) != 2 {
		t.Errorf("calls = %q, want %q; violations = %q, want 2", got, want, violations)
	}
}
