package alerts

import (
	"cmp"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// admissionsSeen lists the admissions that need no further alert. They are found in the
// state rather than in the log, so that neither a snapshot nor this node's own rejoin can hide one.
type admissionsSeen struct {
	// Cluster is zero in a file from 0.3.0, which reported none. They are all reported then, because
	// a removed machine could use one to get back in.
	Cluster id.Cluster `json:"cluster,omitzero"`
	// Keys were admitted without an invite.
	Keys map[id.Node]bool `json:"keys"`
	// Invited has the keys that used an invite. It is nil in a file from 0.4, whose past ones are not reported.
	Invited map[id.Node]bool `json:"invited"`
}

// pastAdmissions returns the admissions in v that the node self does not report, because it has just joined.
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
	if seen.Keys[self] { // It was restored from a backup, and cannot tell which of them it had reported.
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
	// Until the log has reached this node's admission, v is only a part of the past.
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
		*seen, err = pastAdmissions(v, s.opts.Self)
		return err
	}
	if seen.Keys == nil {
		s.dirty = true
		*seen = admissionsSeen{Cluster: info.ID, Keys: make(map[id.Node]bool)}
	}
	for _, a := range all {
		if seen.Keys[a.Key] {
			continue
		}
		if a.Key == s.opts.Self && a.CopyOf.IsZero() { // It made this key itself. Any other may be a thief's.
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
	return s.reportInvited(v)
}

// reportInvited raises an alert for each new machine that another one has invited. The caller holds s.mu, and has
// reported the admissions without an invite.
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
	hasJoinedAgain := false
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
		seen.Invited[key] = true
		if key == s.opts.Self {
			hasJoinedAgain = true
			continue
		}
		if invitedHere {
			continue
		}
		s.add(alert{Author: key, Cause: *reason.MachineJoined(lastName(v, names, invite.AddedBy), lastName(v, names, key), cmp.Or(record.Added, invite.Added))})
	}
	if hasJoinedAgain {
		s.acceptMachines()
	}
	return nil
}

// acceptMachines moves the alerts about machines and servers to the Activity list. It is called when the user has
// joined again with an invite, and so has chosen the machines that are there. A new machine would not report them
// either. The caller holds s.mu.
func (s *Service) acceptMachines() {
	for i, a := range s.state.Alerts {
		switch a.Cause.Code {
		case reason.MachineJoined.Code(), reason.MachineRemoved.Code(), reason.ServerMarked.Code(), reason.ServerUnmarked.Code():
			s.state.Alerts[i].Own = true
		}
	}
	s.opts.Changed()
}

// lastName returns the name that a machine has among names, or had when it was removed.
func lastName(v *meta.View, names map[id.Node]string, n id.Node) string {
	removal, _, _ := v.Members().Removal(n) // The alert matters more than the name.
	return safeName(cmp.Or(names[n], removal.Name, n.Short()))
}

// sinceAdmission is like since for an alert about an admission. Its hint would otherwise remove whichever
// machine has the name now.
func (a alert) sinceAdmission(v *meta.View) (*reason.Reason, error) {
	names, err := v.Members().Names()
	if _, hasAccess := names[a.Author]; err != nil || hasAccess {
		return nil, err
	}
	return reason.SinceMachineRemoved(), nil
}

// describeAdmission returns the cause of the alert for a. Machines have their present names, since the hint uses them.
func describeAdmission(v *meta.View, a meta.Uninvited) (reason.Reason, error) {
	names, err := v.Members().Names()
	name := func(n id.Node) string { return lastName(v, names, n) }
	if a.CopyOf.IsZero() {
		return *reason.KeyReplaced(name(a.Node), a.Time), err
	}
	return *reason.CopyJoined(name(a.CopyOf), name(a.Node), a.Time), err
}
