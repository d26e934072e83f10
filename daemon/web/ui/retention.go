package ui

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

type retentionPreviewRequest struct {
	Folder string `json:"folder"`
	Policy string `json:"policy" doc:"The default is the folder's own policy."`
}

func (h handlers) previewRetention(ctx context.Context, r retentionPreviewRequest) (api.RetentionResult, error) {
	request := api.RetentionRequest{Folder: r.Folder, Policy: r.Policy}
	return api.OpRetention.Call(ctx, h.node, request, func(api.RevisionDecision) error { return nil })
}
