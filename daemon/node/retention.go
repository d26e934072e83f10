package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/retention"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// pruneChanges bounds the changes that one command looks at, so that the
	// state machine is busy with it for a fraction of a second. What one revision has more goes in further commands.
	pruneChanges = 20_000
	// pruneRanges bounds the ranges of one command: some 10 KiB.
	pruneRanges = 1000
)

// retaining is a folder's retention policy at work.
type retaining struct {
	n      *Node
	rec    meta.Folder
	policy retention.Policy
	plan   retention.Plan
	res    control.RetentionResult
	most   uint64 // pruneChanges, or what a test says
}

// applyRetention drops the revisions that a folder's policy does not keep, or with dry only
// says what it would drop. Without a policy it does nothing, and of a folder that is not on
// this node it only tells too: those that keep it see to that. It may run on several members at
// once: what one has dropped the others leave out.
func (n *Node) applyRetention(ctx context.Context, f id.Folder, dry bool) (control.RetentionResult, error) {
	r, err := n.planRetention(ctx, f, "", nil)
	if err == nil && !dry && n.folders.Engine(f) != nil {
		err = r.apply(ctx)
	}
	return r.res, err
}

// planRetention finds what a folder's policy, or that of trial, keeps. each may be nil.
func (n *Node) planRetention(ctx context.Context, f id.Folder, trial string, each func(control.RevisionFate) error) (r *retaining, err error) {
	r = &retaining{n: n, most: pruneChanges}
	v := n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	var ok bool
	if r.rec, ok, err = v.Folder(f); err != nil || !ok {
		return r, errors.Join(err, fmt.Errorf("there is no folder %s", f))
	}
	text := trial
	if text == "" {
		text = policyOf(r.rec)
	}
	if r.policy, err = retention.Parse(text); err != nil {
		return r, badPolicy(text, err)
	}
	r.res = control.RetentionResult{Folder: r.rec.Name, Policy: r.policy.String(), DryRun: true}
	head, err := v.Head(f)
	if err != nil {
		return r, err
	}
	h := retention.History{}
	if h.Dropped, err = v.Dropped(f); err != nil {
		return r, err
	}
	r.res.Head, r.res.Gone = uint64(head.Revision), revisions(h.Dropped)
	if r.policy.Everything() && each == nil { // not worth a look at each revision
		r.res.Kept = r.res.Head - r.res.Gone
		return r, nil
	}
	if err := r.history(ctx, v, head.Revision, &h); err != nil {
		return r, err
	}
	var now time.Time
	now, r.res.Notice = n.earliest(time.Now())
	r.plan, err = r.policy.Plan(now, h, func(x retention.Verdict) error {
		r.count(x)
		if each == nil {
			return nil
		}
		return each(control.RevisionFate{Revision: uint64(x.Revision), Time: x.Time, KeptBy: append([]string{}, x.Why...)})
	})
	r.res.Kept, r.res.Dropped = r.plan.Keeps, r.plan.Drops
	return r, err
}

// policyOf is a folder's policy as text.
func policyOf(f meta.Folder) string {
	if p := f.Options[retention.Option]; p != "" {
		return p
	}
	return retention.Everything
}

// badPolicy tells why a policy is none, and what would be one.
func badPolicy(text string, err error) error {
	out := control.Errorf(control.CodeUsage, "retention=%q: %w", text, err)
	if bad, is := errors.AsType[*retention.SyntaxError](err); is {
		out = out.WithHint("%s", bad.Hint)
	}
	return out
}

// history reads the rest of what a plan is made from: stamps, and what stays in any case.
func (r *retaining) history(ctx context.Context, v *meta.View, head id.Revision, h *retention.History) error {
	f := r.rec.ID
	h.Times = make([]int64, head)
	err := v.Commits(f, head, 1, func(c meta.Commit) error {
		h.Times[c.Revision-1] = c.Time.UnixNano()
		return context.Cause(ctx)
	})
	if err != nil {
		return err
	}
	tags, err := v.Tags(f)
	if err != nil {
		return err
	}
	tagged := make(map[id.Revision]bool)
	for _, t := range tags {
		h.Pins, tagged[t.Revision] = append(h.Pins, retention.Pin{Revision: t.Revision, Why: tagPrefix + t.Name}), true
	}
	staying, err := v.Staying(f)
	slices.Sort(staying)
	for _, rev := range slices.Compact(staying) {
		if rev > 0 && !tagged[rev] {
			h.Pins = append(h.Pins, retention.Pin{Revision: rev, Why: "open conflict"})
		}
	}
	return err
}

// tagPrefix is before a tag's name in what keeps a revision.
const tagPrefix = "tag "

// count adds a verdict to what each rule keeps. The head is the first, and kept by each rule.
func (r *retaining) count(x retention.Verdict) {
	for _, why := range x.Why {
		if strings.HasPrefix(why, tagPrefix) {
			why = "tags" // all together
		}
		i := slices.IndexFunc(r.res.Rules, func(x control.RetentionRule) bool { return x.Rule == why })
		if i < 0 {
			i = len(r.res.Rules)
			r.res.Rules = append(r.res.Rules, control.RetentionRule{Rule: why})
		}
		rule := &r.res.Rules[i]
		rule.Keeps++
		rule.Oldest, rule.OldestTime = uint64(x.Revision), x.Time
	}
}

