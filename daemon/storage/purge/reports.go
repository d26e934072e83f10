package purge

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// report is what a member says about the erasure of purged content on its own disks and in its backups. Each
// member's last report is kept in a local note. Otherwise a member that has erased something would seem to hold it
// again while it is offline.
type report struct {
	Own     peers.Erasure  `json:"own"`
	Backups []backupReport `json:"buckets,omitempty"`
}

type backupReport struct {
	ID      id.Node       `json:"id"`
	Name    string        `json:"name"`
	Problem reason.Code   `json:"problem,omitempty"`
	Erasure peers.Erasure `json:"erasure"`
}

func newReport(own peers.Erasure, backups []peers.BackupState) report {
	r := report{Own: own}
	for _, b := range backups {
		if id.CheckName(b.Name) == nil {
			r.Backups = append(r.Backups, backupReport{ID: b.ID, Name: b.Name, Problem: b.Problem, Erasure: b.Erasure})
		}
	}
	return r
}

func reportNote(member id.Node) string { return "erasure/" + member.String() }

// Erasure returns this node's progress, for its heartbeat. The caller must not modify it.
func (s *Service) Erasure() peers.Erasure {
	return peers.Erasure{Delay: s.opts.Checkpoints.Delay(), Folders: *s.progress.Load()}
}

// savedProgress returns the progress that earlier runs have made.
func (s *Service) savedProgress() map[id.Folder]peers.FolderErasure {
	folders := map[id.Folder]peers.FolderErasure{}
	for f, done := range s.erased() {
		folders[f] = peers.FolderErasure{Known: done, Erased: done}
	}
	return folders
}

// publish changes what Erasure says about a folder. Only the eraser calls it.
func (s *Service) publish(f id.Folder, p peers.FolderErasure) {
	folders := *s.progress.Load()
	if folders[f] == p {
		return
	}
	folders = maps.Clone(folders)
	folders[f] = p
	s.progress.Store(&folders)
	s.opts.Peers.Kick()
}

// ObserveErasure remembers what a member's heartbeat says about purged content.
func (s *Service) ObserveErasure(from id.Node, h peers.Heartbeat) {
	note, err := json.Marshal(newReport(h.Erasure, h.Backups))
	if err == nil {
		sum := id.Sum(note)
		if old, _ := s.noted.Swap(from, sum); old == sum {
			return
		}
		err = s.opts.Local.SetNote(reportNote(from), note, false)
	}
	if err != nil {
		s.opts.Log.Debug("cannot store what a peer has erased", "node", from, "error", err)
	}
}

// reportOf returns the last report of a member, which is empty if there has been none.
func (s *Service) reportOf(member id.Node) (r report) {
	if member == s.opts.Members.Self() {
		return newReport(s.Erasure(), s.opts.Backups())
	}
	if h, ok := s.opts.Peers.Last(member); ok {
		return newReport(h.Erasure, h.Backups)
	}
	if _, err := s.opts.Local.ReadNote(reportNote(member), &r); err != nil {
		return report{}
	}
	return r
}

// stores lists the cluster's machines and then its backups, by name.
func (s *Service) stores(v *meta.View) ([]store, error) {
	var all []store
	written := map[id.Node]bool{}
	unwritten, err := s.recordedBackups(v)
	if err != nil {
		return nil, err
	}
	for _, m := range s.opts.Members.Records() {
		r := s.reportOf(m.ID)
		self := m.ID == s.opts.Members.Self()
		online := self || s.opts.Peers.Online(m.ID)
		all = append(all, store{machine: m.Name, self: self, reachable: online, report: r.Own})
		for _, b := range r.Backups {
			answers := b.Problem == "" || b.Problem == reason.BackupFull.Code()
			backup := store{machine: m.Name, backup: b.Name, reachable: online && answers, report: b.Erasure}
			if b.Problem == reason.BackupTakenOver.Code() {
				unwritten[b.ID] = backup
				continue
			}
			written[b.ID] = true
			all = append(all, backup)
		}
	}
	for backupID, backup := range unwritten {
		if !written[backupID] {
			all = append(all, backup)
		}
	}
	slices.SortFunc(all, func(a, b store) int {
		return cmp.Or(cmp.Compare(a.backup, b.backup), cmp.Compare(a.machine, b.machine))
	})
	return all, nil
}

// recordedBackups returns the backups that have keeper records, by ID. Their report fields are left empty.
func (s *Service) recordedBackups(v *meta.View) (map[id.Node]store, error) {
	folders, err := v.Folders()
	if err != nil {
		return nil, err
	}
	backups := map[id.Node]store{}
	for _, f := range folders {
		keepers, err := v.Keepers(f.ID).All()
		if err != nil {
			return nil, err
		}
		for _, k := range keepers {
			if k.IsBackup() {
				backups[k.ID] = store{machine: s.opts.Members.Name(k.Writer), backup: k.Name}
			}
		}
	}
	return backups, nil
}

// forecast says which machines and backups would keep the content for a while if a purge of f, or its destruction,
// were committed now.
func (s *Service) forecast(f id.Folder) (api.Remaining, error) {
	v := s.opts.Machine.View()
	defer v.Close()
	stores, err := s.stores(v)
	if err != nil {
		return api.Remaining{}, err
	}
	return remaining(stores, f, math.MaxUint64, time.Now()), nil // No store has seen a purge with this number.
}
