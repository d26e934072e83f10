package access

import (
	"cmp"
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Admin manages devices and links. It is implemented by *shareadmin.Service.
type Admin interface {
	Pair(ctx context.Context, code string) (secret, name string, err error)
	DeviceLink(ctx context.Context, maker, by meta.Share, r api.ShareLinkRequest) (api.ShareLink, error)
	LinksOf(makers []command.ShareID) (api.Shares, error)
	Audience(ctx context.Context, r api.AudienceRequest) (api.DirectoryAudience, error)
	ChangeOwn(ctx context.Context, by meta.Share, cmd command.ShareCmd) ([]api.SiteWarning, error)
	OwnDevices(by meta.Share) (api.Devices, error)
	AddOwnDevice(ctx context.Context, by meta.Share, r api.DeviceAddRequest) (api.Pairing, error)
	AddOwnApp(ctx context.Context, by meta.Share, name string, password id.Digest) error
	RemoveOwnDevice(ctx context.Context, by meta.Share, r api.DeviceRemoveRequest) (api.RemovedDevice, error)
	RenameMount(ctx context.Context, by meta.Share, share command.ShareID, name string) error
}

// linkOperations has a device's handlers for its own links, or its person's. Of other shares it learns only whether
// any shows a directory.
type linkOperations struct {
	session *Session
	admin   func() Admin
}

func (o linkOperations) add(ctx context.Context, r api.ShareLinkRequest) (api.ShareLink, error) {
	a, target, err := o.session.resolve(r.Target)
	if err != nil {
		return api.ShareLink{}, err
	}
	r.Target = target
	return a.addLink(ctx, o.session.credential, r)
}

// addLink makes a link to r.Target, which must be a valid path in a's folder. by is the record of the person's device
// that asks, or zero.
func (a *Access) addLink(ctx context.Context, by meta.Share, r api.ShareLinkRequest) (api.ShareLink, error) {
	if r.UploadOnly && !a.share.Write {
		return api.ShareLink{}, pathError(reason.DriveReadOnly, "")
	}
	if !r.DryRun && !a.memory.newLinks.Allow() {
		return api.ShareLink{}, errLinksTooFast
	}
	link, err := a.shares.handlers.Admin().DeviceLink(ctx, a.share, by, api.ShareLinkRequest{
		Target: r.Target, Rev: r.Rev, Name: r.Name, Expires: r.Expires, NeverExpires: r.NeverExpires,
		UploadOnly: r.UploadOnly, Quota: r.Quota, NoQuota: r.NoQuota, DryRun: r.DryRun,
	})
	if err != nil {
		return api.ShareLink{}, err
	}
	link.Serving = withoutAdvice(link.Serving)
	return link, nil
}

// plainWarnings replaces the warnings that name machines, or say why a site cannot be reached.
var plainWarnings = map[reason.Code]string{
	reason.SiteCutOff.Code():       "links cannot be opened from the internet at the moment",
	reason.SiteLostRelay.Code():    "links cannot be opened from the internet at the moment",
	reason.SiteOnlyMachine.Code():  "that address opens only on the server itself",
	reason.SiteOnLoopback.Code():   "that address opens only on the server itself",
	reason.SiteOffline.Code():      "the server for that address is offline, so it may not open until the server is back",
	reason.SiteBehind.Code():       "it may take a while until that address works",
	reason.SiteStillCopying.Code(): "the server is still fetching some of these files",
	reason.SiteLacksFolder.Code():  "the server does not store all of these files, so some may not open at all times",
	reason.SiteUnaware.Code():      "one server has not heard of this yet, and may still allow access; tell whoever runs it",
}

// withoutAdvice leaves out the commands for an administrator, and why a site cannot be reached.
func withoutAdvice(serving api.Serving) api.Serving {
	out := api.Serving{ServedBy: serving.ServedBy}
	for _, warning := range serving.Warnings {
		message := cmp.Or(plainWarnings[warning.Cause.Code], warning.Message)
		out.Warnings = append(out.Warnings, api.SiteWarning{Cause: reason.New(warning.Cause.Code), Message: message})
	}
	return out
}

func (o linkOperations) audience(ctx context.Context, r api.AudienceRequest) (api.DirectoryAudience, error) {
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return api.DirectoryAudience{}, err
	}
	if !a.share.Write { // Only those who can add files need to know.
		return api.DirectoryAudience{}, pathError(reason.DriveReadOnly, "")
	}
	audience, err := o.admin().Audience(ctx, api.AudienceRequest{Folder: a.folder, Directory: r.Directory})
	if ended := a.newGuard().check(); ended != nil { // See guarded.
		return api.DirectoryAudience{}, ended
	}
	return audience, err
}

