package shareadmin

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// deviceList reads the devices from the records of the shares. It changes nothing.
type deviceList struct{ shares *Service }

type device struct {
	api.Device
	id command.ShareID
	// share is the record of a person's device, or one of the shares of any other.
	share meta.Share
}

// revocation returns the command that revokes d.
func (d device) revocation() command.ShareCmd {
	if d.share.IsPersonal() {
		return command.ShareCmd{Op: command.ShareRevoke, ID: d.id}
	}
	return command.ShareCmd{Op: command.DeviceRevoke, ID: d.id}
}

// devices returns the devices that match and are not revoked, sorted by name. match gets device.share.
func (l deviceList) devices(match func(meta.Share) bool) ([]device, error) {
	shares, err := l.shares.current()
	links := make(map[command.ShareID]int)
	records := make(map[command.ShareID][]cluster.NamedShare) // by device
	folders := make(map[command.ShareID][]api.DeviceFolder)   // by person, or by device if it has none
	for _, share := range shares {
		folder := api.DeviceFolder{Name: share.FolderName, Write: share.Write}
		switch {
		case share.Kind == command.ShareLink:
			links[cmp.Or(share.AddedBy, share.Maker)]++
		case share.Kind == command.ShareDevice:
			records[share.Device] = append(records[share.Device], share)
			folders[share.Device] = append(folders[share.Device], folder)
		case share.Kind.IsCredential():
			records[share.ID] = append(records[share.ID], share)
		case share.IsPerson():
			folders[share.Person] = slices.Insert(folders[share.Person], 0, folder)
		case share.Kind == command.SharePerson:
			folders[share.Person] = append(folders[share.Person], folder)
		}
	}
	var out []device
	for deviceID, own := range records {
		if !match(own[0].Share) {
			continue
		}
		first := l.shares.describe(own[0].FolderName, own[0].Share)
		d := api.Device{
			Name: first.Name, Label: first.Label, State: first.State, PairBy: first.AcceptBy,
			Created: first.Created, CreatedBy: first.CreatedBy, AddedBy: first.Device,
			Person: first.Person, PersonTitle: first.PersonTitle,
			App: own[0].Kind == command.ShareApp, Folders: folders[cmp.Or(own[0].Person, deviceID)],
		}
		d.PausedAfterRestore = d.App && l.shares.opts.Apps.IsPaused(deviceID)
		for _, share := range own {
			d.Links += links[share.ID]
			if last, _ := l.shares.opts.Host.LastContact(share.ID); last.After(d.LastContact) {
				d.LastContact = last
			}
		}
		out = append(out, device{Device: d, id: deviceID, share: own[0].Share})
	}
	slices.SortFunc(out, func(a, b device) int { return strings.Compare(a.Name, b.Name) })
	return out, err
}

// deviceCalled returns the device with the given plain name, unless it is revoked.
func (l deviceList) deviceCalled(name string) (device, bool, error) {
	devices, err := l.devices(func(share meta.Share) bool { return share.Name == name })
	if len(devices) == 0 {
		return device{}, false, err
	}
	return devices[0], true, nil
}

// devicesFor lists the devices of by's person, or all devices if by is zero.
func (l deviceList) devicesFor(by meta.Share) (api.Devices, error) {
	out := api.Devices{Devices: []api.Device{}}
	devices, err := l.devices(func(share meta.Share) bool { return !by.IsPersonal() || share.Person == by.Person })
	if err != nil {
		return out, err
	}
	for _, d := range devices {
		d.Current = d.id == by.ID
		out.Devices = append(out.Devices, d.Device)
	}
	out.Removed, err = l.removedDevices(by)
	return out, err
}

// removedDevices returns api.Devices.Removed. by is as in removeDevice.
func (l deviceList) removedDevices(by meta.Share) ([]api.Device, error) {
	all, err := l.shares.all()
	if err != nil {
		return nil, err
	}
	adders := l.addersOfWorking(all, by.ID)
	byName := make(map[string]api.Device) // The report of a loss covers every device that has had the name.
	for _, share := range all {
		isVisible := !by.IsPersonal() || share.Person == by.Person
		if !isVisible || !share.Revoked || !adders[share.ID] {
			continue
		}
		about := l.shares.describe("", share)
		earlier, hasNamesake := byName[share.Name]
		namesakesAreLost := !hasNamesake || earlier.Lost
		byName[share.Name] = api.Device{
			Lost: share.Lost && namesakesAreLost,
			Name: about.Name, Label: about.Label, State: about.State, Person: about.Person, PersonTitle: about.PersonTitle,
			Folders: []api.DeviceFolder{}, Created: about.Created, CreatedBy: about.CreatedBy, AddedBy: about.Device,
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b api.Device) int { return strings.Compare(a.Name, b.Name) }), nil
}

// addersOfWorking returns the devices whose loss would suspend something that works now, if reporter reported that loss.
// They are those through which a working device or link was added or resumed, directly or through other devices.
func (l deviceList) addersOfWorking(all []meta.Share, reporter command.ShareID) map[command.ShareID]bool {
	addedBy := make(map[command.ShareID]command.ShareID)
	for _, share := range all {
		addedBy[share.ID] = share.AddedBy
	}
	adders := make(map[command.ShareID]bool)
	addWithAncestors := func(device command.ShareID) {
		for device != (command.ShareID{}) && device != reporter && !adders[device] {
			adders[device] = true
			device = addedBy[device]
		}
	}
	now := l.shares.opts.Quorum.LeaderTime()
	for _, share := range all {
		state := share.State(now)
		works := state == meta.ShareActive || state == meta.ShareInvited
		if works && share.ID != reporter {
			addWithAncestors(share.AddedBy)
			addWithAncestors(share.ResumedBy)
		}
	}
	return adders
}
