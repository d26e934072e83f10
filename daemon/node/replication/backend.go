package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/cluster/upgrade"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/share/host"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/purge"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/version"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Backend answers requests from peers.
//
// Several of its dependencies need peers.Peers, which in turn needs a Backend.
// It can therefore be allocated empty, but all fields must be set before the
// first heartbeat or request and must not change afterwards.
type Backend struct {
	Self     id.Node
	Machine  *meta.StateMachine
	Raft     *raftnode.Node
	Quorum   *cluster.Quorum
	Uptime   *cluster.UptimeMeter
	Chunks   *chunks.Store
	Share    *fetch.ForwardCache
	Folders  *manager.Registry
	Pauses   *peers.Pauses
	Detector *rejoin.Detector
	Follower *cluster.LogFollower
	Exchange *exchange.Service
	Backups  *backup.Service
	Purger   *purge.Service
	Guests   *host.Server
	Upgrades *upgrade.Service
	// SiteCutOff is public.Service.CutOff.
	SiteCutOff func() *reason.Reason
	// SiteFingerprint returns the value for peers.Heartbeat.SiteFingerprint.
	SiteFingerprint func() string

	// Requests about keepers and leases go to the components that own that state.
	peers.Keeper
	peers.HistoryReader
}

var (
	_ peers.Backend    = (*Backend)(nil)
	_ peers.SaveSource = (*Backend)(nil)
	_ peers.LogServer  = (*Backend)(nil)
	_ peers.Holder     = (*Backend)(nil)
)

// Objects returns a reader for stored objects and for chunks of files that are still being
// pulled.
func (b *Backend) Objects() peers.ObjectReader {
	return &objects{share: b.Share, stored: b.Chunks.Reader(), shared: b.Share.Reader()}
}

// Head returns the latest known revision of a folder, or 0.
func (b *Backend) Head(f id.Folder) id.Revision {
	v := b.Machine.View()
	defer v.Close()
	c, err := v.In(f).Head()
	if err != nil {
		return 0
	}
	return c.Revision
}

// Propose commits a proposal forwarded by its author. It also returns the leader's ID, so that
// the author can retry there if this node is not the leader.
func (b *Backend) Propose(
	ctx context.Context, from id.Node, env meta.Envelope, body command.Body,
) (meta.Outcome, id.Node, error) {
	if env.Node != from {
		return meta.Outcome{}, id.Node{}, fmt.Errorf("proposal by %s was sent by %s", env.Node.Short(), from.Short())
	}
	if err := b.Detector.CheckProposer(ctx, from); err != nil {
		return meta.Outcome{}, id.Node{}, err
	}
	out, err := b.Raft.Propose(ctx, env, body)
	var notLeader *raftnode.NotLeaderError
	if errors.As(err, &notLeader) {
		return out, notLeader.Leader, fmt.Errorf("%w: %w", peers.ErrNotLeader, err)
	}
	return out, b.Self, err
}

// Heartbeat processes a peer's heartbeat and returns the reply.
func (b *Backend) Heartbeat(from id.Node, h peers.Heartbeat) peers.Heartbeat {
	b.Detector.Observe(from, h)
	b.Upgrades.Observe(from, h)
	b.Follower.Heard()
	b.Exchange.Observe()
	b.Backups.ObserveSupersession(h.Supersession)
	b.Purger.ObserveErasure(from, h)
	out := b.Tailor(from, b.State())
	out.Lineage = b.Detector.Reply(from, out.Lineage, h.Lineage)
	return out
}

// State returns the part of a heartbeat that is the same for all peers.
func (b *Backend) State() peers.Heartbeat {
	return peers.Heartbeat{
		Node:         b.Self,
		AppliedIndex: b.Machine.AppliedIndex(),
		Uptime:       b.Uptime.Percent(),
		SiteCutOff:   b.SiteCutOff() != nil,

		SiteFingerprint: b.SiteFingerprint(),
		Version:         version.Version,
		MaxLevel:        level.Max(),
		Raft:            b.Raft.View(),
		Learner:         !b.Quorum.IsVoter(b.Self),
		Folders:         b.Folders.States(),
		Paused:          b.Pauses.MachinePaused(),
		Backups:         b.Backups.States(),
		Erasure:         b.Purger.Erasure(),
		Supersession:    b.Backups.Supersession(),
		Guests:          b.Guests.Report(),
		Lineage:         b.Detector.Position(),
	}
}

// Tailor adds to a result of State what concerns only one peer.
func (b *Backend) Tailor(to id.Node, state peers.Heartbeat) peers.Heartbeat {
	state.Folders = b.Exchange.Announce(to, slices.Clone(state.Folders))
	state.Lineage = b.Detector.Report(to, state.Lineage)
	return state
}

// ServeLog implements peers.LogServer.
func (b *Backend) ServeLog(ctx context.Context, from id.Node, request []byte, w io.Writer) error {
	return b.Follower.ServeLog(ctx, from, request, w)
}

// ServeState implements peers.LogServer.
func (b *Backend) ServeState(from id.Node, w io.Writer) error { return b.Follower.ServeState(from, w) }

// Saves implements peers.SaveSource.
func (b *Backend) Saves(to id.Node, r peers.SavesRequest) (peers.SaveBatch, error) {
	return b.Exchange.Saves(to, r)
}

// ReadBackups implements peers.BackupReader.
func (b *Backend) ReadBackups(ctx context.Context, want []peers.Want, got func(int, []byte) error) ([]int, error) {
	return b.Backups.ReadBackups(ctx, want, got)
}

// Holds implements peers.Holder.
func (b *Backend) Holds(want []peers.Want) []bool {
	out := make([]bool, len(want))
	for i, w := range want {
		out[i] = b.Chunks.HasKind(w.Kind, []id.Digest{w.ID})[0] || b.Chunks.Detached(w.Kind, w.ID) || b.Backups.Holds(w)
	}
	return out
}

// objects reads the objects for one response.
type objects struct {
	share  *fetch.ForwardCache
	stored *chunks.Reader
	shared *fetch.ShareReader
	buf    []byte
}

// Object returns a chunk or manifest node without recompressing it. The data is valid until the
// next call.
func (o *objects) Object(ctx context.Context, k chunks.Kind, d id.Digest) (data []byte, zstd bool, err error) {
	if k == chunks.Chunk {
		data, err = o.shared.Get(ctx, d, o.buf)
	}
	if k != chunks.Chunk || err != nil {
		data, zstd, err = o.stored.Raw(ctx, d, k, o.buf)
	}
	if cap(data) > cap(o.buf) {
		o.buf = data[:0]
	}
	if k == chunks.Chunk && errors.Is(err, chunks.ErrMissing) && o.share.Expects(d) {
		err = fmt.Errorf("%w: %w", peers.ErrSoon, err)
	}
	return data, zstd, err
}

// Close implements peers.ObjectReader.
func (o *objects) Close() error { return errors.Join(o.stored.Close(), o.shared.Close()) }
