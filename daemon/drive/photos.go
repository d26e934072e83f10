package drive

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

// Photo handles api.OpDrivePhoto.
func (r *Reader) Photo(ctx context.Context, req api.DrivePhotoRequest) (api.DrivePhoto, error) {
	f, err := r.opts.Folder(req.Folder)
	if err != nil {
		return api.DrivePhoto{}, err
	}
	return r.PhotoFor(ctx, "", f.ID, req.File, req.Want)
}

// PhotoFor returns a part of a photo, and keeps it in the read cache. The owner names the share that asks, or is
// empty. Each has its own turn. It fails like ReadTo.
func (r *Reader) PhotoFor(ctx context.Context, owner string, f id.Folder, file api.DriveEntry, want api.PhotoPart,
) (photo api.DrivePhoto, err error) {
	image, err := r.imageOf(owner, f, file)
	if err != nil {
		return photo, err
	}
	switch want {
	case api.PhotoThumbnail:
		photo.Thumbnail, err = r.photos.Get(ctx, image, thumbnail.Small)
	case api.PhotoPreview:
		photo.Thumbnail, err = r.photos.Get(ctx, image, thumbnail.Large)
	case api.PhotoTaken:
		photo.Taken, err = r.photos.Taken(ctx, image)
	default:
		err = reason.Errorf(reason.InvalidRequest(), "%.40q is not a part of a photo", want)
	}
	if errors.Is(err, thumbnail.ErrNone) {
		return api.DrivePhoto{Refusal: err.Error()}, nil
	}
	return photo, err
}

func (r *Reader) imageOf(owner string, f id.Folder, file api.DriveEntry) (thumbnail.Image, error) {
	name := string(file.Name)
	content, err := r.contentOf(f, file, name)
	if err != nil {
		return thumbnail.Image{}, err
	}
	// A guest can claim any hash for its file, so the manifest is part of the identity. So is the entry: otherwise someone
	// could upload a photo, and learn from a fast answer that the folder has it somewhere out of their sight.
	identity := fmt.Sprint(f, content.Epoch.Purges, content.Entry, file.Size, file.Hash, file.Manifest)
	image := thumbnail.Image{Owner: owner, Name: name, Content: identity, Size: file.Size}
	if !content.Uncached {
		// If a purge ends this epoch while the image is being decoded, the cache refuses the result.
		image.Store = r.opts.Cache.Derived(content.Epoch)
	}
	content.Uncached = true // The originals of a large album would push its thumbnails out.
	image.Read = func(ctx context.Context, offset, length int64) ([]byte, error) {
		data := bytes.NewBuffer(make([]byte, 0, max(length, 0)))
		err := r.fetch(ctx, content, name, offset, length, data)
		return data.Bytes(), err
	}
	return image, nil
}
