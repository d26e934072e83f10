package ui

import (
	"context"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// filesAPI implements the operations that both listeners offer. It makes no decisions about rights, because it
// reaches folders only through the caller's Node.
type filesAPI struct {
	node callersNode
	door door

	listings   *listings
	selections *selections
}

func newFilesAPI(entry door) filesAPI {
	return filesAPI{door: entry, listings: newListings(), selections: &selections{}}
}

// register adds the files API. Whatever it adds is also on the public site.
func (h filesAPI) register(web huma.API) {
	post(web, "browse", "List one page of a directory, sorted by name, size, time or date taken", h.browse)
	post(web, "thumbnail", "Get a thumbnail or a screen-sized preview of a photo or video", h.thumbnail)
	post(web, "taken", "Get the date on which a photo or video was taken", h.taken)
	post(web, "compare", "Compare two versions line by line", h.compare)
	post(web, "change", "Create a directory, rename or remove a path, or save a text", h.change, withSavedText)
	post(web, "arrange", api.OpDriveArrange.Summary, h.arrange)
	post(web, "conflicts/draft", "Preview the merge of a conflict's two versions", h.draft)
	post(web, "conflicts/merge", "Resolve a conflict with the merge of its versions, or with edited text", h.merge, withSavedText)
	post(web, "qr", "Draw a text as a QR code", drawQR)
	post(web, "upload-check", "Find out which files an upload would replace", h.checkUpload)
	describeUploads(web)
	post(web, "connect/show", "Describe an app's request to sign in, on the public site", h.showConnect)
	post(web, "connect/approve", "Let that app use the person's folders, on the public site", h.approveConnect)

	post(web, "link", "Create a download link for one version, valid for twelve hours", h.link)
	getSigned(web, h.door, "content", "Download the version that a link refers to, or one range of it",
		[]string{binaryType, "image/*", "audio/*", "video/*"}, h.content)
	post(web, "zip-link", "Create a download link for a directory or some of its paths, valid for ten minutes", h.zipLink)
	getSigned(web, h.door, "zip", "Download the zip archive that a link refers to", []string{"application/zip"}, h.zip)

	for op, register := range h.adapters() {
		register(web, op)
	}
}

// adapters returns the web form of the node's operations that belong to the files API.
func (h filesAPI) adapters() map[*api.Operation]adapter {
	return map[*api.Operation]adapter{
		api.OpFind.Operation:            adapt(h.find),
		api.OpRecent.Operation:          adapt(h.recent),
		api.OpPhotoDays.Operation:       forward,
		api.OpPhotos.Operation:          forward,
		api.OpLog.Operation:             adapt(h.log),
		api.OpShow.Operation:            adapt(h.show),
		api.OpRollback.Operation:        withChanges(h.node, api.OpRollback),
		api.OpUndo.Operation:            withChanges(h.node, api.OpUndo),
		api.OpUndelete.Operation:        withChanges(h.node, api.OpUndelete),
		api.OpConflicts.Operation:       adapt(h.conflicts),
		api.OpConflictShow.Operation:    forward,
		api.OpConflictResolve.Operation: adapt(h.resolveConflict),
		api.OpShareLink.Operation:       adapt(h.shareLink),
		api.OpShares.Operation:          forward,
		api.OpShareRemove.Operation:     forward,

		api.OpShareAudience.Operation: forward,

		// On the public site, only a person's browser gets an answer to these.
		api.OpDevices.Operation:      forward,
		api.OpDeviceAdd.Operation:    forward,
		api.OpDeviceRemove.Operation: forward,
		api.OpShareSet.Operation:     forward,
		api.OpDismiss.Operation:      forward,
	}
}

func (h filesAPI) find(ctx context.Context, r api.FindRequest) (api.FindResult, error) {
	res, err := api.OpFind.Call(ctx, h.node, r)
	res.Items, res.More = shorten(res.Items, res.More)
	return res, err
}

func (h filesAPI) recent(ctx context.Context, r api.RecentRequest) (api.RecentResult, error) {
	res, err := api.OpRecent.Call(ctx, h.node, r)
	res.Items, res.More = shorten(res.Items, res.More)
	return res, err
}

func (h filesAPI) log(ctx context.Context, r api.LogRequest) (_ *list[api.LogEntry], err error) {
	if r.Target, _, err = callerOf(ctx).locateLast(ctx, r.Target, api.Rev{}); err != nil {
		return nil, err
	}
	entries := newList[api.LogEntry](r.Limit)
	r.Limit = entries.limit + 1
	_, err = api.OpLog.Call(ctx, h.node, r, entries.add)
	return entries, ignoreEnough(err)
}

type showResponse struct {
	Commit api.ShowCommit   `json:"commit"`
	Items  []api.PathChange `json:"items" nullable:"false"`
	More   bool             `json:"more"`
}

func (h filesAPI) show(ctx context.Context, r api.ShowRequest) (_ showResponse, err error) {
	if r.Target, _, err = callerOf(ctx).locateLast(ctx, r.Target, r.Rev); err != nil {
		return showResponse{}, err
	}
	var commit api.ShowCommit
	changes := newList[api.PathChange](r.Limit)
	r.Limit = changes.limit + 1
	err = api.OpShow.Call(ctx, h.node, r, func(item api.ShowItem) error {
		if item.Commit != nil {
			commit = *item.Commit
			return nil
		}
		return changes.add(*item.Change)
	})
	return showResponse{commit, changes.Items, changes.More}, ignoreEnough(err)
}

type changesWith[T any] struct {
	Result T                    `json:"result"`
	Items  []api.RollbackChange `json:"items" nullable:"false" doc:"The changes that a dry run would make."`
	More   bool                 `json:"more"`
}

// withChanges adapts Rollback or Undelete.
func withChanges[In, Out any](node api.Service, op api.Stream[In, api.RollbackChange, Out]) adapter {
	return adapt(func(ctx context.Context, r In) (changesWith[Out], error) {
		changes := newList[api.RollbackChange](0)
		// The result follows the changes, so all of them must be read.
		result, err := op.Call(ctx, node, r, func(c api.RollbackChange) error { return ignoreEnough(changes.add(c)) })
		return changesWith[Out]{result, changes.Items, changes.More}, err
	})
}
