package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/daemon/retention"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// GC implements control.Service.
func (s service) GC(ctx context.Context, r control.GCRequest) (res control.GCResult, err error) {
	res.DryRun = r.DryRun
	if !r.DryRun {
		if err := s.catchUp(ctx); err != nil {
			return res, err
		}
	}
	if err := s.retainNow(ctx, &res); err != nil {
		return res, err
	}
	if !r.DryRun {
		if _, err := s.n.makeThin(ctx); err != nil {
			if ctx.Err() != nil {
				return res, context.Cause(ctx)
			}
			s.n.log.Warn("keep folders thin", "error", err)
		}
	}
	first := r
	first.AcceptLoss = false
	c, lost, err := s.n.collect(ctx, first)
	if r.AcceptLoss && len(lost) > 0 && errors.Is(err, chunks.ErrUnsure) {
		c, lost, err = s.n.collectWithout(ctx, lost, first)
	}
	if r.Ended && !r.DryRun {
		s.n.usage.mu.Lock()
		s.n.usage.folders = nil // it counts what is here anew
		s.n.usage.mu.Unlock()
	}
	res.Objects, res.Freed, res.Kept, res.Needed = c.Objects, max(0, c.Freed), c.Kept, c.Live
	unsure := errors.Is(err, chunks.ErrUnsure)
	if unsure && len(lost) == 0 {
		return res, control.Errorf(control.CodeFailed, "%w", err).WithHint("run it again; `lockstep verify` says what cannot be read")
	}
	if err != nil && !unsure || len(lost) == 0 {
		return res, err
	}
	named, nerr := s.n.needing(ctx, lost)
	if !unsure {
		res.GivenUp = named
		return res, nerr
	}
	of := "some versions"
	if len(named) > 0 {
		of = strings.Join(named[:min(len(named), maxNamed)], ", ")
	}
	if len(named) > maxNamed {
		of += " and others"
	}
	return res, control.Errorf(control.CodeFailed, "nothing can be freed: the list of pieces of %s is lost on this disk, so it is not known what else is needed", of).
		WithHint("it comes back by itself from a member that has it%s; if none will, `lockstep gc --accept-loss` goes on without it", s.n.asked())
}

// collectWithout collects though manifests are lost. Those that can be had are brought back first, and what turns out to be
// lost of them too; the others are given up.
func (n *Node) collectWithout(ctx context.Context, lost []id.Digest, r control.GCRequest) (c chunks.Collected, _ []id.Digest, err error) {
	for sought := make(map[id.Digest]bool); ; {
		var miss []chunks.Lost
		for _, d := range lost {
			if !sought[d] {
				sought[d] = true
				miss = append(miss, chunks.Lost{Kind: chunks.Node, ID: d})
			}
		}
		if len(miss) == 0 {
			break
		}
		if err := n.chunks.Miss(miss); err != nil {
			return c, nil, err
		}
		if _, err := n.mendOnce(ctx); err != nil {
			return c, nil, err
		}
		if c, lost, err = n.collect(ctx, r); !errors.Is(err, chunks.ErrUnsure) {
			return c, lost, err
		}
	}
	if err := n.nobodyHas(ctx, lost); err != nil {
		return c, nil, err
	}
	r.AcceptLoss = true
	c, lost, err = n.collect(ctx, r)
	if err == nil && !r.DryRun {
		n.taken.mu.Lock()
		n.taken.stuck = false
		n.taken.mu.Unlock()
	}
	return c, lost, err
}

// nobodyHas makes sure that no member has a manifest that is lost here. One that does not answer may, and with
// it a version that is whole there may be the only one.
func (n *Node) nobodyHas(ctx context.Context, lost []id.Digest) error {
	for _, m := range n.members.Records() {
		if m.ID == n.self {
			continue
		}
		for part := range slices.Chunk(lost, peers.MaxBatch) {
			want := make([]peers.Want, len(part))
			for i, d := range part {
				want[i] = peers.Want{Kind: chunks.Node, ID: d}
			}
			has, err := n.peers.Has(ctx, m.ID, want)
			if err != nil {
				return control.Errorf(control.CodeFailed, "nothing was given up: %s may have what is lost here, and does not answer: %w", m.Name, err).
					WithHint("start it; if it never comes back, `lockstep node rm %s` first", m.Name)
			}
			if slices.Contains(has, true) {
				return control.Errorf(control.CodeFailed, "nothing was given up: %s has some of what is lost here", m.Name).
					WithHint("it comes back from there by itself: run the command again in a minute")
			}
		}
	}
	return nil
}

// needing names the first versions that need some objects.
func (n *Node) needing(ctx context.Context, ids []id.Digest) ([]string, error) {
	m := search{n: n, ids: make(map[id.Digest]bool, len(ids))}
	for _, d := range ids {
		m.ids[d] = true
	}
	return m.name(ctx, maxFound)
}

// retainNow applies the folders' policies. One that cannot be applied now keeps more, no less.
func (s service) retainNow(ctx context.Context, res *control.GCResult) error {
	v := s.n.machine.View()
	all, err := v.Folders()
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	for _, f := range all {
		if f.Removed {
			continue
		}
		got, err := s.n.applyRetention(ctx, f.ID, res.DryRun)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			res.NotApplied = append(res.NotApplied, control.NotApplied{Folder: f.Name, Reason: err.Error()})
		}
		if got.Notice != "" {
			res.Notice = got.Notice // the same for each
		}
		if got.Dropped > 0 {
			res.Retention = append(res.Retention, got)
		}
	}
	return nil
}

// catchUp waits until this node has the newest revisions, for policies to be applied to: right after a start
// the last ones may be missing. Where no leader answers in time what is known has to do: what tags and open
// conflicts need is never dropped.
func (s service) catchUp(ctx context.Context) error {
	v := s.n.machine.View()
	all, err := v.Folders()
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	if s.n.quorum.Removed() || !slices.ContainsFunc(all, func(f meta.Folder) bool { return !f.Removed && policyOf(f) != retention.Everything }) {
		return nil
	}
	if _, err := s.n.quorum.Freshness(ctx, true); err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

const collectedKey = "collected" // a note in the local store: how many revisions had been dropped then

// collectDropped frees what dropped revisions have left here, if any were since the last time.
// Where no policy drops any nothing is ever collected without a command.
func (n *Node) collectDropped(ctx context.Context) error {
	v := n.machine.View()
	all, err := v.Folders()
	gone, whole := uint64(0), true
	for _, f := range all {
		t, terr := thinningOf(v, f.ID)
		gone, whole, err = gone+t.gone, whole && (f.Removed || !t.unswept()), errors.Join(err, terr)
	}
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	note, err := n.local.Note(collectedKey)
	if err != nil {
		return err
	}
	if before, _ := strconv.ParseUint(string(note), 10, 64); gone == before {
		return nil
	}
	if _, _, err := n.collect(ctx, control.GCRequest{}); err != nil {
		return fmt.Errorf("after revisions were dropped: %w", err)
	}
	if !whole {
		return nil // more of their versions are to go
	}
	return n.local.SetNote(collectedKey, strconv.AppendUint(nil, gone, 10), false)
}
