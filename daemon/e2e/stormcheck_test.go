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

// stormHistory is every content that the folder's history has shown so far, and
// where: what `cat` is asked for.
type stormHistory struct {
	seen uint64 // the newest revision that was read
	at   map[string]control.CatRequest
	// links are the sums of links' targets, which are all that there is to a link.
	links map[string]bool
	// made is what each revision made of the paths that it changed.
	made map[uint64]map[string]*control.PathState
}

func newStormHistory() stormHistory {
	return stormHistory{at: map[string]control.CatRequest{}, links: map[string]bool{}, made: map[uint64]map[string]*control.PathState{}}
}

// read adds the revisions up to head, as a node tells them.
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

// fetchTime is how long the last round fetches contents.
const fetchTime = 3 * time.Minute

// restorable checks that history has all that is due, and fetches a sample of it from
// nodes at random: in the last round all, or what it gets in fetchTime.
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
		what := fmt.Sprintf("%s: %x…, %d bytes written on %s, last touched there at %s, are in no revision",
			m.path, by.sum[:4], m.size, by.node, m.since.at.Format("15:04:05.000"))
		if m.ended && !m.settled {
			if late++; late > 5 {
				continue
			}
			s.t.Logf("  while the daemon had no processor: %s", what)
			continue
		}
		bad = append(bad, what+"\n"+s.explain(ctx, m.path))
	}
	slices.Sort(sample) // as the map gave them, a seed would not choose the same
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
	s.t.Logf("  %d byte strings of writers are due, %d of them late, %d contents in history, %d of %d that are due fetched", len(due), late, len(s.history.at), fetched, len(sample))
	return bad
}

// rest waits until all nodes are done and their disks equal.
func (s *storm) rest(ctx context.Context) (control.FolderStatus, harness.Tree) {
	s.t.Helper()
	err := harness.Until(ctx, "equal disks at one head", func() error {
		s.allow(ctx)
		one, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		err := s.c.WaitEqual(one)
		if err != nil && ctx.Err() == nil {
			s.t.Logf("  still after %s: %v\n%s", patience, err, s.standing(ctx))
		}
		return err
	})
	if err != nil {
		s.fail("%v\n%s", err, s.differing(ctx))
	}
	head := settled(s.t, ctx, s.c)
	if err := s.c.WaitEqual(ctx); err != nil { // and they stay so when nothing is left to do
		s.fail("%v\n%s", err, s.differing(ctx))
	}
	return head, snapshot(s.t, s.c.Nodes[0])
}

// standing is how far each node says that it is.
func (s *storm) standing(ctx context.Context) string {
	var out strings.Builder
	for _, n := range s.c.Nodes {
		f, err := n.Folder(ctx, folderName)
		fmt.Fprintf(&out, "  %s %s: head %d, on disk %d, %d local changes, %d files pending, blocked %v: %s %v\n",
			n.Name, f.State, f.HeadRevision, f.AppliedRevision, f.LocalChanges, f.PendingFiles, f.Blocked, f.Summary, err)
	}
	return out.String()
}

// allow lets deletions go that are held, as their user would.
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

// differing explains the first paths that are not equal on all disks.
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

// explain says all that is known of a path: disks, what the nodes say, its versions,
// the journal.
func (s *storm) explain(ctx context.Context, p string) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%s:\n", p)
	for _, n := range s.c.Nodes {
		e, ok := snapshot(s.t, n)[p]
		why, err := n.Run(ctx, "why", folderName+":"+p)
		fmt.Fprintf(&out, "  on %s: there %v, %s %v, %x…, %d bytes; %s%s %v\n", n.Name, ok, e.Kind, e.Mode, e.Sum[:4], e.Size, why.Stdout, why.Stderr, err)
	}
	log, err := s.c.Nodes[0].Run(ctx, "log", folderName+":"+p, "-n", "25")
	fmt.Fprintf(&out, "%s%s %v\n%s", log.Stdout, log.Stderr, err, s.journal.story(p))
	return out.String()
}

// fail ends the test with what replays it.
func (s *storm) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("round %d of LOCKSTEP_SEED=%d: %s", s.round, s.seed, fmt.Sprintf(format, args...))
}

// judge checks the conflicts that this round made: those of the model's files exactly,
// of the others that the journal explains each, and that all are what the log makes.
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
	if len(wrong) > 0 { // the rules go on from what history says, so later rounds still tell something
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
			bad = append(bad, fmt.Sprintf("%s: %s, and there is %+v\n%s", k.Path, why, k, s.explain(ctx, k.Path)))
		}
	}
	for _, b := range m.check(tree, models) {
		p, _, _ := strings.Cut(b, ":")
		bad = append(bad, b+"\n"+s.explain(ctx, p))
	}
	s.t.Logf("  %d conflicts of the model's %d files, %d of others", len(models), len(m.first), others)
	return bad
}

func ids(list []control.Conflict) (out []string) {
	for _, k := range list {
		out = append(out, k.ID)
	}
	return out
}

// own checks the directories that have one writer each, where the last write counts.
func (s *storm) own(tree harness.Tree) (bad []string) {
	for _, b := range s.ownJournal.Check(tree) {
		bad = append(bad, "one writer's own: "+b)
	}
	return bad
}

// tidy removes the conflict copies, as a user does who has seen them: so the next
// round begins with few, and their records end.
func (s *storm) tidy(ctx context.Context, tree harness.Tree, rnd *rand.Rand) error {
	w := &stormWriter{n: s.c.Nodes[rnd.IntN(len(s.c.Nodes))], j: s.journal, rnd: rnd}
	var errs []error
	for _, p := range tree.Find(func(p string, e harness.Entry) bool { return strings.Contains(p, " (conflict ") && e.Kind != "dir" }) {
		errs = append(errs, w.remove(p))
	}
	return errors.Join(errs...)
}
