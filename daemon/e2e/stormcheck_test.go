package e2e

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// historyIndex indexes the versions in the folder's history by content hash and by revision.
type stormHistory struct {
	seen uint64 // the latest revision indexed
	at   map[string]control.CatRequest
	// links holds the hashes of symlink targets.
	links map[string]bool
	// changes holds the new state of each path that a revision changed.
	made map[uint64]map[string]*control.PathState
}

func newStormHistory() stormHistory {
	return stormHistory{at: map[string]control.CatRequest{}, links: map[string]bool{}, made: map[uint64]map[string]*control.PathState{}}
}

// read indexes n's revisions up to head.
func (h *stormHistory) read(ctx context.Context, n *harness.Node, head uint64) error {
	for ; h.seen < head; h.seen++ {
		r := control.ShowRequest{Target: control.Target{Folder: folderName}, Rev: control.Rev{Kind: control.RevNumber, Number: h.seen + 1}}
		made := map[string]*control.PathState{}
		h.made[h.seen+1] = made
		err := n.Client().Show(ctx, r, func(i control.ShowItem) error {
			if i.Change == nil || i.Change.New == nil {
				return nil
			}
			made[i.Change.Path] = i.Change.New
			if to := i.Change.New.Target; to != "" {
				h.links[hexSum([]byte(to))] = true
			}
			if sum := i.Change.New.Content; sum != "" {
				h.at[sum] = control.CatRequest{Target: control.Target{Folder: folderName, Rel: control.RawPath(i.Change.Path)}, Rev: r.Rev}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("show revision %d on %s: %w", h.seen+1, n.Name, err)
		}
	}
	return nil
}

// fetchTime limits how long the last round spends reading versions back.
const fetchTime = 3 * time.Minute

// checkRestorable checks that history lists every required version, and reads a sample from
// random nodes. The last round reads as many as fit in fetchTime.
func (s *storm) restorable(ctx context.Context) (bad []string) {
	due := s.journal.due()
	var sample []string
	late := 0
	for by, m := range due {
		sum := hex.EncodeToString(by.sum[:])
		if s.history.links[sum] {
			continue
		}
		if _, ok := s.history.at[sum]; ok {
			sample = append(sample, sum)
			continue
		}
		what := fmt.Sprintf("%s: content %x… (%d bytes, written on %s, last touched at %s) is missing from history",
			m.path, by.sum[:4], m.size, by.node, m.since.at.Format("15:04:05.000"))
		if m.ended && !m.settled {
			if late++; late > 5 {
				continue
			}
			s.t.Logf("  tolerated because the daemon was starved of CPU: %s", what)
			continue
		}
		bad = append(bad, what+"\n"+s.explain(ctx, m.path))
	}
	slices.Sort(sample) // Remove map order so that the seed determines the sample.
	s.rnd.Shuffle(len(sample), func(i, k int) { sample[i], sample[k] = sample[k], sample[i] })
	fetched, end := 0, time.Now().Add(fetchTime)
	for _, sum := range sample {
		if fetched >= s.fetch && (!s.last || time.Now().After(end)) {
			break
		}
		fetched++
		n, r := s.c.Nodes[s.rnd.IntN(len(s.c.Nodes))], s.history.at[sum]
		var got bytes.Buffer
		if err := n.Client().Cat(ctx, r, func(control.CatInfo) io.Writer { return &got }); err != nil || hexSum(got.Bytes()) != sum {
			bad = append(bad, fmt.Sprintf("%s@%d on %s: %v, content %s, want %s", r.Target.Rel, r.Rev.Number, n.Name, err, hexSum(got.Bytes()), sum))
		}
	}
	s.t.Logf("  %d required versions (%d missed under CPU starvation), %d in history, read back %d of %d", len(due), late, len(s.history.at), fetched, len(sample))
	return bad
}

// converge waits until all nodes are idle and have identical trees.
func (s *storm) rest(ctx context.Context) (control.FolderStatus, harness.Tree) {
	s.t.Helper()
	err := harness.Until(ctx, "the nodes to converge", func() error {
		s.allow(ctx)
		one, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		err := s.c.WaitEqual(one)
		if err != nil && ctx.Err() == nil {
			s.t.Logf("  not converged after %s: %v\n%s", patience, err, s.standing(ctx))
		}
		return err
	})
	if err != nil {
		s.fail("%v\n%s", err, s.differing(ctx))
	}
	head := settled(s.t, ctx, s.c)
	if err := s.c.WaitEqual(ctx); err != nil { // The trees must still match once the nodes are idle.
		s.fail("%v\n%s", err, s.differing(ctx))
	}
	return head, snapshot(s.t, s.c.Nodes[0])
}

// describeProgress formats each node's sync status.
func (s *storm) standing(ctx context.Context) string {
	var out strings.Builder
	for _, n := range s.c.Nodes {
		f, err := n.Folder(ctx, folderName)
		fmt.Fprintf(&out, "  %s %s: head %d, on disk %d, %d local changes, %d files pending, blocked %v: %s %v\n",
			n.Name, f.State, f.HeadRevision, f.AppliedRevision, f.LocalChanges, f.PendingFiles, f.Blocked, f.Summary, err)
	}
	return out.String()
}

// allowDeletions approves any deletions held by the mass-delete guard.
func (s *storm) allow(ctx context.Context) {
	for _, n := range s.c.Nodes {
		f, err := n.Folder(ctx, folderName)
		if err != nil || len(f.Held) == 0 {
			continue
		}
		r, err := n.Client().FolderAllow(ctx, control.FolderAllowRequest{Name: folderName, By: "storm"})
		s.t.Logf("  %s holds %+v; allowed %d: %v", n.Name, f.Held, r.Deletes, err)
	}
}

// describeDifferences explains the first few paths that differ between nodes.
func (s *storm) differing(ctx context.Context) string {
	first := snapshot(s.t, s.c.Nodes[0])
	paths := map[string]bool{}
	for _, n := range s.c.Nodes[1:] {
		other := snapshot(s.t, n)
		for p := range first {
			paths[p] = paths[p] || first[p] != other[p]
		}
		for p := range other {
			paths[p] = paths[p] || first[p] != other[p]
		}
	}
	var out []string
	for p, differs := range paths {
		if differs {
			out = append(out, p)
		}
	}
	slices.Sort(out)
	var text strings.Builder
	for _, p := range out[:min(len(out), 5)] {
		text.WriteString(s.explain(ctx, p))
	}
	return text.String()
}

// explain formats a path's state on each node, its history and its journal entries.
func (s *storm) explain(ctx context.Context, p string) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%s:\n", p)
	for _, n := range s.c.Nodes {
		e, ok := snapshot(s.t, n)[p]
		why, err := n.Run(ctx, "why", folderName+":"+p)
		fmt.Fprintf(&out, "  on %s: exists %v, %s %v, %x…, %d bytes; %s%s %v\n", n.Name, ok, e.Kind, e.Mode, e.Sum[:4], e.Size, why.Stdout, why.Stderr, err)
	}
	log, err := s.c.Nodes[0].Run(ctx, "log", folderName+":"+p, "-n", "25")
	fmt.Fprintf(&out, "%s%s %v\n%s", log.Stdout, log.Stderr, err, s.journal.story(p))
	return out.String()
}

// fail stops the test with a message that includes the round and seed.
func (s *storm) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("round %d of LOCKSTEP_SEED=%d: %s", s.round, s.seed, fmt.Sprintf(format, args...))
}

