package alerts

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/meta"
)

// finishJoin does nothing unless the user has just joined this machine again with an invite. It then moves the alerts
// that the user has thereby accepted to the Activity list, and deletes the record of the join, so that no later alert
// is accepted. This node must be a member in v, and the caller holds s.mu.
func (s *Service) finishJoin(v *meta.View) error {
	if s.joined.Key != s.opts.Self {
		return nil
	}
	for i, a := range s.state.Alerts {
		accepted, err := a.isAcceptedByJoin(v, s.joined.Time)
		if err != nil {
			return err
		}
		if accepted {
			s.state.Alerts[i].Own = true
		}
	}
	s.joined = home.Joined{}
	s.opts.Changed()
	s.warn(s.save())
	return atomicfile.Remove(s.opts.Home.Path(home.JoinedFile))
}

// isAcceptedByJoin reports whether the user has settled the alert by joining again at the given time. Like a new
// machine, this one then accepts the machines and servers that it finds. Alerts from before the join remain, or a thief
// could clear them by removing this machine.
func (a alert) isAcceptedByJoin(v *meta.View, joined time.Time) (bool, error) {
	if a.Folded > 0 {
		return false, nil // It also stands for actions that can no longer be judged.
	}
	foundByJoin := !a.Noticed.Before(joined)
	switch a.Cause.Code {
	case reason.MachineRemoved.Code(), reason.ServerMarked.Code(), reason.ServerUnmarked.Code():
		return foundByJoin, nil
	case reason.MachineJoined.Code():
		// A recovery from a backup has shut out every former machine, and one that returns gets a new alert. So even an
		// alert from before the join has nothing left to ask.
		leftOut, err := v.Members().LeftOutByBackup(a.Author)
		if err != nil || leftOut {
			return leftOut, err
		}
		// A machine that has come and gone may have copied every file, and the user cannot see it among the members.
		names, err := v.Members().Names()
		_, isThere := names[a.Author]
		return foundByJoin && isThere, err
	}
	return false, nil
}
