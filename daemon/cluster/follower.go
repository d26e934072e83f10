package cluster

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// After a failure, a peer is not asked for firstLogRetry, doubling up to maxLogRetry.
const (
	firstLogRetry = 250 * time.Millisecond
	maxLogRetry   = time.Minute
)

// LineageChecker decides which members may talk to Raft. It excludes those whose state is stale or has diverged.
type LineageChecker interface {
	// Allowed answers from the heartbeats so far.
	Allowed(member id.Node) bool
	// Check is like Allowed, but exchanges heartbeats before it returns an error.
	Check(ctx context.Context, member id.Node) error
}

// LogFollowerOptions holds the dependencies of a LogFollower.
type LogFollowerOptions struct {
	Members  *Members
	Machine  *meta.StateMachine
	Raft     *raftnode.Node
	Peers    *peers.Presence
	Requests *peers.Requests
	Lineage  LineageChecker
	Log      *slog.Logger
}

// LogFollower keeps a node without a leader level with the connected member that is furthest ahead, and
// serves members that do the same. It is safe for concurrent use.
type LogFollower struct {
	opts  LogFollowerOptions
	heard chan struct{}
}

// NewLogFollower returns a LogFollower.
func NewLogFollower(opts LogFollowerOptions) *LogFollower {
	return &LogFollower{opts: opts, heard: make(chan struct{}, 1)}
}

// Heard must be called after each heartbeat from a peer. It does not block.
func (f *LogFollower) Heard() {
	select {
	case f.heard <- struct{}{}:
	default:
	}
}

// ServeLog implements peers.LogServer. Provisional members are refused. A recovery drops all other
// members, so the log never passes from one side of it to the other.
func (f *LogFollower) ServeLog(ctx context.Context, from id.Node, request []byte, w io.Writer) error {
	if err := f.checkConfirmed(from); err != nil {
		return err
	}
	if err := f.opts.Lineage.Check(ctx, from); err != nil {
		return err
	}
	return f.opts.Raft.ServeLog(ctx, request, w)
}

// ServeState implements peers.LogServer. Only the only voter asks for the state, when it has forgotten its history.
func (f *LogFollower) ServeState(from id.Node, w io.Writer) error {
	if err := f.checkConfirmed(from); err != nil {
		return err
	}
	if f.opts.Raft.OnlyVoter() != from {
		return errors.New("this member is not the only voter")
	}
	v := f.opts.Machine.View()
	defer v.Close()
	return store.WriteRows(w, v.Rows())
}

func (f *LogFollower) checkConfirmed(member id.Node) error {
	if !slices.ContainsFunc(f.opts.Members.Records(), func(r command.NodeRecord) bool { return r.ID == member }) {
		return errors.New("the log has not confirmed this member")
	}
	return nil
}

// Run catches up whenever no leader is known, until ctx is done.
func (f *LogFollower) Run(ctx context.Context) error {
	leaderChanged, stop := f.opts.Raft.WatchLeader()
	defer stop()
	for {
		if f.opts.Raft.Leader().IsZero() {
			f.followPeers(ctx)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-leaderChanged:
		}
	}
}

// logSource is the outcome of catching up from one peer since it connected.
type logSource struct {
	reached uint64        // the index that the peer had reported before the last success
	backoff time.Duration // zero unless the last attempt failed
	retryAt time.Time
}

// followPeers returns when there is a leader or ctx is done.
func (f *LogFollower) followPeers(ctx context.Context) {
	ctx, cancel := f.opts.Raft.WhileLeader(ctx, id.Node{})
	defer cancel()
	peersChanged, stop := f.opts.Peers.Watch()
	defer stop()
	sources := make(map[id.Node]logSource)
	for ctx.Err() == nil {
		ahead := f.peersAhead(sources)
		peer, retryAt := chooseSource(ahead, sources, time.Now())
		if !peer.IsZero() {
			sources[peer] = f.catchUp(ctx, peer, ahead[peer], sources[peer])
			continue
		}
		var retry <-chan time.Time
		if !retryAt.IsZero() {
			retry = time.After(time.Until(retryAt))
		}
		select {
		case <-ctx.Done():
		case <-f.heard:
		case <-peersChanged:
		case <-retry:
		}
	}
}

// peersAhead returns the applied indexes of the usable peers that are further ahead. It returns none if
// one of them leads, and so is about to send the log. It deletes the offline peers from sources.
func (f *LogFollower) peersAhead(sources map[id.Node]logSource) map[id.Node]uint64 {
	ahead := make(map[id.Node]uint64)
	for _, peer := range f.opts.Members.Nodes() {
		h, heard := f.opts.Peers.Last(peer)
		switch {
		case !heard || !f.opts.Peers.Online(peer):
			delete(sources, peer)
		case !f.opts.Lineage.Allowed(peer):
		case h.Raft.Leader == peer:
			return nil
		case h.AppliedIndex > max(f.opts.Raft.AppliedIndex(), sources[peer].reached):
			ahead[peer] = h.AppliedIndex
		}
	}
	return ahead
}

// chooseSource returns the peer that is furthest ahead and has not failed recently. If there is none, it
// returns when there will be one, or the zero time.
func chooseSource(ahead map[id.Node]uint64, sources map[id.Node]logSource, now time.Time) (best id.Node, retryAt time.Time) {
	for peer, applied := range ahead {
		at := sources[peer].retryAt
		if !at.After(now) {
			if applied > ahead[best] {
				best = peer
			}
		} else if retryAt.IsZero() || at.Before(retryAt) {
			retryAt = at
		}
	}
	return best, retryAt
}

// CatchUpWith returns once this node has applied as much as the peer's last heartbeat reported.
func (f *LogFollower) CatchUpWith(ctx context.Context, peer id.Node) error {
	h, _ := f.opts.Peers.Last(peer)
	if h.AppliedIndex <= f.opts.Raft.AppliedIndex() {
		return nil
	}
	if err := f.opts.Lineage.Check(ctx, peer); err != nil {
		return err
	}
	return f.fetch(ctx, peer)
}

// fetch applies what the peer has applied.
func (f *LogFollower) fetch(ctx context.Context, peer id.Node) error {
	defer f.opts.Peers.Kick() // others may follow this node
	return f.opts.Raft.CatchUp(ctx, func(ctx context.Context, request []byte) (io.ReadCloser, error) {
		return f.opts.Requests.FetchLog(ctx, peer, request)
	})
}

// catchUp follows a peer that has reported an applied index, and returns the peer's new state.
func (f *LogFollower) catchUp(ctx context.Context, peer id.Node, reported uint64, s logSource) logSource {
	err := f.fetch(ctx, peer)
	name := f.opts.Members.Name(peer)
	if err == nil {
		f.opts.Log.Info("caught up without a leader", "from", name, "index", f.opts.Raft.AppliedIndex())
		return logSource{reached: reported}
	}
	s.backoff = min(max(2*s.backoff, firstLogRetry), maxLogRetry)
	s.retryAt = time.Now().Add(s.backoff)
	level := slog.LevelDebug
	if s.backoff == maxLogRetry {
		level = slog.LevelWarn
	}
	f.opts.Log.Log(ctx, level, "cannot catch up without a leader", "from", name, "error", err)
	return s
}
