package link

import (
	"compress/flate"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/archive"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

const (
	pageSize = 120
	// maxZipEntries limits the memory for an archive's index.
	maxZipEntries = 20_000
)

// errPageFull ends a listing early.
var errPageFull = errors.New("the page is full")

// directoryPage shows up to pageSize entries that follow each other by name, or by the date taken.
type directoryPage struct {
	frame
	Directories, Images, Files []item
	// Next is the URL of the following page, if there is one.
	Next           string
	IsFirst, Empty bool
	// DatesMissing is true if the page is ByDate, but not all photos could be read yet.
	ByDate, DatesMissing bool
}

type item struct {
	Name, URL string
	Size      int64
	Modified  time.Time
	IsVideo   bool
}

func (p *directoryPage) add(entry api.DriveEntry) {
	name := string(entry.Name)
	shown := item{Name: display(name), URL: relative(name), Size: entry.Size, Modified: entry.ModTime}
	switch {
	case entry.Kind == api.DriveDirectory:
		p.Directories = append(p.Directories, shown)
	case isMedia(entry):
		shown.IsVideo = thumbnail.IsVideo(name)
		p.Images = append(p.Images, shown)
	default:
		p.Files = append(p.Files, shown)
	}
}

func (v *visit) serveDirectory(ctx context.Context) error {
	query := v.r.URL.Query()
	switch {
	case !v.slash:
		v.redirect(relative(v.path.Base()) + "/")
		return nil
	case query.Has("zip"):
		return v.sendZip(ctx)
	default:
		return v.showDirectory(ctx, query)
	}
}

func (v *visit) showDirectory(ctx context.Context, query url.Values) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	after := query.Get("after")
	offset, _ := strconv.Atoi(query.Get("offset")) // An invalid one means the first page.
	page := directoryPage{frame: v.frame(), IsFirst: after == "" && offset <= 0, ByDate: query.Get("sort") == "taken"}
	var err error
	if page.ByDate {
		err = v.listByDate(ctx, &page, max(offset, 0))
	} else {
		err = v.listByName(ctx, &page, after)
	}
	if err != nil {
		return err
	}
	page.Empty = len(page.Directories)+len(page.Images)+len(page.Files) == 0
	writePage(v.w, http.StatusOK, "directory", page)
	return nil
}

func (v *visit) listByName(ctx context.Context, page *directoryPage, after string) error {
	var count int
	var last string
	err := v.link.ListAfter(ctx, v.path, after, func(entry api.DriveEntry) error {
		if count == pageSize {
			page.Next = "?after=" + url.QueryEscape(last)
			return errPageFull
		}
		page.add(entry)
		count++
		last = string(entry.Name)
		return nil
	})
	if err != nil && !errors.Is(err, errPageFull) {
		return err
	}
	return nil
}

// zipEntry is a file or directory that an archive will have.
type zipEntry struct {
	path        id.Path
	isDirectory bool
	modified    time.Time
}

func (v *visit) sendZip(ctx context.Context) error {
	select {
	case v.zips <- struct{}{}:
		defer func() { <-v.zips }()
	default:
		return tooManyZips
	}
	entries, err := v.zipEntries(ctx)
	if err != nil {
		return err
	}
	v.w.Header().Set("Content-Type", "application/zip")
	setDisposition(v.w, "attachment", v.name()+".zip")
	if v.r.Method == http.MethodHead {
		return nil
	}
	if err := v.writeZip(ctx, entries); err != nil {
		panic(http.ErrAbortHandler) // The browser must not take the download for complete.
	}
	return nil
}

// zipEntries lists all that is below the directory, parents first.
func (v *visit) zipEntries(ctx context.Context) ([]zipEntry, error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	entries := []zipEntry{{path: v.path, isDirectory: true}}
	for i := 0; i < len(entries); i++ {
		if !entries[i].isDirectory {
			continue
		}
		parent := entries[i].path
		err := v.link.List(ctx, parent, func(entry api.DriveEntry) error {
			if len(entries) > maxZipEntries {
				return zipTooLarge
			}
			entries = append(entries, zipEntry{parent.Join(string(entry.Name)), entry.Kind == api.DriveDirectory, entry.ModTime})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return entries[1:], nil
}

func (v *visit) writeZip(ctx context.Context, entries []zipEntry) error {
	// Without compression, an archive costs no more than downloading its files.
	out, err := archive.NewWriter(v.w, string(v.path), flate.NoCompression)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.isDirectory {
			err = out.AddDirectory(string(entry.path), entry.modified)
		} else {
			err = v.addToZip(ctx, out, entry.path)
		}
		if err != nil {
			return err
		}
	}
	return out.Close()
}

func (v *visit) addToZip(ctx context.Context, out *archive.Writer, path id.Path) error {
	content, entry, err := v.link.Open(ctx, path)
	if err != nil && access.HTTPStatus(err) == http.StatusNotFound {
		out.Omit(fmt.Sprintf("%q was moved or deleted during the download", path))
		return nil
	}
	if err != nil {
		return err
	}
	defer content.Close()
	w, err := out.AddFile(string(path), 0o644, entry.ModTime)
	if err != nil {
		return err
	}
	_, err = io.CopyN(w, content, entry.Size)
	return err
}
