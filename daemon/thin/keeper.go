package thin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// keepers returns the online peers that may act as keepers. Members with the learner role are
// excluded because they may be about to be removed.
func (t *Manager) keepers(exclude ...id.Node) (out []id.Node) {
	v := t.machine.View()
	defer v.Close()
	all, err := v.Nodes()
	if err != nil {
		return nil
	}
	for _, m := range all {
		if m.ID != t.self && m.Role != meta.RoleLearner && t.peers.Online(m.ID) && !slices.Contains(exclude, m.ID) {
			out = append(out, m.ID)
		}
	}
	return out
}

// OfflineKeepers returns the sorted names of potential keepers that are offline.
func OfflineKeepers(members *cluster.Members, p *peers.Peers) (out []string) {
	for _, m := range members.Records() {
		if m.ID != members.Self() && m.Role != meta.RoleLearner && !p.Online(m.ID) {
			out = append(out, m.Name)
		}
	}
	slices.Sort(out)
	return out
}

// hasKeeper reports whether an online peer confirms that it stores f's full history.
func (t *Manager) hasKeeper(ctx context.Context, f id.Folder) bool {
	for _, m := range t.keepers() {
		if _, err := t.peers.Retain(ctx, m, f, 0, []id.Digest{{}}, true); err == nil {
			return true
		}
	}
	return false
}

// askKeepers reports for each chunk whether one of the keepers promises to store it. With
// dryRun they answer without storing anything.
func (t *Manager) askKeepers(ctx context.Context, keepers []id.Node, f id.Folder, upTo id.Revision, ids []id.Digest, dryRun bool, failed func(id.Node, error)) []bool {
	out := make([]bool, len(ids))
	for _, m := range keepers {
		var remaining []int
		for i := range ids {
			if !out[i] {
				remaining = append(remaining, i)
			}
		}
		for len(remaining) > 0 {
			want := make([]id.Digest, len(remaining))
			for i, at := range remaining {
				want[i] = ids[at]
			}
			promised, err := t.peers.Retain(ctx, m, f, upTo, want, dryRun)
			if err != nil {
				failed(m, err)
				break
			}
			for i, ok := range promised {
				out[remaining[i]] = ok
			}
			remaining = remaining[len(promised):]
		}
	}
	return out
}

var errNotKeeper = errors.New("this node cannot store the folder's old versions for other members right now")

// Retain answers a peer's request to store chunks of old versions. A promised chunk is packed
// and referenced by this node's history, so it stays until it is pruned or another keeper
// promises it in turn.
func (t *Manager) Retain(ctx context.Context, from id.Node, f id.Folder, upTo id.Revision, want []id.Digest, dryRun bool) (promised []bool, err error) {
	room := t.home.CheckSpace
	if dryRun {
		room = nil
	}
	if t.keepsHistory(f, upTo) {
		if err := t.fetchManifests(ctx, from, f, upTo); err != nil {
			return nil, errors.Join(errNotKeeper, err)
		}
	}
	err = errNotKeeper
	t.promises.Give(f, func() bool {
		if !t.keepsHistory(f, upTo) {
			return false
		}
		vfs.WithLowIOPriority(func() { promised, err = t.chunks.EnsureStored(ctx, want, promiseTime, room) })
		return err == nil
	})
	return promised, err
}

// keepsHistory reports whether this node stores f's full history and has applied revision upTo.
func (t *Manager) keepsHistory(f id.Folder, upTo id.Revision) bool {
	e := t.folders.Engine(f)
	if e == nil || e.Thin() || !e.Whole() {
		return false
	}
	v := t.machine.View()
	defer v.Close()
	self, ok, err := v.Node(t.self)
	if err != nil || !ok || self.Role == meta.RoleLearner {
		return false
	}
	head, err := v.Head(f)
	return err == nil && head.Revision >= upTo
}

// manifests records, per folder and peer, the revision up to which this node has all of the
// peer's manifests.
type manifests struct {
	mu      sync.Mutex // held while fetching
	fetched map[folderPeer]id.Revision
}

type folderPeer struct {
	folder id.Folder
	member id.Node
}

// manifestStep is the number of revisions between progress updates.
const manifestStep = 256

// fetchManifests fetches the manifests of f's versions up to upTo from a peer. Without them,
// garbage collection would not mark the chunks promised to that peer.
func (t *Manager) fetchManifests(ctx context.Context, from id.Node, f id.Folder, upTo id.Revision) (err error) {
	if upTo == 0 {
		return nil
	}
	if !t.manifests.mu.TryLock() {
		return errors.New("already fetching manifests for another member")
	}
	defer t.manifests.mu.Unlock()
	if t.manifests.fetched == nil {
		t.manifests.fetched = make(map[folderPeer]id.Revision)
	}
	key := folderPeer{f, from}
	if t.manifests.fetched[key] >= upTo {
		return nil
	}
	fetch := func(ctx context.Context, ids []id.Digest) error {
		want := make([]peers.Want, len(ids))
		for i, d := range ids {
			want[i] = peers.Want{Kind: chunks.Node, ID: d}
		}
		missing, err := t.pull(ctx, f, []id.Node{from}, want)
		if err != nil || len(missing) == 0 {
			return err
		}
		for i, at := range missing {
			want[i] = want[at]
		}
		has, err := t.peers.Has(ctx, from, want[:len(missing)])
		if err == nil && slices.Contains(has, true) {
			err = errors.New("peer has manifests that it did not send")
		}
		return err
	}
	v := t.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	for t.manifests.fetched[key] < upTo {
		last := min(t.manifests.fetched[key]+manifestStep, upTo)
		err := v.Versions(f, "", last, t.manifests.fetched[key]+1, func(x meta.Version) error {
			for _, e := range []meta.Entry{x.Entry, x.Lost} {
				if err := t.fetchManifest(ctx, e, fetch); err != nil {
					return fmt.Errorf("revision %d of %q: %w", x.Revision, string(x.Path), err)
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("fetch manifests of old versions: %w", err)
		}
		t.manifests.fetched[key] = last
	}
	return nil
}

// fetchManifest fetches the manifest of e. If the peer lacks it too, the peer cannot ask for a
// promise on its chunks, so that is not an error.
func (t *Manager) fetchManifest(ctx context.Context, e meta.Entry, fetch chunks.Fetch) error {
	if e.Kind != meta.File || e.Manifest.IsZero() {
		return nil
	}
	for _, err := range t.chunks.Rows(ctx, folder.FileOf(e), fetch) {
		if errors.Is(err, chunks.ErrMissing) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}
