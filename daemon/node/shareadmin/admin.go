// Package shareadmin implements the operations with which a folder's owner invites guests, makes logins and
// links, adds people, pairs devices, lists them, changes their rights and revokes them. People reach some of these
// operations too, for their own devices and links; see self.go.
package shareadmin

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/daemon/share/sharename"
	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Folders finds the cluster's folders. It is implemented by *manager.Registry.
type Folders interface {
	ByName(name string) (meta.Folder, error)
	IsPrivate(meta.Folder) bool
}

// Host knows how guests reach this cluster. It is implemented by *host.Server.
type Host interface {
	TokenContacts() []protocol.Contact
	LastContact(command.ShareID) (last time.Time, online bool)
	Condition(meta.Share) protocol.Condition
}

// Options holds the dependencies of a Service.
type Options struct {
	Machine  *meta.StateMachine
	Members  *cluster.Members
	Quorum   *cluster.Quorum
	Proposer *propose.Proposer
	Folders  Folders
	Host     Host
	// Resolve finds PATH@REV in committed history. It is history.Service.Committed.
	Resolve func(api.Target, api.Rev) (meta.Folder, meta.Version, id.Revision, error)
	// Flush commits this machine's changes to the folder of a target, or gives up after a while.
	Flush func(context.Context, api.Target) error
	// MakeDirectory creates a directory and its parents as a change by this machine, which Flush then commits.
	MakeDirectory func(context.Context, api.Target) error
	// CreateFolder creates an empty folder that no machine syncs. directory is as in command.OptionDirectory.
	CreateFolder func(ctx context.Context, name, directory string) (id.Folder, error)
	Sites        *site.Finder
	Revocations  *site.Revocations
	Apps         *appgate.Gate
}

// Service handles the owner's operations on shares. It is safe for concurrent use.
type Service struct{ opts Options }

// New returns a Service.
func New(opts Options) *Service { return &Service{opts} }

// Add handles api.OpShareAdd.
func (s *Service) Add(ctx context.Context, r api.ShareAddRequest) (api.ShareInvitation, error) {
	const op = "share folder"
	var none api.ShareInvitation
	mayChangeFiles := r.Write && !r.UploadOnly
	if r.AllowHooks && !mayChangeFiles {
		return none, hooksNeedWriter(op)
	}
	if r.WebDAV {
		return s.addLogin(ctx, r)
	}
	if r.UploadOnly {
		return none, api.Usagef("%s: only a WebDAV login or a link can be limited to uploads", op)
	}
	return s.invite(ctx, op, r)
}

