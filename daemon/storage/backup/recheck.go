package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/meta"
)

// Recheck implements keeper.Target.
func (t *target) Recheck(ctx context.Context) error {
	return t.exclusive(ctx, func(*meta.View) error { return t.repo.Recheck(ctx) })
}

// Recheck looks for lost objects that have come back to the backups that this node writes. Call it before giving up any
// content. It fails if a backup of the cluster cannot be read, even an unplugged disk, because nobody can then tell
// what that backup has.
func (s *Service) Recheck(ctx context.Context) error {
	for _, r := range s.all() {
		r.awaitOpen(ctx)
		err := r.use(ctx, func(ctx context.Context, x *session) error {
			watched, stop := x.watch(ctx)
			defer stop()
			if err := x.repo.Ping(watched); err != nil { // An erased or replaced backup would merely list no packs.
				return x.observe(ctx, err)
			}
			return x.observe(ctx, x.repo.Recheck(watched))
		})
		if err != nil && !errors.Is(err, repository.ErrNotOwner) { // The new writer is checked below.
			return fmt.Errorf("backup %s may have the content, but cannot be read: %w", r.Name, err)
		}
	}
	all, err := view(s.opts.Machine, foldersOf)
	if err != nil {
		return err
	}
	s.opts.Quorum.Poll(ctx, s.opts.Members.Nodes()) // Their last heartbeats may be from before a failure.
	for _, f := range all {
		for _, k := range f.Records() {
			isElsewhere := k.IsBackup() && k.Writer != s.self
			works := func(st peers.BackupState) bool { return st.ID == k.ID && st.Problem == "" && st.Bytes > 0 }
			if isElsewhere && !slices.ContainsFunc(s.statesOf(k.Writer), works) {
				return fmt.Errorf("backup %s may have the content, but %s cannot read it", k.Name, s.opts.Members.Name(k.Writer))
			}
		}
	}
	return nil
}
