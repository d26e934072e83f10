package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// This file has the steps of Absorb that concern machines and shares.

// findShutOut fills in a.shutOut. While the voter had forgotten a removal or a revocation, whoever it was meant to
// stop could get in, change files, take a new key and let others in.
func (a *absorber) findShutOut() error {
	if err := a.findRemovedMachines(); err != nil {
		return err
	}
	shares, err := a.branch.State.Shares().records()
	if err != nil {
		return err
	}
	for _, s := range shares {
		barred, err := a.isBarred(s)
		if err != nil {
			return err
		}
		if barred && !s.Guest.IsZero() {
			a.shutOut[s.Guest] = true
		}
		if !barred && s.Kind == command.SharePerson {
			a.writers[personInFolder{s.Person, s.Folder}] = true
		}
	}
	return nil
}

// findRemovedMachines adds all keys of the machines that base has removed or replaced, and of those that they have let in.
func (a *absorber) findRemovedMachines() error {
	members := a.branch.State.Members()
	removals, err := a.base.Members().lastingRemovals()
	if err != nil {
		return err
	}
	invites, err := members.Invites()
	if err != nil {
		return err
	}
	latest, err := members.latestIDs(invites)
	if err != nil {
		return err
	}
	admissions, err := members.Admissions()
	if err != nil {
		return err
	}
	removed := make(map[id.Node]bool) // by their latest keys on the branch
	for _, removal := range removals {
		former, err := a.base.Members().formerIDs(removal.Node)
		if err != nil {
			return err
		}
		for _, key := range append(former, removal.Node) {
			if machine, known := latest[key]; known {
				removed[machine] = true
			}
		}
	}
	superseded, err := a.findSuperseded(latest)
	if err != nil {
		return err
	}
	for _, machine := range superseded {
		removed[machine] = true
	}
	delete(removed, a.branch.Voter)
	// Only machines that base has never seen count as let in by a removed one. The user has reviewed the others.
	var admittedOnBranch []Admission
	for _, x := range admissions {
		known, err := a.baseKnowsMachine(x.Node)
		if err != nil {
			return err
		}
		if !known {
			admittedOnBranch = append(admittedOnBranch, x)
		}
	}
	for machine := range removed {
		for _, x := range AdmittedThrough(admittedOnBranch, machine, a.branch.Voter) {
			removed[x.Node] = true
		}
	}
	for key, machine := range latest {
		if removed[machine] {
			a.shutOut[key] = true
		}
	}
	return nil
}

// findSuperseded returns the machines of the branch whose keys base has replaced. The real machine has its new key, so
// only a copy of its old disk can have used them. latest is the result of latestIDs for the branch.
func (a *absorber) findSuperseded(latest map[id.Node]id.Node) (machines []id.Node, _ error) {
	members, err := a.base.Members().All()
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		if _, onBranchToo := latest[m.ID]; onBranchToo {
			continue
		}
		former, err := a.base.Members().formerIDs(m.ID)
		if err != nil {
			return nil, err
		}
		for _, key := range former {
			if machine, known := latest[key]; known {
				machines = append(machines, machine)
			}
		}
	}
	return machines, nil
}

// baseKnowsMachine reports whether base knows any key that a machine of the branch has had.
func (a *absorber) baseKnowsMachine(n id.Node) (bool, error) {
	former, err := a.branch.State.Members().formerIDs(n)
	if err != nil {
		return false, err
	}
	for _, key := range append(former, n) {
		known, err := a.base.Members().KnowsKey(key)
		if err != nil || known {
			return known, err
		}
	}
	return false, nil
}

// isBarred reports whether base would have refused the saves that a share of the branch made.
func (a *absorber) isBarred(s Share) (bool, error) {
	inBase, exists, err := a.base.Shares().Get(s.ID)
	if err != nil {
		return false, err
	}
	if !exists {
		return a.hasBarredOrigin(s)
	}
	lowered := !inBase.Write && !inBase.ChangedBy.IsZero() && !s.Kind.IsCredential() // A device has no rights of its own.
	takenByOther := !inBase.Guest.IsZero() && inBase.Guest != s.Guest
	return inBase.Revoked || inBase.Suspended || inBase.MakerSuspended || lowered || takenByOther, nil
}

