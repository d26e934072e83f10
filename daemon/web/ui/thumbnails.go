package ui

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

type thumbnailRequest struct {
	Target api.Target `json:"target"`
	Rev    api.Rev    `json:"rev" doc:"The default is the head."`
	Large  bool       `json:"large,omitempty" doc:"Asks for a preview that fills a screen."`
}

type thumbnailResponse struct {
	JPEG []byte `json:"jpeg"`
}

func (h filesAPI) thumbnail(ctx context.Context, r thumbnailRequest) (thumbnailResponse, error) {
	file, err := h.open(ctx, fileVersion{r.Target, r.Rev})
	if err != nil {
		return thumbnailResponse{}, err
	}
	want := api.PhotoThumbnail
	if r.Large {
		want = api.PhotoPreview
	}
	photo, err := h.photo(ctx, file, want)
	if photo.Refusal != "" {
		err = newError(http.StatusUnprocessableEntity, photo.Refusal, "download the file to open it")
	}
	return thumbnailResponse{photo.Thumbnail}, err
}

type takenResponse struct {
	Taken string `json:"taken,omitempty" doc:"What the camera's clock showed, such as 2026-05-01T14:03:00. It is missing if the file does not say."`
}

func (h filesAPI) taken(ctx context.Context, v fileVersion) (takenResponse, error) {
	file, err := h.open(ctx, v)
	if err != nil {
		return takenResponse{}, err
	}
	photo, err := h.photo(ctx, file, api.PhotoTaken)
	if err != nil || photo.Taken.IsZero() {
		return takenResponse{}, err
	}
	return takenResponse{photo.Taken.Format(api.TakenLayout)}, nil
}

func (h filesAPI) photo(ctx context.Context, file openFile, want api.PhotoPart) (api.DrivePhoto, error) {
	if !file.isOnDrive() {
		return api.DrivePhoto{Refusal: thumbnail.ErrNone.Error()}, nil
	}
	request := api.DrivePhotoRequest{Folder: file.at.Target.Folder, File: file.entry, Want: want}
	return api.OpDrivePhoto.Call(ctx, h.node, request)
}

// datedEntry is an entry with the time by which it is sorted.
type datedEntry struct {
	*listedEntry
	date time.Time
}

// byDateTaken reorders the files of the listing that starts with the page first. A file that does not say
// when it was taken keeps its own time. So does one that could not be read, and then the result is not complete.
func (h filesAPI) byDateTaken(ctx context.Context, l *listing, first api.ListPage) (_ *listing, complete bool) {
	var directories []*listedEntry
	var files []*datedEntry
	for _, e := range l.entries {
		if e.isDir {
			directories = append(directories, e)
		} else {
			files = append(files, &datedEntry{e, e.eventTime()})
		}
	}
	tree := fileVersion{Target: api.Target{Folder: first.Folder, Checkpoint: l.request.Target.Checkpoint}}
	if first.Revision != 0 {
		tree.Rev = revisionNumber(first.Revision)
	}
	complete = thumbnail.ReadDates(ctx, files, func(ctx context.Context, e *datedEntry) error {
		taken, err := h.dateTaken(ctx, tree, e.listedEntry)
		e.date = cmp.Or(taken, e.date)
		return err
	})
	slices.SortStableFunc(files, func(a, b *datedEntry) int {
		result := a.date.Compare(b.date)
		if l.order.descending {
			result = -result
		}
		return cmp.Or(result, cmp.Compare(a.key, b.key))
	})
	sorted := &listing{entries: directories, truncated: l.truncated}
	for _, e := range files {
		sorted.entries = append(sorted.entries, e.listedEntry)
	}
	return sorted, complete
}

// dateTaken returns zero if the entry has no such date. The version lacks only the path.
func (h filesAPI) dateTaken(ctx context.Context, at fileVersion, e *listedEntry) (time.Time, error) {
	if !e.isImage || e.rest.Deleted != nil {
		return time.Time{}, nil
	}
	if known := e.taken.Load(); known != nil {
		return *known, nil
	}
	path, err := api.DecodePath(e.Path, e.rest.PathB64)
	if err != nil {
		return time.Time{}, err
	}
	at.Target.Rel = api.RawPath(path)
	file, err := h.openExactly(ctx, at)
	if err != nil {
		return time.Time{}, err
	}
	photo, err := h.photo(ctx, file, api.PhotoTaken)
	if err == nil {
		e.taken.Store(new(photo.Taken))
	}
	return photo.Taken, err
}
