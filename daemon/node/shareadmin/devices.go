package shareadmin

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/share/sharename"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// AddDevice handles api.OpDeviceAdd.
func (s *Service) AddDevice(ctx context.Context, r api.DeviceAddRequest) (none api.Pairing, _ error) {
	const action = "add device"
	if s.opts.Proposer.Level() < level.Devices {
		return none, reason.Errorf(reason.UpgradeUnfinished(), "%s: the upgrade of your machines is not finished", action)
	}
	earlier, exists, err := s.findDevice(ctx, r.Name)
	if err != nil {
		return none, err
	}
	if exists && earlier.PairBy.IsZero() {
		return none, reason.Errorf(reason.DeviceExists(earlier.Name), "%s: %s is already paired", action, earlier.Name)
	}
	at, err := s.pairingSite(action)
	if err != nil {
		return none, err
	}
	if r.DryRun {
		return api.Pairing{Serving: at.Describe()}, nil
	}
	code := newCode()
	cmd, err := s.deviceCommand(action, r, code)
	if err != nil {
		return none, err
	}
	if exists {
		if _, err := s.commit(ctx, action, command.ShareCmd{Op: command.DeviceRevoke, ID: earlier.id}); err != nil {
			return none, err
		}
	}
	if _, err := s.commit(ctx, action, cmd); err != nil {
		return none, err
	}
	added, _, err := s.deviceCalled(cmd.Name)
	if err != nil {
		return none, err
	}
	var folders []meta.Folder
	for _, granted := range added.Folders {
		if folder, err := s.opts.Folders.ByName(granted.Name); err == nil {
			folders = append(folders, folder)
		}
	}
	serving := s.opts.Sites.AwaitFolders(ctx, at, folders)
	return api.Pairing{Device: added.Device, Serving: serving, Code: code, URL: at.URL + "/#pair=" + code}, nil
}

// pairingSite returns the site (a machine that serves browsers) at which a new device should pair. The site must have
// a certificate that browsers trust.
func (s *Service) pairingSite(action string) (site.Site, error) {
	sites, err := s.opts.Sites.All()
	if err != nil {
		return site.Site{}, err
	}
	if len(sites) == 0 {
		return site.Site{}, reason.Errorf(reason.NoTrustedSite(),
			"%s: none of your machines serves your files to browsers now", action)
	}
	i := slices.IndexFunc(sites, site.Site.CanPair)
	if i < 0 {
		return site.Site{}, reason.Errorf(reason.NoTrustedSite(),
			"%s: pairing needs a certificate that browsers trust, and %s has none", action, sites[0].URL)
	}
	return sites[i], nil
}

func (s *Service) deviceCommand(action string, r api.DeviceAddRequest, code string) (cmd command.ShareCmd, err error) {
	cmd = command.ShareCmd{Op: command.DeviceAdd, Kind: command.ShareDevice, Invitation: hashCode(code)}
	rand.Read(cmd.ID[:]) // never fails: crypto/rand aborts the process instead
	if cmd.Name, cmd.Label, err = s.names(action, r.Name); err != nil {
		return cmd, err
	}
	if len(r.Folders) == 0 {
		return cmd, reason.Errorf(reason.InvalidRequest(), "%s: choose at least one folder", action)
	}
	for _, wanted := range r.Folders {
		folder, err := s.opts.Folders.ByName(wanted.Name)
		if err != nil {
			return cmd, err
		}
		cmd.Grants = append(cmd.Grants, command.Grant{Folder: folder.ID, Write: wanted.Write})
	}
	return cmd, nil
}

// Pair redeems a pairing code. The caller is not authenticated, so the code may be a stranger's guess. Pair returns
// the device's name and its new secret, of which only the hash (id.Sum) is stored. A wrong, used or expired code fails
// with reason.WrongPairingCode. Any other error may reveal internal details, and must not be shown to the caller.
func (s *Service) Pair(ctx context.Context, code string) (secret, name string, _ error) {
	cmd := command.ShareCmd{Op: command.DevicePair, Kind: command.ShareDevice, Invitation: hashCode(code)}
	// Check the code against the local state before contacting the leader, so that a wrong guess costs only a lookup.
	// The local state is recent enough, because AddDevice has waited for this machine to learn the code.
	waiting, err := s.waitingFor(cmd.Invitation)
	if err != nil {
		return "", "", err
	}
	// Make sure that the cluster can commit now. Otherwise the command would stay queued, and use up the code later,
	// when the device is no longer waiting to receive its secret.
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil {
		return "", "", err
	}
	secret = randomText()
	cmd.Secret = id.Sum([]byte(secret))
	if _, err := s.commit(ctx, "pair device", cmd); err != nil {
		return "", "", err
	}
	return secret, waiting.Name, nil
}

