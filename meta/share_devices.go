package meta

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

const (
	// PairingLifetime is how long a pairing code works. A device that is not paired by then counts as revoked.
	PairingLifetime = 10 * time.Minute
	// MaxDeviceLinks limits the links of one person, or of a device without a person, that are not revoked.
	MaxDeviceLinks = 100
)

// Values of Outcome.Reason for devices. DevicePair is refused with ReasonUnknownInvite.
const (
	ReasonTooManyLinks = "the device has reached its limit of links"
	ReasonFixedRights  = "the rights of a device and of its links cannot be changed"
)

// Domain separators for what is derived from the ID of a device.
const (
	deviceShareDomain  = "lockstep device share v1\x00"
	deviceAuthorDomain = "lockstep device author v1\x00"
)

// deviceShareID returns the ID of a device's nth share. Deriving it finds them all without an index.
func deviceShareID(device command.ShareID, n int) command.ShareID {
	if n == 0 {
		return device
	}
	var number [16]byte
	binary.BigEndian.PutUint64(number[:], uint64(n))
	return scopeToShare(device, deviceShareDomain, number)
}

// OfDevice returns the shares of a device, in any state: one for each folder. It returns none for an unknown device.
func (v ShareView) OfDevice(device command.ShareID) ([]Share, error) {
	var shares []Share
	for {
		s, ok, err := v.Get(deviceShareID(device, len(shares)))
		if err != nil {
			return nil, err
		}
		if !ok || s.Device != device {
			return shares, nil
		}
		shares = append(shares, s)
	}
}

// fixedFields returns the settings that ShareSet must not change, so that a link never exceeds the device that made it.
func (s Share) fixedFields() command.ShareFields {
	switch {
	case s.Kind == command.ShareDevice, s.Kind.IsCredential():
		return ^command.ShareFields(0)
	case s.IsPerson():
		return ^command.SetLimit
	case s.Kind == command.SharePerson:
		return ^command.SetWrite
	case s.Maker != command.ShareID{}:
		return command.SetWrite | command.SetAllowHooks
	}
	return 0
}

func (w shareWriter) addDevice(e logEntry, c command.ShareCmd) (Outcome, error) {
	if len(c.Grants) == 0 || len(c.Grants) > MaxShares {
		return refused("a device needs 1 to %d folders", MaxShares), nil
	}
	var folders []id.Folder
	for n, grant := range c.Grants {
		earlier, exists, err := w.txn.shares().record(deviceShareID(c.ID, n))
		switch {
		case err != nil:
			return Outcome{}, err
		case exists && earlier.Device == c.ID:
			return earlier.outcome(Unchanged), nil
		case exists:
			return refused("another share has the same ID"), nil
		case slices.Contains(folders, grant.Folder):
			return refused("a folder is named twice"), nil
		}
		folders = append(folders, grant.Folder)
	}
	if out, err := w.checkNew(e, c, folders...); err != nil || out.Kind != Accepted {
		return out, err
	}
	action := Action{Kind: ActionShareAdd, NodeName: c.Name, Share: command.ShareDevice, ShareID: c.ID}
	if err := w.actions.announce(e, action); err != nil {
		return Outcome{}, err
	}
	if err := w.revokeLapsed(e); err != nil {
		return Outcome{}, err
	}
	for n, grant := range c.Grants {
		state, err := reader{w.txn}.state(grant.Folder)
		if err != nil {
			return Outcome{}, err
		}
		w.putShare(Share{
			ID: deviceShareID(c.ID, n), Kind: command.ShareDevice, Device: c.ID, Name: c.Name, Label: c.Label,
			Folder: grant.Folder, Write: grant.Write, Invitation: c.Invitation,
			First: id.Revision(state.Revision), Created: e.timestamp(), CreatedBy: e.env.Node,
		})
	}
	w.txn.set(invitationKey(c.Invitation), wire.PutFixed(c.ID))
	return Share{ID: c.ID}.outcome(Accepted), nil
}

// OfCode returns the records, in any state, of the browser whose pairing code has the hash h. That is one record for
// a person's browser, one for each folder for any other, and none for an unknown code.
func (v ShareView) OfCode(h id.Digest) ([]Share, error) {
	first, _, err := v.indexedShare(invitationKey(h))
	switch {
	case err != nil:
		return nil, err
	case first.Kind == command.ShareBrowser:
		return []Share{first}, nil
	case first.Kind == command.ShareDevice:
		return v.OfDevice(first.Device)
	}
	return nil, nil
}

