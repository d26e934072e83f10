package meta

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Removal says who removed a node. No rule of the state machine reads it.
type Removal struct {
	Name string // of the removed node
	By   id.Node
}

type rowRemoval struct {
	Name  string `codec:"n"`
	By    []byte `codec:"b"`
	Title string `codec:"l,omitempty"`
}

// Removal returns the last removal of node n, which may have been admitted again since. Versions
// up to 0.3.0 did not record removals.
func (v MemberView) Removal(n id.Node) (Removal, bool, error) {
	row := new(rowRemoval)
	found, err := v.d.row(nodeKey(keyRemoval, n), row)
	if err != nil || !found {
		return Removal{}, false, err
	}
	by, err := wire.GetFixed[id.Node](row.By)
	return Removal{Name: row.Name, By: by}, err == nil, err
}

// Titles returns NodeRecord.Title by name, for the members and for the machines that were lost or removed.
// If a name was used again, the member has it.
func (v MemberView) Titles() (map[string]string, error) {
	titles := map[string]string{}
	err := v.d.prefix([]byte{keyRemoval}, func(key, _ []byte) error {
		row := new(rowRemoval)
		_, err := v.d.row(key, row)
		titles[row.Name] = row.Title
		return err
	})
	lost, lostErr := v.Lost()
	members, membersErr := v.All()
	for _, r := range slices.Concat(lost, members) {
		titles[r.Name] = r.Title
	}
	return titles, errors.Join(err, lostErr, membersErr)
}

// LeftOutByBackup reports whether node n was removed only because a new machine was recovered from a backup,
// which removes every member that the backup lists. The state does not record that, but it shows: the
// remover has a key that nobody admitted, and n was there before it. A hostile member can falsify the answer.
func (v MemberView) LeftOutByBackup(n id.Node) (bool, error) {
	removal, removed, err := v.Removal(n)
	if err != nil || !removed {
		return false, err
	}
	remover, isMember, err := v.Get(removal.By)
	if err != nil || !isMember {
		return false, err
	}
	formerKeys, err := v.formerIDs(remover.ID)
	if err != nil || len(formerKeys) > 0 {
		return false, err
	}
	// A machine that recovers after its own removal is new as well, but shuts the others out on purpose.
	if _, wasRemoved, err := v.Removal(remover.ID); err != nil || wasRemoved {
		return false, err
	}
	admissions, err := v.Admissions()
	if err != nil {
		return false, err
	}
	for _, a := range admissions {
		removerWasInvited := a.Node == remover.ID
		cameAfterRemover := a.Node == n && !a.Time.Before(remover.Added)
		if removerWasInvited || cameAfterRemover {
			return false, nil
		}
	}
	return true, nil
}

// ShutOut reports whether a user has ended the access to a folder of the author with the given key: by revoking a share
// of that guest, by taking the folder from the person who has that device, by reporting the loss of the device that
// added it, or by removing that machine, under this key or a later one.
func (v *View) ShutOut(author id.Node, folder id.Folder) (bool, error) {
	shares, err := v.Shares().records()
	if err != nil {
		return false, err
	}
	for _, s := range shares {
		if s.Guest != author {
			continue
		}
		lostFolder := s.Kind.IsCredential() && hasLostFolder(shares, s.Person, folder)
		if s.Revoked || lostFolder || isSuspendedForLoss(shares, s) {
			return true, nil
		}
	}
	members := v.Members()
	shutOut := false
	err = v.d.prefix([]byte{keyRemoval}, func(key, _ []byte) error {
		removed, err := wire.GetFixed[id.Node](key[1:])
		if err != nil {
			return err
		}
		isAuthor, err := members.SameNode(removed, author)
		if err != nil || !isAuthor {
			return err
		}
		byBackup, err := members.LeftOutByBackup(removed)
		shutOut = shutOut || !byBackup
		return err
	})
	return shutOut, err
}

// isSuspendedForLoss reports whether s is suspended because a lost device has added it.
func isSuspendedForLoss(all []Share, s Share) bool {
	return s.Suspended && slices.ContainsFunc(all, func(device Share) bool {
		return device.Lost && device.Name == s.SuspendedFor
	})
}

// hasLostFolder reports whether a folder was taken from a person, and not given again. It is false for a folder that
// the person has never had, because another history may have given it.
func hasLostFolder(all []Share, person command.ShareID, folder id.Folder) bool {
	lost := false
	for _, s := range all {
		if s.Kind != command.SharePerson || s.Person != person || s.Folder != folder {
			continue
		}
		if !s.Revoked {
			return false
		}
		lost = true
	}
	return lost
}

// WelcomesSavesOf reports whether a machine that returns after a recovery from a backup may bring the saves of another
// author to a folder. That must be a machine which only the recovery has removed, or a guest, and nobody may have shut
// it out. A key that this history has never seen is not welcome, because a thief may have made it.
func (v *View) WelcomesSavesOf(author id.Node, folder id.Folder) (bool, error) {
	shutOut, err := v.ShutOut(author, folder)
	if err != nil || shutOut {
		return false, err
	}
	isGuest, err := v.Shares().IsGuest(author)
	if err != nil || isGuest {
		return isGuest, err
	}
	return v.Members().LeftOutByBackup(author)
}

func (w memberWriter) recordRemoval(r command.NodeRecord, by id.Node) {
	w.txn.set(nodeKey(keyRemoval, r.ID), packRow(&rowRemoval{Name: r.Name, By: wire.PutFixed(by), Title: r.Title}))
}

// RemoveOthers makes self the only member, even if it had been removed. Unlike after a RecoverCmd,
// no other node can return without a new invite: it also removes the lost nodes and revokes all
// unused invites. It bypasses the log, so the next entry must be self's RecoverCmd, after a
// snapshot. It is idempotent, and must not run concurrently with Apply.
func (m *StateMachine) RemoveOthers(self command.NodeRecord) error {
	if reason := checkNode(self); reason != "" {
		return fmt.Errorf("remove the other members: %s", reason)
	}
	v := m.View()
	members, membersErr := v.Members().All()
	lost, lostErr := v.Members().Lost()
	invites, invitesErr := v.Members().Invites()
	if err := errors.Join(membersErr, lostErr, invitesErr, v.Close()); err != nil {
		return err
	}

	db, release := m.acquireToWrite()
	defer release()
	t := newTxn(db, m.limit)
	defer func() { t.batch.Discard() }()
	writer := newApplier(t, nil).members
	for _, r := range append(members, lost...) {
		t.delete(nodeKey(keyLost, r.ID))
		if r.ID == self.ID {
			self.Added = r.Added
			continue
		}
		if err := writer.deleteMember(r.ID); err != nil {
			return err
		}
		writer.recordRemoval(r, self.ID)
	}
	for _, inv := range invites {
		if inv.UsedBy.IsZero() {
			inv.Revoked = true
			t.set(inviteKey(inv.Hash), packRow(inv.row()))
		}
	}
	writer.putNode(self)
	t.endEntry(m.AppliedIndex())
	return t.flush()
}
