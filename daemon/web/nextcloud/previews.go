package nextcloud

import (
	"net/http"
	"strconv"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

// maxThumbnail is the largest width or height, in pixels, for which a thumbnail is sharp enough. An app that asks for
// more gets the preview that fills a screen.
const maxThumbnail = 512

// preview answers a request that names its file by a path, by oc:fileid, or by oc:id.
func preview(w http.ResponseWriter, r *http.Request, files *access.Namespace) {
	query := r.URL.Query()
	path, ok := parsePath(query.Get("file"))
	if !ok {
		path = pathOfID(files, query.Get("fileId"))
	}
	sendPreview(w, r, files, path, query.Get("x"), query.Get("y"))
}

// pathOfID returns "" if the app has no such file.
func pathOfID(files *access.Namespace, text string) id.Path {
	number, ok := access.ParseIdentity(text)
	if !ok {
		number, _ = strconv.ParseInt(text, 10, 64) // No file has the number zero.
	}
	path, _ := files.Find(number)
	return path
}

func previewByPath(w http.ResponseWriter, r *http.Request, files *access.Namespace) {
	path, _ := parsePath(r.PathValue("file"))
	sendPreview(w, r, files, path, r.PathValue("x"), r.PathValue("y"))
}

func sendPreview(w http.ResponseWriter, r *http.Request, files *access.Namespace, path id.Path, x, y string) {
	if !thumbnail.IsMedia(path.Base()) {
		http.NotFound(w, r)
		return
	}
	// A size that is missing counts as small.
	width, _ := strconv.Atoi(x)
	height, _ := strconv.Atoi(y)
	want := api.PhotoThumbnail
	if max(width, height) > maxThumbnail {
		want = api.PhotoPreview
	}
	jpeg, err := files.Thumbnail(r.Context(), path, want)
	if err = files.Explain(err); err != nil {
		http.Error(w, access.PublicText(err), access.HTTPStatus(err))
		return
	}
	if jpeg == nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "image/jpeg")
	_, _ = w.Write(jpeg) // It fails only if the client is gone.
}
