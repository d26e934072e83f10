package link

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

const (
	// maxDated limits the entries of a directory that a visitor can have ordered by date.
	maxDated = 20_000
	// Up to maxQuickOriginal bytes, a photo arrives about as soon as its preview would.
	maxQuickOriginal = 1 << 20
	// maxOriginal is the size in bytes of the largest photo that a page asks a browser to show.
	maxOriginal = 32 << 20
)

var (
	tooManyToSort = &problem{http.StatusUnprocessableEntity, "Too many files to order by date", "Go back to see them by name."}
	noPreview     = &problem{http.StatusUnprocessableEntity, "There is no preview", "Download the file to open it."}
)

func isMedia(entry api.DriveEntry) bool {
	return entry.Kind == api.DriveFile && thumbnail.IsMedia(string(entry.Name))
}

// listByDate fills a page from offset on. Photos and videos follow the other entries, in the order in which they
// were taken.
func (v *visit) listByDate(ctx context.Context, page *directoryPage, offset int) error {
	var others, photos []*api.DriveEntry
	err := v.link.List(ctx, v.path, func(entry api.DriveEntry) error {
		switch {
		case len(others)+len(photos) == maxDated:
			return tooManyToSort
		case isMedia(entry):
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

// photo returns a part of the photo or video that the request is for.
func (v *visit) photo(ctx context.Context, want api.PhotoPart) (api.DrivePhoto, api.DriveEntry, error) {
	if !thumbnail.IsMedia(v.name()) {
		return api.DrivePhoto{}, api.DriveEntry{}, missingFile
	}
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	return v.link.Photo(ctx, v.path, want)
}

func (v *visit) sendThumbnail(ctx context.Context) error {
	photo, entry, err := v.photo(ctx, api.PhotoThumbnail)
	if err != nil {
		return err
	}
	if photo.Refusal != "" {
		// The browser must not keep the placeholder, because the server may get the decoder that it lacks.
		v.w.Header().Set("Content-Type", "image/svg+xml")
		_, _ = io.WriteString(v.w, placeholder) // It fails only if the visitor is gone.
		return nil
	}
	v.sendJPEG(photo.Thumbnail, entry)
	return nil
}

func (v *visit) sendPreview(ctx context.Context) error {
	photo, entry, err := v.photo(ctx, api.PhotoPreview)
	if err != nil {
		return err
	}
	if photo.Refusal != "" {
		return noPreview
	}
	v.sendJPEG(photo.Thumbnail, entry)
	return nil
}

// sendJPEG sends a picture that was made of entry.
func (v *visit) sendJPEG(jpeg []byte, entry api.DriveEntry) {
	v.w.Header().Set("Content-Type", "image/jpeg")
	allowRevalidation(v.w.Header(), entry)
	v.r.Header.Del("Range")
	http.ServeContent(v.w, v.r, "", time.Time{}, bytes.NewReader(jpeg))
}

// sendTaken sends the date in api.TakenLayout, or an empty text if the file does not say when it was taken.
func (v *visit) sendTaken(ctx context.Context) error {
	photo, _, err := v.photo(ctx, api.PhotoTaken)
	if err != nil {
		return err
	}
	v.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if !photo.Taken.IsZero() {
		_, _ = io.WriteString(v.w, photo.Taken.Format(api.TakenLayout)) // It fails only if the visitor is gone.
	}
	return nil
}

// choosePicture decides what the page of a photo shows. The app's components/preview.js has the same rules.
func (v *visit) choosePicture(ctx context.Context, page *filePage) {
	imageType := thumbnail.ImageType(v.name())
	isQuick := imageType != "" && page.Size <= maxQuickOriginal
	mayMove := imageType == "image/gif" && page.Size <= maxOriginal
	if isQuick || mayMove {
		page.Preview = "image"
		return
	}
	photo, _, err := v.photo(ctx, api.PhotoPreview)
	switch {
	case err == nil && photo.Refusal == "":
		page.Preview = "reduced"
	case page.Size > maxOriginal: // The page says that there is no preview.
	case imageType != "":
		page.Preview = "image"
	case MediaType(v.name()) != "": // Only a script can find out whether this browser shows HEIC.
		page.Scripted = "image"
	}
}
