package backup

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// How long a backup may lack a change before that is a problem.
const (
	maxLag          = 7 * 24 * time.Hour
	maxRemovableLag = 30 * 24 * time.Hour
)

// overdue returns a reason if the backup b, which has the given ID, has lacked a change for too long. Otherwise it
// returns nil.
func (s *Service) overdue(b api.Backup, backupID id.Node, all []folder) *reason.Reason {
	// A laptop that has been away for weeks knows only what the backup had when it left.
	if b.Behind == 0 || s.opts.Quorum.Leader().IsZero() {
		return nil
	}
	v := s.opts.Machine.View()
	defer v.Close()
	committed := func(f id.Folder, r id.Revision) time.Time {
		commit, _, _ := v.In(f).Commit(r) // Failures of the store are reported elsewhere.
		return commit.Time
	}
	since := behindSince(backupID, all, committed)
	if !isOverdue(since, s.opts.Now(), b.Removable) {
		return nil
	}
	return reason.BackupOverdue(b.Writer, since)
}

func isOverdue(since, now time.Time, removable bool) bool {
	limit := maxLag
	if removable {
		limit = maxRemovableLag
	}
	return !since.IsZero() && now.Sub(since) >= limit
}

// behindSince returns since when a backup has lacked the oldest revision that it lacks, or zero if it lacks none.
// committed returns the time of a revision. Only replicated state is used, so all machines agree, and a restart
// changes nothing.
func behindSince(backupID id.Node, all []folder, committed func(id.Folder, id.Revision) time.Time) (since time.Time) {
	// The epoch of a record is when the backup began to copy the folder. Counting from earlier would make a new
	// backup of old history overdue at once.
	began := func(r meta.Replication) time.Time {
		if k := r.Keeper(backupID); k.Epoch != 0 {
			return time.Unix(0, k.Epoch)
		}
		return time.Time{}
	}
	var added time.Time
	for _, f := range all {
		added = earlier(added, began(f.Replication))
	}
	if added.IsZero() {
		return time.Time{}
	}
	for _, f := range all {
		complete := f.Keeper(backupID).Complete()
		if f.Removed || complete >= f.Head {
			continue
		}
		// A folder has no record if it was created while the backup was away.
		lacked := later(added, began(f.Replication))
		since = earlier(since, later(lacked, committed(f.ID, complete+1)))
	}
	return since
}

// earlier returns the earlier of two times, leaving out one that is zero.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	if b.IsZero() || a.Before(b) {
		return a
	}
	return b
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
