package ui

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/link"
)

const binaryType = "application/octet-stream"

var errVersionGone = newError(http.StatusGone, "this version is no longer available", "choose another version")

// grant is the signed part of a link. Content is the version's hash, because a revision number
// refers to something else once it is pruned or the folder is recreated.
type grant struct {
	Version fileVersion `json:"version"`
	Content string      `json:"content"`
}

type linkResponse struct {
	URL     string `json:"url" doc:"Relative to the UI's address. It needs no token."`
	Size    int64  `json:"size"`
	Version string `json:"version" doc:"The base for a save through change."`
}

func (h filesAPI) link(ctx context.Context, v fileVersion) (linkResponse, error) {
	file, err := h.open(ctx, v)
	if err != nil {
		return linkResponse{}, err
	}
	if file.isOnDrive() { // The page can say why a file cannot be read, which a download or a player cannot.
		if err := h.copyRange(ctx, io.Discard, file, 0, min(file.size, 1)); err != nil {
			return linkResponse{}, err
		}
	}
	signed, err := sign(h.door.signer(), callerOf(ctx).Owner, grant{h.pin(ctx, file), file.content})
	if err != nil {
		return linkResponse{}, err
	}
	version, err := encodeBase(file.entry)
	return linkResponse{URL: apiPrefix[1:] + "content/" + signed, Size: file.size, Version: version}, err
}

// pin returns a name for file that outlasts its next change, if there is one. There is none for a caller without
// history, or for a save that is just being committed.
func (h filesAPI) pin(ctx context.Context, file openFile) fileVersion {
	if !file.at.isCurrent() {
		return file.at
	}
	at, err := h.resolve(ctx, file.at)
	if err != nil {
		return file.at
	}
	pinned, err := h.openExactly(ctx, at)
	if err != nil || pinned.content != file.content {
		return file.at
	}
	return at
}

// content opens the file again for each request, so that a link ends with the right to read it.
func (h filesAPI) content(w http.ResponseWriter, r *http.Request, g grant) error {
	file, err := h.open(r.Context(), g.Version)
	if err != nil {
		return err
	}
	if file.content != g.Content {
		return errVersionGone
	}
	name, _ := api.EncodePath(path.Base(string(file.at.Target.Rel)))
	out := newDownload(w, name, cmp.Or(link.MediaType(name), binaryType))
	offset, length := int64(0), file.size
	if file.isOnDrive() {
		out.header.Set("Accept-Ranges", "bytes")
		out.header.Set("ETag", strconv.Quote(file.content)) // A link has one content, so If-Range always holds.
		offset, length, out.status = selectRange(r.Header.Get("Range"), file.size)
	}
	switch out.status {
	case http.StatusPartialContent:
		out.header.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", offset, offset+length-1, file.size))
	case http.StatusRequestedRangeNotSatisfiable:
		out.header.Set("Content-Range", fmt.Sprintf("bytes */%d", file.size))
	}
	out.header.Set("Content-Length", strconv.FormatInt(length, 10))
	if r.Method == http.MethodHead {
		return out.finish(nil)
	}
	return out.finish(h.copyRange(r.Context(), out, file, offset, length))
}

// selectRange interprets a Range header. Anything but one valid range gets the whole file, as RFC 9110 allows.
// http.ServeContent would need a buffer for each download, and cannot report a failure to read.
func selectRange(header string, size int64) (offset, length int64, status int) {
	bounds, isBytes := strings.CutPrefix(header, "bytes=")
	firstText, lastText, isRange := strings.Cut(bounds, "-")
	first, firstErr := strconv.ParseUint(firstText, 10, 62)
	last, lastErr := strconv.ParseUint(lastText, 10, 62)
	end := size
	switch {
	case !isBytes, !isRange, size == 0:
		return 0, size, http.StatusOK
	case firstText == "" && lastErr == nil:
		offset = max(size-int64(last), 0)
	case firstErr == nil && lastText == "":
		offset = int64(first)
	case firstErr == nil && lastErr == nil && first <= last:
		offset = int64(first)
		end = min(int64(last)+1, size)
	default:
		return 0, size, http.StatusOK
	}
	if offset >= size {
		return 0, 0, http.StatusRequestedRangeNotSatisfiable
	}
	return offset, end - offset, http.StatusPartialContent
}

// download is the response with a file. It sends its header only with the first bytes, so that an early failure can
// be explained. It holds back the last byte, because a read can fail after writing it.
type download struct {
	w       http.ResponseWriter
	header  http.Header
	status  int
	started bool
	held    []byte
}

func newDownload(w http.ResponseWriter, name, mediaType string) *download {
	return &download{w: w, status: http.StatusOK, header: http.Header{
		"Content-Type":        {mediaType},
		"Content-Disposition": {mime.FormatMediaType("attachment", map[string]string{"filename": name})},
	}}
}

func (d *download) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if err := d.sendHeld(); err != nil {
		return 0, err
	}
	last := len(p) - 1
	d.held = append(d.held[:0], p[last])
	if n, err := d.w.Write(p[:last]); err != nil {
		return n, err
	}
	return len(p), nil
}

func (d *download) sendHeld() error {
	if !d.started {
		maps.Copy(d.w.Header(), d.header)
		d.w.WriteHeader(d.status)
		d.started = true
	}
	_, err := d.w.Write(d.held)
	return err
}

// finish completes the download, unless there was a failure. It returns that if nothing has been sent, and otherwise
// breaks the connection, so that the file does not look complete.
func (d *download) finish(failure error) error {
	if failure == nil {
		_ = d.sendHeld() // fails only if the client is gone
	} else if d.started {
		panic(http.ErrAbortHandler)
	}
	return failure
}
