package shareadmin

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/share/sharename"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// AddDevice handles api.OpDeviceAdd.
func (s *Service) AddDevice(ctx context.Context, r api.DeviceAddRequest) (none api.Pairing, _ error) {
	const op = "add device"
	switch {
	case r.Person == "" && r.App:
		return none, api.Usagef("%s: an app needs a person, whose folders it gets", op)
	case r.Person == "":
		return s.addWithFolders(ctx, op, r)
	case len(r.Folders) > 0:
		return none, api.Usagef("%s: a person's device has that person's folders, so name none", op)
	}
	person, err := s.findPerson(ctx, op, r.Person)
	if err != nil {
		return none, err
	}
	return s.addToPerson(ctx, person, command.ShareID{}, r)
}

// addWithFolders implements AddDevice for a browser that belongs to no person.
func (s *Service) addWithFolders(ctx context.Context, op string, r api.DeviceAddRequest) (none api.Pairing, _ error) {
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil { // Another machine may just have paired it.
		return none, err
	}
	earlier, exists, err := deviceList{s}.deviceCalled(sharename.Plain(r.Name))
	if err != nil {
		return none, err
	}
	if exists && earlier.PairBy.IsZero() {
		return none, api.Failf("%s: %s is already paired", op, earlier.Name).
			WithHint("choose another name").
			WithActions(action.RevokeDevice(earlier.Name).If("to pair it again with other folders, which also ends its links"))
	}
	at, err := s.pairingSite(op)
	if err != nil {
		return none, err
	}
	if r.DryRun {
		return api.Pairing{Serving: at.Describe()}, nil
	}
	code := newCode()
	cmd, err := s.deviceCommand(op, r, code)
	if err != nil {
		return none, err
	}
	if exists {
		if _, err := s.commit(ctx, op, earlier.revocation()); err != nil {
			return none, err
		}
	}
	pairing, err := s.commitDevice(ctx, op, at, cmd)
	if err != nil {
		return none, err
	}
	pairing.Code = code
	pairing.URL = pairingURL(at.URL, code)
	return pairing, nil
}

func pairingURL(origin, code string) string { return origin + "/#pair=" + code }

// addToPerson implements AddDevice for a person. by is as in command.ShareCmd. The caller has caught up with the leader.
func (s *Service) addToPerson(
	ctx context.Context, person meta.Share, by command.ShareID, r api.DeviceAddRequest,
) (api.Pairing, error) {
	if r.App {
		password := randomText()
		pairing, err := s.addCredential(ctx, person, by, r, id.Sum([]byte(password)))
		if err != nil || r.DryRun {
			return pairing, err
		}
		pairing.URL = pairing.ServedBy.URL + "/dav/"
		pairing.User = person.Name
		pairing.Password = password
		pairing.AppLink = "nc://login/user:" + person.Name + "&password:" + password + "&server:" + pairing.ServedBy.URL
		return pairing, nil
	}
	code := newCode()
	pairing, err := s.addCredential(ctx, person, by, r, hashCode(code))
	if err != nil || r.DryRun {
		return pairing, err
	}
	pairing.Code = code
	pairing.URL = pairingURL(pairing.ServedBy.URL, code)
	return pairing, nil
}

// addCredential is like addToPerson, with the hash of the code or password. The result lacks the secret and the URL.
func (s *Service) addCredential(
	ctx context.Context, person meta.Share, by command.ShareID, r api.DeviceAddRequest, secret id.Digest,
) (none api.Pairing, _ error) {
	const op = "add device"
	at, err := s.pairingSite(op)
	if err != nil {
		return none, err
	}
	if r.DryRun {
		return api.Pairing{Serving: at.Describe()}, nil
	}
	if err := sharename.Check(r.Name); err != nil {
		return none, api.Usagef("%s: invalid %w", op, err)
	}
	cmd := command.ShareCmd{
		Op: command.PersonAddDevice, Kind: command.ShareBrowser, Person: person.ID, By: by,
		Name: deviceName(person, r.Name), Label: strings.TrimSpace(r.Name), Invitation: secret,
	}
	if r.App {
		cmd.Kind = command.ShareApp
	}
	rand.Read(cmd.ID[:]) // never fails: crypto/rand aborts the process instead
	if err := s.freeDeviceName(ctx, op, cmd); err != nil {
		return none, err
	}
	return s.commitDevice(ctx, op, at, cmd)
}

