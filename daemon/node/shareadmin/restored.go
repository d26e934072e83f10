package shareadmin

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const restoredAction = "tell the apps"

// ContentSearch asks the members for content. It is implemented by *keeper.Service.
type ContentSearch interface {
	CanAskAll(f id.Folder) bool
	RetryBackups(ctx context.Context, f id.Folder) error
	IsNowhere(ctx context.Context, f id.Folder, c meta.Content) (bool, error)
}

// Rechecker looks for lost content that has come back.
type Rechecker interface {
	// Recheck fails if a place that may have such content cannot be read.
	Recheck(context.Context) error
}

// Resender has people's apps send the files that the server lacks. All fields are required. It is safe for concurrent
// use.
type Resender struct {
	Shares  *Service
	Search  ContentSearch
	Stores  Rechecker
	Authors author.Source
	// Engines returns the engines of the folders that this machine syncs.
	Engines func() map[id.Folder]*folder.Engine
}

// Restored handles api.OpRestored. New fingerprints make the apps send the files that history does not list. The files
// that history lists without having their content must also be removed, or the apps take them to be on the server.
func (r Resender) Restored(ctx context.Context, _ api.RestoredRequest) (restored api.Restored, _ error) {
	if _, err := r.Shares.opts.Quorum.Freshness(ctx, true); err != nil {
		return restored, err
	}
	shares, err := r.Shares.current()
	if err != nil {
		return restored, err
	}
	for _, share := range shares {
		if share.Kind == command.ShareApp {
			restored.Apps++
		}
	}
	if restored.Apps == 0 {
		return restored, nil
	}
	// Renew at once, because the search can take minutes, and an app that syncs before the renewal deletes files.
	if err := r.renew(ctx); err != nil {
		return restored, err
	}
	removals, err := r.planRemovals(ctx, &restored)
	if err != nil {
		return restored, fmt.Errorf("look for lost files: %w", err)
	}
	for _, removal := range removals {
		isAccepted, err := r.submit(ctx, removal)
		if err != nil {
			return restored, err
		}
		if isAccepted {
			restored.Removed += len(removal.Changes)
		} else {
			restored.Incomplete = true
		}
	}
	return restored, nil
}

func (r Resender) renew(ctx context.Context) error {
	opts := r.Shares.opts
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	renew := command.ShareCmd{Op: command.PersonRenew}
	out, err := opts.Proposer.Do(ctx, renew)
	switch {
	case err != nil:
		return opts.Quorum.CommitError(restoredAction, err, cluster.HintQueued)
	case out.Kind == meta.Refused:
		return refusal(restoredAction, renew, out.Reason)
	}
	return nil
}

// planRemovals returns the commands that remove the lost files from the folders that apps sync. It leaves out the
// folders in which that is not safe yet, and notes that in result.
func (r Resender) planRemovals(ctx context.Context, result *api.Restored) (removals []command.CommitCmd, _ error) {
	v := r.Shares.opts.Machine.View()
	defer v.Close()
	folders, err := v.Shares().OfApps()
	if err != nil {
		return nil, err
	}
	for f := range folders {
		lost, isKnown, err := r.lostFiles(ctx, v.In(f))
		if err != nil {
			return nil, err
		}
		if len(lost) > 0 { // What is known of a loss may be outdated, so read again before removing anything.
			if err := r.readAgain(ctx, f); err != nil {
				result.Incomplete = true
				result.Obstacle = api.ErrorText(err)
				continue
			}
			lost, isKnown, err = r.lostFiles(ctx, v.In(f))
			if err != nil {
				return nil, err
			}
		}
		if !isKnown {
			result.Incomplete = true
			continue
		}
		removals = append(removals, meta.RemoveForApps(f, lost, workspace.NewIDs())...)
	}
	return removals, nil
}

// readAgain brings up to date what is known of the content that f has lost. It fails if it cannot tell.
func (r Resender) readAgain(ctx context.Context, f id.Folder) error {
	if err := r.Stores.Recheck(ctx); err != nil {
		return err
	}
	return r.Search.RetryBackups(ctx, f)
}

// lostFiles returns the current files whose content no machine or backup has. isKnown is false if this machine lacks
// some content, and a machine that might have it cannot be asked.
func (r Resender) lostFiles(ctx context.Context, v *meta.FolderView) (lost []entry.Version, isKnown bool, _ error) {
	head, err := v.Head()
	if err != nil {
		return nil, false, err
	}
	var current []meta.Content
	tree := v.Entries()
	err = v.Contents(0, head.Revision, func(c meta.Content) error {
		if c.IsCurrentIn(tree) {
			current = append(current, c)
		}
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	for _, c := range current {
		isNowhere, err := r.Search.IsNowhere(ctx, v.ID(), c)
		mayBeElsewhere := isNowhere && !r.Search.CanAskAll(v.ID())
		if err != nil || mayBeElsewhere {
			return nil, false, context.Cause(ctx)
		}
		if isNowhere {
			lost = append(lost, tree.Head(c.ID))
		}
	}
	return lost, true, tree.Err()
}

// submit commits a removal. It is not accepted if one of its files has changed since the search.
func (r Resender) submit(ctx context.Context, removal command.CommitCmd) (isAccepted bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	by, err := r.Authors.Of(meta.Folder{ID: removal.Folder}, r.Engines()[removal.Folder])
	if err != nil {
		return false, err
	}
	out, err := by.Submit(ctx, removal)
	if err != nil {
		return false, r.Shares.opts.Quorum.CommitError(restoredAction, err, cluster.HintQueued)
	}
	return out.Kind != meta.Refused, nil
}
