package alerts

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// serverChanged returns the cause of the alert for a machine that has become a server, or is one no longer.
// Any member can pose as a server, and so draw the vote and the history to itself.
func serverChanged(name string, isServer bool) *reason.Reason {
	if isServer {
		return reason.ServerMarked(safeName(name))
	}
	return reason.ServerUnmarked(safeName(name))
}

// serverChanges compares the servers in the inventory with those in v.
func (before inventory) serverChanges(v *meta.View) ([]*reason.Reason, error) {
	if before.servers == nil {
		return nil, nil
	}
	members, err := v.Members().All()
	if err != nil {
		return nil, err
	}
	var causes []*reason.Reason
	for _, member := range members {
		// A server with a new key counts as a new one, because a snapshot can claim any former identity.
		if member.Server != before.servers[member.ID] {
			causes = append(causes, serverChanged(member.Name, member.Server))
		}
	}
	return causes, nil
}

// names reports whether the alert is about a machine with the name of m.
func (a alert) names(m command.NodeRecord) bool { return safeName(m.Name) == a.Cause.Detail }

// sinceServerChange is like since for an alert about a server. Its hint needs a member of that name.
func (a alert) sinceServerChange(v *meta.View) (*reason.Reason, error) {
	members, err := v.Members().All()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(members, a.names)
	if i < 0 {
		return reason.SinceNameGone(), nil
	}
	if members[i].Server != a.Cause.Is(reason.ServerMarked) {
		return reason.SinceUndone(), nil
	}
	return nil, nil
}

func isServer(m command.NodeRecord) bool { return m.Server }

// setUpPeriod is how long after joining a machine counts as being set up.
const setUpPeriod = time.Hour

// setsUpFirstServer reports whether a, which is about to be applied to v, makes a newcomer the first server.
// That is how a household gets its server. The user has either invited the machine here or gets an alert
// that it has joined, so a second banner would ask the same question again.
func (s *Service) setsUpFirstServer(a meta.Action, v *meta.View) bool {
	if a.Kind != meta.ActionServerMark {
		return false
	}
	members, err := v.Members().All()
	if err != nil || slices.ContainsFunc(members, isServer) {
		return false
	}
	return slices.ContainsFunc(members, func(m command.NodeRecord) bool {
		return m.ID == a.Node && s.isNewcomer(m, v)
	})
}

// onlyServerIsNewcomer is like setsUpFirstServer for the snapshot in v, which has the result of the action.
func (s *Service) onlyServerIsNewcomer(v *meta.View) bool {
	members, err := v.Members().All()
	if err != nil {
		return false
	}
	servers := slices.DeleteFunc(members, func(m command.NodeRecord) bool { return !m.Server })
	return len(servers) == 1 && s.isNewcomer(servers[0], v)
}

// isNewcomer reports whether m has just joined, or has joined while this machine was off and is about to be reported.
// A replaced key does not count, because it causes no banner. The caller must not hold s.mu.
func (s *Service) isNewcomer(m command.NodeRecord, v *meta.View) bool {
	invites, err := v.Members().Invites()
	if err != nil || !usersOf(invites)[m.ID] {
		return false
	}
	hasJustJoined := s.opts.Now().Sub(m.Added) < setUpPeriod

	s.mu.Lock()
	defer s.mu.Unlock()
	seen := s.state.Admissions
	awaitsReport := seen.Invited != nil && !seen.Invited[m.ID] && !seen.Keys[m.ID]
	return hasJustJoined || awaitsReport
}

// marksLostServer reports whether a announces a server that a recovery has since left behind. While there is any
// server, it is false, so that one cannot hide behind a lost machine's name.
func (a alert) marksLostServer(v *meta.View) bool {
	if a.Cause.Code != reason.ServerMarked.Code() {
		return false
	}
	members, err := v.Members().All()
	mayBeMeant := func(m command.NodeRecord) bool { return m.Server || a.names(m) }
	if err != nil || slices.ContainsFunc(members, mayBeMeant) {
		return false
	}
	lost, err := v.Members().Lost()
	return err == nil && slices.ContainsFunc(lost, a.names)
}
