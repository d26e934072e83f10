package meta

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Restrictions lists what users have taken away in one history: access to shares, membership, invites and content.
// When a machine leaves that history for another, Missing finds those that the other history lacks, so that giving
// way never lets anyone back in. The suspensions and exclusions of a recovery are not listed, because nobody chose them.
//
// It can be stored as JSON.
type Restrictions struct {
	// Revoked and Rights have the shares that were revoked, and those whose settings were ever changed.
	Revoked  []ShareRevocation `json:"revoked,omitempty"`
	Rights   []ShareRights     `json:"rights,omitempty"`
	Removals []MemberRemoval   `json:"removals,omitempty"`
	// Invites has the hashes of the invites that were used or revoked.
	Invites []id.Digest   `json:"invites,omitempty"`
	Purges  []FolderPurge `json:"purges,omitempty"`
	// Members has the keys of the machines that were left in.
	Members []id.Node `json:"members,omitempty"`
}

// ShareRevocation says that a member has revoked a share. By is zero if the share ended with its folder.
type ShareRevocation struct {
	Share command.ShareID `json:"share"`
	By    id.Node         `json:"by,omitzero"`
	// Lost is as in Share.
	Lost bool `json:"lost,omitempty"`
}

// ShareRights has the settings of a share, as in Share, and the member that last changed them.
type ShareRights struct {
	Share      command.ShareID `json:"share"`
	By         id.Node         `json:"by"`
	Write      bool            `json:"write,omitempty"`
	AllowHooks bool            `json:"allow_hooks,omitempty"`
	Quota      int64           `json:"quota,omitempty"`
	Expires    time.Time       `json:"expires,omitzero"`
}

// MemberRemoval says that the member By has removed the machine with the key Node.
type MemberRemoval struct {
	Node id.Node `json:"node"`
	By   id.Node `json:"by"`
}

// FolderPurge identifies a purge.
type FolderPurge struct {
	Folder id.Folder `json:"folder"`
	Path   []byte    `json:"path"` // It need not be valid UTF-8.
	Time   time.Time `json:"time"`
}

// Restrictions returns those of this history.
func (v *View) Restrictions() (r Restrictions, err error) {
	shares, err := v.Shares().records()
	if err != nil {
		return r, err
	}
	for _, s := range shares {
		switch {
		case s.Revoked && s.Kind.IsCredential(): // A person's device does not record who has revoked it.
			r.Revoked = append(r.Revoked, ShareRevocation{Share: s.ID, Lost: s.Lost})
		case s.Revoked:
			r.Revoked = append(r.Revoked, ShareRevocation{Share: s.ID, By: s.ChangedBy})
		case !s.ChangedBy.IsZero():
			r.Rights = append(r.Rights, ShareRights{
				Share: s.ID, By: s.ChangedBy, Write: s.Write, AllowHooks: s.AllowHooks, Quota: s.Quota, Expires: s.Expires,
			})
		}
	}
	invites, err := v.Members().Invites()
	if err != nil {
		return r, err
	}
	for _, inv := range invites {
		if inv.Revoked || !inv.UsedBy.IsZero() {
			r.Invites = append(r.Invites, inv.Hash)
		}
	}
	if r.Removals, err = v.Members().lastingRemovals(); err != nil {
		return r, err
	}
	members, err := v.Members().All()
	if err != nil {
		return r, err
	}
	for _, m := range members {
		r.Members = append(r.Members, m.ID)
	}
	r.Purges, err = v.allPurges()
	return r, err
}

// lastingRemovals returns the removals of machines that have not returned with an invite. It leaves out joins that
// never finished, which are removed automatically, and may have finished in another history.
func (v MemberView) lastingRemovals() (out []MemberRemoval, err error) {
	names, err := v.Names()
	if err != nil {
		return nil, err
	}
	err = v.d.prefix([]byte{keyRemoval}, func(key, _ []byte) error {
		var n id.Node
		copy(n[:], key[1:])
		if _, returned := names[n]; returned {
			return nil
		}
		started, err := v.HasStarted(n)
		if err != nil || !started {
			return err
		}
		removal, _, err := v.Removal(n)
		out = append(out, MemberRemoval{Node: n, By: removal.By})
		return err
	})
	return out, err
}