// deviceName returns the plain name of a person's device, such as "sam.phone". History shows it as the author.
func deviceName(person meta.Share, written string) string {
	prefix := person.Name + "."
	name := prefix + strings.TrimPrefix(sharename.Plain(written), prefix)
	return name[:min(len(name), id.MaxName)]
}

// freeDeviceName revokes the device that has the name of the one which cmd adds, if its code was never used.
func (s *Service) freeDeviceName(ctx context.Context, op string, cmd command.ShareCmd) error {
	earlier, exists, err := deviceList{s}.deviceCalled(cmd.Name)
	if err != nil || !exists {
		return err
	}
	if earlier.PairBy.IsZero() || earlier.share.Person != cmd.Person {
		return reason.Errorf(reason.GuestNameTaken(), "%s: there is already a device called %s", op, earlier.Name).
			WithActions(action.ReportLost(earlier.Name).If("if that device is lost"))
	}
	revocation := earlier.revocation()
	revocation.By = cmd.By
	_, err = s.commit(ctx, op, revocation)
	return err
}

// commitDevice commits a command that adds a device, and waits briefly until the site knows of it. The result lacks
// the secret and the URL.
func (s *Service) commitDevice(ctx context.Context, op string, at site.Site, cmd command.ShareCmd) (api.Pairing, error) {
	if _, err := s.commit(ctx, op, cmd); err != nil {
		return api.Pairing{}, err
	}
	added, _, err := deviceList{s}.deviceCalled(cmd.Name)
	if err != nil {
		return api.Pairing{}, err
	}
	var folders []meta.Folder
	for _, granted := range added.Folders {
		folder, err := s.opts.Folders.ByName(granted.Name)
		// Leave out an own folder. The server keeps it, but may not have begun yet if the person is new.
		if err == nil && folder.Person() == "" {
			folders = append(folders, folder)
		}
	}
	serving := s.opts.Sites.AwaitFolders(ctx, at, folders)
	return api.Pairing{Device: added.Device, Serving: serving, Fingerprint: s.opts.Sites.Fingerprint(at)}, nil
}

// pairingSite returns the site (a machine that serves browsers) at which a new device should pair. The site must use
// HTTPS, unless it is on loopback.
func (s *Service) pairingSite(op string) (site.Site, error) {
	sites, err := s.opts.Sites.All()
	if err != nil {
		return site.Site{}, err
	}
	if len(sites) == 0 {
		return site.Site{}, reason.Errorf(reason.NoTrustedSite(),
			"%s: none of your machines serves your files to browsers now", op)
	}
	i := slices.IndexFunc(sites, site.Site.CanPair)
	if i < 0 {
		return site.Site{}, reason.Errorf(reason.NoTrustedSite(),
			"%s: pairing needs HTTPS, and %s is not encrypted", op, sites[0].URL)
	}
	return sites[i], nil
}

