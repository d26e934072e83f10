package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/needed"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// catchTime bounds how long a collection waits for the log.
const catchTime = 10 * time.Second

// collect frees the chunks that nothing here names any more. lost are the nodes of manifests that prevent it, or that
// were given up with r.AcceptLoss.
func (n *Node) collect(ctx context.Context, r control.GCRequest) (c chunks.Collected, lost []id.Digest, err error) {
	if err := n.mayCollect(ctx); err != nil {
		return c, nil, err
	}
	over := func() {}
	searched := func() {}
	defer func() { searched() }()
	var refusal error
	c, err = n.chunks.Collect(ctx, chunks.Collection{DryRun: r.DryRun, GiveUp: r.AcceptLoss, Mark: func(ctx context.Context, live *chunks.Live) error {
		if r.AcceptLoss { // a manifest that came back in the midst of it would find its chunks gone
			n.taken.search.Lock()
			searched = n.taken.search.Unlock
		}
		s := n.spare(ctx, r.DryRun)
		over = s.over
		if r.Ended {
			if err := s.leaveEnded(); err != nil {
				return err
			}
		}
		if r.DryRun {
			if err := s.leaveDropped(ctx); err != nil {
				return err
			}
		}
		err := n.markNeeded(ctx, live, s)
		lost = live.Lost()
		if err != nil || r.DryRun {
			return err
		}
		refusal = n.nobodyReads(ctx) // after the mark: of all that it has left out
		return refusal
	}})
	over()
	if refusal != nil {
		return c, nil, refusal
	}
	if err == nil && !r.DryRun {
		err = n.local.SetNote(thinnedKey, nil, false)
		n.log.Info("collected chunks", "objects", c.Objects, "freed", c.Freed, "kept", c.Kept, "needed", c.Live)
	}
	return c, lost, err
}

// leaveEnded has the history of folders go that were ended on all nodes, and that this one has let go.
func (s *sparing) leaveEnded() (err error) {
	v := s.n.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	for _, f := range all {
		if f.Removed && s.n.folders.Engine(f.ID) == nil {
			s.thin[f.ID] = needed.Leave{Ended: true}
		}
	}
	return err
}

// leaveDropped has what the folders' policies do not keep count as dropped: a command drops it before it collects.
func (s *sparing) leaveDropped(ctx context.Context) error {
	for f := range s.n.folders.Engines() {
		r, err := s.n.planRetention(ctx, f, "", nil)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil || r.rec.Removed || len(r.plan.Drop) == 0 {
			continue // a policy that cannot be applied is told of by who applies them
		}
		leave, thin := s.thin[f]
		leave.Whole, leave.Drop = !thin, r.plan.Drop
		s.thin[f] = leave
	}
	return nil
}

// mayCollect refuses while this node does not know all that may name chunks: an empty or old
// history would have everything look like garbage.
func (n *Node) mayCollect(ctx context.Context) error {
	const what = "collect chunks"
	aside, err := os.ReadDir(n.home.QuarantineDir())
	if err == nil && len(aside) > 0 {
		return control.Errorf(control.CodeFailed, "%s: a damaged part of this node's home was set aside, and may be all that names some versions", what).
			WithHint("once you need nothing of it, remove %s", n.home.QuarantineDir())
	}
	wait, cancel := context.WithTimeout(ctx, catchTime)
	defer cancel()
	if err := n.folders.WaitReady(wait); err != nil {
		return control.Errorf(control.CodeTimeout, "%s: this node has not caught up with the cluster's log yet", what).WithHint("run it again when `lockstep status` says that it has")
	}
	v := n.machine.View()
	defer v.Close()
	if c, err := v.Cluster(); err != nil || c.ID != n.cfg.Cluster {
		return errors.Join(err, control.Errorf(control.CodeFailed, "%s: this node does not have the cluster's history yet", what))
	}
	maps, err := n.local.Folders()
	if err != nil {
		return err
	}
	for _, m := range maps {
		f, ok, err := v.Folder(m.ID)
		if err != nil {
			return err
		}
		if !ok || m.Strange || m.Anew {
			return control.Errorf(control.CodeFailed, "%s: the folder at %s has not been compared with its history yet", what, m.Root).
				WithHint("run it again when `lockstep status %s` says that it is in sync", f.Name)
		}
	}
	return nil
}

// markNeeded marks everything that anything durable on this node names: also what only the
// histories name that re-joins have set aside. Of thin folders what others keep is left out.
func (n *Node) markNeeded(ctx context.Context, live *chunks.Live, s *sparing) error {
	if err := needed.Mark(ctx, live, n.local, n.machine, s.thin); err != nil {
		return err
	}
	for _, dir := range n.home.Branches() {
		if err := n.markBranch(ctx, live, dir); err != nil {
			return fmt.Errorf("read the history in %s: %w", dir, err)
		}
	}
	return n.markSpared(ctx, live, s)
}

func (n *Node) markBranch(ctx context.Context, live *chunks.Live, dir string) (err error) {
	st, err := store.Open(dir, store.Options{Log: n.log, Fatal: n.stop})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	was, err := meta.NewMachine(st, n.log)
	if err != nil {
		return err
	}
	return needed.History(ctx, live, nil, was, nil)
}
