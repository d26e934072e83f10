package ui

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/internal/id"
)

type uploadCheckRequest struct {
	Folder string        `json:"folder"`
	In     string        `json:"in,omitempty" doc:"The ID of the directory at which the paths start, wherever that is now."`
	Paths  []api.RawPath `json:"paths" maxItems:"1000"`
}

type uploadCheckResponse struct {
	Items []occupant `json:"items" nullable:"false" doc:"What each path has now, in the order of the request."`
}

// occupant is empty if a path is free, or cannot be used. The upload then says why, and does not hold up the others.
type occupant struct {
	Kind    api.DriveKind `json:"kind,omitempty"`
	Version string        `json:"version,omitempty"`
	ID      string        `json:"id,omitempty" doc:"Of a directory, for the in of an upload."`
}

func (h filesAPI) checkUpload(ctx context.Context, r uploadCheckRequest) (uploadCheckResponse, error) {
	items := make([]occupant, len(r.Paths))
	to := destination{callerOf(ctx)}
	for i, path := range r.Paths {
		found, err := to.stat(ctx, resumable.File{Folder: r.Folder, In: r.In}, id.Path(path))
		code := api.DriveCode(err)
		if code == reason.DriveInvalidPath.Code() || code == reason.DriveNotDirectory.Code() {
			continue
		}
		if err != nil {
			return uploadCheckResponse{}, err
		}
		items[i] = occupant{Kind: found.Kind, Version: found.Version, ID: to.idOf(r.Folder, found)}
	}
	return uploadCheckResponse{items}, nil
}

type uploadRequest struct {
	Folder   string    `query:"folder" required:"true"`
	Path     string    `query:"path" required:"true" doc:"Relative to the folder, or to in. Its directory must exist."`
	In       string    `query:"in" doc:"The ID of the directory at which path starts, wherever that is now."`
	Key      string    `query:"key" maxLength:"64" doc:"A random text. A request that repeats it has no further effect."`
	Replace  string    `query:"replace" doc:"The version to replace, from upload-check. Without it, the path must be free."`
	Modified time.Time `query:"modified" doc:"The default is now."`
}

func uploadOperation() huma.Operation {
	op := operation(http.MethodPost, "upload", "Save the body, which needs a Content-Length, as a file")
	op.RequestBody = &huma.RequestBody{Content: map[string]*huma.MediaType{binaryType: {}}}
	op.DefaultStatus = http.StatusNoContent
	return op
}

// upload is for scripts. Pages use registerUploads.
func (h filesAPI) upload(ctx context.Context, r *uploadRequest) (*huma.StreamResponse, error) {
	return &huma.StreamResponse{Body: func(c huma.Context) {
		request, w := humago.Unwrap(c)
		if request.ContentLength < 0 {
			newError(http.StatusLengthRequired, "the size of the file is not known", "send a Content-Length").write(w)
			return
		}
		to := destination{callerOf(ctx)}
		file := resumable.File{
			Folder: r.Folder, In: r.In, Path: id.Path(r.Path), Size: request.ContentLength,
			Replace: r.Replace, Modified: r.Modified, Key: r.Key,
		}
		body := longBody{request.Body, http.NewResponseController(w)}
		if err := to.saveFile(ctx, file, body); err != nil {
			toAPIError(err).write(w)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}}, nil
}

// longBody applies clientTimeout to each read, in place of the whole request.
type longBody struct {
	body       io.Reader
	connection *http.ResponseController
}

func (b longBody) Read(p []byte) (int, error) {
	_ = b.connection.SetReadDeadline(time.Now().Add(clientTimeout)) // The read reports a closed connection.
	n, err := b.body.Read(p)
	if err == io.EOF { // Passing the deadline would now cancel the request while the file is stored.
		_ = b.connection.SetReadDeadline(time.Time{})
	}
	return n, err
}
