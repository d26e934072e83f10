package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// A cluster is superseded if one of its backups is now written by a node that has never been a member. That happens
// when "backup recover" has built a new cluster from the backup. The former writer notices when it reads the
// repository's owner, and creates a peers.Supersession record. Members pass the record on in heartbeats, which need
// no quorum. Each member also stores it, so that it survives the loss of the former writer.
//
// The old members do not join the new cluster automatically. The recovery may have been a mistake, and access to a
// backup must not be enough to gain control of the members' folders.

// Superseded returns the name of the backup that shows that the cluster is superseded, or "".
func (s *Service) Superseded() string { return s.Supersession().Name }

// Supersession returns the record for this node's heartbeat. A record whose writer has turned out
// to be a member is returned as withdrawn.
func (s *Service) Supersession() peers.Supersession {
	s.supersessionMu.Lock()
	record := s.supersession
	s.supersessionMu.Unlock()
	if record.Name == "" || s.everMember(record.Writer) {
		return peers.Supersession{Version: record.Version}
	}
	return record
}

// ObserveSupersession adopts the record from a peer's heartbeat if it is newer than this node's.
func (s *Service) ObserveSupersession(record peers.Supersession) {
	if record.Name != "" && id.CheckName(record.Name) != nil {
		return
	}
	err := s.updateSupersession(func(old peers.Supersession) peers.Supersession {
		winsTie := record.Version == old.Version && old.Name == ""
		if record.Version > old.Version || winsTie {
			return record
		}
		return old
	})
	if err != nil {
		s.opts.Log.Warn("cannot store a peer's report about the cluster", "error", err)
	}
}

// withdrawSupersession tells all members that the backup no longer supersedes the cluster.
func (s *Service) withdrawSupersession(backupID id.Node) error {
	return s.updateSupersession(func(old peers.Supersession) peers.Supersession {
		if old.Name == "" || old.Backup != backupID {
			return old
		}
		return peers.Supersession{Version: old.Version + 1}
	})
}

// updateSupersession replaces the record. The change takes effect even if it cannot be stored.
func (s *Service) updateSupersession(update func(old peers.Supersession) peers.Supersession) error {
	s.supersessionMu.Lock()
	record := update(s.supersession)
	if record == s.supersession {
		s.supersessionMu.Unlock()
		return nil
	}
	defer s.changed()
	defer s.supersessionMu.Unlock()
	s.supersession = record
	note, err := json.Marshal(record)
	if err == nil {
		err = s.opts.Local.SetNote(cluster.SupersessionNote, note, true)
	}
	if err != nil {
		return fmt.Errorf("save whether the cluster is superseded: %w", err)
	}
	return nil
}

// everMember reports whether n is known to be a current or former member.
func (s *Service) everMember(n id.Node) bool {
	if s.opts.Members.IsMember(n) {
		return true
	}
	known, err := view(s.opts.Machine, func(v *meta.View) (bool, error) {
		names, err := v.Members().Names()
		if err != nil {
			return false, err
		}
		former, err := v.Members().Former()
		return names[n] != "" || former[n], err
	})
	return err == nil && known
}

// checkOwner returns repository.ErrNotOwner unless this node is the writer. If the writer has never been
// a member, it first records that the cluster is superseded.
func (r *backup) checkOwner(ctx context.Context, o repository.Owner) error {
	s := r.service
	switch {
	case o.Cluster != s.opts.Cluster:
		return repository.ErrNotOwner
	case o.Writer == r.Writer:
		return nil
	case o.Node.IsZero() || s.everMember(o.Node):
		return repository.ErrNotOwner
	}
	// The new writer may be a member that joined while this node was offline, so catch up and look again. Without a
	// quorum, assume that it is not a member.
	_, _ = s.opts.Quorum.Freshness(ctx, true)
	if s.everMember(o.Node) {
		return repository.ErrNotOwner
	}
	return errors.Join(repository.ErrNotOwner, s.updateSupersession(func(old peers.Supersession) peers.Supersession {
		return peers.Supersession{Version: old.Version + 1, Backup: r.ID, Name: r.Name, Writer: o.Node}
	}))
}
