package backup

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// codeOf classifies a failure. It returns "" for nil.
func codeOf(err error) reason.Code {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, backend.ErrUnreachable):
		return reason.BackupUnreachable.Code()
	case errors.Is(err, backend.ErrDenied), errors.Is(err, backend.ErrProfile):
		return reason.BackupDenied.Code()
	case errors.Is(err, backend.ErrUnplugged):
		return reason.BackupUnplugged.Code()
	case errors.Is(err, backend.ErrFull):
		return reason.BackupFull.Code()
	case errors.Is(err, backend.ErrLogin):
		return reason.BackupLoginFailed.Code()
	case errors.Is(err, backend.ErrHostUnknown):
		return reason.BackupHostUnknown.Code()
	case errors.Is(err, backend.ErrHostChanged):
		return reason.BackupHostChanged.Code()
	case errors.Is(err, repository.ErrWrongKey):
		return reason.BackupWrongKey.Code()
	case errors.Is(err, repository.ErrAhead):
		return reason.BackupAhead.Code()
	case isGone(err):
		return reason.BackupGone.Code()
	case errors.Is(err, repository.ErrCorrupt):
		return reason.BackupCorrupt.Code()
	case errors.Is(err, repository.ErrNotOwner), errors.Is(err, errClaimed):
		return reason.BackupTakenOver.Code()
	}
	return reason.BackupFailed.Code()
}

// States describes this node's backups for its heartbeat. It does not wait for them.
func (s *Service) States() (out []peers.BackupState) {
	sizes := map[*backup]int64{}
	s.eachOpen(func(x *session) { sizes[x.backup] = x.repo.Bytes() })
	for _, r := range s.all() {
		p, failure := r.state()
		out = append(out, peers.BackupState{
			ID: r.ID, Name: r.Name, Bytes: sizes[r], Saved: p.Saved, Records: p.Snapshot.Records, Collecting: p.collectNow(), Problem: codeOf(failure),
			Erasure: p.Erasure.report(s.opts.EraseDelay), Removable: r.removable(), NewestCopy: p.newestCopy(),
		})
	}
	return out
}

// statesOf returns what a member last reported, if it is online.
func (s *Service) statesOf(m id.Node) []peers.BackupState {
	if m == s.self {
		return s.States()
	}
	if !s.opts.Peers.Online(m) {
		return nil
	}
	heartbeat, _ := s.opts.Peers.Last(m)
	return heartbeat.Backups
}

// LacksRecords reports whether k is a backup that is known to lack a change that creates no revision, such as a
// tag. Watermarks count only revisions, so they do not show this.
func (s *Service) LacksRecords(k command.Keeper) bool {
	for _, st := range s.statesOf(k.Writer) {
		if st.ID == k.ID {
			now, err := view(s.opts.Machine, summarize)
			return err != nil || now.Records != st.Records
		}
	}
	return false
}

// Down returns the IDs of the cluster's backups that have failed, are not open or have no online writer.
// It may repeat them.
func (s *Service) Down() (out []id.Node) {
	all, _ := view(s.opts.Machine, foldersOf) // The keepers report unreadable metadata.
	for _, f := range all {
		for _, k := range f.Keepers {
			works := func(st peers.BackupState) bool { return st.ID == k.ID && st.Problem == "" && st.Bytes > 0 }
			if k.IsBackup() && !slices.ContainsFunc(s.statesOf(k.Writer), works) {
				out = append(out, k.ID)
			}
		}
	}
	return out
}

// IsFull reports whether k is a backup that its writer reports as full.
func (s *Service) IsFull(k command.Keeper) bool {
	isFull := func(st peers.BackupState) bool { return st.ID == k.ID && st.Problem == reason.BackupFull.Code() }
	return k.IsBackup() && slices.ContainsFunc(s.statesOf(k.Writer), isFull)
}

// hasQueued reports whether this node has saves in f that are not committed, and therefore in no backup.
func (s *Service) hasQueued(f folder) bool {
	e := s.opts.Folders.Engine(f.ID)
	if e == nil {
		return false
	}
	info, err := e.Inspect().Info()
	return err == nil && info.QueuedSaves > 0
}