func (v *View) allPurges() (out []FolderPurge, err error) {
	folders, err := v.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range folders {
		purges, err := v.In(f.ID).Purges()
		if err != nil {
			return nil, err
		}
		for _, p := range purges {
			out = append(out, FolderPurge{Folder: f.ID, Path: []byte(p.Path), Time: p.Time})
		}
	}
	return out, nil
}

// Narrowing is what one history lacks of the Restrictions of another.
type Narrowing struct {
	// Commands make those restrictions hold. They belong in the cluster lane, and repeating one is harmless.
	Commands []command.Command
	// Names has the sorted names of the machines and shares that lose access through Commands.
	Names []string
	// Doubtful has the sorted names of the machines that keep their access, although the user may not want that.
	// They were spared, or were let in by a machine that loses its access.
	Doubtful []string
	// Purges get no command, because they name versions of the other history. Only the user can repeat them.
	Purges []FolderPurge
}

// Missing returns the restrictions that do not hold in v. It ignores those made by a machine that v has removed,
// which may be in the hands of a thief. It repeats no removal of a member for which spare is true.
func (r Restrictions) Missing(v *View, spare func(member id.Node) bool) (Narrowing, error) {
	removals, err := v.Members().lastingRemovals()
	if err != nil {
		return Narrowing{}, err
	}
	n := narrower{v: v, removed: make(map[id.Node]bool), spare: spare}
	for _, removal := range removals {
		former, err := v.Members().formerIDs(removal.Node)
		if err != nil {
			return Narrowing{}, err
		}
		for _, key := range append(former, removal.Node) {
			n.removed[key] = true
		}
	}
	return n.find(r)
}

// narrower builds a Narrowing for the history in v.
type narrower struct {
	Narrowing
	v *View
	// removed has the keys of the machines whose restrictions do not count.
	removed map[id.Node]bool
	// spare is as for Missing.
	spare func(member id.Node) bool
}

func (n *narrower) find(r Restrictions) (Narrowing, error) {
	steps := []func(Restrictions) error{n.revokeShares, n.lowerRights, n.revokeInvites, n.removeMembers, n.listPurges}
	for _, step := range steps {
		if err := step(r); err != nil {
			return Narrowing{}, err
		}
	}
	slices.Sort(n.Names)
	n.Names = slices.Compact(n.Names) // A device has a share for each folder.
	slices.Sort(n.Doubtful)
	isRemoved := func(name string) bool { return slices.Contains(n.Names, name) }
	n.Doubtful = slices.DeleteFunc(slices.Compact(n.Doubtful), isRemoved)
	return n.Narrowing, nil
}

func (n *narrower) add(name string, c command.Command) {
	n.Names = append(n.Names, name)
	n.Commands = append(n.Commands, c)
}

func (n *narrower) revokeShares(r Restrictions) error {
	for _, revocation := range r.Revoked {
		s, exists, err := n.v.Shares().Get(revocation.Share)
		if err != nil {
			return err
		}
		lacksLoss := revocation.Lost && !s.Lost
		isMissing := !s.Revoked || lacksLoss
		if exists && isMissing && !n.removed[revocation.By] {
			n.add(s.Name, command.ShareCmd{Op: command.ShareRevoke, ID: s.ID, Lost: revocation.Lost})
		}
	}
	return nil
}

func (n *narrower) lowerRights(r Restrictions) error {
	for _, rights := range r.Rights {
		s, exists, err := n.v.Shares().Get(rights.Share)
		if err != nil {
			return err
		}
		if !exists || s.Revoked || n.removed[rights.By] {
			continue
		}
		if c := rights.lowering(s); c.Set != 0 {
			n.add(s.Name, c)
		}
	}
	return nil
}