// invite implements Add for a guest that runs Lockstep and syncs the folder, as opposed to a WebDAV login.
func (s *Service) invite(ctx context.Context, op string, r api.ShareAddRequest) (api.ShareInvitation, error) {
	var none api.ShareInvitation
	name, label, err := shareNames(op, r.Name)
	if err != nil {
		return none, err
	}
	if r.Path != "" {
		return none, api.Usagef("%s: a guest that syncs gets a whole folder", op).
			WithActions(
				action.TerminalAdvice("add --webdav to share only that directory, which then opens in a browser"),
				action.AddShare(r.Folder, name).If("to share all of the folder"),
			)
	}
	if err := s.checkLimits(op, r.Quota, r.Expires); err != nil {
		return none, err
	}
	folder, earlier, exists, err := s.find(ctx, r.Folder, r.Name)
	if err != nil {
		return none, err
	}
	if exists && earlier.Kind != command.ShareWithGuest {
		return none, nameInUse(op, folder.Name, earlier)
	}
	if exists && !earlier.Guest.IsZero() {
		return none, api.Failf("%s: %s has already accepted an invitation to %s", op, name, folder.Name).
			WithHint("each machine needs its own name").
			WithActions(
				action.Shell("lockstep share set %s %s", folder.Name, name).If("to change this guest's rights").OnlyInTerminal(),
				action.RevokeShare(folder.Name, name).If("before you invite it again"),
			)
	}
	// Refuse the name of a paired device. The user most likely wants to give that device another folder, and a device
	// cannot redeem an invitation.
	_, isDevice, err := deviceList{s}.deviceCalled(name)
	if err != nil {
		return none, err
	}
	if isDevice {
		return none, api.Failf("%s: %s is one of your devices", op, name).
			WithHint("choose another name").
			WithActions(action.RevokeDevice(name).If("to pair it again with other folders, which also ends its links"))
	}
	token := protocol.Token{
		Secret: protocol.NewSecret(), Folder: folder.Name, Owner: s.opts.Members.Name(s.opts.Members.Self()),
		Write: r.Write, Members: s.opts.Host.TokenContacts(), Title: spelling.Title(folder.Name, folder.Directory()),
	}
	if len(token.Members) == 0 {
		return none, fmt.Errorf("%s: this machine has no network address to put in the invitation", op)
	}
	if exists {
		if _, err := s.commit(ctx, op, command.ShareCmd{Op: command.ShareRevoke, ID: earlier.ID}); err != nil {
			return none, err
		}
	}
	cmd := command.ShareCmd{
		Op: command.ShareAdd, Folder: folder.ID, Name: name, Label: label, Invitation: token.Secret.Hash(),
		Write: r.Write, AllowHooks: r.AllowHooks, Quota: r.Quota, Expires: r.Expires,
	}
	rand.Read(cmd.ID[:]) // never fails: crypto/rand aborts the process instead
	share, err := s.commit(ctx, op, cmd)
	if err != nil {
		return none, err
	}
	invitation := api.ShareInvitation{Guest: s.describe(folder.Name, share), Token: token.String(), Replaced: exists}
	if onlyLoopback(token.Members) {
		invitation.Cause = reason.Saying("the guest cannot connect from another machine, because the invitation has only loopback addresses").
			WithHint("have this machine listen on its network, and invite the guest again").
			WithActions(reason.ListenWide, reason.Restart)
	}
	return invitation, nil
}

// shareNames derives a new share's plain name from the name that the user has written, and returns the written form as the
// label to display. The label is empty if it equals the plain name.
func shareNames(op, written string) (name, label string, _ error) {
	if err := sharename.Check(written); err != nil {
		return "", "", api.Usagef("%s: invalid %w", op, err)
	}
	name = sharename.Plain(written)
	label = strings.TrimSpace(written)
	if label == name {
		return name, "", nil
	}
	return name, label, nil
}

func hooksNeedWriter(op string) error {
	return api.Usagef("%s: only a read-write guest or login can be allowed hooks", op)
}

// onlyLoopback reports whether no address of the members can be reached from another machine.
func onlyLoopback(members []protocol.Contact) bool {
	for _, member := range members {
		for _, address := range member.Addresses {
			host, _, _ := net.SplitHostPort(addrbook.Endpoint(address))
			if host != "localhost" && !net.ParseIP(host).IsLoopback() {
				return false
			}
		}
	}
	return true
}

// Set handles api.OpShareSet.
func (s *Service) Set(ctx context.Context, r api.ShareSetRequest) (api.ChangedShare, error) {
	const op = "change share"
	if r.NeverExpires && !r.Expires.IsZero() {
		return api.ChangedShare{}, api.Usagef("%s: a share cannot both expire and never expire", op)
	}
	cmd := setCommand(r)
	if err := s.checkLimits(op, cmd.Quota, cmd.Expires); err != nil {
		return api.ChangedShare{}, err
	}
	return s.change(ctx, op, r.Folder, r.Name, cmd)
}

func setCommand(r api.ShareSetRequest) command.ShareCmd {
	cmd := command.ShareCmd{Op: command.ShareSet, Resume: r.Resume}
	if r.Write != nil {
		cmd.Set |= command.SetWrite
		cmd.Write = *r.Write
	}
	if r.AllowHooks != nil {
		cmd.Set |= command.SetAllowHooks
		cmd.AllowHooks = *r.AllowHooks
	}
	if r.Quota != nil {
		cmd.Set |= command.SetQuota
		cmd.Quota = *r.Quota
	}
	if r.NeverExpires || !r.Expires.IsZero() {
		cmd.Set |= command.SetExpires
		cmd.Expires = r.Expires
	}
	return cmd
}

