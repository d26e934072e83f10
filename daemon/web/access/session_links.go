package access

import (
	"context"
	"encoding/hex"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
)

// Admin pairs devices and manages links. It is implemented by *shareadmin.Service.
type Admin interface {
	Pair(ctx context.Context, code string) (secret, name string, err error)
	DeviceLink(ctx context.Context, maker meta.Share, r api.ShareLinkRequest) (api.ShareLink, error)
	List(context.Context, api.SharesRequest) (api.Shares, error)
	Revoke(context.Context, api.ShareRevokeRequest) (api.ShareRevokeResult, error)
}

// linkOperations has a device's handlers for its own links. It learns nothing of other shares.
type linkOperations struct {
	session *Session
	admin   func() Admin
}

func (o linkOperations) add(ctx context.Context, r api.ShareLinkRequest) (api.ShareLink, error) {
	a, target, err := o.session.resolve(r.Target)
	if err != nil {
		return api.ShareLink{}, err
	}
	if r.UploadOnly && !a.share.Write {
		return api.ShareLink{}, pathError(reason.DriveReadOnly, "")
	}
	if !a.memory.newLinks.Allow() {
		return api.ShareLink{}, errLinksTooFast
	}
	link, err := o.admin().DeviceLink(ctx, a.share, api.ShareLinkRequest{
		Target: target, Rev: r.Rev, Name: r.Name, Expires: r.Expires, NeverExpires: r.NeverExpires,
		UploadOnly: r.UploadOnly, Quota: r.Quota, NoQuota: r.NoQuota,
	})
	if err != nil {
		return api.ShareLink{}, err
	}
	link.Serving = withoutAdvice(link.Serving)
	return link, nil
}

// withoutAdvice leaves out the commands for an administrator, and why a site cannot be reached.
func withoutAdvice(serving api.Serving) api.Serving {
	out := api.Serving{ServedBy: serving.ServedBy}
	for _, warning := range serving.Warnings {
		message := warning.Message
		if warning.Cause.Is(reason.SiteCutOff) {
			message = "links cannot be opened from the internet at the moment"
		}
		out.Warnings = append(out.Warnings, api.SiteWarning{Cause: reason.New(warning.Cause.Code), Message: message})
	}
	return out
}

func (o linkOperations) list(ctx context.Context, r api.SharesRequest) (api.Shares, error) {
	selected, err := o.session.selectFolders(r.Folder)
	if err != nil {
		return api.Shares{}, err
	}
	all, err := o.admin().List(ctx, api.SharesRequest{})
	if err != nil {
		return api.Shares{}, err
	}
	own := api.Shares{Guests: []api.Guest{}, Accepted: []api.SharedFolder{}, Serving: withoutAdvice(all.Serving)}
	for _, link := range all.Guests {
		hasMade := func(a *Access) bool { return link.Folder == a.folder && link.Device == a.share.Name }
		if slices.ContainsFunc(selected, hasMade) {
			own.Guests = append(own.Guests, link)
		}
	}
	if err := checkAll(selected); err != nil { // Another device can take the name of one that is revoked.
		return api.Shares{}, err
	}
	return own, nil
}

func (o linkOperations) remove(ctx context.Context, r api.ShareRemoveRequest) (api.ChangedShare, error) {
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return api.ChangedShare{}, err
	}
	var all []meta.Share
	err = a.look(func(s *sight) (err error) {
		all, err = s.view.Shares().All()
		return err
	})
	if err != nil {
		return api.ChangedShare{}, err
	}
	i := slices.IndexFunc(all, func(link meta.Share) bool {
		return link.Maker == a.share.ID && link.Name == r.Name && !link.Revoked
	})
	if i < 0 {
		return api.ChangedShare{}, errNoLink
	}
	revoked, err := o.admin().Revoke(ctx, api.ShareRevokeRequest{ID: hex.EncodeToString(all[i].ID[:])})
	if err != nil {
		return api.ChangedShare{}, err
	}
	link := api.Guest{Folder: a.folder, Name: r.Name, Kind: api.ShareKindLink, State: api.GuestRevoked}
	return api.ChangedShare{Guest: link, Warnings: revoked.Warnings}, nil
}
