package webui

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/server/webui/thumbnail"
)

const (
	maxImageBytes = 48 << 20
	// thumbnailTimeout limits the time to fetch and decode one image.
	thumbnailTimeout   = time.Minute
	maxThumbnailMemory = 16 << 20
)

// thumbnails makes one thumbnail at a time, and remembers recent ones. They are never written to
// disk, where they would outlive a purge. It is safe for concurrent use.
type thumbnails struct {
	turn chan struct{} // full while an image is being read or decoded

	mu        sync.Mutex
	byContent map[string][]byte
	bytes     int
}

func newThumbnails() *thumbnails {
	return &thumbnails{turn: make(chan struct{}, 1), byContent: map[string][]byte{}}
}

func (t *thumbnails) get(content string) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byContent[content]
}

// put remembers a thumbnail, and forgets arbitrary others to make room.
func (t *thumbnails) put(content string, jpeg []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes += len(jpeg) - len(t.byContent[content])
	t.byContent[content] = jpeg
	for key, other := range t.byContent {
		if t.bytes <= maxThumbnailMemory {
			return
		}
		t.bytes -= len(other)
		delete(t.byContent, key)
	}
}

type thumbnailResponse struct {
	JPEG []byte `json:"jpeg" doc:"At most 320 pixels wide and high."`
}

func noThumbnail(why string) error {
	return newError(http.StatusUnprocessableEntity, "there is no thumbnail: "+why, "download the file to open it")
}

func (h handlers) thumbnail(ctx context.Context, v fileVersion) (thumbnailResponse, error) {
	info, _, err := h.read(ctx, v, 0) // This fails for a purged version, even if its thumbnail is remembered.
	if err != nil {
		return thumbnailResponse{}, err
	}
	if info.Size > maxImageBytes {
		return thumbnailResponse{}, noThumbnail(thumbnail.ErrTooLarge.Error())
	}
	if jpeg := h.thumbnails.get(info.Content); jpeg != nil {
		return thumbnailResponse{jpeg}, nil
	}
	select {
	case h.thumbnails.turn <- struct{}{}:
		defer func() { <-h.thumbnails.turn }()
	case <-ctx.Done():
		return thumbnailResponse{}, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, thumbnailTimeout)
	defer cancel()
	info, content, err := h.read(ctx, v, maxImageBytes)
	if err != nil {
		return thumbnailResponse{}, err
	}
	jpeg, err := thumbnail.Make(ctx, []byte(content))
	if err != nil {
		return thumbnailResponse{}, noThumbnail(err.Error())
	}
	h.thumbnails.put(info.Content, jpeg)
	return thumbnailResponse{jpeg}, nil
}