// Remove handles api.OpShareRemove.
func (s *Service) Remove(ctx context.Context, r api.ShareRemoveRequest) (api.ChangedShare, error) {
	return s.change(ctx, "revoke share", r.Folder, r.Name, command.ShareCmd{Op: command.ShareRevoke})
}

// Revoke handles api.OpShareRevoke.
func (s *Service) Revoke(ctx context.Context, r api.ShareRevokeRequest) (none api.ShareRevokeResult, _ error) {
	const op = "revoke share"
	raw, err := hex.DecodeString(r.ID)
	if err != nil || len(raw) != len(command.ShareID{}) {
		return none, api.Usagef("%s: invalid ID %q", op, r.ID)
	}
	cmd := command.ShareCmd{Op: command.ShareRevoke, ID: command.ShareID(raw)}
	share, err := s.get(cmd.ID)
	if err != nil {
		return none, err
	}
	if share.Kind == command.ShareDevice {
		cmd = command.ShareCmd{Op: command.DeviceRevoke, ID: share.Device}
	}
	if _, err := s.commit(ctx, op, cmd); err != nil {
		return none, err
	}
	warnings := s.opts.Revocations.Await(ctx, share)
	return api.ShareRevokeResult{Kind: kinds[share.Kind], Name: share.Name, Warnings: warnings}, nil
}

// List handles api.OpShares, except for the shares that this machine has accepted. It needs no quorum.
func (s *Service) List(_ context.Context, r api.SharesRequest) (api.Shares, error) {
	if r.Folder == "" {
		return s.listAll()
	}
	if _, err := s.opts.Folders.ByName(r.Folder); err != nil {
		return api.Shares{}, err
	}
	return s.list(func(share cluster.NamedShare) bool { return share.FolderName == r.Folder })
}

// listAll describes the shares of all folders. It leaves out what would tell of the files in a private folder.
func (s *Service) listAll() (api.Shares, error) {
	shares, err := s.list(func(cluster.NamedShare) bool { return true })
	if err != nil {
		return shares, err
	}
	v := s.opts.Machine.View()
	defer v.Close()
	for i := range shares.Guests {
		guest := &shares.Guests[i]
		folder, _, err := v.FolderByName(guest.Folder)
		if err != nil {
			return api.Shares{}, err
		}
		if !s.opts.Folders.IsPrivate(folder) {
			continue
		}
		if guest.Kind == api.ShareKindLink {
			guest.Label = ""
		}
		if guest.Path != "" {
			guest.Path = api.PrivatePath
		}
	}
	return shares, nil
}

// list describes the shares that are not revoked and match.
func (s *Service) list(matches func(cluster.NamedShare) bool) (api.Shares, error) {
	out := api.Shares{Guests: []api.Guest{}, Accepted: []api.SharedFolder{}}
	best, served, err := s.opts.Sites.Best()
	if err != nil {
		return out, err
	}
	if served {
		out.Serving = best.Describe()
	} else {
		out.Warn(reason.GatewayOff())
	}
	shares, err := s.current()
	for _, share := range shares {
		if matches(share) {
			out.Guests = append(out.Guests, s.describe(share.FolderName, share.Share))
		}
	}
	return out, err
}

// current returns the shares that are not revoked. A share that expired long ago counts as revoked too.
func (s *Service) current() ([]cluster.NamedShare, error) {
	shares, err := cluster.Shares(s.opts.Machine)
	now := s.opts.Quorum.LeaderTime()
	return slices.DeleteFunc(shares, func(share cluster.NamedShare) bool { return share.State(now) == meta.ShareRevoked }), err
}

func (s *Service) checkLimits(op string, quota int64, expires time.Time) error {
	if quota < 0 {
		return api.Usagef("%s: a quota cannot be negative", op)
	}
	if !expires.IsZero() && !expires.After(s.opts.Quorum.LeaderTime()) {
		return api.Usagef("%s: the share would have expired already; choose a time in the future", op)
	}
	return nil
}

