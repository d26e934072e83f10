package link

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

// maxDated limits the entries of a directory that a visitor can have ordered by date.
const maxDated = 20_000

var tooManyToSort = &problem{
	http.StatusUnprocessableEntity, "Too many files to order by date", "Go back to see them by name.",
}

func isPhoto(entry api.DriveEntry) bool {
	return entry.Kind == api.DriveFile && thumbnail.IsPhoto(string(entry.Name))
}

// listByDate fills a page from offset on. Photos follow the other entries, in the order in which they were taken.
func (v *visit) listByDate(ctx context.Context, page *directoryPage, offset int) error {
	var others, photos []*api.DriveEntry
	err := v.link.List(ctx, v.path, func(entry api.DriveEntry) error {
		switch {
		case len(others)+len(photos) == maxDated:
			return tooManyToSort
		case isPhoto(entry):
			photos = append(photos, &entry)
		default:
			others = append(others, &entry)
		}
		return nil
	})
	if err != nil {
		return err
	}
	page.DatesMissing = !thumbnail.ReadDates(ctx, photos, func(ctx context.Context, entry *api.DriveEntry) error {
		photo, _, err := v.link.Photo(ctx, v.path.Join(string(entry.Name)), api.PhotoTaken)
		entry.ModTime = cmp.Or(photo.Taken, entry.ModTime)
		return err
	})
	slices.SortStableFunc(photos, func(a, b *api.DriveEntry) int { return a.ModTime.Compare(b.ModTime) })

	rest := slices.Concat(others, photos)
	rest = rest[min(offset, len(rest)):]
	if len(rest) > pageSize {
		rest = rest[:pageSize]
		page.Next = fmt.Sprintf("?sort=taken&offset=%d", offset+pageSize)
	}
	for _, entry := range rest {
		page.add(*entry)
	}
	return nil
}

func (v *visit) sendThumbnail(ctx context.Context) error {
	if !thumbnail.IsPhoto(v.name()) {
		return missingFile
	}
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	photo, entry, err := v.link.Photo(ctx, v.path, api.PhotoThumbnail)
	if err != nil {
		return err
	}
	image := photo.Thumbnail
	contentType := "image/jpeg"
	if photo.Refusal != "" {
		contentType = "image/svg+xml"
		image = []byte(placeholder)
	}
	v.w.Header().Set("Content-Type", contentType)
	allowRevalidation(v.w.Header(), entry)
	v.r.Header.Del("Range")
	http.ServeContent(v.w, v.r, "", time.Time{}, bytes.NewReader(image))
	return nil
}