// lowering returns the command that gives s each of the rights that is lower than its own. If both histories have
// changed a setting, nothing says which did so last, and the lower value is the safe one.
func (r ShareRights) lowering(s Share) command.ShareCmd {
	c := command.ShareCmd{Op: command.ShareSet, ID: s.ID, Quota: r.Quota, Expires: r.Expires}
	if s.Write && !r.Write {
		c.Set |= command.SetWrite
	}
	if s.AllowHooks && !r.AllowHooks {
		c.Set |= command.SetAllowHooks
	}
	hasMoreRoom := s.Quota == 0 || s.Quota > r.Quota
	if r.Quota != 0 && hasMoreRoom {
		c.Set |= command.SetQuota
	}
	lastsLonger := s.Expires.IsZero() || s.Expires.After(r.Expires)
	if !r.Expires.IsZero() && lastsLonger {
		c.Set |= command.SetExpires
	}
	return c
}

func (n *narrower) revokeInvites(r Restrictions) error {
	for _, hash := range r.Invites {
		inv, exists, err := n.v.Members().Invite(hash)
		if err != nil {
			return err
		}
		if exists && !inv.Revoked && inv.UsedBy.IsZero() {
			n.Commands = append(n.Commands, command.InviteCmd{Op: command.InviteRevoke, Hash: hash})
		}
	}
	return nil
}

func (n *narrower) removeMembers(r Restrictions) error {
	members, err := n.v.Members().All()
	if err != nil {
		return err
	}
	lost, err := n.v.Members().Lost() // They could rejoin without an invite.
	if err != nil {
		return err
	}
	for _, removal := range r.Removals {
		// If v knows of the removal and has the machine anyway, the machine has returned with an invite.
		_, known, err := n.v.Members().Removal(removal.Node)
		if err != nil {
			return err
		}
		if known || n.removed[removal.By] {
			continue
		}
		for _, m := range slices.Concat(members, lost) {
			// A thief may have replaced the key meanwhile.
			same, err := n.v.Members().SameNode(m.ID, removal.Node)
			if err != nil {
				return err
			}
			if !same {
				continue
			}
			if err := n.removeMember(m, r.Members); err != nil {
				return err
			}
		}
	}
	return nil
}

// removeMember removes m unless it is spared. Like `node rm`, it leaves the machines that m has let in to the user,
// who has already accepted those with a key in reviewed.
func (n *narrower) removeMember(m command.NodeRecord, reviewed []id.Node) error {
	if n.spare(m.ID) {
		n.Doubtful = append(n.Doubtful, m.Name)
		return nil
	}
	n.add(m.Name, command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: m.ID}})
	members := n.v.Members()
	admissions, err := members.Admissions()
	if err != nil {
		return err
	}
	for _, admitted := range AdmittedThrough(admissions, m.ID, id.Node{}) {
		record, isMember, err := members.Get(admitted.Node)
		if err != nil {
			return err
		}
		former, err := members.formerIDs(admitted.Node)
		if err != nil {
			return err
		}
		isReviewed := slices.ContainsFunc(append(former, admitted.Node), func(key id.Node) bool {
			return slices.Contains(reviewed, key)
		})
		if isMember && !isReviewed {
			n.Doubtful = append(n.Doubtful, record.Name)
		}
	}
	return nil
}

func (n *narrower) listPurges(r Restrictions) error {
	done, err := n.v.allPurges()
	if err != nil {
		return err
	}
	for _, p := range r.Purges {
		isSame := func(d FolderPurge) bool { return d.Folder == p.Folder && d.Time.Equal(p.Time) }
		if !slices.ContainsFunc(done, isSame) {
			n.Purges = append(n.Purges, p)
		}
	}
	return nil
}