// apply drops what the plan says, in pieces. What it has done stays where it fails.
func (r *retaining) apply(ctx context.Context) (err error) {
	r.res.DryRun, r.res.Dropped = false, 0
	if err := r.sweep(ctx); err != nil || len(r.plan.Drop) == 0 { // what one has left that was cut short
		return err
	}
	defer func() { err = errors.Join(err, r.dropped()) }()
	if _, err := r.engine(); err != nil {
		return err
	}
	what := fmt.Sprintf("drop old revisions of folder %q", r.rec.Name)
	if err := r.n.quorum.RaiseFeatureLevel(ctx, meta.LevelPrune, what); err != nil {
		return err
	}
	for left := r.plan.Drop; len(left) > 0; {
		var c meta.PruneCmd
		if c, left, err = r.piece(left); err != nil {
			return err
		}
		if c.Later {
			if err := r.n.quorum.RaiseFeatureLevel(ctx, meta.LevelSweep, what); err != nil {
				r.n.log.Info("a large revision is dropped at once, and commits wait for that", "error", err)
				c.Later = false
			}
		}
		if err := r.submit(ctx, c); err != nil {
			return err
		}
		if err := r.sweep(ctx); err != nil {
			return err
		}
	}
	return nil
}

// sweep has the versions go that prunes have left for later, so many at a time that commits come between.
func (r *retaining) sweep(ctx context.Context) error {
	for {
		v := r.n.machine.View()
		until, more, err := v.Unswept(r.rec.ID, r.most)
		if err = errors.Join(err, v.Close()); err != nil || !more {
			return err
		}
		if err := r.submit(ctx, meta.PruneCmd{Until: until}); err != nil {
			return err
		}
	}
}

func (r *retaining) engine() (*folder.Engine, error) {
	if e := r.n.folders.Engine(r.rec.ID); e != nil {
		return e, nil
	}
	return nil, control.Errorf(control.CodeFailed, "folder %q is not on this node", r.rec.Name).WithHint("apply its retention on a node that keeps it")
}

// submit has a command carried out for the folder, under the policy that was planned by.
func (r *retaining) submit(ctx context.Context, c meta.PruneCmd) error {
	e, err := r.engine()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := r.n.quorum.WaitLeader(ctx); err != nil {
		return err
	}
	c.Folder, c.Policy = r.rec.ID, r.rec.Options[retention.Option]
	out, err := e.Submit(ctx, c)
	if err == nil && out.Kind == meta.Refused {
		return control.Errorf(control.CodeFailed, "drop revisions of folder %q: %s", r.rec.Name, out.Reason)
	}
	return err
}

// pruned is called while the metadata drops revisions. The store puts a batch on the disk when it likes; a test wants
// it there, half of a prune, when it kills the daemon.
func (n *Node) pruned() error {
	if failpoint.Hit("prune/flush") != nil {
		if err := n.metaStore.Flush(); err != nil {
			return err
		}
	}
	return failpoint.Hit("prune/written")
}

// dropped counts what has gone since the plan was made.
func (r *retaining) dropped() error {
	v := r.n.machine.View()
	gone, err := v.Dropped(r.rec.ID)
	r.res.Dropped = revisions(gone) - r.res.Gone
	r.res.Kept = r.res.Head - revisions(gone)
	return errors.Join(err, v.Close())
}

// thinning is how far a folder's history has been thinned out: it is another one once a version has gone.
type thinning struct {
	gone uint64        // revisions
	next meta.Position // of the versions that are still to go; zero: none are
}

func thinningOf(v *meta.View, f id.Folder) (thinning, error) {
	dropped, err := v.Dropped(f)
	if err != nil {
		return thinning{}, err
	}
	next, _, err := v.Unswept(f, 1)
	return thinning{revisions(dropped), next}, err
}

func (t thinning) unswept() bool { return t.next != meta.Position{} }

func revisions(list []meta.RevisionRange) (n uint64) {
	for _, x := range list {
		n += uint64(x.Last - x.First + 1)
	}
	return n
}

// piece cuts off what one command drops, the oldest first.
func (r *retaining) piece(drop []meta.RevisionRange) (c meta.PruneCmd, rest []meta.RevisionRange, err error) {
	v := r.n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	changes := uint64(0)
	for i, x := range drop {
		for rev := x.First; rev <= x.Last; rev++ {
			more, err := r.work(v, rev)
			if err != nil {
				return c, nil, err
			}
			if changes += more; changes < r.most && i < pruneRanges {
				continue
			}
			c = meta.PruneCmd{Drop: append(slices.Clone(drop[:i]), meta.RevisionRange{First: x.First, Last: rev}), Later: more >= r.most}
			rest = slices.Clone(drop[i:])
			if rest[0].First = rev + 1; rest[0].First > x.Last {
				rest = rest[1:]
			}
			return c, rest, nil
		}
	}
	return meta.PruneCmd{Drop: drop}, nil, nil
}

// work is how many paths the state machine looks at, at most, to drop a revision: those that were changed after it, up to
// the next one that is kept. It counts no further than one command may go.
func (r *retaining) work(v *meta.View, rev id.Revision) (changes uint64, err error) {
	_, _, next, err := v.Kept(r.rec.ID, rev+1)
	for at := rev + 1; err == nil && at <= next && changes < r.most; at++ {
		var c meta.Commit
		c, _, err = v.Commit(r.rec.ID, at)
		changes += c.Changes
	}
	return changes, err
}
