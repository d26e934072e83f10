package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// logReplayer replays a cluster's committed Raft log in a separate state machine.
type logReplayer struct {
	c   *harness.Cluster
	dir string // for copies of the nodes' logs
	m   *meta.StateMachine
}

func newLogReplayer(t *testing.T, c *harness.Cluster) *logReplayer {
	t.Helper()
	dir := t.TempDir()
	s, err := store.Open(filepath.Join(dir, "meta"), store.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	m, err := meta.NewStateMachine(s, nil)
	must(t, err)
	return &logReplayer{c: c, dir: dir, m: m}
}

// check replays the entries committed since the last call and compares the result with a node's
// folder status and conflict list. The cluster must be idle.
func (l *logReplayer) check(ctx context.Context, now api.FolderStatus, listed []api.Conflict) (bad []string, err error) {
	log, err := l.committed(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range log {
		if err := l.m.Apply(e.Index, e.Data); err != nil {
			return nil, err
		}
	}
	v := l.m.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	f, _, e1 := v.FolderByName(folderName)
	head, e2 := v.In(f.ID).Head()
	own, e3 := listConflicts(v, f)
	if err := errors.Join(e1, e2, e3); err != nil {
		return bad, err
	}
	if uint64(head.Revision) != now.HeadRevision || head.Hash.String() != now.HistoryHash {
		bad = append(bad, fmt.Sprintf("replay gives revision %s with hash %s, but the nodes have %d with %s", head.Revision, head.Hash, now.HeadRevision, now.HistoryHash))
	}
	return append(bad, diffConflicts(own, listed)...), nil
}

func TestDiffConflicts(t *testing.T) {
	t.Parallel()
	one, two := api.Conflict{ID: "docs#1", Path: "a"}, api.Conflict{ID: "docs#2", Path: "b"}
	changed := one
	changed.State = "open"
	for _, x := range []struct {
		own, listed []api.Conflict
		bad         int
	}{
		{[]api.Conflict{one, two}, []api.Conflict{two, one}, 0},
		{[]api.Conflict{one, two}, []api.Conflict{two}, 1},
		{[]api.Conflict{one}, []api.Conflict{two, one}, 1},
		{[]api.Conflict{one}, []api.Conflict{changed}, 1},
	} {
		if bad := diffConflicts(x.own, x.listed); len(bad) != x.bad {
			t.Errorf("diffConflicts(%v, %v) returned the wrong number of differences: %q", x.own, x.listed, bad)
		}
	}
}

// diffConflicts compares the conflicts from a replay with those listed by a node.
func diffConflicts(replayed, listed []api.Conflict) (bad []string) {
	byID := make(map[string]api.Conflict)
	for _, k := range listed {
		k.Time = k.Time.UTC()
		byID[k.ID] = k
	}
	for _, k := range replayed {
		if got, ok := byID[k.ID]; !ok || got != k {
			bad = append(bad, fmt.Sprintf("replay gives conflict %+v; listed: %v %+v", k, ok, got))
		}
		delete(byID, k.ID)
	}
	for _, k := range byID {
		bad = append(bad, fmt.Sprintf("replay does not give listed conflict %+v", k))
	}
	slices.Sort(bad)
	return bad
}

// listConflicts returns the expected output of `conflicts ls --all`.
func listConflicts(v *meta.View, f meta.Folder) (out []api.Conflict, err error) {
	nodes, err := v.Members().All()
	if err != nil {
		return nil, err
	}
	names := make(map[id.Node]string)
	for _, n := range nodes {
		names[n.ID] = n.Name
	}
	err = v.In(f.ID).Conflicts(func(c meta.Conflict) error {
		k := api.Conflict{ID: fmt.Sprintf("%s#%d", f.Name, c.Number), Folder: f.Name, Kind: c.Kind.String(), State: c.State.String(),
			BaseRevision: uint64(c.Base), WinnerRevision: uint64(c.Winner), LoserRevision: uint64(c.Loser), Time: c.Time.UTC(),
			WinnerNode: names[c.WinnerNode], LoserNode: names[c.LoserNode], ResolvedBy: names[c.ResolvedBy], Resolution: c.Resolution}
		k.Path, k.PathB64 = api.EncodePath(string(c.Path))
		if !c.Hidden {
			k.CopyPath, k.CopyPathB64 = api.EncodePath(string(c.CopyPath))
		}
		out = append(out, k)
		return nil
	})
	return out, err
}

// committed returns the entries that have not been replayed and that all nodes agree on. Any
// future leader has them, so they cannot be overwritten.
func (l *logReplayer) committed(ctx context.Context) (out []meta.IndexedEntry, err error) {
	var logs []*raftlog.Disk
	var first []uint64 // A node that installed a snapshot has no earlier entries.
	defer func() {
		for _, s := range logs {
			err = errors.Join(err, s.Close())
		}
	}()
	for _, n := range l.c.Nodes {
		s, err := openLogCopy(ctx, filepath.Join(n.Home, "raft", "log"), filepath.Join(l.dir, "log-"+n.Name))
		if err != nil {
			return nil, err
		}
		logs = append(logs, s)
		i, err := s.FirstIndex()
		if err != nil {
			return nil, err
		}
		first = append(first, i)
	}
	for i := l.m.AppliedIndex() + 1; ; i++ {
		if i < slices.Min(first) {
			return nil, fmt.Errorf("log entry %d was compacted on all nodes; first indexes are %v", i, first)
		}
		var e *raft.Log
		for k, s := range logs {
			var own raft.Log
			if i < first[k] {
				continue
			}
			if err := s.GetLog(i, &own); errors.Is(err, raft.ErrLogNotFound) {
				return out, nil
			} else if err != nil {
				return nil, err
			}
			if e != nil && e.Term != own.Term {
				return out, nil
			}
			e = &own
		}
		x := meta.IndexedEntry{Index: i}
		if e.Type == raft.LogCommand {
			x.Data = e.Data
		}
		out = append(out, x)
	}
}

// openLogCopy opens a consistent copy of a Raft log, because the daemon has locked the
// original.
func openLogCopy(ctx context.Context, path, to string) (log *raftlog.Disk, err error) {
	err = harness.Until(ctx, "a copy of "+path, func() error {
		before, e1 := boltMetaPages(path)
		e2 := errors.Join(copyFile(path, to), copyFile(path+".tail", to+".tail"))
		after, e3 := boltMetaPages(path)
		if err := errors.Join(e1, e2, e3); err != nil {
			return err
		}
		if !bytes.Equal(before, after) {
			return errors.New("the log changed during the copy")
		}
		// This fails if the tail was being written. The entries are verified as they are read.
		var err error
		log, err = raftlog.Open(to, math.MaxInt64, slog.New(slog.DiscardHandler))
		return err
	})
	return log, err
}

// boltMetaPages reads a bbolt file's two meta pages. Every transaction updates one of them last
// and never overwrites live pages, so a copy is consistent if they did not change.
func boltMetaPages(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	b := make([]byte, 2*os.Getpagesize())
	_, err = io.ReadFull(f, b)
	return b, errors.Join(err, f.Close())
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	out, err := os.Create(to)
	if err != nil {
		return errors.Join(err, in.Close())
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, in.Close(), out.Close())
}
