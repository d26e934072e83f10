package ui

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func (h filesAPI) conflicts(ctx context.Context, r api.ConflictsRequest) (*list[api.Conflict], error) {
	conflicts := newList[api.Conflict](0)
	err := api.OpConflicts.Call(ctx, h.node, r, conflicts.add)
	if api.IsPartial(err) { // Each folder's own count still shows.
		conflicts.More = true
		return conflicts, nil
	}
	return conflicts, ignoreEnough(err)
}

func (h filesAPI) resolveConflict(ctx context.Context, r api.ResolveRequest) (api.ResolveResult, error) {
	if r.With != nil || r.Keep == api.KeepWith {
		return api.ResolveResult{}, api.Errorf(api.CodeUsage, "this API does not accept uploads").
			WithHint("set keep to current, other or both")
	}
	return api.OpConflictResolve.Call(ctx, h.node, r, nil)
}
