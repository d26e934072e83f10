package meta

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// ShareView reads the records of shares, and what their guests have saved. It is valid until its View is closed,
// and is safe for concurrent use.
type ShareView struct{ d reader }

// All returns the shares of all folders, including revoked ones, sorted by ID.
func (v ShareView) All() ([]Share, error) {
	all, err := v.records()
	if err != nil {
		return nil, err
	}
	used := make(map[command.ShareID]int64)
	err = v.d.prefix([]byte{keyUsage}, func(key, b []byte) error {
		i, err := wire.GetFixed[command.ShareID](key[1:])
		if err != nil {
			return err
		}
		var w rowUsage
		err = unpackRow(b, &w)
		used[i] = w.Used
		return err
	})
	if err != nil {
		return nil, err
	}
	for i := range all {
		all[i].Used = used[all[i].ID]
	}
	return all, nil
}

// records returns all shares, without Used.
func (v ShareView) records() ([]Share, error) { return rememberAll(v.d, keyShare, v.readRecords) }

func (v ShareView) readRecords() (out []Share, err error) {
	standings := make(map[command.ShareID]standing)
	err = v.d.prefix([]byte{keyShare}, func(key, b []byte) error {
		i, err := wire.GetFixed[command.ShareID](key[1:])
		if err != nil {
			return err
		}
		s, err := decodeShare(i, b)
		out = append(out, s)
		standings[i] = standingOf(s)
		return err
	})
	if err != nil {
		return nil, err
	}
	lookUp := func(i command.ShareID) (standing, error) { return standings[i], nil }
	for i := range out {
		if err := followOwners(&out[i], lookUp); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// record returns a share as it is stored.
func (v ShareView) record(i command.ShareID) (Share, bool, error) {
	key := shareKey(keyShare, i)
	return remember(v.d, key, func() (Share, bool, error) {
		b, ok, err := v.d.r.Get(key)
		if err != nil || !ok {
			return Share{}, false, err
		}
		s, err := decodeShare(i, b)
		return s, err == nil, err
	})
}

// standing is what a stored share passes on to those that it owns. It is zero for a share that does not exist.
type standing struct{ isLive, isSuspended bool }

func standingOf(s Share) standing { return standing{isLive: !s.Revoked, isSuspended: s.Suspended} }

func (v ShareView) standing(i command.ShareID) (standing, error) {
	s, ok, err := v.record(i)
	if !ok {
		return standing{}, err
	}
	return standingOf(s), nil
}

// followOwners ends a link with the share that made it, and all that a person has with the person. Every read does
// this, so no way to end a device or a person can miss anything.
func followOwners(s *Share, lookUp func(command.ShareID) (standing, error)) error {
	if s.IsPersonal() && !s.IsPerson() {
		person, err := lookUp(s.Person)
		if err != nil {
			return err
		}
		s.Revoked = s.Revoked || !person.isLive
	}
	if s.Maker == (command.ShareID{}) {
		return nil
	}
	maker, err := lookUp(s.Maker)
	s.Revoked = s.Revoked || !maker.isLive
	s.MakerSuspended = maker.isSuspended
	return err
}

func (v ShareView) usage(i command.ShareID) (int64, error) {
	key := shareKey(keyUsage, i)
	w, _, err := remember(v.d, key, func() (w rowUsage, _ bool, err error) {
		_, err = v.d.row(key, &w)
		return w, true, err // The share exists, even if it has saved nothing.
	})
	return w.Used, err
}

// Get returns a share in any state, and reports whether it exists.
func (v ShareView) Get(i command.ShareID) (Share, bool, error) {
	s, ok, err := v.record(i)
	if err != nil || !ok {
		return Share{}, false, err
	}
	if err := followOwners(&s, v.standing); err != nil {
		return Share{}, false, err
	}
	s.Used, err = v.usage(i)
	return s, err == nil, err
}

// OfGuest returns the share, in any state, that was accepted with the given key. It never returns
// a login or a link.
func (v ShareView) OfGuest(n id.Node) (Share, bool, error) {
	return v.shareOfKind(command.ShareWithGuest, guestKey(n))
}

// OfInvitation is OfSecret for a guest.
func (v ShareView) OfInvitation(h id.Digest) (Share, bool, error) {
	return v.OfSecret(command.ShareWithGuest, h)
}

// OfSecret returns the share, in any state, that has the given kind and a secret with the hash h.
// For a device it returns the first share, which may have ended alone: pass its Device to OfDevice.
func (v ShareView) OfSecret(kind command.ShareKind, h id.Digest) (Share, bool, error) {
	return v.shareOfKind(kind, invitationKey(h))
}

// shareOfKind is like indexedShare, but ignores shares of other kinds.
func (v ShareView) shareOfKind(kind command.ShareKind, key []byte) (Share, bool, error) {
	s, ok, err := v.indexedShare(key)
	if err != nil || !ok || s.Kind != kind {
		return Share{}, false, err
	}
	return s, true, nil
}

// indexedShare returns the share that a guestKey or an invitationKey leads to.
func (v ShareView) indexedShare(key []byte) (Share, bool, error) {
	b, ok, err := remember(v.d, key, func() ([]byte, bool, error) { return v.d.r.Get(key) })
	if err != nil || !ok {
		return Share{}, false, err
	}
	i, err := wire.GetFixed[command.ShareID](b)
	if err != nil {
		return Share{}, false, err
	}
	s, ok, err := v.Get(i)
	if err == nil && !ok {
		err = fmt.Errorf("%w: share %x is missing", ErrCorrupt, i)
	}
	return s, ok, err
}

// IsGuest reports whether n has ever accepted a share, or stands for a login or a link. Such a key is never a member's.
func (v ShareView) IsGuest(n id.Node) (bool, error) { return v.d.isGuest(n) }

func (d reader) isGuest(n id.Node) (bool, error) {
	_, ok, err := d.r.Get(guestKey(n))
	return ok, err
}

// addGuestNames adds the names of all current and former guests to names.
func (v ShareView) addGuestNames(names map[id.Node]string) error {
	all, err := v.records()
	for _, s := range all {
		if !s.Guest.IsZero() {
			names[s.Guest] = s.Name
		}
	}
	return err
}

// LinkedRevisions returns the revisions that cannot be pruned at the given time, because links name them.
// The result is unsorted.
func (v ShareView) LinkedRevisions(f id.Folder, now time.Time) ([]id.Revision, error) {
	all, err := v.records()
	var out []id.Revision
	for _, s := range all {
		s.Suspended = false // It can be resumed.
		s.MakerSuspended = false
		if s.Folder == f && s.Revision != 0 && s.State(now) == ShareActive {
			out = append(out, s.Revision)
		}
	}
	return out, err
}

// RevisionsBeforeGuests returns the revisions that cannot be pruned at the given time, because a guest
// made the next one within GuestRetention. The result is unsorted.
func (v ShareView) RevisionsBeforeGuests(f id.Folder, now time.Time) (out []id.Revision, err error) {
	from := guestRevisionKey(f, now.Add(-GuestRetention), 0)
	err = v.d.each(from, kv.PrefixEnd(guestRevisionPrefix(f)), func(key, _ []byte) error {
		if r := id.Revision(binary.BigEndian.Uint64(key[len(key)-8:])); r > 1 {
			out = append(out, r-1)
		}
		return nil
	})
	return out, err
}

// Authored reports whether a login, link or guest wrote the version x, which is from its folder.
func (v ShareView) Authored(s Share, x history.Record) (bool, error) {
	c, ok, err := v.d.commit(s.Folder, x.Revision)
	return ok && c.Node == s.Guest, err
}

// HasGuestSave reports whether a save has been applied, even if it changed nothing.
func (v ShareView) HasGuestSave(s Share, save [16]byte) (bool, error) {
	_, ok, err := v.d.r.Get(commitIDKey(s.Folder, scopeToShare(s.ID, saveDomain, save)))
	return ok, err
}
