package link

import (
	"bytes"
	"context"
	"io"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/archive"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

const (
	binaryType = "application/octet-stream"
	// maxTextPreview is the number of bytes of a text that its page shows.
	maxTextPreview = 64 << 10
	// placeholder stands in for a thumbnail that cannot be made.
	placeholder = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 72 72" fill="none" stroke="#8891a3" stroke-width="1.5">` +
		`<rect x="26" y="27" width="20" height="18" rx="2"/><path d="m26 41 6-6 10 10"/></svg>`
)

// otherTypes lists the formats besides those of thumbnail.ImageType that some browsers can show or play.
var otherTypes = map[string]string{
	".heic": "image/heic", ".heif": "image/heif", ".hif": "image/heif",
	".mp3": "audio/mpeg", ".m4a": "audio/mp4", ".aac": "audio/aac", ".flac": "audio/flac", ".wav": "audio/wav",
	".ogg": "audio/ogg", ".oga": "audio/ogg", ".opus": "audio/ogg",
	".mp4": "video/mp4", ".m4v": "video/mp4", ".mov": "video/mp4", ".webm": "video/webm", ".ogv": "video/ogg",
}

// MediaType returns the type under which a browser may show a file, or "" if it may only download it.
func MediaType(name string) string {
	if image := thumbnail.ImageType(name); image != "" {
		return image
	}
	return otherTypes[strings.ToLower(path.Ext(name))]
}

func (v *visit) serveFile(ctx context.Context, entry api.DriveEntry) error {
	query := v.r.URL.Query()
	switch {
	case query.Has("download"):
		return v.sendFile(ctx, "")
	case query.Has("view"):
		return v.sendFile(ctx, MediaType(v.name()))
	case query.Has("thumbnail"):
		return v.sendThumbnail(ctx)
	case query.Has("preview"):
		return v.sendPreview(ctx)
	case query.Has("taken"):
		return v.sendTaken(ctx)
	default:
		v.showFile(ctx, entry)
		return nil
	}
}

// scriptedPreviews lists the formats that are never sent with their own type. The app's preview/link.js shows them.
var scriptedPreviews = map[string]string{
	".pdf": "pdf", ".md": "markdown", ".markdown": "markdown", ".svg": "svg",
}

type filePage struct {
	frame
	Size     int64
	Modified time.Time
	// Preview is image, audio, video, text or empty. For a photo of which a smaller picture is shown, it is reduced.
	Preview string
	Text    string
	// Shortened is true if Text is only the start of the file.
	Shortened bool
	// Scripted is image or one of scriptedPreviews, which takes the place of the text. It may be empty.
	Scripted string
}

func (v *visit) showFile(ctx context.Context, entry api.DriveEntry) {
	page := filePage{frame: v.frame(), Size: entry.Size, Modified: entry.ModTime}
	if thumbnail.IsPhoto(v.name()) {
		v.choosePicture(ctx, &page)
	} else {
		v.choosePreview(ctx, &page)
	}
	writePage(v.w, http.StatusOK, "file", page)
}

// choosePreview decides what the page of a file that is no photo shows.
func (v *visit) choosePreview(ctx context.Context, page *filePage) {
	page.Preview, _, _ = strings.Cut(MediaType(v.name()), "/")
	if page.Preview == "" {
		if text, ok := v.readText(ctx); ok {
			page.Preview = "text"
			page.Text = text
			page.Shortened = page.Size > maxTextPreview
		}
	}
	if page.Size > 0 {
		page.Scripted = scriptedPreviews[strings.ToLower(path.Ext(v.name()))]
	}
}

// readText returns the start of the file, if it can be read and is text.
func (v *visit) readText(ctx context.Context) (_ string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	content, _, err := v.link.Open(ctx, v.path)
	if err != nil {
		return "", false
	}
	defer content.Close()
	start, err := io.ReadAll(io.LimitReader(content, maxTextPreview))
	if err != nil || len(start) == 0 {
		return "", false
	}
	if bytes.IndexByte(start, 0) >= 0 || bytes.HasPrefix(start, []byte("%PDF-")) {
		return "", false
	}
	text := strings.ToValidUTF8(string(start), "")
	return text, len(start)-len(text) < utf8.UTFMax // The limit may have cut a character.
}

// sendFile sends the file, or one range of it, to be shown as inlineType. If that is empty, it is an attachment.
func (v *visit) sendFile(ctx context.Context, inlineType string) error {
	content, entry, err := v.link.Open(ctx, v.path)
	if err != nil {
		return err
	}
	defer content.Close()
	if v.r.Method == http.MethodGet && v.r.Header.Get("Range") == "" { // A page can still say why the file cannot be read.
		if _, err := content.Read(make([]byte, 1)); err != nil && err != io.EOF {
			return err
		}
	}
	header := v.w.Header()
	if inlineType == "" {
		header.Set("Content-Type", binaryType)
		setDisposition(v.w, "attachment", v.name())
	} else {
		header.Set("Content-Type", inlineType)
		setDisposition(v.w, "inline", v.name())
	}
	allowRevalidation(header, entry)
	if strings.Contains(v.r.Header.Get("Range"), ",") { // Each of many tiny ranges could cost a whole chunk.
		v.r.Header.Del("Range")
	}
	http.ServeContent(v.w, v.r, "", time.Time{}, content)
	return nil
}

func setDisposition(w http.ResponseWriter, disposition, name string) {
	parameters := map[string]string{"filename": archive.SafeName(display(name))}
	w.Header().Set("Content-Disposition", mime.FormatMediaType(disposition, parameters))
}

// allowRevalidation lets a browser keep a response, but not use it after the link has ended.
func allowRevalidation(header http.Header, entry api.DriveEntry) {
	header.Set("Cache-Control", "private, no-cache")
	header.Set("ETag", strconv.Quote(entry.Version))
}
