package meta

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// MaxShares limits the shares of a cluster that are not revoked.
const MaxShares = 4096

// MaxLabel is the longest Share.Label in bytes.
const MaxLabel = 255

// Values of Outcome.Reason for shares. ShareAccept is also refused with ReasonUnknownInvite and ReasonUsedInvite.
const (
	// ReasonShareEnded means that the share is unknown, revoked, expired or suspended.
	ReasonShareEnded = "the share has ended"
	// ReasonNameTaken means that a member, or another guest of the folder, has the name.
	ReasonNameTaken = "a machine or another guest of this folder has that name"
	// ReasonKeyTaken means that the key is or was a member's or another guest's.
	ReasonKeyTaken = "the key has been used by another machine or guest"
)

// shareWriter changes the records of shares, their indexes and their usage.
type shareWriter struct {
	txn       *txn
	actions   *announcer
	revisions revisionWriter // commits the saves of guests
}

func (w shareWriter) shareCmd(e logEntry, c command.ShareCmd) (Outcome, error) {
	if c.Quota < 0 || c.Limit < 0 {
		return refused("a quota cannot be negative"), nil
	}
	if out, err := w.checkRequester(e, c); err != nil || out.Kind != Accepted {
		return out, err
	}
	switch c.Op {
	case command.ShareAdd:
		return w.addShare(e, c)
	case command.ShareAccept:
		return w.acceptShare(e, c)
	case command.ShareSet, command.ShareRevoke:
		return w.changeShare(e, c)
	case command.ShareSalt:
		return w.saltShare(c)
	case command.DeviceAdd:
		return w.addDevice(e, c)
	case command.DevicePair:
		return w.pairDevice(e, c)
	case command.DeviceRevoke:
		return w.updateDevice(e, c.ID, func(s *Share) { s.Revoked = true })
	case command.PersonAdd:
		return w.addPerson(e, c)
	case command.PersonGrant:
		return w.grantFolder(e, c)
	case command.PersonAddDevice:
		return w.addCredential(e, c)
	case command.PersonMount:
		return w.renameMount(c)
	case command.PersonRenew:
		return acceptedOutcome, w.renewFingerprints(e)
	}
	return refused("unknown share operation %d", c.Op), nil
}

func (s Share) outcome(kind OutcomeKind) Outcome {
	return Outcome{Kind: kind, Detail: wire.PutFixed(s.ID)}
}

// checkNew judges what all new shares have in common. It returns Accepted if c may add one to each of the folders.
func (w shareWriter) checkNew(e logEntry, c command.ShareCmd, folders ...id.Folder) (Outcome, error) {
	if c.ID == (command.ShareID{}) || c.Invitation.IsZero() {
		return refused("a share needs an ID and an invitation"), nil
	}
	if err := id.CheckName(c.Name); err != nil {
		return refused("%v", err), nil
	}
	if len(c.Label) > MaxLabel {
		return refused("the name is too long"), nil
	}
	for _, f := range folders {
		folder, ok, err := reader{w.txn}.folder(f)
		if err != nil {
			return Outcome{}, err
		}
		if !ok || folder.Removed {
			return refused("unknown or removed folder"), nil
		}
	}
	all, err := w.txn.shares().records()
	if err != nil {
		return Outcome{}, err
	}
	count, nameTaken := 0, false
	for _, s := range all {
		switch {
		case s.ID == c.ID && s.Invitation == c.Invitation:
			return s.outcome(Unchanged), nil
		case s.ID == c.ID || s.Invitation == c.Invitation:
			return refused("another share has the same ID or invitation"), nil
		case s.State(e.timestamp()) == ShareRevoked:
			continue
		case s.Name == c.Name && s.Kind != command.SharePerson: // A person's computer can be a guest of the same name.
			bothDevices := s.Kind == command.ShareDevice && c.Op == command.DeviceAdd
			nameTaken = nameTaken || bothDevices || slices.Contains(folders, s.Folder)
		}
		count++
	}
	members, err := w.txn.members().Names()
	if err != nil {
		return Outcome{}, err
	}
	for _, name := range members {
		nameTaken = nameTaken || name == c.Name
	}
	if nameTaken {
		return refused(ReasonNameTaken), nil
	}
	if count+len(folders) > MaxShares {
		return refused("the cluster has reached its limit of %d shares; remove one with `lockstep share rm`", MaxShares), nil
	}
	return Outcome{Kind: Accepted}, nil
}

