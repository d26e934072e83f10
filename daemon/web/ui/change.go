package ui

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

type changeRequest struct {
	Folder string          `json:"folder" required:"true"`
	Action api.DriveAction `json:"action" required:"true" enum:"mkdir,rename,remove,save"`
	Path   api.RawPath     `json:"path" required:"true" doc:"A directory is removed with all that is in it."`
	In     string          `json:"in,omitempty" doc:"The ID of the directory at which path starts, wherever that is now."`
	Key    string          `json:"key,omitempty" maxLength:"64" doc:"A random text. A request that repeats it has no further effect, and gets the first answer."`
	From   api.RawPath     `json:"from,omitempty" doc:"What is renamed to path."`
	Text   string          `json:"text,omitempty" doc:"What is saved. At most 1 MiB."`
	Base   string          `json:"base,omitempty" doc:"The version that a save edits, from link or change."`
}

type changeResponse struct {
	Revision uint64      `json:"revision" doc:"What to give to undo. It is 0 if nothing has changed."`
	Version  string      `json:"version,omitempty" doc:"The base for the next save."`
	Conflict bool        `json:"conflict" doc:"Whether the file was changed meanwhile, so that the text is in a conflict copy."`
	Name     string      `json:"name,omitempty" doc:"The name of the file that has the text, for display."`
	ID       string      `json:"id,omitempty" doc:"The entry that was saved, made or renamed."`
	Path     api.RawPath `json:"path,omitempty" doc:"Where that entry is now."`
}

// withSavedText makes room for maxEditBytes of text in which JSON doubles each byte. Only rare control characters
// take more, and memory for those is not worth granting to every login.
func withSavedText(op *huma.Operation) { op.MaxBodyBytes = 2*maxEditBytes + 64<<10 }

// change replaces nothing but the base of a save.
func (h filesAPI) change(ctx context.Context, r changeRequest) (res changeResponse, err error) {
	if len(r.Text) > maxEditBytes {
		return res, newError(http.StatusUnprocessableEntity, "the text is larger than 1 MB", "upload it as a file")
	}
	removes := r.Action == api.DriveRemove
	change := api.DriveChange{
		Folder: r.Folder, Action: r.Action, Path: r.Path, From: r.From, Size: int64(len(r.Text)),
		Exclusive: !removes, Recursive: removes, Key: r.Key, In: r.In,
	}
	isEdit := r.Action == api.DriveSave && r.Base != ""
	if isEdit {
		base, err := decodeBase(r.Base)
		if err != nil {
			return res, err
		}
		change.Base = &base
		change.Exclusive = false
	}
	saved, err := api.OpDriveChange.Call(ctx, h.node, change, strings.NewReader(r.Text))
	if err != nil {
		return res, err
	}
	res.Revision = h.awaitHistory(ctx, r.Folder, saved.Revision)
	res.ID = saved.ID
	if saved.ID != "" { // The change is made, even if its entry has gone since.
		now, _ := callerOf(ctx).locate(ctx, api.Target{Folder: r.Folder, Entry: saved.ID}, api.Rev{})
		res.Path = now.Rel
	}
	if r.Action != api.DriveSave {
		return res, nil
	}
	res.Name = string(saved.Name)
	// A file that was only renamed meanwhile has kept its ID.
	res.Conflict = isEdit && saved.ID != change.Base.ID && res.Name != path.Base(string(r.Path))
	res.Version, err = encodeBase(saved)
	return res, err
}

// awaitHistory waits until listings show a save, and returns its number then. History leaves out a queued save for
// a few seconds at most, while there is a leader to commit it. Failures do not matter, because the save is durable.
func (h filesAPI) awaitHistory(ctx context.Context, folder string, save uint64) uint64 {
	const firstPause, lastPause = 5 * time.Millisecond, 3 * time.Second
	root := api.Target{Folder: folder}
	for pause := firstPause; api.IsQueued(save) && pause < lastPause; pause *= 2 {
		time.Sleep(pause)
		head, err := h.resolve(ctx, fileVersion{Target: root})
		if err != nil || api.IsQueued(head.Rev.Number) {
			break
		}
		saved, err := h.resolve(ctx, fileVersion{root, revisionNumber(save)})
		if err != nil {
			break
		}
		save = saved.Rev.Number
	}
	return save
}

// encodeBase returns what a client must send to edit file. It needs no signature, because the Node of a device or a
// login believes only its IDs, and checks those.
func encodeBase(file api.DriveEntry) (string, error) {
	file.Revision = 0
	data, err := json.Marshal(file)
	return base64.RawURLEncoding.EncodeToString(data), err
}

func decodeBase(text string) (file api.DriveEntry, _ error) {
	decoded := base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(text))
	if err := json.NewDecoder(decoded).Decode(&file); err != nil {
		return file, newError(http.StatusUnprocessableEntity, "the base is not valid", "send the version from link")
	}
	return file, nil
}

func (h filesAPI) arrange(ctx context.Context, r api.ArrangeRequest) (api.ArrangeResult, error) {
	res, err := api.OpDriveArrange.Call(ctx, h.node, r)
	res.Revision = h.awaitHistory(ctx, res.Folder, res.Revision)
	return res, err
}
