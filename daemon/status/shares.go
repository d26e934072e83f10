package status

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/history/linkroot"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// addGuests names each folder's guests and logins in st, and adds notices about the shares that need the owner.
func addGuests(st *api.Status, shares []cluster.NamedShare, now time.Time) {
	st.NoticeReasons = append(st.NoticeReasons, suspensionNotices(shares, now)...)
	guests := make(map[string][]string)
	for _, share := range shares {
		if share.State(now) != meta.ShareActive {
			continue
		}
		if share.Kind == command.ShareWithGuest || share.Kind == command.ShareLogin {
			guests[share.FolderName] = append(guests[share.FolderName], share.Name)
		}
		if isNearQuota(share.Share) {
			st.NoticeReasons = append(st.NoticeReasons, reason.GuestNearQuota(share.FolderName, share.Name, share.Used, share.Quota))
		}
	}
	for i := range st.Folders {
		st.Folders[i].Guests = guests[st.Folders[i].Name]
	}
}

// suspensionNotices says how to resume each suspended device, and then the other suspended shares.
func suspensionNotices(shares []cluster.NamedShare, now time.Time) (notices []*reason.Reason) {
	var others *reason.Reason
	countedDevices := make(map[command.ShareID]bool)
	for _, share := range shares {
		if share.State(now) != meta.ShareSuspended {
			continue
		}
		// One command resumes a device in all its folders, and the links that only wait for it.
		if !share.Suspended || countedDevices[share.Device] {
			continue
		}
		if share.Kind == command.ShareDevice { // Its page sends the owner here, so each gets its own command.
			countedDevices[share.Device] = true
			notices = append(notices, reason.DeviceSuspended(share.FolderName, share.Name, 1))
			continue
		}
		if share.Replaced { // See replacementNotices.
			continue
		}
		if others == nil {
			others = reason.SharesSuspended(share.FolderName, share.Name)
		}
		others.Count++
	}
	if others != nil { // It follows the devices, because their links work only once they do.
		notices = append(notices, others)
	}
	return notices
}

// replacementNotices names the logins and links that have stopped working because something else has taken the
// place of what they showed. The owner would not notice that otherwise, because the path still exists.
func replacementNotices(v *meta.View, shares []cluster.NamedShare, now time.Time) (notices []*reason.Reason) {
	for _, share := range shares {
		followsEntry := share.Root != entry.Root && share.Revision == 0
		if !followsEntry || share.State(now) == meta.ShareExpired {
			continue
		}
		notice := &reason.Reason{Folder: share.FolderName, Detail: share.Name}
		tree := linkroot.Open(v, share.Share)
		if path, ok := linkroot.Successor(tree, share.Share); ok {
			notice.Code = reason.ShareDirectoryGone.Code()
			notice.Path = api.DisplayPath(path)
		} else if share.Replaced {
			root, _ := linkroot.Find(v, tree, share.Share, share.Root)
			notice.Code = reason.ShareReplaced.Code()
			notice.Path = api.DisplayPath(tree.Path(root.ID))
		}
		_ = tree.Close() // Failures of the store are reported elsewhere.
		if notice.Code != "" {
			notices = append(notices, notice)
		}
	}
	return notices
}

// isNearQuota reports whether a writer has less than a tenth of its quota left. A save that would exceed
// the quota is never sent, so the owner cannot wait for that.
func isNearQuota(share meta.Share) bool {
	return share.Write && share.Quota > 0 && share.Quota-share.Used < max(share.Quota/10, meta.GuestChangeOverhead)
}

// AdviseShare is like AdviseInvite, for api.OpShareAdd.
func (d *Diagnostics) AdviseShare(
	create func(context.Context, api.ShareAddRequest) (api.ShareInvitation, error),
) func(context.Context, api.ShareAddRequest) (api.ShareInvitation, error) {
	return func(ctx context.Context, r api.ShareAddRequest) (api.ShareInvitation, error) {
		if r.WebDAV { // A login does not use the addresses of the members.
			return create(ctx, r)
		}
		d.Process.Mapper.Refresh(ctx)
		invitation, err := create(ctx, r)
		if err != nil {
			return api.ShareInvitation{}, err
		}
		if invitation.Cause == nil {
			invitation.Cause = guestAdvice(d.outsideAdvice())
		}
		invitation.Notice = render.Text(invitation.Cause)
		return invitation, nil
	}
}

// guestAdvice words the result of outsideAdvice for someone who invites a guest.
func guestAdvice(cause *reason.Reason) *reason.Reason {
	switch {
	case cause == nil:
		return nil
	case cause.Code == reason.NoPublicAddress.Code(): // Its message plays the matter down.
		return reason.GuestNeedsAddress(cause)
	}
	return reason.GuestCannotReach(cause)
}