func (s *Service) deviceCommand(op string, r api.DeviceAddRequest, code string) (cmd command.ShareCmd, err error) {
	cmd = command.ShareCmd{Op: command.DeviceAdd, Kind: command.ShareDevice, Invitation: hashCode(code)}
	rand.Read(cmd.ID[:]) // never fails: crypto/rand aborts the process instead
	if cmd.Name, cmd.Label, err = shareNames(op, r.Name); err != nil {
		return cmd, err
	}
	if len(r.Folders) == 0 {
		return cmd, api.Usagef("%s: choose at least one folder", op)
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
	shares, err := v.Shares().OfCode(code)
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

// RemoveDevice handles api.OpDeviceRemove.
func (s *Service) RemoveDevice(ctx context.Context, r api.DeviceRemoveRequest) (api.RemovedDevice, error) {
	const op = "remove device"
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil { // Another machine may just have added it.
		return api.RemovedDevice{}, err
	}
	name, err := s.fullDeviceName(ctx, op, r)
	if err != nil {
		return api.RemovedDevice{}, err
	}
	return s.removeDevice(ctx, name, r.Lost, meta.Share{})
}

// fullDeviceName returns the plain name of the device that r means, which need not exist.
func (s *Service) fullDeviceName(ctx context.Context, op string, r api.DeviceRemoveRequest) (string, error) {
	if r.Person != "" {
		person, err := s.findPerson(ctx, op, r.Person)
		return deviceName(person, r.Name), err
	}
	// Revoked devices count too. A thief could otherwise revoke the stolen one, and the name would then lead to another
	// person's device, or to none.
	shares, err := s.all()
	if err != nil {
		return "", err
	}
	people := make(map[command.ShareID]meta.Share)
	for _, share := range shares {
		if share.IsPerson() && !share.Revoked {
			people[share.ID] = share
		}
	}
	plain := sharename.Plain(r.Name)
	var candidates []string
	for _, share := range shares {
		person, hasPerson := people[share.Person]
		isPersonal := hasPerson && share.Kind.IsCredential()
		isWithoutPerson := share.Kind == command.ShareDevice && !share.Revoked
		isDevice := isPersonal || isWithoutPerson
		switch {
		case isDevice && share.Name == plain:
			return plain, nil
		case isPersonal && share.Name == person.Name+"."+plain:
			candidates = append(candidates, share.Name)
		}
	}
	slices.Sort(candidates)
	candidates = slices.Compact(candidates)
	switch len(candidates) {
	case 0:
		return plain, nil
	case 1:
		return candidates[0], nil
	}
	return "", api.Usagef("%s: several people have a device called %s; name one of %s",
		op, plain, strings.Join(candidates, ", "))
}

// removeDevice revokes the device with the given plain name. by is the person's device that asks for it, or zero for
// a member's user.
func (s *Service) removeDevice(ctx context.Context, name string, lost bool, by meta.Share) (none api.RemovedDevice, _ error) {
	const op = "remove device"
	before, err := s.all()
	if err != nil {
		return none, err
	}
	found, exists, err := deviceList{s}.deviceCalled(name)
	if err != nil {
		return none, err
	}
	isAllowed := func(share meta.Share) bool { return !by.IsPersonal() || share.Person == by.Person }
	adders := deviceList{s}.addersOfWorking(before, by.ID)
	// A loss concerns every device that has had the name. A thief may have revoked the stolen one, and given its name
	// to a decoy.
	var revocations []command.ShareCmd
	hadName := false
	wasReported := true
	for _, share := range before {
		if !share.Kind.IsCredential() || share.Name != name || share.ID == found.id || !isAllowed(share) {
			continue
		}
		hadName = true
		wasReported = wasReported && share.Lost
		// A second report can matter, because the first spared the device that made it, which may be the thief's.
		changesNothing := share.Lost && by.IsPersonal() && !adders[share.ID]
		if lost && !changesNothing {
			revocations = append(revocations, command.ShareCmd{Op: command.ShareRevoke, ID: share.ID})
		}
	}
	// A new phone often gets the name of the lost one, and is then used to report that loss.
	reportsNamesake := len(revocations) > 0 && found.id == by.ID
	if exists && isAllowed(found.share) && !reportsNamesake {
		revocations = append(revocations, found.revocation()) // Last, because it may be the device that is asking.
	} else {
		found = device{Device: api.Device{Name: name, Folders: []api.DeviceFolder{}}}
	}
	if len(revocations) == 0 && hadName && !by.IsPersonal() {
		if wasReported { // Advise no second report, which would suspend the device that made the first.
			return none, fmt.Errorf("%s: %s is revoked already, and was reported as lost", op, name)
		}
		return none, api.Failf("%s: %s is revoked already", op, name).
			WithActions(action.ReportLost(name).If("if it was lost or stolen"))
	}
	if len(revocations) == 0 {
		return none, reason.Errorf(reason.NoSuchDevice(), "%s: no device is called %q", op, name)
	}
	var revoked meta.Share
	for _, cmd := range revocations {
		cmd.By = by.ID
		cmd.Lost = lost && cmd.Op == command.ShareRevoke // The links of a device without a person end with it.
		if revoked, err = s.commit(ctx, op, cmd); err != nil {
			return none, err
		}
	}
	found.State = api.GuestRevoked
	result := api.RemovedDevice{Device: found.Device, Warnings: s.opts.Revocations.Await(ctx, revoked)}
	result.Suspended, err = cluster.ShareNames(s.opts.Machine, func(share meta.Share) bool {
		return lost && share.Suspended && share.SuspendedFor == name && isAllowed(share)
	})
	return result, err
}

// all returns the records of all shares, including revoked ones.
func (s *Service) all() ([]meta.Share, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	return v.Shares().All()
}

// Devices handles api.OpDevices. It needs no quorum.
func (s *Service) Devices(context.Context, api.DevicesRequest) (api.Devices, error) {
	return deviceList{s}.devicesFor(meta.Share{})
}
