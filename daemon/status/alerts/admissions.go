package alerts

import (
	"cmp"
	"maps"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// admissionsSeen lists the keys whose admission to the cluster needs no further alert. New admissions are found by
// comparing this list with the replicated state. Watching the log would not be enough, because a node that receives a
// snapshot, or rejoins, never sees some log entries.
type admissionsSeen struct {
	// Cluster is the cluster that the lists describe. It is zero in a file from version 0.3.0, which reported no
	// admissions. All past admissions without an invite are then reported, because a removed machine could use one of
	// those keys to get back in.
	Cluster id.Cluster `json:"cluster,omitzero"`
	// Keys has the keys that were admitted without an invite: copies of a machine, and replaced keys.
	Keys map[id.Node]bool `json:"keys"`
	// Invited has the keys that used an invite. It is nil in a file from version 0.4. It is then filled without raising
	// alerts, so that an upgrade does not report every existing machine.
	Invited map[id.Node]bool `json:"invited"`
	// FirstSeen says when this node first saw each of the newest keys in Invited, by its own clock. The time in a
	// member's record is no substitute, because another member can forge it.
	FirstSeen map[id.Node]time.Time `json:"first_seen,omitempty"`
}

// addInvited records that this node has just learned of a key that used an invite.
func (seen *admissionsSeen) addInvited(key id.Node, now time.Time) {
	seen.Invited[key] = true
	if seen.FirstSeen == nil {
		seen.FirstSeen = make(map[id.Node]time.Time)
	}
	maps.DeleteFunc(seen.FirstSeen, func(n id.Node, _ time.Time) bool { return !seen.isRecent(n, now) })
	seen.FirstSeen[key] = now
}

// isRecent reports whether this node learned within setUpPeriod that key has used an invite.
func (seen *admissionsSeen) isRecent(key id.Node, now time.Time) bool {
	firstSeen, found := seen.FirstSeen[key]
	return found && now.Sub(firstSeen) < setUpPeriod
}

// pastAdmissions returns the admissions in v that the node self should treat as already seen when it has just joined.
// They happened before its time, and so are not news.
func pastAdmissions(v *meta.View, self id.Node) (admissionsSeen, error) {
	info, err := v.Cluster()
	if err != nil {
		return admissionsSeen{}, err
	}
	invites, err := v.Members().Invites()
	if err != nil {
		return admissionsSeen{}, err
	}
	all, err := v.Members().Uninvited()
	seen := admissionsSeen{Cluster: info.ID, Keys: make(map[id.Node]bool), Invited: usersOf(invites)}
	for _, a := range all {
		seen.Keys[a.Key] = true
	}
	if seen.Keys[self] {
		// This node got its own key without an invite, so it was restored from a backup or a copy. It cannot tell which
		// admissions without an invite it had reported before, so it reports them all.
		seen.Keys = map[id.Node]bool{self: true}
	}
	return seen, err
}

// usersOf returns the keys that have used the invites.
func usersOf(invites []meta.Invite) map[id.Node]bool {
	keys := make(map[id.Node]bool)
	for _, invite := range invites {
		if !invite.UsedBy.IsZero() {
			keys[invite.UsedBy] = true
		}
	}
	return keys
}

// reportAdmissions raises an alert for each admission that is new to this node.
func (s *Service) reportAdmissions(v *meta.View) error {
	// Until this node has applied its own admission, it is still replaying old history, which is not news.
	if _, member, err := v.Members().Get(s.opts.Self); err != nil || !member {
		return err
	}
	info, err := v.Cluster()
	if err != nil {
		return err
	}
	all, err := v.Members().Uninvited()
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	seen := &s.state.Admissions
	if seen.Cluster != info.ID && !seen.Cluster.IsZero() { // The node has joined another cluster.
		s.dirty = true
		if *seen, err = pastAdmissions(v, s.opts.Self); err != nil {
			return err
		}
		return s.finishJoin(v)
	}
	if seen.Keys == nil {
		s.dirty = true
		*seen = admissionsSeen{Cluster: info.ID, Keys: make(map[id.Node]bool)}
	}
	for _, a := range all {
		if seen.Keys[a.Key] {
			continue
		}
		if a.Key == s.opts.Self && a.CopyOf.IsZero() {
			// This node has replaced its own key, which needs no alert. Any other new key may be a thief's.
			seen.Keys[a.Key] = true
			s.dirty = true
			continue
		}
		cause, err := describeAdmission(v, a)
		if err != nil {
			return err
		}
		if cause.Time.IsZero() {
			cause.Time = s.opts.Now()
		}
		seen.Keys[a.Key] = true
		s.add(alert{Author: a.Key, Cause: cause, Own: a.Key == s.opts.Self})
	}
	if err := s.reportInvited(v); err != nil {
		return err
	}
	return s.finishJoin(v)
}

// reportInvited raises an alert for each new machine that was invited on a machine other than this one. The caller
// holds s.mu. It must already have reported the admissions without an invite, or a copy of a machine would be mistaken
// for an invited one.
func (s *Service) reportInvited(v *meta.View) error {
	invites, err := v.Members().Invites()
	if err != nil {
		return err
	}
	seen := &s.state.Admissions
	if seen.Invited == nil {
		s.dirty = true
		seen.Invited = usersOf(invites)
	}
	for _, invite := range invites {
		key := invite.UsedBy
		isCopy := seen.Keys[key] // The state records a copy's admission as an invite.
		if key.IsZero() || isCopy || seen.Invited[key] {
			continue
		}
		invitedHere, err := v.Members().SameNode(s.opts.Self, invite.AddedBy)
		if err != nil {
			return err
		}
		record, _, err := v.Members().Get(key)
		if err != nil {
			return err
		}
		names, err := v.Members().Names()
		if err != nil {
			return err
		}
		s.dirty = true
		seen.addInvited(key, s.opts.Now())
		if invitedHere || key == s.opts.Self {
			continue
		}
		s.add(alert{Author: key, Cause: *reason.MachineJoined(lastName(v, names, invite.AddedBy), lastName(v, names, key), cmp.Or(record.Added, invite.Added))})
	}
	return nil
}

// lastName returns the current name of machine n from names. For a removed machine it returns the name at the time of
// the removal, and failing that, the short form of the ID.
func lastName(v *meta.View, names map[id.Node]string, n id.Node) string {
	// Ignore an error, because an alert without the name is better than no alert.
	removal, _, _ := v.Members().Removal(n)
	return safeName(cmp.Or(names[n], removal.Name, n.Short()))
}

// sinceAdmission is like since, for an alert about an admission. It says so if the admitted key no longer belongs to a
// member. The alert's usual advice is to remove the machine by name, which could by now remove another machine that has
// taken the name.
func (a alert) sinceAdmission(v *meta.View) (*reason.Reason, error) {
	names, err := v.Members().Names()
	if _, hasAccess := names[a.Author]; err != nil || hasAccess {
		return nil, err
	}
	return reason.SinceMachineRemoved(), nil
}

// describeAdmission returns the cause of the alert for a, which is a replaced key or a copy of a machine. It uses the
// machines' current names, because the advice puts them into commands.
func describeAdmission(v *meta.View, a meta.Uninvited) (reason.Reason, error) {
	names, err := v.Members().Names()
	name := func(n id.Node) string { return lastName(v, names, n) }
	if a.CopyOf.IsZero() {
		return *reason.KeyReplaced(name(a.Node), a.Time), err
	}
	return *reason.CopyJoined(name(a.CopyOf), name(a.Node), a.Time), err
}