// hasBarredOrigin reports whether a share that only the branch has was made by a machine or device that is shut out.
func (a *absorber) hasBarredOrigin(s Share) (bool, error) {
	if a.shutOut[s.CreatedBy] || a.shutOut[s.ChangedBy] {
		return true, nil
	}
	person, _, err := a.base.Shares().Get(s.Person)
	if err != nil || person.Revoked {
		return person.Revoked, err
	}
	if barred, known := a.barredOrigins[s.ID]; known {
		return barred, nil
	}
	a.barredOrigins[s.ID] = false // This ends the search even if a corrupt state has a cycle.
	for _, i := range []command.ShareID{s.Maker, s.AddedBy, s.ResumedBy} {
		origin, exists, err := a.branch.State.Shares().Get(i)
		if err != nil {
			return false, err
		}
		if !exists {
			continue
		}
		barred, err := a.isBarred(origin)
		if err != nil || barred {
			a.barredOrigins[s.ID] = true
			return barred, err
		}
	}
	return false, nil
}

// isShutOutOf reports whether base would have refused the saves that an author of the branch made in a folder.
func (a *absorber) isShutOutOf(folder id.Folder, author id.Node) (bool, error) {
	if a.shutOut[author] {
		return true, nil
	}
	device, _, err := a.branch.State.Shares().OfAuthor(author)
	if err != nil || !device.Kind.IsCredential() {
		return false, err
	}
	// A person's device has one key for all their folders, and base may have taken away just this one.
	return !a.writers[personInFolder{device.Person, folder}], nil
}

// personInFolder is a key of absorber.writers.
type personInFolder struct {
	person command.ShareID
	folder id.Folder
}

// keepMembers repeats the admissions and the replacements of keys that happened on the branch.
func (a *absorber) keepMembers() error {
	members, err := a.branch.State.Members().All()
	if err != nil {
		return err
	}
	former, err := a.branch.State.Members().Former()
	if err != nil {
		return err
	}
	// The voter may have vouched for any of these keys. That must not pass for a sign of another forgotten history.
	for key := range former {
		a.abandon(id.Digest(key))
	}
	for _, r := range members {
		known, err := a.base.Members().KnowsKey(r.ID)
		if err != nil {
			return err
		}
		if known {
			continue
		}
		a.abandon(id.Digest(r.ID))
		kept, err := a.keepMember(r)
		if err != nil {
			return err
		}
		if !kept {
			a.result.Dropped = append(a.result.Dropped, r.Name)
		}
		if err := a.endStep(); err != nil {
			return err
		}
	}
	return nil
}

// keepMember adds a member of the branch whose key base does not know, unless it is shut out.
func (a *absorber) keepMember(r command.NodeRecord) (kept bool, err error) {
	if a.shutOut[r.ID] {
		return false, nil
	}
	former, err := a.branch.State.Members().formerIDs(r.ID)
	if err != nil {
		return false, err
	}
	for _, key := range former {
		known, err := a.base.Members().KnowsKey(key)
		if err != nil {
			return false, err
		}
		if known {
			return a.keepReplacement(r, key)
		}
	}
	return a.keepAdmission(r, append(former, r.ID))
}

// keepReplacement gives the member with the key old its later key. That fails if base has replaced old too.
func (a *absorber) keepReplacement(r command.NodeRecord, old id.Node) (kept bool, err error) {
	out, err := a.applier.members.nodeCmd(a.entry, command.NodeCmd{Op: command.NodeReplace, Old: old, Record: r})
	if err != nil || out.Kind == Refused {
		return false, err
	}
	return true, a.copyRows(nodeKey(keyFormerIDs, r.ID)) // It may have had more keys in between.
}

// keepAdmission admits a machine that has joined on the branch with one of keys, unless base has spent its invite.
func (a *absorber) keepAdmission(r command.NodeRecord, keys []id.Node) (kept bool, err error) {
	invites, err := a.branch.State.Members().Invites()
	if err != nil {
		return false, err
	}
	i := slices.IndexFunc(invites, func(inv Invite) bool { return slices.Contains(keys, inv.UsedBy) })
	if i < 0 {
		return false, nil
	}
	invite := invites[i]
	inBase, _, err := a.base.Members().Invite(invite.Hash)
	if err != nil || inBase.Revoked || !inBase.UsedBy.IsZero() {
		return false, err
	}
	invite.Revoked = true // The join has finished. Otherwise the leader would remove the machine while it is off.
	out, err := a.applier.members.addMember(a.entry, r, invite)
	if err != nil || out.Kind == Refused {
		return false, err
	}
	return true, a.copyRows(nodeKey(keyFormerIDs, r.ID))
}