// revokeLapsed keeps a later leader's clock from bringing back a share whose name or place is given away.
func (w shareWriter) revokeLapsed(e logEntry) error {
	return w.updateShares(func(s *Share) { s.Revoked = s.State(e.timestamp()) == ShareRevoked })
}

func (w shareWriter) addShare(e logEntry, c command.ShareCmd) (Outcome, error) {
	if out, err := w.checkNew(e, c, c.Folder); err != nil || out.Kind != Accepted {
		return out, err
	}
	if out, err := w.checkMaker(e, c); err != nil || out.Kind != Accepted {
		return out, err
	}
	state, err := reader{w.txn}.state(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	problem, err := w.checkKind(c, id.Revision(state.Revision))
	if err != nil {
		return Outcome{}, err
	}
	if problem != "" {
		return refused("%s", problem), nil
	}
	maker, _, err := w.txn.shares().Get(c.Maker)
	if err != nil {
		return Outcome{}, err
	}
	action := Action{
		Kind: ActionShareAdd, Folder: c.Folder, NodeName: c.Name, Share: c.Kind, ShareID: c.ID, Maker: cmp.Or(c.By, c.Maker),
	}
	if err := w.actions.announce(e, action); err != nil {
		return Outcome{}, err
	}
	if err := w.revokeLapsed(e); err != nil {
		return Outcome{}, err
	}
	s := Share{
		ID: c.ID, Folder: c.Folder, Name: c.Name, Invitation: c.Invitation, Write: c.Write, First: id.Revision(state.Revision),
		Quota: c.Quota, Expires: c.Expires, Created: e.timestamp(), CreatedBy: e.env.Node,
		Kind: c.Kind, UploadOnly: c.UploadOnly, Root: c.Root, Revision: c.Revision, AllowHooks: c.AllowHooks,
		Label: c.Label, Maker: c.Maker, Personal: Personal{Person: maker.Person, AddedBy: c.By},
	}
	if s.Kind != command.ShareWithGuest {
		s.Guest = c.Guest
		w.txn.set(guestKey(s.Guest), wire.PutFixed(s.ID))
	}
	w.putShare(s)
	w.txn.set(invitationKey(s.Invitation), wire.PutFixed(s.ID))
	return s.outcome(Accepted), nil
}

func (w shareWriter) acceptShare(e logEntry, c command.ShareCmd) (Outcome, error) {
	s, ok, err := w.txn.shares().shareOfKind(command.ShareWithGuest, invitationKey(c.Invitation))
	if err != nil {
		return Outcome{}, err
	}
	state := s.State(e.timestamp())
	switch {
	case !ok || c.Guest.IsZero():
		return refused(ReasonUnknownInvite), nil
	case !s.Guest.IsZero() && s.Guest != c.Guest:
		return refused(ReasonUsedInvite), nil
	case state == ShareActive:
		return s.outcome(Unchanged), nil
	case state != ShareInvited:
		return refused(ReasonShareEnded), nil
	}
	taken, err := w.txn.members().KnowsKey(c.Guest)
	if err != nil {
		return Outcome{}, err
	}
	if taken {
		return refused(ReasonKeyTaken), nil
	}
	s.Guest = c.Guest
	s.Salt = c.Salt
	w.putShare(s)
	w.txn.set(guestKey(s.Guest), wire.PutFixed(s.ID))
	return s.outcome(Accepted), nil
}

func (w shareWriter) changeShare(e logEntry, c command.ShareCmd) (Outcome, error) {
	old, ok, err := w.txn.shares().Get(c.ID)
	switch {
	case err != nil:
		return Outcome{}, err
	case c.Op == command.ShareRevoke && old.Kind.IsCredential():
		return w.revokeCredential(e, c, old)
	case old.Revoked && c.Op == command.ShareRevoke:
		return old.outcome(Unchanged), nil
	case !ok || old.Revoked:
		return refused(ReasonShareEnded), nil
	}
	pruned, err := reader{w.txn}.isPruned(old.Folder, old.Revision)
	if err != nil {
		return Outcome{}, err
	}
	s := old
	switch {
	case c.Op == command.ShareRevoke:
		s.Revoked = true
	case old.hasLapsed(e.timestamp()):
		return refused(ReasonShareEnded), nil
	case pruned:
		return refused(ReasonRootGone), nil
	case c.Set&old.fixedFields() != 0:
		return refused(ReasonFixedRights), nil
	case old.Kind == command.ShareDevice:
		return w.updateDevice(e, old.Device, func(s *Share) { *s = s.withSettings(c) })
	default:
		s = s.withSettings(c)
		if err := w.updateDependents(old, s); err != nil {
			return Outcome{}, err
		}
	}
	if s == old {
		return s.outcome(Unchanged), nil
	}
	s.ChangedBy = e.env.Node
	w.putShare(s)
	return s.outcome(Accepted), nil
}

// withSettings returns s with the changes of a ShareSet.
func (s Share) withSettings(c command.ShareCmd) Share {
	if c.Set&command.SetWrite != 0 {
		s.Write = c.Write
	}
	if c.Set&command.SetQuota != 0 {
		s.Quota = c.Quota
	}
	if c.Set&command.SetExpires != 0 {
		s.Expires = c.Expires
	}
	if c.Set&command.SetAllowHooks != 0 {
		s.AllowHooks = c.AllowHooks
	}
	if c.Set&command.SetLimit != 0 && s.IsPerson() {
		s.Limit = c.Limit
	}
	if c.Resume {
		if s.Suspended {
			s.ResumedBy = c.By
		}
		s.resume()
	}
	return s
}

func (s *Share) resume() {
	s.Suspended = false
	s.SuspendedFor = ""
	s.SuspendedWith = command.ShareID{}
	s.Replaced = false
	if !s.IsPerson() {
		s.Renewal = id.Digest{}
	}
}

// updateShares lets update modify each share that is not revoked. A log entry may call it only once,
// because it does not see the entry's own writes.
func (w shareWriter) updateShares(update func(*Share)) error {
	all, err := w.txn.shares().records()
	if err != nil {
		return err
	}
	for _, old := range all {
		s := old
		update(&s)
		if s != old && !old.Revoked {
			w.putShare(s)
		}
	}
	return nil
}

// suspendSharesOf suspends what a removed member has granted, because it may have been stolen. That includes what
// was added through the devices that it has granted.
func (w shareWriter) suspendSharesOf(r command.NodeRecord) error {
	all, err := w.txn.shares().records()
	if err != nil {
		return err
	}
	suspects := suspectsOfMember(all, r.ID)
	return w.updateSharesOnDeparture(func(s *Share) {
		if s.GrantedBy(r.ID) {
			s.suspend()
			s.SuspendedFor = r.Name
			return
		}
		suspects.suspendAdded(s, r.Name)
	})
}

// recoverShares suspends all shares, because a recovered history may lack a revocation. It may lack files too, so
// the data fingerprints are renewed.
func (w shareWriter) recoverShares(e logEntry) error {
	return w.updateSharesOnDeparture(func(s *Share) {
		s.suspend()
		s.renewFingerprint(e)
	})
}

func (w shareWriter) revokeSharesOf(f id.Folder) error {
	return w.updateShares(func(s *Share) {
		if s.Folder == f {
			s.Revoked = true
		}
	})
}

// transferShares keeps a member responsible for its shares when it gets a new key.
func (w shareWriter) transferShares(old, newID id.Node) error {
	return w.updateSharesOnDeparture(func(s *Share) {
		if s.CreatedBy == old {
			s.CreatedBy = newID
		}
		if s.ChangedBy == old {
			s.ChangedBy = newID
		}
	})
}