// named returns the named folder, and its shares that have the given name. There are two if a person and a guest have
// the same name. It first catches up with the leader, because another machine may just have created such a share or
// admitted its guest.
func (s *Service) named(ctx context.Context, folderName, written string) (meta.Folder, []meta.Share, error) {
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil {
		return meta.Folder{}, nil, err
	}
	folder, err := s.opts.Folders.ByName(folderName)
	if err != nil {
		return folder, nil, err
	}
	shares, err := s.current()
	var found []meta.Share
	for _, share := range shares {
		if share.Folder == folder.ID && share.Name == sharename.Plain(written) {
			found = append(found, share.Share)
		}
	}
	return folder, found, err
}

// find is like named, but returns the one share that keeps a new one from getting the name. A person does not.
func (s *Service) find(ctx context.Context, folderName, guest string) (meta.Folder, meta.Share, bool, error) {
	folder, shares, err := s.named(ctx, folderName, guest)
	for _, share := range shares {
		if share.Kind != command.SharePerson {
			return folder, share, true, err
		}
	}
	return folder, meta.Share{}, false, err
}

// meantBy picks the share that cmd is for, among the results of named. That is the guest's, because the person has
// commands of their own, unless cmd resumes and only the person's is suspended.
func meantBy(cmd command.ShareCmd, shares []meta.Share) meta.Share {
	if cmd.Resume && slices.ContainsFunc(shares, isSuspended) {
		shares = slices.DeleteFunc(slices.Clone(shares), func(share meta.Share) bool { return !share.Suspended })
	}
	for _, share := range shares {
		if share.Kind != command.SharePerson {
			return share
		}
	}
	return shares[0]
}

func isSuspended(share meta.Share) bool { return share.Suspended }

// change commits cmd for the share of the named folder and guest.
func (s *Service) change(
	ctx context.Context, op, folderName, guest string, cmd command.ShareCmd,
) (api.ChangedShare, error) {
	folder, shares, err := s.named(ctx, folderName, guest)
	if err != nil {
		return api.ChangedShare{}, err
	}
	if len(shares) == 0 {
		return api.ChangedShare{}, api.Failf("%s: %s is not shared with %q", op, folder.Name, guest).
			WithActions(action.ShowShares(folder.Name))
	}
	share := meantBy(cmd, shares)
	if share.IsPerson() && cmd.Op == command.ShareRevoke {
		return api.ChangedShare{}, isOwnFolder(op, folder.Name, share)
	}
	if cmd.Write && share.Kind == command.ShareLink && !share.UploadOnly {
		return api.ChangedShare{}, api.Usagef("%s: a link that shows files cannot change them; make an upload-only link or a login", op)
	}
	neverChangesFiles := share.Kind == command.ShareLink || share.UploadOnly
	if cmd.AllowHooks && neverChangesFiles {
		return api.ChangedShare{}, hooksNeedWriter(op)
	}
	cmd.ID = share.ID
	changed, err := s.commit(ctx, op, cmd)
	if err != nil {
		return api.ChangedShare{}, err
	}
	out := api.ChangedShare{Guest: s.describe(folder.Name, changed)}
	if cmd.Op == command.ShareRevoke || isLowered(share, changed) {
		out.Warnings = s.opts.Revocations.Await(ctx, changed)
	}
	if cmd.Resume {
		out.Warnings = append(out.Warnings, s.unserved(changed.Kind)...)
	}
	return out, nil
}

// unserved warns that a share of the given kind cannot be used although it is active, because no machine that is
// online serves it.
func (s *Service) unserved(kind command.ShareKind) []api.SiteWarning {
	sites, err := s.opts.Sites.All()
	isOnline := func(at site.Site) bool { return at.Online }
	var notes api.Serving
	switch {
	case kind == command.ShareWithGuest, slices.ContainsFunc(sites, isOnline):
	case err != nil: // The share has been changed, and failures of the store are reported elsewhere.
	case len(sites) > 0:
		notes.Warn(reason.SiteOffline(sites[0].Machine))
	case kind == command.ShareLogin, kind == command.ShareLink:
		notes.Warn(reason.GatewayOff())
	default:
		notes.Warn(reason.DevicesUnserved())
	}
	return notes.Warnings
}

