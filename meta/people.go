package meta

import (
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// A person is a group of Share records, so that revoking, suspending and merging histories treat people like any
// other access:
//
//	sam           SharePerson    her own folder. This record is the person: its ID is the Person of all the others.
//	├─ sam        SharePerson    one for each other folder that she was given
//	│  └─ link-…  ShareLink      Maker is her share of the link's folder
//	├─ sam.phone  ShareBrowser   a secret, and the author of the saves that are made with it
//	└─ sam.pc     ShareApp       AddedBy is sam.phone
//
// A request brings the secret of a device, and names a folder. ShareView.AsUsedBy combines the two records.

// MaxPersonDevices limits the devices of one person that are not revoked. It applies only to those that the person
// adds, so that a thief who adds many cannot keep a member from adding another.
const MaxPersonDevices = 20

// Values of Outcome.Reason for people.
const (
	ReasonPersonExists   = "there is already a person of that name"
	ReasonOwnFolder      = "a person's own folder cannot be given to another person"
	ReasonHasFolder      = "the person already has this folder"
	ReasonMountTaken     = "another folder of the person has that name"
	ReasonTooManyDevices = "the person has reached the limit of devices"
)

// Personal has the fields of a Share that only a person's folders, devices and links have.
type Personal struct {
	// Person is the ID of the share of the person's own folder. Revoking that share revokes all that have this value.
	Person command.ShareID
	// Mount is the name under which the person's apps show the folder, inside the own folder. It is empty for that one.
	Mount string
	// Limit is the most bytes that the current files of the own folder may have, or 0 for no limit.
	Limit int64
	// AddedBy is the device through which the person added this device or link, or zero if a member's user did.
	// ResumedBy is the same for the last end of a link's suspension.
	AddedBy, ResumedBy command.ShareID
	// SuspendedWith is set if the share is suspended only because that device has added it. Resuming the device then
	// resumes the share too.
	SuspendedWith command.ShareID
	// Lost is true for a device that was revoked as lost.
	Lost bool
	// Renewal is the part of DataFingerprint that changes. It starts as zero. A person's other folders have one while
	// they are suspended. Nothing reads that, but all machines must agree on it.
	Renewal id.Digest
}

// IsPersonal reports whether s is a person's folder, device or link.
func (s Share) IsPersonal() bool { return s.Person != command.ShareID{} }

// IsPerson reports whether s is the share of a person's own folder, which stands for the person.
func (s Share) IsPerson() bool { return s.IsPersonal() && s.ID == s.Person }

// FoldersOf returns the shares of a person's folders that are not revoked, sorted by ID. It returns none for an unknown
// or removed person.
func (v ShareView) FoldersOf(person command.ShareID) ([]Share, error) {
	prefix := shareKey(keyPerson, person)
	shares, _, err := remember(v.d, prefix, func() (shares []Share, _ bool, err error) {
		err = v.d.prefix(prefix, func(key, _ []byte) error {
			i, err := wire.GetFixed[command.ShareID](key[len(prefix):])
			if err != nil {
				return err
			}
			s, ok, err := v.Get(i)
			if ok && !s.Revoked {
				shares = append(shares, s)
			}
			return err
		})
		return shares, len(shares) > 0, err
	})
	return slices.Clone(shares), err
}

// OwnerOf returns the person whose own folder f is, unless that person was removed.
func (v ShareView) OwnerOf(f id.Folder) (person command.ShareID, ok bool, _ error) {
	// No row leads from a folder to its person. This reads all shares, but only once after each change to a record.
	owners, _, err := remember(v.d, []byte{keyShare, 'o'}, func() (map[id.Folder]command.ShareID, bool, error) {
		all, err := v.records()
		owners := make(map[id.Folder]command.ShareID)
		for _, s := range all {
			if s.IsPerson() && !s.Revoked {
				owners[s.Folder] = s.ID
			}
		}
		return owners, true, err
	})
	person, ok = owners[f]
	return person, ok, err
}

// AsUsedBy returns a share, in any state, if saves through it may have the given author. That is Share.Guest, except
// for a person's share, which each of their paired devices may use. The result then has the Guest and the Name of the
// device, and is revoked or suspended if either record is. Such a result must not be stored.
func (v ShareView) AsUsedBy(share command.ShareID, author id.Node) (Share, bool, error) {
	s, ok, err := v.Get(share)
	if err != nil || !ok {
		return Share{}, false, err
	}
	if s.Kind != command.SharePerson {
		return s, s.Guest == author, nil
	}
	device, ok, err := v.OfAuthor(author)
	if err != nil || !ok {
		return Share{}, false, err
	}
	if !device.Kind.IsCredential() || device.Person != s.Person {
		return Share{}, false, nil
	}
	s.Guest = device.Guest
	s.Name = device.Name
	s.Revoked = s.Revoked || device.Revoked
	s.Suspended = s.Suspended || device.Suspended
	return s, true, nil
}

// OfAuthor returns the share or the person's device, in any state, whose saves have the given author.
func (v ShareView) OfAuthor(author id.Node) (Share, bool, error) {
	return v.indexedShare(guestKey(author))
}

// RoomInFolder returns by how many bytes saves through s may make its folder grow. isLimited is false unless s is a
// person's own folder that has a limit, or one of their links into it.
func (v ShareView) RoomInFolder(s Share) (room int64, isLimited bool, _ error) {
	if !s.IsPersonal() {
		return 0, false, nil
	}
	person, _, err := v.record(s.Person)
	if err != nil || person.Limit == 0 || person.Folder != s.Folder {
		return 0, false, err
	}
	state, err := v.d.state(s.Folder)
	if err != nil {
		return 0, false, err
	}
	used := min(state.Bytes, uint64(person.Limit))
	return person.Limit - int64(used), true, nil
}

// checkRequester returns Accepted unless a person's device asks for c and may not. The member that took the request
// has checked the same, but it may have missed a revocation.
func (w shareWriter) checkRequester(e logEntry, c command.ShareCmd) (Outcome, error) {
	if c.By == (command.ShareID{}) {
		return acceptedOutcome, nil
	}
	device, _, err := w.txn.shares().Get(c.By)
	if err != nil {
		return Outcome{}, err
	}
	if !device.Kind.IsCredential() || device.State(e.timestamp()) != ShareActive {
		return refused(ReasonShareEnded), nil
	}
	subjectID := c.ID
	switch c.Op {
	case command.ShareAdd:
		subjectID = c.Maker
	case command.PersonAddDevice:
		subjectID = c.Person
	}
	subject, _, err := w.txn.shares().Get(subjectID)
	if err != nil {
		return Outcome{}, err
	}
	if subject.Person != device.Person || !mayRequest(device.Kind, c, subject) {
		return refused("the device may not do that"), nil
	}
	return acceptedOutcome, nil
}

// mayRequest reports whether a kind of device may ask for a command that concerns subject, a share of its own person.
func mayRequest(device command.ShareKind, c command.ShareCmd, subject Share) bool {
	switch c.Op {
	case command.ShareAdd, command.PersonMount:
		return true
	case command.PersonAddDevice:
		return device == command.ShareBrowser
	case command.ShareRevoke:
		if device == command.ShareApp { // An app can only sign out. Reporting a loss would suspend other shares.
			return subject.ID == c.By && !c.Lost
		}
		// Which folders a person has is not up to them.
		return subject.Kind != command.SharePerson
	case command.ShareSet:
		// Only a member resumes a device. Otherwise a thief could resume his own devices from a second stolen one.
		return device == command.ShareBrowser && subject.Kind == command.ShareLink && c.Set == 0
	}
	return false
}

func (w shareWriter) addPerson(e logEntry, c command.ShareCmd) (Outcome, error) {
	if err := id.CheckName(c.Name); err != nil {
		return refused("%v", err), nil
	}
	if len(c.Label) > MaxLabel {
		return refused("the name is too long"), nil
	}
	own := Share{
		ID: c.ID, Name: c.Name, Label: c.Label, Folder: c.Folder, Write: true,
		Personal: Personal{Person: c.ID, Limit: c.Limit},
	}
	out, err := w.addPersonFolder(e, own)
	if err != nil || out.Kind != Accepted {
		return out, err
	}
	return out, w.markFolder(own.Folder, own.Name)
}

// markFolder records whose own folder f is. An empty name means that it is nobody's.
func (w shareWriter) markFolder(f id.Folder, person string) error {
	folder, _, err := reader{w.txn}.folder(f)
	if err != nil || folder.Person() == person {
		return err
	}
	folder.Options = mergeOptions(folder.Options, map[string]string{command.OptionPerson: person})
	w.txn.set(folderKey(keyFolder, folder.ID), packRow(folder.row()))
	return nil
}

func (w shareWriter) grantFolder(e logEntry, c command.ShareCmd) (Outcome, error) {
	person, _, err := w.txn.shares().Get(c.Person)
	switch {
	case err != nil:
		return Outcome{}, err
	case !person.IsPerson(), person.Revoked:
		return refused(ReasonShareEnded), nil
	case !isMountName(c.Mount):
		return refused("invalid name for a folder"), nil
	}
	out, err := w.addPersonFolder(e, Share{
		ID: c.ID, Name: person.Name, Label: person.Label, Folder: c.Folder, Write: c.Write,
		Personal: Personal{Person: person.ID, Mount: c.Mount},
	})
	if err != nil || out.Kind != Accepted {
		return out, err
	}
	// The folder of a removed person stays private, but only until it is given to someone else.
	return out, w.markFolder(c.Folder, "")
}

func isMountName(name string) bool {
	isOneName := !strings.Contains(name, "/")
	return isOneName && len(name) <= MaxLabel && id.Path(name).Check() == nil
}

// addPersonFolder completes and stores s, a new share of one folder for a person.
func (w shareWriter) addPersonFolder(e logEntry, s Share) (Outcome, error) {
	s.Kind = command.SharePerson
	s.Created = e.timestamp()
	s.CreatedBy = e.env.Node
	if out, err := w.checkPersonFolder(e, s); err != nil || out.Kind != Accepted {
		return out, err
	}
	state, err := reader{w.txn}.state(s.Folder)
	if err != nil {
		return Outcome{}, err
	}
	s.First = id.Revision(state.Revision)
	action := Action{Kind: ActionShareAdd, Folder: s.Folder, NodeName: s.Name, Share: s.Kind, ShareID: s.ID}
	if err := w.actions.announce(e, action); err != nil {
		return Outcome{}, err
	}
	w.putShare(s)
	return s.outcome(Accepted), nil
}

// checkPersonFolder is like checkNew, for a share that has no secret.
func (w shareWriter) checkPersonFolder(e logEntry, s Share) (Outcome, error) {
	if s.ID == (command.ShareID{}) {
		return refused("a share needs an ID"), nil
	}
	folder, ok, err := reader{w.txn}.folder(s.Folder)
	if err != nil {
		return Outcome{}, err
	}
	if !ok || folder.Removed {
		return refused("unknown or removed folder"), nil
	}
	all, err := w.txn.shares().records()
	if err != nil {
		return Outcome{}, err
	}
	if i := slices.IndexFunc(all, func(other Share) bool { return other.ID == s.ID }); i >= 0 {
		if all[i].Person == s.Person && all[i].Folder == s.Folder {
			return all[i].outcome(Unchanged), nil
		}
		return refused("another share has the same ID"), nil
	}
	all = slices.DeleteFunc(all, func(other Share) bool { return other.State(e.timestamp()) == ShareRevoked })
	for _, other := range all {
		if why := s.clashWith(other); why != "" {
			return refused("%s", why), nil
		}
	}
	if len(all) >= MaxShares {
		return refused("the cluster has reached its limit of %d shares", MaxShares), nil
	}
	return acceptedOutcome, nil
}

// clashWith returns the reason why s and other cannot both be in force, or "" if they can.
func (s Share) clashWith(other Share) string {
	isPersonFolder, otherIsPersonFolder := s.Kind == command.SharePerson, other.Kind == command.SharePerson
	sameFolder := s.Folder == other.Folder
	samePerson := s.Person == other.Person
	eitherIsOwn := s.IsPerson() || other.IsPerson()
	switch {
	case isPersonFolder != otherIsPersonFolder:
		return ""
	case !isPersonFolder:
		if sameFolder && s.Name == other.Name {
			return ReasonNameTaken
		}
	case s.IsPerson() && other.IsPerson() && s.Name == other.Name:
		return ReasonPersonExists
	case samePerson && sameFolder:
		return ReasonHasFolder
	case sameFolder && eitherIsOwn:
		return ReasonOwnFolder
	case samePerson && s.Mount == other.Mount:
		return ReasonMountTaken
	}
	return ""
}

// renameMount leaves ChangedBy alone, because it grants nothing.
func (w shareWriter) renameMount(c command.ShareCmd) (Outcome, error) {
	s, _, err := w.txn.shares().Get(c.ID)
	switch {
	case err != nil:
		return Outcome{}, err
	case s.Mount == "", s.Revoked:
		return refused(ReasonShareEnded), nil
	case s.Mount == c.Mount:
		return s.outcome(Unchanged), nil
	case !isMountName(c.Mount):
		return refused("invalid name for a folder"), nil
	}
	others, err := w.txn.shares().FoldersOf(s.Person)
	if err != nil {
		return Outcome{}, err
	}
	if slices.ContainsFunc(others, func(other Share) bool { return other.Mount == c.Mount }) {
		return refused(ReasonMountTaken), nil
	}
	s.Mount = c.Mount
	w.putShare(s)
	return s.outcome(Accepted), nil
}

// addCredential adds a device to a person. Its record is in the person's own folder, where its name must be unique.
func (w shareWriter) addCredential(e logEntry, c command.ShareCmd) (Outcome, error) {
	person, _, err := w.txn.shares().Get(c.Person)
	switch {
	case err != nil:
		return Outcome{}, err
	case !person.IsPerson(), person.Revoked:
		return refused(ReasonShareEnded), nil
	case !c.Kind.IsCredential():
		return refused("unknown kind of device"), nil
	case !strings.HasPrefix(c.Name, person.Name+"."): // Its saves could otherwise pass for someone else's.
		return refused("a device's name must begin with that of its person"), nil
	}
	if out, err := w.checkNew(e, c, person.Folder); err != nil || out.Kind != Accepted {
		return out, err
	}
	if out, err := w.checkDeviceCount(e, c); err != nil || out.Kind != Accepted {
		return out, err
	}
	device := Share{
		ID: c.ID, Kind: c.Kind, Name: c.Name, Label: c.Label, Folder: person.Folder, Invitation: c.Invitation,
		Created: e.timestamp(), CreatedBy: e.env.Node, Personal: Personal{Person: person.ID, AddedBy: c.By},
	}
	if c.Kind == command.ShareApp { // A browser becomes an author when it is paired.
		device.Guest = authorOf(c.ID, c.Invitation)
		taken, err := w.txn.members().KnowsKey(device.Guest)
		if err != nil || taken {
			return refused(ReasonKeyTaken), err
		}
	}
	action := Action{Kind: ActionShareAdd, NodeName: c.Name, Share: c.Kind, ShareID: c.ID, Maker: c.By}
	if err := w.actions.announce(e, action); err != nil {
		return Outcome{}, err
	}
	if err := w.revokeLapsed(e); err != nil {
		return Outcome{}, err
	}
	w.putShare(device)
	w.txn.set(invitationKey(device.Invitation), wire.PutFixed(device.ID))
	if !device.Guest.IsZero() {
		w.txn.set(guestKey(device.Guest), wire.PutFixed(device.ID))
	}
	return device.outcome(Accepted), nil
}

// checkDeviceCount returns Accepted unless c would exceed MaxPersonDevices.
func (w shareWriter) checkDeviceCount(e logEntry, c command.ShareCmd) (Outcome, error) {
	if c.By == (command.ShareID{}) {
		return acceptedOutcome, nil
	}
	all, err := w.txn.shares().records()
	if err != nil {
		return Outcome{}, err
	}
	count := 0
	for _, s := range all {
		if s.Person == c.Person && s.Kind.IsCredential() && s.State(e.timestamp()) != ShareRevoked {
			count++
		}
	}
	if count >= MaxPersonDevices {
		return refused(ReasonTooManyDevices), nil
	}
	return acceptedOutcome, nil
}

// revokeCredential revokes a person's device. A device that is revoked already can still be declared lost, because
// a thief may have revoked it from another device that he had added. ChangedBy keeps naming the member that resumed
// the device, so that removing that member still suspends what the device has added.
func (w shareWriter) revokeCredential(e logEntry, c command.ShareCmd, old Share) (Outcome, error) {
	if old.Revoked && !c.Lost {
		return old.outcome(Unchanged), nil
	}
	if c.Lost {
		all, err := w.txn.shares().records()
		if err != nil {
			return Outcome{}, err
		}
		// Spare the device that reports the loss. People often report it from one that the lost phone had added.
		suspects := suspectsOfDevices(all, []command.ShareID{old.ID}, c.By)
		err = w.updateShares(func(s *Share) {
			if s.ID != c.By {
				suspects.suspendAdded(s, old.Name)
			}
		})
		if err != nil {
			return Outcome{}, err
		}
	}
	s := old
	s.Revoked = true
	s.Lost = c.Lost
	w.putShare(s)
	return s.outcome(Accepted), nil
}

// updateDependents carries the change of a person's share from old to s over to the shares that depend on it.
func (w shareWriter) updateDependents(old, s Share) error {
	if s.Kind == command.SharePerson && !s.Write {
		return w.revokeUploadLinks(s.ID)
	}
	if s.Kind.IsCredential() && old.Suspended && !s.Suspended {
		return w.resumeWith(s.ID)
	}
	return nil
}

// revokeUploadLinks ends the links that exceed the rights of a maker who can only read. They stay revoked if the maker
// is later allowed to write again.
func (w shareWriter) revokeUploadLinks(maker command.ShareID) error {
	return w.updateShares(func(link *Share) {
		if link.Maker == maker && link.Write {
			link.Revoked = true
		}
	})
}

// resumeWith resumes the devices and links that were suspended only along with a device, and then in turn those that
// were suspended along with them.
func (w shareWriter) resumeWith(device command.ShareID) error {
	all, err := w.txn.shares().records()
	if err != nil {
		return err
	}
	resumed := map[command.ShareID]bool{device: true}
	follows := func(s Share) bool { return !s.Revoked && resumed[s.SuspendedWith] }
	addAll(resumed, all, follows)
	return w.updateShares(func(s *Share) {
		if resumed[s.ID] {
			s.resume()
		}
	})
}

// addAll adds to set the IDs of the shares that belong to it. Each addition can make further shares belong.
func addAll(set map[command.ShareID]bool, all []Share, belongs func(Share) bool) {
	for hasGrown := true; hasGrown; {
		hasGrown = false
		for _, s := range all {
			if !set[s.ID] && belongs(s) {
				set[s.ID] = true
				hasGrown = true
			}
		}
	}
}

// suspects is the set of people's devices that a thief may have. It includes revoked ones, because a thief could
// otherwise hide a device by revoking the one with which he added it.
type suspects map[command.ShareID]bool

// suspectsOfDevices returns the given devices, and all that were added through a suspect, except spared.
func suspectsOfDevices(all []Share, devices []command.ShareID, spared command.ShareID) suspects {
	set := make(suspects)
	for _, device := range devices {
		set[device] = true
	}
	addAll(set, all, func(s Share) bool {
		return s.Kind.IsCredential() && s.ID != spared && set[s.AddedBy]
	})
	return set
}

// suspectsOfMember is like suspectsOfDevices, for the devices that a member has granted.
func suspectsOfMember(all []Share, member id.Node) suspects {
	var granted []command.ShareID
	for _, s := range all {
		if s.Kind.IsCredential() && s.GrantedBy(member) {
			granted = append(granted, s.ID)
		}
	}
	return suspectsOfDevices(all, granted, command.ShareID{})
}

func (set suspects) haveGranted(s Share) bool { return set[s.AddedBy] || set[s.ResumedBy] }

// suspendAdded suspends s if a suspect has added or resumed it. cause becomes its SuspendedFor.
func (set suspects) suspendAdded(s *Share, cause string) {
	if !set.haveGranted(*s) {
		return
	}
	// If s is in doubt for several causes, resuming one device does not settle them all.
	hasOneCause := !s.Suspended && !set[s.ResumedBy]
	s.suspend()
	s.SuspendedFor = cause
	if hasOneCause {
		s.SuspendedWith = s.AddedBy
	}
}

// SuspendedByRemoval returns the shares, sorted by ID, that the removal of a member would suspend.
func (v ShareView) SuspendedByRemoval(member id.Node) ([]Share, error) {
	all, err := v.records()
	if err != nil {
		return nil, err
	}
	suspects := suspectsOfMember(all, member)
	return slices.DeleteFunc(all, func(s Share) bool {
		isAffected := s.GrantedBy(member) || suspects.haveGranted(s)
		return s.Revoked || !isAffected
	}), nil
}
