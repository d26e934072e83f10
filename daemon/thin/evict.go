package thin

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/liveset"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// optionThin prefixes the folder options that name members which may have evicted their own
	// old versions. The options are never removed. lossySuffix marks a member that accepts data
	// loss.
	optionThin  = "thin."
	lossySuffix = " loses"
	// promiseTime is how long a keeper checks chunks before it returns a partial answer.
	promiseTime = 2 * time.Second
	// evictTimeout limits how long a collection queries keepers. Remaining chunks stay.
	evictTimeout = 10 * time.Minute
)

// thinKey returns the folder option that records n's use of thin history.
func thinKey(n id.Node) string { return optionThin + hex.EncodeToString(n[:16]) }

// MayHaveEvicted reports whether member n may have evicted old versions that it committed to f.
func MayHaveEvicted(v *meta.View, f meta.Folder, n id.Node) (bool, error) {
	for key := range f.Options {
		if !strings.HasPrefix(key, optionThin) {
			continue
		}
		nodeID, err := hex.DecodeString(strings.TrimSuffix(f.Options[key], lossySuffix))
		if err != nil || len(nodeID) != len(id.Node{}) {
			return true, nil // unknown format: assume the worst
		}
		if same, err := v.SameNode(n, id.Node(nodeID)); same || err != nil {
			return true, err
		}
	}
	return false, nil
}

// AcceptsLoss reports whether member n has ever used --accept-loss for f.
func AcceptsLoss(v *meta.View, f meta.Folder, n id.Node) (bool, error) {
	for key, name := range f.Options {
		if name, lossy := strings.CutSuffix(name, lossySuffix); lossy && strings.HasPrefix(key, optionThin) {
			nodeID, err := hex.DecodeString(name)
			if err != nil || len(nodeID) != len(id.Node{}) {
				continue
			}
			if same, err := v.SameNode(n, id.Node(nodeID)); same || err != nil {
				return same, err
			}
		}
	}
	return false, nil
}

// EverThin reports whether any member has ever used thin history for f.
func EverThin(f meta.Folder) bool {
	for key := range f.Options {
		if strings.HasPrefix(key, optionThin) {
			return true
		}
	}
	return false
}

// EverLossy reports whether any member has ever used --accept-loss for f.
func EverLossy(f meta.Folder) bool {
	for key, name := range f.Options {
		if strings.HasPrefix(key, optionThin) && strings.HasSuffix(name, lossySuffix) {
			return true
		}
	}
	return false
}

// Eviction is the thin-history state of one garbage collection.
type Eviction struct {
	mgr        *Manager
	dry        bool
	Exemptions liveset.Exemptions // content that the collection need not mark
	Done       func()             // resumes promises; call it after the collection
	until      time.Time          // deadline for querying keepers
	failed     []id.Node          // keepers that failed and are not asked again
}

// StartEviction suspends this node's promises for its thin folders and then records in the Raft
// log that it may evict their old versions. The package comment explains the order. Only one
// eviction may run at a time.
func (t *Manager) StartEviction(ctx context.Context, dry bool) *Eviction {
	s := &Eviction{mgr: t, dry: dry, Exemptions: make(liveset.Exemptions), Done: func() {}, until: time.Now().Add(evictTimeout)}
	for f, e := range t.folders.Engines() {
		if e.Thin() && (len(t.members.Nodes()) > 0 || e.Lossy()) {
			clones := !errors.Is(e.Content().CanClone(), vfs.ErrNotSupported)
			exemption := liveset.Exemption{Newest: !clones}
			if !clones && e.Lossy() {
				exemption.Author, exemption.InFile = t.self, e.Content().Matches
			}
			s.Exemptions[f] = exemption
		}
	}
	if len(s.Exemptions) == 0 {
		return s
	}
	s.Done = t.promises.Suspend(s.Exemptions)
	if dry {
		return s
	}
	for f := range s.Exemptions {
		if err := t.declareThin(ctx, f, !s.Exemptions[f].Author.IsZero()); err != nil {
			t.log.Warn("postponing eviction of a thin folder's old versions", "folder", f, "error", err)
			delete(s.Exemptions, f)
		}
	}
	return s
}

// declareThin records in the Raft log that this node may evict versions it committed to f. With
// lossy, it may do so without a keeper.
func (t *Manager) declareThin(ctx context.Context, f id.Folder, lossy bool) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	if err := t.quorum.WaitLeader(ctx); err != nil {
		return err
	}
	v := t.machine.View()
	rec, _, err := v.Folder(f)
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	name := t.self.String()
	if lossy || strings.HasSuffix(rec.Options[thinKey(t.self)], lossySuffix) {
		name += lossySuffix
	}
	out, err := t.proposer.Do(ctx, meta.FolderCmd{Op: meta.FolderSet, ID: f, Options: map[string]string{thinKey(t.self): name}})
	if err == nil && out.Kind == meta.Refused {
		err = errors.New(out.Reason)
	}
	return err
}

// requestPromises implements liveset.PromiseFunc.
func (s *Eviction) requestPromises(ctx context.Context, f id.Folder, upTo id.Revision, ids []id.Digest) []bool {
	if e := s.mgr.folders.Engine(f); e == nil || !e.Thin() || time.Now().After(s.until) {
		return nil // evict nothing more
	}
	keepers := s.mgr.keepers(s.failed...)
	return s.mgr.askKeepers(ctx, keepers, f, upTo, ids, s.dry, func(m id.Node, err error) {
		s.mgr.log.Info("peer cannot store old versions for this node right now", "node", s.mgr.members.Name(m), "error", err)
		s.failed = append(s.failed, m)
	})
}

// MarkUnreplicated marks the exempt chunks that no keeper promises to store. It must run after
// all other marking.
func (s *Eviction) MarkUnreplicated(ctx context.Context, live *chunks.Marker) error {
	if err := liveset.MarkUnreplicated(ctx, live, s.mgr.local, s.mgr.machine, s.Exemptions, s.requestPromises); err != nil {
		return fmt.Errorf("ask peers to store old versions: %w", err)
	}
	return nil
}
