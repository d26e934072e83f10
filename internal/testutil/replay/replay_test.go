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

// count is a judge that finds nothing wrong, and counts.
type count map[string]int

func (c count) Commit(before, after *meta.View, _ id.Node, seq id.Sequence, cmd meta.CommitCmd, o meta.Outcome) []string {
	c["commits"]++
	c["commits "+map[meta.OutcomeKind]string{meta.Accepted: "accepted", meta.Unchanged: "without effect", meta.Refused: "refused"}[o.Kind]]++
	c["changes"] += len(cmd.Changes)
	was, e1 := before.Head(cmd.Folder)
	is, e2 := after.Head(cmd.Folder)
	if made := is.Revision - was.Revision; e1 != nil || e2 != nil || o.Sequence != seq || (made == 1) != (o.Kind == meta.Accepted) {
		return []string{fmt.Sprintf("%+v made revision %s of %s: %v, %v", o, is.Revision, was.Revision, e1, e2)}
	}
	return nil
}

func (c count) Other(*meta.View, id.Folder, id.Node, id.Sequence, meta.Outcome) []string {
	c["other commands"]++
	return nil
}

// records adds the conflict records at the end.
func (c count) records(v *meta.View) error {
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

// TestLogs counts what is in the saved logs that LOCKSTEP_LOGS (a pattern) names.
func TestLogs(t *testing.T) {
	t.Parallel()
	pattern := os.Getenv("LOCKSTEP_LOGS")
	if pattern == "" {
		t.Skip("SKIPPED: LOCKSTEP_LOGS names no saved logs")
	}
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("%s: no file, %v", pattern, err)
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
		c := count{}
		begin := time.Now()
		bad, err := All(log, c, c.records)
		if err != nil || len(bad) > 0 {
			t.Errorf("%s: %v, %q", p, err, bad[:min(len(bad), 10)])
		}
		t.Logf("%s: %d entries in %s", filepath.Base(p), len(log), time.Since(begin).Round(time.Millisecond))
		for _, what := range slices.Sorted(maps.Keys(c)) {
			t.Logf("  %6d %s", c[what], what)
		}
	}
}

// saw is a judge that remembers what it was told.
type saw []string

func (s *saw) Commit(_, _ *meta.View, _ id.Node, seq id.Sequence, c meta.CommitCmd, _ meta.Outcome) []string {
	*s = append(*s, fmt.Sprintf("%s: %d changes", seq, len(c.Changes)))
	return []string{"wrong"}
}

func (s *saw) Other(_ *meta.View, f id.Folder, _ id.Node, seq id.Sequence, _ meta.Outcome) []string {
	*s = append(*s, fmt.Sprintf("%s: other of %x", seq, f[0]))
	return nil
}

// A command in parts is shown whole, and one that was proposed again once.
func TestJudgeSeesEachCommandOnce(t *testing.T) {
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
		t.Fatalf("%d parts", n)
	}
	log = append(log, meta.IndexedEntry{Index: uint64(len(log)) + 1})
	propose(folder, 1, large)                                                                  // again
	propose(folder, 3, meta.CommitCmd{Folder: folder, Origin: meta.OriginEdit})                // after a gap
	propose(folder, 2, meta.CommitCmd{Folder: folder, Origin: meta.OriginEdit, Changes: many}) // nothing new
	var got saw
	bad, err := All(log, &got, nil)
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"1: other of f0", "1: 10000 changes", "2: 10000 changes"}; !slices.Equal(got, want) || len(bad) != 2 {
		t.Errorf("saw %q, want %q; wrong are %q", got, want, bad)
	}
}