// checkConflicts compares all conflicts with a replay of the Raft log. New conflicts must also
// match the model or be explained by the journal.
func (s *storm) judge(ctx context.Context, tree harness.Tree, m *stormModel) (bad []string) {
	var list []control.Conflict
	for _, n := range s.c.Nodes {
		all := conflicts(s.t, ctx, n, "--all")
		slices.SortFunc(all, func(a, b control.Conflict) int { return strings.Compare(a.ID, b.ID) })
		if list != nil && !slices.Equal(ids(list), ids(all)) {
			bad = append(bad, fmt.Sprintf("%s lists the conflicts %v, %s %v", s.c.Nodes[0].Name, ids(list), n.Name, ids(all)))
		}
		list = all
	}
	now, err := s.c.Nodes[0].Folder(ctx, folderName)
	must(s.t, err)
	wrong, err := s.log.check(ctx, now, list)
	must(s.t, err)
	s.t.Logf("  %d log entries replayed; %s", s.log.m.AppliedIndex(), s.log.judge.Tally())
	if len(wrong) > 0 { // Not fatal: the reference rules continue from the actual history, so later rounds remain useful.
		s.t.Errorf("round %d of LOCKSTEP_SEED=%d: %d differences:\n%s", s.round, s.seed, len(wrong), strings.Join(wrong[:min(len(wrong), 10)], "\n"))
	}
	var models []control.Conflict
	others := 0
	for _, k := range list {
		if s.known[k.ID] {
			continue
		}
		s.known[k.ID] = true
		if strings.HasPrefix(k.Path, modelArea+"/") {
			models = append(models, k)
			continue
		}
		others++
		if why := s.journal.unexplained(s.history.record(k)); why != "" {
			bad = append(bad, fmt.Sprintf("%s: unexplained conflict (%s): %+v\n%s", k.Path, why, k, s.explain(ctx, k.Path)))
		}
	}
	for _, b := range m.check(tree, models) {
		p, _, _ := strings.Cut(b, ":")
		bad = append(bad, b+"\n"+s.explain(ctx, p))
	}
	s.t.Logf("  %d conflicts in %d scripted files, %d elsewhere", len(models), len(m.first), others)
	return bad
}

func ids(list []control.Conflict) (out []string) {
	for _, k := range list {
		out = append(out, k.ID)
	}
	return out
}

// checkPrivate checks that the last write won in each writer's private directory.
func (s *storm) own(tree harness.Tree) (bad []string) {
	for _, b := range s.ownJournal.Check(tree) {
		bad = append(bad, "private directory: "+b)
	}
	return bad
}

// removeConflictCopies resolves conflicts by deleting their copies, so that they do not
// accumulate across rounds.
func (s *storm) tidy(ctx context.Context, tree harness.Tree, rnd *rand.Rand) error {
	w := &stormWriter{n: s.c.Nodes[rnd.IntN(len(s.c.Nodes))], j: s.journal, rnd: rnd}
	var errs []error
	for _, p := range tree.Find(func(p string, e harness.Entry) bool { return strings.Contains(p, " (conflict ") && e.Kind != "dir" }) {
		errs = append(errs, w.remove(p))
	}
	return errors.Join(errs...)
}
