package webui

import (
	"context"
	"errors"
	"net/http"

	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

type thumbnailResponse struct {
	JPEG []byte `json:"jpeg" doc:"At most 320 pixels wide and high."`
}

func (h filesAPI) thumbnail(ctx context.Context, v fileVersion) (thumbnailResponse, error) {
	file, err := h.open(ctx, v) // This fails for a purged version, even if its thumbnail is remembered.
	if err != nil {
		return thumbnailResponse{}, err
	}
	read := func(ctx context.Context) ([]byte, error) { return h.readAll(ctx, file) }
	image := thumbnail.Image{Owner: callerOf(ctx).Owner, Content: file.content, Size: file.size, Read: read}
	jpeg, err := h.thumbnails.Get(ctx, image)
	if errors.Is(err, thumbnail.ErrNone) {
		return thumbnailResponse{}, newError(http.StatusUnprocessableEntity, err.Error(), "download the file to open it")
	}
	return thumbnailResponse{jpeg}, err
}
