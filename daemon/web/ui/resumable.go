package ui

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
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

var (
	errReplacedMeanwhile = newError(http.StatusConflict,
		"the file has changed since you chose to replace it", "look at it, and upload again")
	errDirectoryGone = newError(http.StatusNotFound,
		"this was not saved, because its folder has been deleted or moved away", "upload it to another folder")
)

func (d destination) Save(ctx context.Context, file resumable.File, data io.Reader) error {
	if file.IsDirectory {
		return explainGone(file.In, d.makeDirectories(ctx, file, file.Path))
	}
	if err := d.makeDirectories(ctx, file, file.Path.Dir()); err != nil {
		return explainGone(file.In, err)
	}
	return d.saveFile(ctx, file, data)
}

// explainGone replaces the error for a missing directory, if the request has named that by the ID in.
func explainGone(in string, err error) error {
	if in != "" && api.DriveCode(err) == reason.DriveNotFound.Code() {
		return errDirectoryGone
	}
	return err
}

// saveFile replaces only the version that the user was asked about.
func (d destination) saveFile(ctx context.Context, file resumable.File, data io.Reader) error {
	change := api.DriveChange{
		Folder: file.Folder, Action: api.DriveSave, In: file.In, Path: api.RawPath(file.Path), Key: file.Key,
		Size: file.Size, ModTime: file.Modified, Exclusive: true,
	}
	if file.Replace != "" {
		base, err := d.stat(ctx, file, file.Path)
		switch {
		case err != nil:
			return explainGone(file.In, err)
		case base.Version == file.Replace:
			change.Base = &base
			change.Exclusive = false
		case file.Key == "": // Otherwise an earlier attempt may have made the other version, which the drive knows.
			return errReplacedMeanwhile
		}
	}
	// The administrator's node is behind the control socket, and would write what comes through that to disk again.
	if complete, ok := data.(*resumable.Data); ok && d.from.Owner == "" {
		change.Source = api.RawPath(complete.Name())
	}
	_, err := api.OpDriveChange.Call(ctx, d.from.Node, change, data)
	if file.Replace != "" && api.DriveCode(err) == reason.DriveExists.Code() {
		return errReplacedMeanwhile
	}
	return explainGone(file.In, err)
}

// makeDirectories makes dir, which starts where the path of file does.
func (d destination) makeDirectories(ctx context.Context, file resumable.File, dir id.Path) error {
	if dir == "" {
		return nil
	}
	found, err := d.stat(ctx, file, dir)
	if err != nil || found.Kind == api.DriveDirectory {
		return err
	}
	if found.Kind != "" {
		return newError(http.StatusConflict, fmt.Sprintf("%q is a file, and not a folder", dir.Base()), "rename that first")
	}
	return drive.MakeDirectories(dir, func(change api.DriveChange) error {
		change.Folder = file.Folder
		change.In = file.In
		_, err := api.OpDriveChange.Call(ctx, d.from.Node, change, nil)
		return err
	})
}

func (d destination) DirectoryOf(ctx context.Context, file resumable.File) string {
	if file.IsDirectory || file.Path.Dir() == "" {
		return ""
	}
	found, _ := d.stat(ctx, file, file.Path.Dir()) // Without an ID, the save finds out what is wrong.
	return d.idOf(file.Folder, found)
}

// idOf returns the ID by which an upload can name a directory, or "". An upload-only login goes by paths, because it
// loses sight of others' directories at a restart, and only making them again brings that back.
func (d destination) idOf(folder string, dir api.DriveEntry) string {
	if dir.Kind != api.DriveDirectory {
		return ""
	}
	if session, isShare := d.from.Node.(*access.Session); isShare {
		a, err := session.Access(folder)
		if err != nil || a.Share().UploadOnly {
			return ""
		}
	}
	return dir.ID
}

// stat returns what has a path that starts where that of file does, in either Unicode form. It returns a zero entry if
// the path is free, and fails if its start is gone.
func (d destination) stat(ctx context.Context, file resumable.File, path id.Path) (api.DriveEntry, error) {
	tree := api.DriveTree{Folder: file.Folder}
	request := api.DriveLocateRequest{DriveTree: tree, Entry: file.In, Path: api.RawPath(path)}
	place, err := api.OpDriveLocate.Call(ctx, d.from.Node, request)
	if err != nil {
		return api.DriveEntry{}, err
	}
	if place.Deleted {
		return api.DriveEntry{}, api.ErrEntryGone()
	}
	found, err := api.OpDriveStat.Call(ctx, d.from.Node, api.DriveStatRequest{DriveTree: tree, Path: place.Path})
	if api.DriveCode(err) == reason.DriveNotFound.Code() {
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
