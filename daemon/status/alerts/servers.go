package alerts

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// serverChanged returns the cause of the alert for a machine that has become a server, or is one no longer. This
// deserves an alert because any member can declare itself a server, and the cluster then moves the vote and the history
// to that member.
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
		// Compare by key, so that a server with a new key is reported as a new server. A hostile snapshot could claim
		// that any key is the successor of the old server's.
		if member.Server != before.servers[member.ID] {
			causes = append(causes, serverChanged(member.Name, member.Server))
		}
	}
	return causes, nil
}

// names reports whether the alert is about a machine with the name of m.
func (a alert) names(m command.NodeRecord) bool { return safeName(m.Name) == a.Cause.Detail }

// sinceServerChange is like since, for an alert about a server. The alert's advice is a command with the machine's
// name, so the result says if no member has that name any more, or if the change has been undone.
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

// setUpPeriod is how long a new machine counts as being set up, from when this one learns of it.
const setUpPeriod = time.Hour

// setsUpFirstServer reports whether a, which is about to be applied to v, makes a machine that has just joined the
// first server. That is the normal way for a household to get a server, so the alert only informs. The user has either
// invited the machine from here, or is already asked about it by the alert that it has joined.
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

// onlyServerIsNewcomer reports whether v has exactly one server, and that machine has just joined. It does the job of
// setsUpFirstServer for a snapshot, which shows only the result of the action.
func (s *Service) onlyServerIsNewcomer(v *meta.View) bool {
	members, err := v.Members().All()
	if err != nil {
		return false
	}
	servers := slices.DeleteFunc(members, func(m command.NodeRecord) bool { return !m.Server })
	return len(servers) == 1 && s.isNewcomer(servers[0], v)
}

// isNewcomer reports whether m joined with an invite, and this machine has either learned of that within setUpPeriod or
// has yet to raise the alert about it. The latter happens when this machine was off. A machine that has only replaced
// its key is no newcomer, because no banner asks the user about that. The caller must not hold s.mu.
func (s *Service) isNewcomer(m command.NodeRecord, v *meta.View) bool {
	invites, err := v.Members().Invites()
	if err != nil || !usersOf(invites)[m.ID] {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	seen := s.state.Admissions
	awaitsReport := seen.Invited != nil && !seen.Invited[m.ID] && !seen.Keys[m.ID]
	return awaitsReport || seen.isRecent(m.ID, s.opts.Now())
}

// marksLostServer reports whether a says that a machine became a server, and a recovery has since left that machine out
// of the cluster. Such an alert is obsolete. The result is false while the cluster has any server, because a hostile
// server could otherwise clear its alert by having used a lost machine's name.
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
