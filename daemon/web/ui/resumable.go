package ui

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// registerUploads adds the tus endpoint of the files API.
func registerUploads(mux *http.ServeMux, entry door, uploads *resumable.Store) {
	serve := func(w http.ResponseWriter, r *http.Request) {
		uploads.Serve(w, r, r.PathValue("id"), destination{callerOf(r.Context())})
	}
	mux.HandleFunc(apiPrefix+"uploads/{id...}", func(w http.ResponseWriter, r *http.Request) {
		entry.admit(w, r, serve)
	})
}

// describeUploads lists the tus endpoint among the operations, although Huma does not serve it.
func describeUploads(web huma.API) {
	op := operation(http.MethodPost, "uploads", "Begin a resumable upload, by the protocol tus 1.0")
	op.Path += "/"
	op.Responses = map[string]*huma.Response{"201": {Description: "Location takes HEAD, PATCH and DELETE."}}
	web.OpenAPI().AddOperation(&op)
}

// destination saves the uploads of one caller. It implements resumable.Destination.
type destination struct{ from caller }

func (d destination) Owner() string { return d.from.Owner }

func (d destination) Quota(file resumable.File) (resumable.Quota, error) {
	session, isShare := d.from.Node.(*access.Session)
	if !isShare {
		return resumable.Quota{}, nil
	}
	folder, err := session.Access(file.Folder)
	if err != nil {
		return resumable.Quota{}, err
	}
	return folder.Quota()
}

func (d destination) Save(ctx context.Context, file resumable.File, data io.Reader) error {
	if file.IsDirectory {
		return d.makeDirectories(ctx, file.Folder, file.Path)
	}
	if err := d.makeDirectories(ctx, file.Folder, file.Path.Dir()); err != nil {
		return err
	}
	return d.saveFile(ctx, file, data)
}

// saveFile replaces only the version that the user was asked about.
func (d destination) saveFile(ctx context.Context, file resumable.File, data io.Reader) error {
	change := api.DriveChange{
		Folder: file.Folder, Action: api.DriveSave, Path: api.RawPath(file.Path),
		Size: file.Size, ModTime: file.Modified, Exclusive: file.Replace == "",
	}
	if file.Replace != "" {
		base, err := d.stat(ctx, file.Folder, file.Path)
		if err != nil {
			return err
		}
		if base.Version != file.Replace {
			return newError(http.StatusConflict,
				"the file has changed since you chose to replace it", "look at it, and upload again")
		}
		change.Base = &base
	}
	// The administrator's node is behind the control socket, and would write what comes through that to disk again.
	if complete, ok := data.(*resumable.Data); ok && d.from.Owner == "" {
		change.Source = api.RawPath(complete.Name())
	}
	_, err := api.OpDriveChange.Call(ctx, d.from.Node, change, data)
	return err
}

func (d destination) makeDirectories(ctx context.Context, folder string, path id.Path) error {
	if path == "" {
		return nil
	}
	found, err := d.stat(ctx, folder, path)
	if err != nil || found.Kind == api.DriveDirectory {
		return err
	}
	if err := d.makeDirectories(ctx, folder, path.Dir()); err != nil {
		return err
	}
	change := api.DriveChange{Folder: folder, Action: api.DriveMakeDirectory, Path: api.RawPath(path)}
	_, err = api.OpDriveChange.Call(ctx, d.from.Node, change, nil)
	if err != nil && found.Kind == "" && api.AsError(err).Cause.Is(reason.DriveExists) {
		return nil // Another file of the same directory was faster.
	}
	return err
}

func (d destination) Has(ctx context.Context, file resumable.File, hash id.Digest) bool {
	found, err := d.stat(ctx, file.Folder, file.Path)
	return err == nil && !file.IsDirectory && found.Kind == api.DriveFile && found.Hash == hash
}

// stat returns a zero entry if path is free.
func (d destination) stat(ctx context.Context, folder string, path id.Path) (api.DriveEntry, error) {
	request := api.DriveStatRequest{DriveTree: api.DriveTree{Folder: folder}, Path: api.RawPath(path)}
	found, err := api.OpDriveStat.Call(ctx, d.from.Node, request)
	if err != nil && api.AsError(err).Cause.Is(reason.DriveNotFound) {
		return api.DriveEntry{}, nil
	}
	return found, err
}

func (d destination) Explain(err error) *resumable.Refusal {
	_, isOurs := errors.AsType[*apiError](err)
	if d.from.Owner != "" && !isOurs { // It could name a path on this machine.
		return &resumable.Refusal{Status: access.HTTPStatus(err), Message: access.PublicText(err)}
	}
	failure := toAPIError(err)
	refusal := &resumable.Refusal{Status: failure.status, Message: failure.body.Message, Hint: failure.body.Hint}
	if failure.body.Cause.Is(reason.DriveNoSpace) {
		refusal.Status = http.StatusInsufficientStorage
	}
	return refusal
}
