package accepted

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func (r *router) find(ctx context.Context, req api.FindRequest) (api.FindResult, error) {
	res, err := api.OpFind.Call(ctx, r.own, req)
	if err != nil || req.Folder != "" || req.Folders != nil {
		return res, err
	}
	// If one of the cluster's folders has the same name as a share, that name means the share on this machine. Drop
	// the results from the hidden folder, because opening their paths would lead to the share's files.
	now := r.set.snapshot()
	res.Items = slices.DeleteFunc(res.Items, func(x api.Found) bool { return now.named(x.Folder) != nil })
	res.Notice, err = askShares(ctx, r, api.OpFind, req, func(part api.FindResult) { res.Merge(part, req.Limit) })
	return res, err
}

func (r *router) recent(ctx context.Context, req api.RecentRequest) (api.RecentResult, error) {
	res, err := api.OpRecent.Call(ctx, r.own, req)
	if err != nil || req.Folder != "" || req.Folders != nil {
		return res, err
	}
	now := r.set.snapshot()
	res.Items = slices.DeleteFunc(res.Items, func(x api.RecentChange) bool { return now.named(x.Folder) != nil })
	res.Notice, err = askShares(ctx, r, api.OpRecent, req, func(part api.RecentResult) { res.Merge(part, req.Limit) })
	return res, err
}

// askShares calls op on each share that is answering, and passes each result to merge. Shares that fail do not cause
// an error. They are named in notice, which is meant for the user.
func askShares[Req, Res any](
	ctx context.Context, r *router, op api.Unary[Req, Res], req Req, merge func(Res),
) (notice string, err error) {
	add := func(part Res) error {
		merge(part)
		return nil
	}
	err = listShares(ctx, r.answering(ctx), add, func(ctx context.Context, s *share, emit func(Res) error) error {
		part, err := op.Call(ctx, s, req)
		if err != nil {
			return err
		}
		return emit(part)
	})
	if api.IsPartial(err) {
		return api.ErrorText(err), nil
	}
	return "", err
}
