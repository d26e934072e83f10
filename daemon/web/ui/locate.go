package ui

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// locate returns a target without Entry: with the path that the entry has in a revision, or now if that is zero.
// It fails if the entry is deleted there. The operations that bring back the past resolve Entry themselves.
func (c caller) locate(ctx context.Context, t api.Target, rev api.Rev) (api.Target, error) {
	t, isDeleted, err := c.locateLast(ctx, t, rev)
	if err == nil && isDeleted {
		return t, api.ErrEntryGone()
	}
	return t, err
}

// locateLast is like locate, but gives a deleted entry the last path that it had.
func (c caller) locateLast(ctx context.Context, t api.Target, rev api.Rev) (_ api.Target, isDeleted bool, _ error) {
	if t.Entry == "" {
		return t, false, nil
	}
	if t.Local != "" || t.Checkpoint != "" {
		return t, false, api.ErrEntryNotAccepted()
	}
	tree := api.DriveTree{Folder: t.Folder}
	if !(fileVersion{Rev: rev}).isCurrent() {
		tree.Rev = rev
	}
	place, err := api.OpDriveLocate.Call(ctx, c.Node, api.DriveLocateRequest{DriveTree: tree, Entry: t.Entry, Path: t.Rel})
	return api.Target{Folder: t.Folder, Rel: place.Path}, place.Deleted, err
}

func (h filesAPI) shareLink(ctx context.Context, r api.ShareLinkRequest) (_ api.ShareLink, err error) {
	if r.Target, err = callerOf(ctx).locate(ctx, r.Target, r.Rev); err != nil {
		return api.ShareLink{}, err
	}
	return api.OpShareLink.Call(ctx, h.node, r)
}