// lastKnown returns the size and the time of the last save of a backup whose writer is offline. It uses the
// writer's last heartbeat. Heartbeats are forgotten at a restart, so it also uses the time of the newest revision
// that the backup holds, which is a lower bound for the last save.
func (s *Service) lastKnown(k command.Keeper, all []folder) (bytes int64, saved time.Time) {
	heartbeat, _ := s.opts.Peers.Last(k.Writer)
	for _, st := range heartbeat.Backups {
		if st.ID == k.ID {
			bytes = st.Bytes
			saved = st.Saved
		}
	}
	v := s.opts.Machine.View()
	defer v.Close()
	for _, f := range all {
		newest, found, err := v.In(f.ID).Commit(f.Keeper(k.ID).Complete())
		if err == nil && found && newest.Time.After(saved) {
			saved = newest.Time
		}
	}
	return bytes, saved
}

// hasOtherWriter reports whether a member other than m has claimed the backup with the given ID.
func hasOtherWriter(all []folder, backupID, m id.Node) bool {
	isClaimed := func(k command.Keeper) bool { return k.ID == backupID && k.Writer != m }
	return slices.ContainsFunc(all, func(f folder) bool { return slices.ContainsFunc(f.Records(), isClaimed) })
}

// List describes the backups of all members, sorted by name. It sends no request.
func (s *Service) List() (out []api.Backup, err error) {
	all, err := view(s.opts.Machine, foldersOf)
	listed := map[id.Node]bool{}
	describe := func(k command.Keeper) api.Backup {
		listed[k.ID] = true
		r := api.Backup{Name: k.Name, Writer: s.opts.Members.Name(k.Writer), State: api.BackupOffline}
		r.Removable = k.Removable
		for _, f := range all {
			r.OnlyCopy = r.OnlyCopy || f.Keeper(k.ID).Sole
			if !f.Removed {
				r.Behind += uint64(f.Head - f.Keeper(k.ID).Complete())
			}
		}
		return r
	}
	for _, m := range s.opts.Members.Records() {
		for _, st := range s.statesOf(m.ID) {
			if st.Problem != "" && hasOtherWriter(all, st.ID, m.ID) {
				continue // Another member has taken over, so the former writer's failure is expected.
			}
			k := command.Keeper{ID: st.ID, Name: st.Name, Writer: m.ID, Removable: st.Removable}
			r := describe(k)
			r.State = api.BackupCurrent
			r.Bytes = st.Bytes
			r.Saved = st.Saved
			if st.Problem == reason.BackupUnplugged.Code() && st.Removable {
				r.State = api.BackupUnplugged
			} else if st.Problem == reason.BackupFull.Code() {
				r.State = api.BackupFailed
				r.Cause = reason.BackupFull(r.Writer, st.NewestCopy)
			} else if st.Problem != "" {
				r.State = api.BackupFailed
				r.Cause = reason.New(st.Problem)
			} else if now, _ := view(s.opts.Machine, summarize); r.Behind > 0 || st.Collecting || st.Records != now.Records || slices.ContainsFunc(all, s.hasQueued) {
				r.State = api.BackupBehind
			}
			if own := s.find(func(own *backup) bool { return own.owns(k) }); own != nil {
				r.URL = own.URL
				r.OnlyCopy = own.OnlyCopy
				r.KeyUnconfirmed = own.KeyUnconfirmed
				if _, failure := own.state(); failure != nil && r.Cause != nil {
					r.Cause.Detail = failure.Error()
				}
			}
			if r.Cause == nil {
				r.Cause = s.overdue(r, k.ID, all)
			}
			out = append(out, r)
		}
	}
	for _, f := range all {
		for _, k := range f.Records() {
			if k.IsBackup() && !listed[k.ID] {
				r := describe(k)
				r.Bytes, r.Saved = s.lastKnown(k, all)
				r.Cause = s.overdue(r, k.ID, all)
				out = append(out, r)
			}
		}
	}
	slices.SortFunc(out, func(a, b api.Backup) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Writer, b.Writer))
	})
	return out, err
}