// keepShares repeats the grants that were made on the branch.
func (a *absorber) keepShares() error {
	shares, err := a.branch.State.Shares().All()
	if err != nil {
		return err
	}
	for _, s := range shares {
		inBase, exists, err := a.base.Shares().Get(s.ID)
		if err != nil {
			return err
		}
		if exists {
			a.updateShare(inBase, s)
			continue
		}
		if err := a.addShare(s); err != nil {
			return err
		}
	}
	return nil
}

// updateShare gives a share that both histories have what only the branch has done to it. Restrictions come later.
func (a *absorber) updateShare(s, onBranch Share) {
	if s.Revoked || a.shutOut[onBranch.ChangedBy] {
		return
	}
	if s.Guest.IsZero() && !onBranch.Guest.IsZero() { // It was accepted or paired on the branch.
		a.applier.txn.delete(invitationKey(s.Invitation))
		s.Guest = onBranch.Guest
		s.Invitation = onBranch.Invitation
		s.Salt = onBranch.Salt
		s.StaleSalt = !s.Salt.IsZero()
	}
	if s.ChangedBy.IsZero() && !onBranch.Revoked { // Only the branch can have changed its settings.
		s.ChangedBy = onBranch.ChangedBy
		s.Write = onBranch.Write
		s.AllowHooks = onBranch.AllowHooks
		s.Quota = onBranch.Quota
		s.Expires = onBranch.Expires
		s.Limit = onBranch.Limit
	}
	s.Used = max(s.Used, onBranch.Used)
	a.storeShare(s)
}

// addShare adds a share that only the branch has. One that cannot be kept is added as revoked, because history
// needs the name of each author.
func (a *absorber) addShare(s Share) error {
	keepable, err := a.canKeep(s)
	if err != nil {
		return err
	}
	if !keepable && !s.Revoked {
		s.Revoked = true
		a.result.Dropped = append(a.result.Dropped, s.Name)
	}
	s.First = a.revisions[s.Folder].of(s.First) // A guest must not see the forgotten revisions, which are its past.
	s.StaleSalt = !s.Salt.IsZero()              // A machine that base has removed may know the salt.
	a.storeShare(s)
	if s.IsPerson() && keepable {
		return a.applier.shares.markFolder(s.Folder, s.Name) // The folder may be one that both histories have.
	}
	return nil
}

// canKeep reports whether a share that only the branch has can mean the same in the new history.
func (a *absorber) canKeep(s Share) (bool, error) {
	barred, err := a.hasBarredOrigin(s)
	if err != nil || barred {
		return false, err
	}
	folder, _, err := reader{a.applier.txn}.folder(s.Folder)
	if err != nil || folder.Removed {
		return false, err
	}
	if s.Revision > a.revisions[s.Folder].shared { // Under its new number, that revision has other files too.
		return false, nil
	}
	others, err := a.base.Shares().records()
	if err != nil {
		return false, err
	}
	clashes := func(other Share) bool {
		return s.clashWith(other) != "" && !other.Revoked && !a.revokedOnBranch(other.ID)
	}
	return !slices.ContainsFunc(others, clashes), nil
}

// revokedOnBranch is false after a read error, which only makes a share be dropped and listed.
func (a *absorber) revokedOnBranch(share command.ShareID) bool {
	s, _, err := a.branch.State.Shares().Get(share)
	return err == nil && s.Revoked && !a.shutOut[s.ChangedBy]
}

// storeShare writes a share with its usage and its indexes.
func (a *absorber) storeShare(s Share) {
	t := a.applier.txn
	a.applier.shares.putShare(s)
	t.set(shareKey(keyUsage, s.ID), packRow(&rowUsage{Used: s.Used}))
	if !s.Guest.IsZero() {
		t.set(guestKey(s.Guest), wire.PutFixed(s.ID))
	}
	// All shares of a device have one secret, which leads to the first of them. A person's folders have none.
	isLaterOfDevice := s.Kind == command.ShareDevice && s.ID != s.Device
	if !isLaterOfDevice && s.Kind != command.SharePerson {
		t.set(invitationKey(s.Invitation), wire.PutFixed(s.ID))
	}
}
