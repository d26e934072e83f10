package purge

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// commitAndRelease commits the commands, and then releases the selected versions from this node's checkpoints, so
// that they can be erased at once. Only the handlers of API requests may call it, because checkpoints must keep
// whatever this machine's own user has not asked to destroy.
func (s *Service) commitAndRelease(
	ctx context.Context, action string, selected meta.Selection, commands ...command.Command,
) error {
	var proposals []id.Digest
	for _, cmd := range commands {
		// Compute the command's hash here instead of taking it from the outcome. A hostile leader could report the
		// hash of another command there, and so get that command's content released from the checkpoints.
		body, err := command.Encode(cmd)
		if err != nil {
			return fmt.Errorf("%s: %w", action, err)
		}
		if err := s.commit(ctx, action, cmd); err != nil {
			return err
		}
		proposals = append(proposals, body.Hash)
	}
	if err := s.opts.Checkpoints.Release(selected, proposals); err != nil {
		return fmt.Errorf("%s: it is committed, but this machine's checkpoints may still hold the content: %w", action, err)
	}
	return nil
}

// selectVersions returns the versions that a purge of p erases from this node's checkpoints. These are the versions
// in plan, and the versions of p that are gone from history but still in a checkpoint. The map counts the second
// kind by path.
func (s *Service) selectVersions(v *meta.View, f id.Folder, p id.Path, plan meta.PurgePlan) (meta.Selection, map[id.Path]int, error) {
	selected, err := v.Select(f, plan)
	if err != nil {
		return selected, nil, err
	}
	head, err := v.In(f).Head()
	if err != nil {
		return selected, nil, err
	}
	onlyHeld := map[id.Path]int{}
	for key, path := range s.opts.Checkpoints.AlsoPurged(v, meta.Erasure{Folder: f, Path: p, Revision: head.Revision}, selected) {
		selected.Versions[key] = true
		onlyHeld[path]++
	}
	return selected, onlyHeld, nil
}

// holds describes which of a folder's unfinished purges cannot be erased yet, because this node's checkpoints still
// hold their content. Purges are numbered from 1, and the destruction of the folder counts as its last purge.
type holds struct {
	// clearUpTo is the number of the last purge before the first one that is held.
	clearUpTo uint64
	// clear counts the purges that are not held, including the finished ones.
	clear uint64
	// longest is the hold that ends last. It is zero if no purge is held.
	longest checkpoint.Hold
}

// holdsOn finds out which purges of f are held by checkpoints. It skips the first done purges, which are finished.
func (s *Service) holdsOn(f meta.Folder, done uint64) (holds, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	records, err := v.In(f.ID).Purges()
	if err != nil {
		return holds{}, err
	}
	var pending []meta.Erasure
	for i, p := range records {
		if number := uint64(i + 1); number > done && number <= f.Purges {
			pending = append(pending, meta.Erasure{Folder: f.ID, Path: p.Path, Number: number, Revision: p.Revision})
		}
	}
	if f.Destroyed() {
		pending = append(pending, meta.Erasure{Folder: f.ID, Number: f.Purges})
	}
	all, err := s.opts.Checkpoints.HoldsOn(v, pending)
	if err != nil {
		return holds{}, err
	}
	h := holds{clearUpTo: f.Purges, clear: f.Purges}
	for i, hold := range all {
		if !hold.Held() {
			continue
		}
		h.clear--
		h.clearUpTo = min(h.clearUpTo, pending[i].Number-1)
		if hold.Outlasts(h.longest) {
			h.longest = hold
		}
	}
	return h, nil
}
