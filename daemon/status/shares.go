package status

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/history/linkroot"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// addGuests lists each folder's guests and logins in st. It also adds a notice for the shares that need their owner's
// attention, because they are suspended or have nearly used up their quota.
func addGuests(st *api.Status, shares []cluster.NamedShare, now time.Time) {
	if notice := peopleNotice(shares, now); notice != nil {
		st.NoticeReasons = append(st.NoticeReasons, notice)
	}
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

// unservedNotices says that people have devices that may connect, but no machine to connect to. That follows a
// recovery, which does not bring back the lost machine's address. node describes this machine, whose ID is self.
func unservedNotices(
	v *meta.View, self id.Node, node api.NodeStatus, shares []cluster.NamedShare, now time.Time,
) ([]*reason.Reason, error) {
	mayConnect := func(s cluster.NamedShare) bool { return s.Kind.IsCredential() && s.State(now) == meta.ShareActive }
	if node.Public != nil || !slices.ContainsFunc(shares, mayConnect) {
		return nil, nil
	}
	members, err := v.Members().All()
	servesInstead := func(m command.NodeRecord) bool { return m.ID != self && m.PublicURL != "" }
	if err != nil || slices.ContainsFunc(members, servesInstead) {
		return nil, err
	}
	return []*reason.Reason{reason.DevicesUnserved()}, nil
}

// peopleNotice names the people who are locked out, or else those of whom anything is suspended. It is one notice,
// because a household can have dozens of folders, devices and links. It is nil if nothing of theirs is suspended.
func peopleNotice(shares []cluster.NamedShare, now time.Time) *reason.Reason {
	hasSuspended := make(map[command.ShareID]bool)
	deviceStates := make(map[command.ShareID][]meta.ShareState)
	for _, share := range shares {
		if share.State(now) == meta.ShareSuspended && !share.Replaced { // See replacementNotices.
			hasSuspended[share.Person] = true
		}
		if share.Kind.IsCredential() {
			deviceStates[share.Person] = append(deviceStates[share.Person], share.State(now))
		}
	}
	var affected, lockedOut []string
	for _, person := range shares {
		if !person.IsPerson() || !hasSuspended[person.ID] {
			continue
		}
		name := person.Name
		if spelling.Check(person.Label) == nil { // A compromised member could have stored any text.
			name = cmp.Or(person.Label, name)
		}
		affected = append(affected, name)
		devices := deviceStates[person.ID]
		hasOnlySuspendedDevices := slices.Contains(devices, meta.ShareSuspended) && !slices.Contains(devices, meta.ShareActive)
		if person.State(now) == meta.ShareSuspended || hasOnlySuspendedDevices {
			lockedOut = append(lockedOut, name)
		}
	}
	switch {
	case len(lockedOut) > 0:
		return reason.PeopleLockedOut(english.WordSeries(lockedOut, "and"))
	case len(affected) > 0:
		return reason.PeopleSuspended(english.WordSeries(affected, "and"))
	}
	return nil
}

// suspensionNotices returns the notices that tell the owner how to resume suspended shares that are not people's: one
// for each suspended device, followed by one that counts all other suspended shares.
func suspensionNotices(shares []cluster.NamedShare, now time.Time) (notices []*reason.Reason) {
	var others *reason.Reason
	countedDevices := make(map[command.ShareID]bool)
	for _, share := range shares {
		if share.State(now) != meta.ShareSuspended || share.IsPersonal() {
			continue
		}
		// A device has one share for each of its folders, and one command resumes them all, so report each device once.
		// Also skip the links that are not suspended themselves, but only because the device that made them is. They
		// work again when the device does.
		if !share.Suspended || countedDevices[share.Device] {
			continue
		}
		if share.Kind == command.ShareDevice {
			// The page that a suspended device shows tells the owner to look at the status, so each device gets a
			// notice with its own command.
			countedDevices[share.Device] = true
			notices = append(notices, deviceSuspended(share))
			continue
		}
		if share.Kind.IsCredential() {
			notices = append(notices, deviceSuspended(share))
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
	if others != nil {
		// This notice comes last, because a link that a device made works only after the device has been resumed.
		notices = append(notices, others)
	}
	return notices
}

// replacementNotices names the logins and links that have stopped working because another file or directory has taken
// the place of the one that was shared. The path still exists, so the owner would not otherwise notice.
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

// isNearQuota reports whether a share that allows writing has less than a tenth of its quota left. The owner must be
// warned before the quota is reached: a guest never sends a save that would exceed the quota, so the owner's machine
// would see no failure to report.
func isNearQuota(share meta.Share) bool {
	return share.Write && share.Quota > 0 && share.Quota-share.Used < max(share.Quota/10, meta.GuestChangeOverhead)
}

// AdviseShare wraps create, a handler for api.OpShareAdd. Like AdviseInvite, it first refreshes the router's port
// mapping, and adds a notice if the guest may be unable to connect from another network.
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

// guestAdvice rewords the result of outsideAdvice for someone who invites a guest. A guest is usually on another
// network, so being unreachable from outside matters more than it does for the user's own machines.
func guestAdvice(cause *reason.Reason) *reason.Reason {
	switch {
	case cause == nil:
		return nil
	case cause.Code == reason.NoPublicAddress.Code():
		// The usual message for this cause is too mild for a guest, who needs the address.
		return reason.Saying("the guest can connect only from this network or over a VPN, because none of your machines has a public address").
			DueTo(cause)
	}
	return reason.Introducing("the guest may be able to connect only from this network or over a VPN:", cause)
}

func deviceSuspended(device cluster.NamedShare) *reason.Reason {
	r := reason.DeviceSuspended(device.FolderName, device.Name, 1)
	r.Titles = spelling.Titles{device.Name: device.Title}.Only(device.Name)
	return r
}