// isLowered reports whether a change to a share has reduced its rights: it has lost the right to write or to send
// hooks, or has a smaller quota or an earlier expiry.
func isLowered(before, after meta.Share) bool {
	switch {
	case before.Write && !after.Write, before.AllowHooks && !after.AllowHooks:
		return true
	case after.Quota != 0 && before.Quota == 0, after.Quota != 0 && after.Quota < before.Quota:
		return true
	case after.Expires.IsZero():
		return false
	}
	return before.Expires.IsZero() || after.Expires.Before(before.Expires)
}

// WarnOfRemoval wraps a handler of api.OpFolderRemove. Removing a folder from all machines revokes its shares. The
// wrapper adds a warning to the result for each machine that serves those shares and has not yet heard of the removal,
// because that machine still grants access.
func (s *Service) WarnOfRemoval(
	remove func(context.Context, api.FolderRemoveRequest) (api.FolderRemoveResult, error),
) func(context.Context, api.FolderRemoveRequest) (api.FolderRemoveResult, error) {
	return func(ctx context.Context, r api.FolderRemoveRequest) (api.FolderRemoveResult, error) {
		before, err := cluster.Shares(s.opts.Machine)
		if err != nil {
			return api.FolderRemoveResult{}, err
		}
		for _, share := range before {
			// The removal would revoke the person, with all their devices and their other folders.
			if r.Everywhere && share.IsPerson() && share.FolderName == r.Name {
				return api.FolderRemoveResult{}, isOwnFolder("remove folder", r.Name, share.Share)
			}
		}
		res, err := remove(ctx, r)
		if err != nil || r.DryRun || !r.Everywhere {
			return res, err
		}
		var revoked []meta.Share
		for _, share := range before {
			if share.FolderName == res.Name {
				revoked = append(revoked, share.Share)
			}
		}
		res.Warnings = s.opts.Revocations.Await(ctx, revoked...)
		return res, nil
	}
}

// WarnOfMachineRemoval wraps a handler of api.OpNodeRemove. Removing a machine ends its access, and suspends the
// shares that it has granted. The wrapper adds a warning to the result for each machine that has not yet heard of the
// removal and so still grants access. That can include the removed machine itself, which goes on serving links and
// logins until it hears.
func (s *Service) WarnOfMachineRemoval(
	remove func(context.Context, api.NodeRemoveRequest) (api.NodeRemoveResult, error),
) func(context.Context, api.NodeRemoveRequest) (api.NodeRemoveResult, error) {
	return func(ctx context.Context, r api.NodeRemoveRequest) (api.NodeRemoveResult, error) {
		if r.DryRun {
			return remove(ctx, r)
		}
		await, err := s.opts.Revocations.PrepareRemoval(ctx)
		if err != nil {
			return api.NodeRemoveResult{}, err
		}
		res, err := remove(ctx, r)
		if err != nil {
			return res, err
		}
		removed, err := id.ParseNode(res.ID)
		if err != nil {
			return res, err
		}
		res.Warnings = await(removed)
		return res, nil
	}
}

// WarnOfLeaving wraps a handler of api.OpLeave. Leaving suspends the shares that this machine has granted. The wrapper
// adds a warning to the result for each offline machine that serves those shares, because that machine grants access
// until it hears of the departure.
func (s *Service) WarnOfLeaving(
	leave func(context.Context, api.LeaveRequest) (api.LeaveResult, error),
) func(context.Context, api.LeaveRequest) (api.LeaveResult, error) {
	return func(ctx context.Context, r api.LeaveRequest) (api.LeaveResult, error) {
		if r.DryRun {
			return leave(ctx, r)
		}
		warnings, err := s.opts.Revocations.PrepareLeaving(ctx)
		if err != nil {
			return api.LeaveResult{}, err
		}
		res, err := leave(ctx, r)
		toldOthers := !res.CutOff && !res.Removed
		if toldOthers {
			res.Warnings = warnings
		}
		return res, err
	}
}

