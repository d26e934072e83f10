package gc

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
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/retention"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// pruneChanges limits the changes that one command examines, so that it occupies the state
	// machine for well under a second. A larger revision is swept by follow-up commands.
	pruneChanges = 20_000
	// pruneRanges limits a command to about 10 KiB.
	pruneRanges = 1000
)

// pruneJob is a retention plan for one folder.
type retaining struct {
	pruner *Pruner
	rec    meta.Folder
	policy retention.Policy
	plan   retention.Plan
	res    control.RetentionResult
	most   uint64 // pruneChanges, except in tests
}

// applyPolicy prunes the revisions that f's policy does not retain. For a dry run, or a folder
// that is not on this node, it only reports the plan. Several members may run it concurrently.
func (p *Pruner) applyRetention(ctx context.Context, f id.Folder, dry bool) (control.RetentionResult, error) {
	r, err := p.planRetention(ctx, f, "", nil)
	if err == nil && !dry && p.folders.Engine(f) != nil {
		err = r.apply(ctx)
	}
	return r.res, err
}

// plan evaluates f's policy, or trial if it is not empty. each may be nil. The job is non-nil
// even on error.
func (p *Pruner) planRetention(ctx context.Context, f id.Folder, trial string, each func(control.RevisionFate) error) (r *retaining, err error) {
	r = &retaining{pruner: p, most: pruneChanges}
	v := p.machine.View()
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
		return r, PolicyError(text, err)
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
	r.res.Head, r.res.Gone = uint64(head.Revision), history.CountRevisions(h.Dropped)
	if r.policy.Everything() && each == nil { // no need to read every revision
		r.res.Kept = r.res.Head - r.res.Gone
		return r, nil
	}
	if err := r.history(ctx, v, head.Revision, &h); err != nil {
		return r, err
	}
	var now time.Time
	now, r.res.Notice = p.clock.earliest(time.Now())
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

// policyOf returns the text of f's policy.
func policyOf(f meta.Folder) string {
	if p := f.Options[retention.Option]; p != "" {
		return p
	}
	return retention.Everything
}

// PolicyError converts an error from retention.Parse into a usage error with a hint.
func PolicyError(text string, err error) error {
	out := control.Errorf(control.CodeUsage, "retention=%q: %w", text, err)
	if bad, is := errors.AsType[*retention.SyntaxError](err); is {
		out = out.WithHint("%s", bad.Hint)
	}
	return out
}

// loadHistory fills in h.Times and h.Pins.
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

// tagPrefix starts the retention reason of a tagged revision.
const tagPrefix = "tag "

// count adds a verdict to the per-rule totals. Verdicts arrive newest first.
func (r *retaining) count(x retention.Verdict) {
	for _, why := range x.Why {
		if strings.HasPrefix(why, tagPrefix) {
			why = "tags" // all tags share one total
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

// apply prunes the planned revisions in batches. Completed batches stay pruned if a later one
// fails.
func (r *retaining) apply(ctx context.Context) (err error) {
	r.res.DryRun, r.res.Dropped = false, 0
	if err := r.sweep(ctx); err != nil || len(r.plan.Drop) == 0 { // finish any interrupted prune first
		return err
	}
	defer func() { err = errors.Join(err, r.dropped()) }()
	if _, err := r.engine(); err != nil {
		return err
	}
	what := fmt.Sprintf("prune folder %q", r.rec.Name)
	if err := r.pruner.quorum.RaiseFeatureLevel(ctx, meta.LevelPrune, what); err != nil {
		return err
	}
	for left := r.plan.Drop; len(left) > 0; {
		var c meta.PruneCmd
		if c, left, err = r.piece(left); err != nil {
			return err
		}
		if c.Later {
			if err := r.pruner.quorum.RaiseFeatureLevel(ctx, meta.LevelSweep, what); err != nil {
				r.pruner.log.Info("pruning a large revision in one step, which will delay commits", "error", err)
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

// sweep deletes the versions that earlier prune commands deferred. It works in batches so that
// commits can interleave.
func (r *retaining) sweep(ctx context.Context) error {
	for {
		v := r.pruner.machine.View()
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
	if e := r.pruner.folders.Engine(r.rec.ID); e != nil {
		return e, nil
	}
	return nil, control.Errorf(control.CodeFailed, "folder %q is not on this node", r.rec.Name).WithHint("apply its retention policy on a node that syncs it")
}

// submit commits c. The command names the planned policy, so it is refused if the policy has
// changed.
func (r *retaining) submit(ctx context.Context, c meta.PruneCmd) error {
	e, err := r.engine()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := r.pruner.quorum.WaitLeader(ctx); err != nil {
		return err
	}
	c.Folder, c.Policy = r.rec.ID, r.rec.Options[retention.Option]
	out, err := e.Submit(ctx, c)
	if err == nil && out.Kind == meta.Refused {
		return control.Errorf(control.CodeFailed, "prune folder %q: %s", r.rec.Name, out.Reason)
	}
	return err
}

// updateResult counts the revisions pruned since the plan was made.
func (r *retaining) dropped() error {
	v := r.pruner.machine.View()
	gone, err := v.Dropped(r.rec.ID)
	r.res.Dropped = history.CountRevisions(gone) - r.res.Gone
	r.res.Kept = r.res.Head - history.CountRevisions(gone)
	return errors.Join(err, v.Close())
}

// nextBatch splits the oldest revisions of drop off into one command.
func (r *retaining) piece(drop []meta.RevisionRange) (c meta.PruneCmd, rest []meta.RevisionRange, err error) {
	v := r.pruner.machine.View()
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

// cost returns an upper bound on the paths that the state machine examines to prune rev: all
// changes after it, up to the next retained revision. Counting stops at the batch limit.
func (r *retaining) work(v *meta.View, rev id.Revision) (changes uint64, err error) {
	_, _, next, err := v.Kept(r.rec.ID, rev+1)
	for at := rev + 1; err == nil && at <= next && changes < r.most; at++ {
		var c meta.Commit
		c, _, err = v.Commit(r.rec.ID, at)
		changes += c.Changes
	}
	return changes, err
}
