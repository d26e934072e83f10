package node

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
)

// Retention implements control.Service.
func (s service) Retention(ctx context.Context, r control.RetentionRequest, emit func(control.RevisionFate) error) (control.RetentionResult, error) {
	if r.Apply && r.Policy != "" {
		return control.RetentionResult{}, control.Errorf(control.CodeUsage, "retention: a policy that is only tried drops nothing").
			WithHint("set it first: `lockstep folder set %s retention=%s`", r.Folder, r.Policy)
	}
	rec, err := s.n.folders.ByName(r.Folder)
	if err != nil {
		return control.RetentionResult{}, err
	}
	if !r.Each {
		emit = nil
	}
	if r.Apply {
		if err := s.catchUp(ctx); err != nil {
			return control.RetentionResult{}, err
		}
	}
	x, err := s.n.planRetention(ctx, rec.ID, r.Policy, emit)
	if err != nil || !r.Apply {
		return x.res, err
	}
	if err := x.apply(ctx); err != nil {
		return x.res, s.n.quorum.CommitError("retention", err, cluster.HintQueued)
	}
	return x.res, nil
}
