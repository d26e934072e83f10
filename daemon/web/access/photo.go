package access

import (
	"cmp"
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Photo returns a part of the current version of a photo, and that version.
func (a *Access) Photo(ctx context.Context, p id.Path, want api.PhotoPart) (api.DrivePhoto, api.DriveEntry, error) {
	file, err := a.Stat(ctx, p)
	if err != nil {
		return api.DrivePhoto{}, api.DriveEntry{}, err
	}
	photo, err := a.photoOf(ctx, file, want)
	return photo, file, err
}

func (o driveOperations) photo(ctx context.Context, r api.DrivePhotoRequest) (api.DrivePhoto, error) {
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return api.DrivePhoto{}, err
	}
	var file api.DriveEntry
	err = a.look(func(s *sight) (err error) {
		file, err = s.findReadable(r.File)
		return err
	})
	if err != nil {
		return api.DrivePhoto{}, err
	}
	return a.photoOf(ctx, file, r.Want)
}

// photoOf must be given a version that the share sees.
func (a *Access) photoOf(ctx context.Context, file api.DriveEntry, want api.PhotoPart) (api.DrivePhoto, error) {
	if a.share.UploadOnly {
		return api.DrivePhoto{}, errNoDownload
	}
	photo, err := a.shares.opts.Reader.PhotoFor(ctx, turnOf(a.share), a.share.Folder, file, want)
	if a.HasEnded() { // It may have waited long for its turn.
		return api.DrivePhoto{}, ErrEnded
	}
	return photo, err
}

// turnOf names the queue in which a share waits for a decoder. All links of one person or device share a queue. Otherwise
// anyone who can make links could take all turns, with files that are slow to decode.
func turnOf(share meta.Share) string {
	if share.Kind != command.ShareLink {
		return fmt.Sprint(share.ID)
	}
	return fmt.Sprint("links of ", cmp.Or(share.Person, share.Maker, share.ID))
}
