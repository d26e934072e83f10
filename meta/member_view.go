package meta

import (
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// MemberView reads the records of current and former members, and their invites. It is valid until its View is
// closed, and is safe for concurrent use.
type MemberView struct{ d reader }

// All returns the members, sorted by ID.
func (v MemberView) All() ([]command.NodeRecord, error) { return rememberAll(v.d, keyNode, v.readAll) }

func (v MemberView) readAll() (out []command.NodeRecord, err error) {
	err = v.d.prefix([]byte{keyNode}, func(_, b []byte) error {
		r, err := decodeNode(b)
		out = append(out, r)
		return err
	})
	return out, err
}

// Get returns the record of node n and reports whether n is a member.
func (v MemberView) Get(n id.Node) (command.NodeRecord, bool, error) {
	key := nodeKey(keyNode, n)
	return remember(v.d, key, func() (command.NodeRecord, bool, error) {
		b, ok, err := v.d.r.Get(key)
		if err != nil || !ok {
			return command.NodeRecord{}, false, err
		}
		r, err := decodeNode(b)
		return r, err == nil, err
	})
}

// Lost returns the members that were removed by a recovery and have not rejoined.
func (v MemberView) Lost() (out []command.NodeRecord, err error) {
	err = v.d.prefix([]byte{keyLost}, func(_, b []byte) error {
		r, err := decodeNode(b)
		out = append(out, r)
		return err
	})
	return out, err
}

// lostNode returns the record of a member that was removed by a recovery.
func (v MemberView) lostNode(n id.Node) (command.NodeRecord, bool, error) {
	b, ok, err := v.d.r.Get(nodeKey(keyLost, n))
	if err != nil || !ok {
		return command.NodeRecord{}, false, err
	}
	r, err := decodeNode(b)
	return r, err == nil, err
}

// formerIDs returns the node's previous IDs, newest first.
func (v MemberView) formerIDs(n id.Node) (out []id.Node, err error) {
	w := new(rowFormerIDs)
	if _, err := v.d.row(nodeKey(keyFormerIDs, n), w); err != nil {
		return nil, err
	}
	for _, b := range w.Nodes {
		x, err := wire.GetFixed[id.Node](b)
		if err != nil {
			return nil, err
		}
		out = append(out, x)
	}
	return out, nil
}

// SameNode reports whether author is n or one of n's former IDs.
func (v MemberView) SameNode(n, author id.Node) (bool, error) {
	if n == author {
		return true, nil
	}
	former, err := v.formerIDs(n)
	return slices.Contains(former, author), err
}

// HasStarted reports whether node n has ever committed a session. Removal does not reset it.
func (v MemberView) HasStarted(n id.Node) (bool, error) {
	_, ok, err := v.d.outcome(n, id.Folder{}, 0)
	return ok, err
}

// Names returns the names of members and lost nodes, under their current and former IDs.
func (v MemberView) Names() (map[id.Node]string, error) {
	members, err := v.All()
	lost, lostErr := v.Lost()
	names := make(map[id.Node]string)
	for _, r := range append(lost, members...) {
		former, err := v.formerIDs(r.ID)
		if err != nil {
			return nil, err
		}
		for _, n := range append(former, r.ID) {
			names[n] = r.Name
		}
	}
	return names, errors.Join(err, lostErr)
}

// Former returns the IDs of removed and replaced members.
func (v MemberView) Former() (map[id.Node]bool, error) {
	invites, err := v.Invites()
	if err != nil {
		return nil, err
	}
	former := make(map[id.Node]bool)
	for _, inv := range invites {
		former[inv.AddedBy] = true
		former[inv.UsedBy] = true
	}
	err = v.d.prefix([]byte{keyFormerIDs}, func(key, _ []byte) error {
		n, err := wire.GetFixed[id.Node](key[1:])
		if err != nil {
			return err
		}
		ids, err := v.formerIDs(n)
		for _, n := range append(ids, n) {
			former[n] = true
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	members, err := v.All()
	for _, r := range members {
		delete(former, r.ID)
	}
	delete(former, id.Node{})
	return former, err
}

// KnowsKey reports whether n is or was a member or a guest. Rules use it, so it must not read the rows of
// removals, which some nodes lack.
func (v MemberView) KnowsKey(n id.Node) (bool, error) {
	if guest, err := v.d.isGuest(n); err != nil || guest {
		return guest, err
	}
	if started, err := v.HasStarted(n); err != nil || started {
		return started, err
	}
	names, err := v.Names()
	if err != nil {
		return false, err
	}
	former, err := v.Former()
	return names[n] != "" || former[n], err
}

// Invites returns all invites, including used, revoked and expired ones.
func (v MemberView) Invites() (out []Invite, err error) {
	err = v.d.prefix([]byte{keyInvite}, func(k, b []byte) error {
		var h id.Digest
		copy(h[:], k[1:])
		inv, err := decodeInvite(h, b)
		out = append(out, inv)
		return err
	})
	return out, err
}

// Invite returns the invite whose secret has hash h, even if it is used or revoked.
func (v MemberView) Invite(h id.Digest) (Invite, bool, error) {
	b, ok, err := v.d.r.Get(inviteKey(h))
	if err != nil || !ok {
		return Invite{}, false, err
	}
	i, err := decodeInvite(h, b)
	return i, err == nil, err
}
