package webui

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

type uploadCheckRequest struct {
	Folder string        `json:"folder"`
	Paths  []api.RawPath `json:"paths" maxItems:"1000"`
}

type uploadCheckResponse struct {
	Items []occupant `json:"items" nullable:"false" doc:"What each path has now, in the order of the request."`
}

// occupant is empty if a path is free.
type occupant struct {
	Kind    api.DriveKind `json:"kind,omitempty"`
	Version string        `json:"version,omitempty"`
}

func (h filesAPI) checkUpload(ctx context.Context, r uploadCheckRequest) (uploadCheckResponse, error) {
	items := make([]occupant, len(r.Paths))
	for i, path := range r.Paths {
		found, err := h.stat(ctx, r.Folder, path)
		if err != nil {
			return uploadCheckResponse{}, err
		}
		items[i] = occupant{found.Kind, found.Version}
	}
	return uploadCheckResponse{items}, nil
}

// stat returns a zero entry if path is free.
func (h filesAPI) stat(ctx context.Context, folder string, path api.RawPath) (api.DriveEntry, error) {
	found, err := api.OpDriveStat.Call(ctx, h.node, api.DriveStatRequest{DriveTree: api.DriveTree{Folder: folder}, Path: path})
	if err != nil && api.AsError(err).Cause.Is(reason.DriveNotFound) {
		return api.DriveEntry{}, nil
	}
	return found, err
}

type uploadRequest struct {
	Folder   string    `query:"folder" required:"true"`
	Path     string    `query:"path" required:"true" doc:"Relative to the folder. Its directory must exist."`
	Replace  string    `query:"replace" doc:"The version to replace, from upload-check. Without it, the path must be free."`
	Modified time.Time `query:"modified" doc:"The default is now."`
}

func uploadOperation() huma.Operation {
	op := operation(http.MethodPost, "upload", "Save the body, which needs a Content-Length, as a file")
	op.RequestBody = &huma.RequestBody{Content: map[string]*huma.MediaType{binaryType: {}}}
	op.DefaultStatus = http.StatusNoContent
	return op
}

func (h filesAPI) upload(ctx context.Context, r *uploadRequest) (*huma.StreamResponse, error) {
	change := api.DriveChange{
		Folder: r.Folder, Action: api.DriveSave, Path: api.RawPath(r.Path), ModTime: r.Modified, Exclusive: r.Replace == "",
	}
	if r.Replace != "" {
		base, err := h.stat(ctx, r.Folder, change.Path)
		if err != nil {
			return nil, toAPIError(err)
		}
		if base.Version != r.Replace {
			return nil, newError(http.StatusConflict, "the file has changed since you chose to replace it", "look at it, and upload again")
		}
		change.Base = &base
	}
	return &huma.StreamResponse{Body: func(c huma.Context) {
		request, w := humago.Unwrap(c)
		if request.ContentLength < 0 {
			newError(http.StatusLengthRequired, "the size of the file is not known", "send a Content-Length").write(w)
			return
		}
		change.Size = request.ContentLength
		body := longBody{request.Body, http.NewResponseController(w)}
		if _, err := api.OpDriveChange.Call(ctx, h.node, change, body); err != nil {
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