// commit commits cmd and returns its share.
func (s *Service) commit(ctx context.Context, op string, cmd command.ShareCmd) (meta.Share, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	out, err := s.opts.Proposer.Do(ctx, cmd)
	switch {
	case err != nil && cmd.Kind != command.ShareWithGuest:
		return meta.Share{}, s.opts.Quorum.CommitError(op, err, "nobody was given access; try again later")
	case err != nil && cmd.Op == command.ShareAdd:
		return meta.Share{}, s.opts.Quorum.CommitError(op, err, "no invitation was issued; try again later")
	case err != nil:
		return meta.Share{}, s.opts.Quorum.CommitError(op, err, cluster.HintQueued)
	case out.Kind == meta.Refused:
		return meta.Share{}, refusal(op, cmd, out.Reason)
	}
	return s.get(cmd.ID)
}

// refusal returns the error for a command that the state machine has refused.
func refusal(op string, cmd command.ShareCmd, why string) error {
	switch why {
	case meta.ReasonNameTaken:
		return reason.Errorf(reason.GuestNameTaken(),
			"%s: one of your machines or guests is already called %s", op, cmd.Name)
	case meta.ReasonUnknownInvite:
		return wrongCode()
	case meta.ReasonTooManyLinks:
		return reason.Errorf(reason.TooManyLinks(), "%s: this device already has %d links", op, meta.MaxDeviceLinks)
	case meta.ReasonTooManyDevices:
		return reason.Errorf(reason.TooManyDevices(), "%s: a person can add at most %d devices", op, meta.MaxPersonDevices)
	case meta.ReasonMountTaken:
		return reason.Errorf(reason.DriveExists(cmd.Mount), "%s: %s", op, why)
	case meta.ReasonOwnFolder:
		return api.Failf("%s: %s", op, why).WithHint("keep the files that several people need in another folder")
	case meta.ReasonFixedRights:
		return api.Failf("%s: %s", op, why).WithActions(action.RevokeDevice().If("to pair it again with other rights"))
	}
	// The text of this refusal is replicated, so the state machine cannot stop naming a command.
	if limit, _, isAtLimit := strings.Cut(why, "; remove one with "); isAtLimit {
		return api.Failf("%s: %s", op, limit).WithHint("revoke a share that you no longer need").WithActions(action.RevokeShare())
	}
	return fmt.Errorf("%s: %s", op, why)
}

// get returns a share, or zero if it is unknown.
func (s *Service) get(i command.ShareID) (meta.Share, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	share, _, err := v.Shares().Get(i)
	return share, err
}

func (s *Service) describe(folder string, share meta.Share) api.Guest {
	guest := api.Guest{
		Folder: folder, Name: share.Name, State: api.GuestState(share.State(s.opts.Quorum.LeaderTime()).String()),
		Accepted: !share.IsUnclaimed(), Write: share.Write, Quota: share.Quota, Used: share.Used, Expires: share.Expires,
		Created: share.Created, CreatedBy: s.opts.Members.NameInHistory(share.CreatedBy),
		Kind: kinds[share.Kind], UploadOnly: share.UploadOnly, AllowHooks: share.AllowHooks,
	}
	// Check the label before showing it, because a compromised member could have stored any text.
	if sharename.Check(share.Label) == nil {
		guest.Label = share.Label
	}
	if maker, err := s.get(cmp.Or(share.AddedBy, share.Maker)); err == nil {
		guest.Device = maker.Name
	}
	if person, err := s.get(share.Person); err == nil {
		guest.Person = person.Name
		guest.PersonTitle = spelling.Title(person.Name, person.Label)
	}
	if share.Kind == command.ShareLink || share.Root != entry.Root {
		s.describeRoot(&guest, share)
	}
	if guest.Accepted {
		guest.LastContact, guest.Online = s.opts.Host.LastContact(share.ID)
		condition := s.opts.Host.Condition(share)
		guest.Left = condition == protocol.Left
		guest.NeedsQuota = condition == protocol.NeedsQuota && guest.State == api.GuestActive
	} else {
		guest.AcceptBy = share.Deadline()
	}
	return guest
}