// authorOf derives the key under which a device's saves appear in history.
func authorOf(s command.ShareID, secret id.Digest) id.Node {
	return id.Node(id.Sum(slices.Concat([]byte(deviceAuthorDomain), s[:], secret[:])))
}

// pairDevice replaces a device's code with its secret, and gives each of its shares an author.
func (w shareWriter) pairDevice(e logEntry, c command.ShareCmd) (Outcome, error) {
	view := w.txn.shares()
	holder, secretInUse, err := view.indexedShare(invitationKey(c.Secret))
	if err != nil {
		return Outcome{}, err
	}
	shares, err := view.OfCode(c.Invitation)
	codeExists := len(shares) > 0
	switch {
	case err != nil:
		return Outcome{}, err
	case !codeExists && holder.isPairedByCode():
		return holder.outcome(Unchanged), nil
	case !codeExists, secretInUse, c.Secret.IsZero():
		return refused(ReasonUnknownInvite), nil
	}
	first := shares[0]
	if !slices.ContainsFunc(shares, func(s Share) bool { return s.State(e.timestamp()) == ShareInvited }) {
		return refused(ReasonUnknownInvite), nil
	}
	for i := range shares {
		s := &shares[i]
		s.Invitation = c.Secret
		s.Guest = authorOf(s.ID, c.Secret)
		taken, err := w.txn.members().KnowsKey(s.Guest)
		if err != nil || taken {
			return refused(ReasonKeyTaken), err
		}
	}
	for _, s := range shares {
		w.putShare(s)
		w.txn.set(guestKey(s.Guest), wire.PutFixed(s.ID))
	}
	w.txn.delete(invitationKey(c.Invitation))
	w.txn.set(invitationKey(c.Secret), wire.PutFixed(first.ID))
	return first.outcome(Accepted), nil
}

// updateDevice lets update modify each share of a device that is not revoked.
func (w shareWriter) updateDevice(e logEntry, device command.ShareID, update func(*Share)) (Outcome, error) {
	shares, err := w.txn.shares().OfDevice(device)
	if err != nil {
		return Outcome{}, err
	}
	if len(shares) == 0 {
		return refused(ReasonShareEnded), nil
	}
	kind := Unchanged
	for _, old := range shares {
		s := old
		update(&s)
		if s != old && !old.Revoked {
			s.ChangedBy = e.env.Node
			w.putShare(s)
			kind = Accepted
		}
	}
	return shares[0].outcome(kind), nil
}

// checkMaker returns Accepted unless c is made by a device that may not make it.
func (w shareWriter) checkMaker(e logEntry, c command.ShareCmd) (Outcome, error) {
	if c.Maker == (command.ShareID{}) {
		return Outcome{Kind: Accepted}, nil
	}
	maker, _, err := w.txn.shares().Get(c.Maker)
	switch {
	case err != nil:
		return Outcome{}, err
	case !maker.Kind.SeesHistory(), maker.Folder != c.Folder, maker.State(e.timestamp()) != ShareActive:
		return refused(ReasonShareEnded), nil
	case maker.IsPersonal() && c.By == command.ShareID{}:
		return refused("a person's link must name the device that makes it"), nil
	case c.Kind != command.ShareLink, c.AllowHooks, c.Write != c.UploadOnly:
		return refused("a device can only make links that show or receive files"), nil
	case c.Write && !maker.Write:
		return refused(ReasonReadOnly), nil
	}
	links, err := w.txn.shares().countLinks(maker, e.timestamp())
	if err != nil {
		return Outcome{}, err
	}
	if links >= MaxDeviceLinks {
		return refused(ReasonTooManyLinks), nil
	}
	return Outcome{Kind: Accepted}, nil
}

// countLinks counts the links that are not revoked, and were made by the device or person that has the share maker.
func (v ShareView) countLinks(maker Share, now time.Time) (int, error) {
	all, err := v.records()
	if err != nil {
		return 0, err
	}
	own := make(map[command.ShareID]bool)
	for _, s := range all {
		own[s.ID] = s.Device == maker.Device && s.Person == maker.Person
	}
	count := 0
	for _, s := range all {
		if own[s.Maker] && s.State(now) != ShareRevoked {
			count++
		}
	}
	return count, nil
}
