package shareadmin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/meta"
)

// Uploads shows the owner whose unfinished uploads take space on this machine, and deletes them.
// It is safe for concurrent use.
type Uploads struct {
	Machine *meta.StateMachine
	Folders Folders
	Stores  []*resumable.Store
}

// List returns an element for each sender, largest first.
func (u Uploads) List() ([]api.UploadSender, error) {
	var senders []api.UploadSender
	for _, store := range u.Stores {
		for account, usage := range store.Usage() {
			sender, err := u.identify(account)
			if err != nil {
				return nil, err
			}
			isOfUnknownShare := account != "" && sender.Name == ""
			// Skip the uploads of a share that no longer exists. The resumable.Store is about to delete them.
			if isOfUnknownShare {
				continue
			}
			sender.Files = usage.Files
			sender.Bytes = usage.Bytes
			sender.Expires = usage.Expires
			senders = append(senders, sender)
		}
	}
	slices.SortFunc(senders, func(a, b api.UploadSender) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.ID, b.ID))
	})
	return senders, nil
}

// identify describes the share behind account, which is a resumable.Store's key for a sender. The empty account is the
// administrator, who has no share. For the administrator and for an unknown share, only the result's ID is set.
func (u Uploads) identify(account string) (api.UploadSender, error) {
	sender := api.UploadSender{ID: account}
	if account == "" {
		return sender, nil
	}
	v := u.Machine.View()
	defer v.Close()
	share, exists, err := v.Shares().Get(access.ShareOf(account))
	if err != nil || !exists {
		return sender, err
	}
	folder, _, err := v.Folder(share.Folder)
	if err != nil {
		return sender, err
	}
	sender.Kind = kinds[share.Kind]
	sender.Name = share.Name
	sender.Folder = folder.Name
	isPrivateLink := sender.Kind == api.ShareKindLink && u.Folders.IsPrivate(folder)
	if !isPrivateLink {
		sender.Label = share.Label
	}
	return sender, nil
}

// Discard handles api.OpDiscardUploads.
func (u Uploads) Discard(_ context.Context, r api.DiscardUploadsRequest) (api.DiscardUploadsResult, error) {
	var result api.DiscardUploadsResult
	for _, store := range u.Stores {
		freed, arriving := store.Discard(r.Sender)
		result.Freed += freed
		result.Arriving += arriving
	}
	return result, nil
}
