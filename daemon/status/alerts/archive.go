package alerts

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// ArchiveMissed handles api.OpArchiveMissed: a command has asked for a backup file, which Lockstep no longer writes.
// The command may be a scheduled job whose errors nobody reads, so raise an alert unless the cluster has a backup. This
// alert does not expire like the others, but ends when a backup is added.
func (s *Service) ArchiveMissed(_ context.Context, none struct{}) (struct{}, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !v.HasBackup() && !slices.ContainsFunc(s.state.Alerts, alert.awaitsBackup) {
		s.add(alert{Cause: *reason.ArchivesEnded(), Urgent: true})
	}
	return none, nil
}

func (a alert) awaitsBackup() bool { return a.Cause.Code == reason.ArchivesEnded.Code() }
