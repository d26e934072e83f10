package meta

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Admission says who invited a machine. Both are identified by the last ID that they had, however
// often their keys were replaced.
type Admission struct {
	Node, By id.Node
	Time     time.Time // when the invite was created
}

// sponsorPrefix is the start of a node ID.
type sponsorPrefix [16]byte

// inviteOnBehalf returns the hash for the invite that records a copy of sponsor. Its second half comes
// from unique. No secret has this hash, so there is no token for the invite.
func inviteOnBehalf(sponsor id.Node, unique id.Digest) id.Digest {
	copy(unique[:], sponsor[:len(sponsorPrefix{})])
	return unique
}

// Uninvited is an admission that used no invite.
type Uninvited struct {
	// Key was admitted, and Node is the last ID that its machine had.
	Key, Node id.Node
	// CopyOf is the last ID of the machine that it joined as a copy of. It is zero if Key replaced another.
	CopyOf id.Node
	// Time is zero if the state no longer has it.
	Time time.Time
}

// Uninvited returns the admissions of copies and the replacements of keys, including those of machines that
// have been removed since. A hostile member can falsify them.
func (v MemberView) Uninvited() (out []Uninvited, err error) {
	invites, err := v.Invites()
	if err != nil {
		return nil, err
	}
	latest, err := v.latestIDs(invites)
	if err != nil {
		return nil, err
	}
	sponsors := byPrefix(latest)
	hasInvite := make(map[id.Node]bool)
	for _, inv := range invites {
		hasInvite[inv.UsedBy] = true
		original, onBehalf := sponsors[sponsorPrefix(inv.Hash[:])]
		if onBehalf && !inv.UsedBy.IsZero() {
			out = append(out, Uninvited{Key: inv.UsedBy, Node: latest[inv.UsedBy], CopyOf: latest[original], Time: inv.Added})
		}
	}
	err = v.d.prefix([]byte{keyFormerIDs}, func(key, _ []byte) error {
		n, err := wire.GetFixed[id.Node](key[1:])
		if err != nil {
			return err
		}
		former, err := v.formerIDs(n)
		if err != nil {
			return err
		}
		// The keys are ordered from the newest, and each but the oldest has replaced the next.
		for _, k := range append([]id.Node{n}, former...)[:len(former)] {
			record, _, err := v.Get(k)
			if err != nil {
				return err
			}
			if !hasInvite[k] {
				out = append(out, Uninvited{Key: k, Node: n, Time: record.Added})
			}
		}
		return nil
	})
	return out, err
}

// byPrefix indexes the keys of latest by their start.
func byPrefix(latest map[id.Node]id.Node) map[sponsorPrefix]id.Node {
	sponsors := make(map[sponsorPrefix]id.Node)
	for n := range latest {
		sponsors[sponsorPrefix(n[:])] = n
	}
	return sponsors
}

// Admissions returns the last admission of each current or former member that used an invite,
// oldest first. A hostile member can falsify them.
func (v MemberView) Admissions() ([]Admission, error) {
	invites, err := v.Invites()
	if err != nil {
		return nil, err
	}
	latest, err := v.latestIDs(invites)
	if err != nil {
		return nil, err
	}
	sponsors := byPrefix(latest)
	slices.SortStableFunc(invites, func(a, b Invite) int { return b.Added.Compare(a.Added) })
	var out []Admission
	seen := make(map[id.Node]bool)
	for _, inv := range invites {
		node := latest[inv.UsedBy]
		if node.IsZero() || seen[node] {
			continue
		}
		seen[node] = true
		by, onBehalf := sponsors[sponsorPrefix(inv.Hash[:])]
		if !onBehalf {
			by = inv.AddedBy
		}
		out = append(out, Admission{Node: node, By: latest[by], Time: inv.Added})
	}
	slices.Reverse(out)
	return out, nil
}

// latestIDs maps each ID that a member is known to have had to its last one.
func (v MemberView) latestIDs(invites []Invite) (map[id.Node]id.Node, error) {
	latest := make(map[id.Node]id.Node)
	for _, inv := range invites {
		latest[inv.AddedBy] = inv.AddedBy
		latest[inv.UsedBy] = inv.UsedBy
	}
	members, err := v.All()
	if err != nil {
		return nil, err
	}
	err = v.d.prefix([]byte{keyFormerIDs}, func(key, _ []byte) error {
		n, err := wire.GetFixed[id.Node](key[1:])
		if err != nil {
			return err
		}
		former, err := v.formerIDs(n)
		for _, old := range append(former, n) {
			latest[old] = n
		}
		return err
	})
	for _, r := range members {
		latest[r.ID] = r.ID
	}
	delete(latest, id.Node{})
	return latest, err
}

// AdmittedThrough returns the admissions that go back to node n, directly or through other
// machines, except by way of trusted. Each comes after that of its inviter.
func AdmittedThrough(all []Admission, n, trusted id.Node) (out []Admission) {
	seen := map[id.Node]bool{n: true, trusted: true}
	for queue := []id.Node{n}; len(queue) > 0; queue = queue[1:] {
		for _, a := range all {
			if a.By == queue[0] && !seen[a.Node] {
				seen[a.Node] = true
				queue = append(queue, a.Node)
				out = append(out, a)
			}
		}
	}
	return out
}
