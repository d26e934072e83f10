package dav

import (
	"encoding/hex"
	"errors"
	"io"
	"mime"
	"net/http"
	"path"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func (c *call) get() error {
	content, file, err := c.open()
	if hasCode(err, reason.DriveIsDirectory.Code()) {
		http.Error(c.w, "This is a WebDAV folder. Open its address in a file manager or a WebDAV app.", http.StatusOK)
		return nil
	}
	if isMissing(err) {
		return errNotFound
	}
	if err != nil {
		return err
	}
	defer content.Close()
	if strings.Contains(c.r.Header.Get("Range"), ",") {
		c.r.Header.Del("Range") // each of many small ranges could cost a chunk
	}
	d := &download{ResponseWriter: c.w, ReadSeeker: content, header: c.w.Header().Clone(), status: http.StatusOK}
	d.header.Set("Cache-Control", "private, no-cache")
	d.header.Set("Content-Disposition", "attachment")
	d.header.Set("Content-Type", contentType(c.path.Base()))
	c.setETag(d.header, file)
	if c.isNextcloud() { // The desktop client checks its download against this.
		if sum, isKnown := c.files.Checksum(c.path, file); isKnown {
			d.header.Set("OC-Checksum", formatChecksum(sum))
		}
	}
	http.ServeContent(d, c.r, "", file.ModTime, d)
	if d.readErr != nil && !d.begun {
		return d.readErr
	}
	d.begin()
	return nil
}

// open returns the file of a GET. For HEAD it has only a length, which an upload-only login may also know.
func (c *call) open() (io.ReadSeekCloser, api.DriveEntry, error) {
	if c.r.Method == http.MethodHead {
		file, err := c.files.Stat(c.r.Context(), c.path)
		if err == nil && file.Kind == api.DriveFile {
			return lengthOnly{io.NewSectionReader(strings.NewReader(""), 0, file.Size)}, file, nil
		}
	}
	return c.files.Open(c.r.Context(), c.path)
}

type lengthOnly struct{ io.ReadSeeker }

func (lengthOnly) Close() error { return nil }

// download holds back a response's header until there is content, so that a file that cannot be read
// gets a status that says so. After that, a failure shows as a body that is shorter than announced.
type download struct {
	http.ResponseWriter
	io.ReadSeeker
	header  http.Header
	status  int
	begun   bool
	readErr error
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.ReadSeeker.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		d.readErr = err
	}
	return n, err
}

func (d *download) Header() http.Header { return d.header }

func (d *download) WriteHeader(status int) { d.status = status }

func (d *download) Write(p []byte) (int, error) {
	d.begin()
	return d.ResponseWriter.Write(p)
}

func (d *download) begin() {
	if d.begun {
		return
	}
	d.begun = true
	for key, values := range d.header {
		d.ResponseWriter.Header()[key] = values
	}
	d.ResponseWriter.WriteHeader(d.status)
}

// etag depends only on the content, so it is the same on every member and survives a rename.
// It has half of the hash, because some clients cut off a long If header.
func etag(file api.DriveEntry) string { return `"` + hex.EncodeToString(file.Hash[:16]) + `"` }

// contentType goes by the name alone, and never gives a type in which a browser would run script.
func contentType(name string) string {
	full, _, _ := strings.Cut(mime.TypeByExtension(path.Ext(name)), ";")
	group, _, _ := strings.Cut(full, "/")
	isMedia := group == "image" || group == "audio" || group == "video"
	if isMedia && !strings.Contains(full, "xml") {
		return full
	}
	if full == "application/pdf" || full == "text/plain" {
		return full
	}
	return "application/octet-stream"
}