// waitingFor finds the device that is waiting to be paired with the code whose hash is given, and returns one of its
// shares. It returns wrongCode if the code is unknown, used or expired.
func (s *Service) waitingFor(code id.Digest) (meta.Share, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	first, _, err := v.Shares().OfSecret(command.ShareDevice, code)
	if err != nil {
		return meta.Share{}, err
	}
	shares, err := v.Shares().OfDevice(first.Device)
	if err != nil {
		return meta.Share{}, err
	}
	for _, share := range shares {
		if share.State(s.opts.Quorum.LeaderTime()) == meta.ShareInvited {
			return share, nil
		}
	}
	return meta.Share{}, wrongCode()
}

func wrongCode() error {
	return reason.Errorf(reason.WrongPairingCode(), "that code is wrong, has been used, or has expired")
}

// DeviceLink makes a link at the request of a paired device. maker is the device's share of the folder in r.Target.
// The request is not trusted. r.Name becomes only the link's label, and the link's real name is generated. Uploads
// through a link appear in history under the link's name, so a device could otherwise pose as someone else.
func (s *Service) DeviceLink(ctx context.Context, maker meta.Share, r api.ShareLinkRequest) (api.ShareLink, error) {
	// Check the folder before resolving any path. The state machine would refuse a link to another folder too, but an
	// earlier error could already have told the device which paths exist in that folder.
	folder, err := s.opts.Folders.ByName(r.Target.Folder)
	isPlain := r.Target == api.Target{Folder: r.Target.Folder, Rel: r.Target.Rel}
	if err != nil || !isPlain || folder.ID != maker.Folder {
		return api.ShareLink{}, reason.Errorf(reason.InvalidRequest(), "make link: this device has no such folder")
	}
	if r.UploadOnly && !maker.Write {
		return api.ShareLink{}, reason.Errorf(reason.InvalidRequest(), "make link: this device can only read that folder")
	}
	return s.link(ctx, r, maker.ID)
}

// RemoveDevice handles api.OpDeviceRemove.
func (s *Service) RemoveDevice(ctx context.Context, r api.DeviceRemoveRequest) (api.RemovedDevice, error) {
	const action = "remove device"
	found, exists, err := s.findDevice(ctx, r.Name)
	if err != nil {
		return api.RemovedDevice{}, err
	}
	if !exists {
		return api.RemovedDevice{}, reason.Errorf(reason.NoSuchDevice(), "%s: no device is called %q", action, r.Name)
	}
	if _, err := s.commit(ctx, action, command.ShareCmd{Op: command.DeviceRevoke, ID: found.id}); err != nil {
		return api.RemovedDevice{}, err
	}
	found.State = api.GuestRevoked
	return api.RemovedDevice{Device: found.Device, Warnings: s.opts.Revocations.Await(ctx, found.share)}, nil
}

// Devices handles api.OpDevices. It needs no quorum.
func (s *Service) Devices(context.Context, api.DevicesRequest) (api.Devices, error) {
	out := api.Devices{Devices: []api.Device{}}
	devices, err := s.devices()
	for _, d := range devices {
		out.Devices = append(out.Devices, d.Device)
	}
	slices.SortFunc(out.Devices, func(a, b api.Device) int { return strings.Compare(a.Name, b.Name) })
	return out, err
}

type device struct {
	api.Device
	id command.ShareID
	// share is one of the device's shares.
	share meta.Share
}

// findDevice returns the device with the given name, as the user has written it. It first catches up with the leader,
// because another machine may just have added or paired the device.
func (s *Service) findDevice(ctx context.Context, written string) (device, bool, error) {
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil {
		return device{}, false, err
	}
	return s.deviceCalled(sharename.Plain(written))
}

func (s *Service) deviceCalled(name string) (device, bool, error) {
	devices, err := s.devices()
	for _, d := range devices {
		if d.Name == name {
			return d, true, nil
		}
	}
	return device{}, false, err
}

// devices returns the devices that are not revoked, in no order.
func (s *Service) devices() ([]device, error) {
	shares, err := s.current()
	links := make(map[command.ShareID]int)
	byDevice := make(map[command.ShareID][]cluster.NamedShare)
	for _, share := range shares {
		links[share.Maker]++
		if share.Kind == command.ShareDevice {
			byDevice[share.Device] = append(byDevice[share.Device], share)
		}
	}
	var out []device
	for deviceID, own := range byDevice {
		first := s.describe(own[0].FolderName, own[0].Share)
		d := api.Device{
			Name: first.Name, Label: first.Label, State: first.State, PairBy: first.AcceptBy,
			Created: first.Created, CreatedBy: first.CreatedBy,
		}
		for _, share := range own {
			d.Folders = append(d.Folders, api.DeviceFolder{Name: share.FolderName, Write: share.Write})
			d.Links += links[share.ID]
			if last, _ := s.opts.Host.LastContact(share.ID); last.After(d.LastContact) {
				d.LastContact = last
			}
		}
		out = append(out, device{Device: d, id: deviceID, share: own[0].Share})
	}
	return out, err
}
