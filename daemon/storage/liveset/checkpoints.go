package liveset

import (
	"context"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// MarkCheckpoint marks the content that checkpoint c holds. m is the metadata saved in c. Of the fields of an
// Exemption, only Removed applies here.
func MarkCheckpoint(ctx context.Context, live *chunks.Marker, c checkpoint.Checkpoint, m *meta.StateMachine, exempt Exemptions) error {
	return eachNeeded(ctx, m, c.Node, exempt, func(_ id.Folder, x meta.Content) error {
		return ignoreMissing(live.File(ctx, workspace.FileOf(x.Content)))
	})
}

// HeldBack returns, by name, the bytes in packs and clones that each checkpoint holds and that neither the
// current history of node self nor a newer checkpoint needs. Their sum is what dropping all
// checkpoints would free. The sizes are estimates, and computing them reads all history.
func HeldBack(ctx context.Context, checkpoints *checkpoint.Store, store *chunks.Store, current *meta.StateMachine, self id.Node) (map[string]int64, error) {
	sizes := map[string]int64{}
	if len(checkpoints.List()) == 0 {
		return sizes, nil
	}
	tally := store.NewTally()
	count := func(_ id.Folder, x meta.Content) error { return tally.Add(ctx, workspace.FileOf(x.Content)) }
	if err := eachNeeded(ctx, current, self, nil, count); err != nil {
		return nil, err
	}
	now := current.View()
	defer now.Close()
	err := checkpoints.EachRoot(func(c checkpoint.Checkpoint, m *meta.StateMachine) error {
		before := tally.Stored
		err := eachNeeded(ctx, m, c.Node, nil, func(f id.Folder, x meta.Content) error {
			cloned := tally.Cloned
			if err := count(f, x); err != nil || tally.Cloned == cloned {
				return err
			}
			tree := now.In(f).Entries()
			head := tree.Head(x.ID)
			if sharesBlocks := head.IsLive() && head.Hash == x.Hash; !sharesBlocks {
				sizes[c.Name] += tally.Cloned - cloned
			}
			return tree.Err()
		})
		sizes[c.Name] += tally.Stored - before
		return err
	})
	return sizes, err
}

// eachNeeded calls fn for the content of each version in m that node self may not evict. If self is
// zero, that is every version.
func eachNeeded(
	ctx context.Context, m *meta.StateMachine, self id.Node, exempt Exemptions, fn func(id.Folder, meta.Content) error,
) error {
	v := m.View()
	defer v.Close()
	all, err := v.Folders()
	if err != nil {
		return err
	}
	for _, f := range all {
		if exempt[f.ID].Removed {
			continue
		}
		var coverage workspace.Coverage
		if !self.IsZero() {
			coverage = workspace.CoverageOf(v, f.ID, self)
		}
		err := v.In(f.ID).EachContent(func(c meta.Content) error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if coverage.Covers(c.Position) {
				return nil
			}
			return fn(f.ID, c)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