func (o linkOperations) list(_ context.Context, r api.SharesRequest) (api.Shares, error) {
	selected, err := o.session.selectFolders(r.Folder)
	if err != nil {
		return api.Shares{}, err
	}
	var makers []command.ShareID
	for _, a := range selected {
		makers = append(makers, a.share.ID)
	}
	own, err := o.admin().LinksOf(makers)
	if err != nil {
		return api.Shares{}, err
	}
	own.Serving = withoutAdvice(own.Serving)
	return own, nil
}

func (o linkOperations) remove(ctx context.Context, r api.ShareRemoveRequest) (api.ChangedShare, error) {
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return api.ChangedShare{}, err
	}
	link, err := a.findLink(r.Name)
	if err != nil {
		return api.ChangedShare{}, err
	}
	warnings, err := o.admin().ChangeOwn(ctx, o.session.credential, command.ShareCmd{Op: command.ShareRevoke, ID: link.ID})
	if err != nil {
		return api.ChangedShare{}, err
	}
	revoked := api.Guest{Folder: a.folder, Name: r.Name, Kind: api.ShareKindLink, State: api.GuestRevoked}
	return api.ChangedShare{Guest: revoked, Warnings: withoutHints(warnings)}, nil
}

// resume ends the suspension of one of a person's links. The person gains nothing by this that they could not get with
// a new link.
func (o linkOperations) resume(ctx context.Context, r api.ShareSetRequest) (api.ChangedShare, error) {
	if r != (api.ShareSetRequest{Folder: r.Folder, Name: r.Name, Resume: true}) {
		return api.ChangedShare{}, ErrNotOffered
	}
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return api.ChangedShare{}, err
	}
	link, err := a.findLink(r.Name)
	if err != nil {
		return api.ChangedShare{}, err
	}
	if link.Suspended { // Otherwise a device could fill the log with commands that change nothing.
		cmd := command.ShareCmd{Op: command.ShareSet, ID: link.ID, Resume: true}
		if _, err := o.admin().ChangeOwn(ctx, o.session.credential, cmd); err != nil {
			return api.ChangedShare{}, err
		}
	}
	resumed := api.Guest{Folder: a.folder, Name: r.Name, Kind: api.ShareKindLink, State: api.GuestActive}
	return api.ChangedShare{Guest: resumed}, nil
}

// findLink returns the link with the given name that was made through a's share, unless it is revoked.
func (a *Access) findLink(name string) (meta.Share, error) {
	var all []meta.Share
	err := a.look(func(s *sight) (err error) {
		all, err = s.view.Shares().All()
		return err
	})
	if err != nil {
		return meta.Share{}, err
	}
	now := a.shares.opts.Now()
	i := slices.IndexFunc(all, func(share meta.Share) bool {
		return share.Maker == a.share.ID && share.Name == name && share.State(now) != meta.ShareRevoked
	})
	if i < 0 {
		return meta.Share{}, errNoLink
	}
	return all[i], nil
}

// withoutHints leaves out the advice of warnings, which is for an administrator.
func withoutHints(warnings []api.SiteWarning) []api.SiteWarning {
	return withoutAdvice(api.Serving{Warnings: warnings}).Warnings
}
