package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// QuorumOptions holds the dependencies of a Quorum.
type QuorumOptions struct {
	Members   *Members
	Machine   *meta.StateMachine
	Raft      *raftnode.Node
	Peers     *peers.Presence
	Transport *transport.Transport
	Proposer  *propose.Proposer
	Now       func() time.Time
}

// Quorum reports whether the cluster can commit, and explains why when it
// cannot. It is safe for concurrent use.
type Quorum struct {
	opts QuorumOptions

	mu         sync.Mutex
	leaderLost time.Time // guarded by mu
	following  []string  // guarded by mu; see Following

	removedOn sync.Map // id.Node -> bool; see NoteRemoval
}

// NewQuorum returns a Quorum.
func NewQuorum(opts QuorumOptions) *Quorum { return &Quorum{opts: opts} }

// NoteLeaderLost records when this node lost its leader, for Freshness.
func (q *Quorum) NoteLeaderLost(t time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.leaderLost = t
}

func (q *Quorum) lostAt() time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.leaderLost
}

const (
	// CommitTimeout limits how long a command waits for a commit. It is longer than an
	// election.
	CommitTimeout = 15 * time.Second
	// leaderGrace is how long WaitLeader waits even though too few voters are online. Just
	// after startup, all peers appear to be offline.
	leaderGrace = 5 * time.Second
	// pollTimeout limits how long Poll waits for an answer, on top of two round trips.
	pollTimeout = 3 * time.Second
)

// CommitContext limits the wait for a command that can take long to arrive or to apply. The context
// ends after CommitTimeout, unless this node is then receiving or applying what has been committed.
func (q *Quorum) CommitContext(ctx context.Context) (context.Context, context.CancelFunc) {
	catchingUp := func() bool { return q.opts.Raft.Arriving() > 0 || q.opts.Raft.Applying() }
	return ctxutil.WithIdleTimeout(ctx, CommitTimeout, catchingUp)
}

// ConfirmLeader makes an idle node ping and dial the members, and waits until Leader is as current as if it had
// never been idle. A leader may have been replaced without noticing, unless most voters still answer it.
func (q *Quorum) ConfirmLeader(ctx context.Context) {
	if leader := q.Leader(); leader != q.opts.Members.Self() {
		q.opts.Peers.Confirm(ctx, leader)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	voters := q.Voters()
	online := make(chan bool, len(voters))
	for _, m := range voters {
		go func() {
			q.opts.Peers.Confirm(ctx, m)
			online <- q.opts.Peers.Online(m)
		}()
	}
	reached := 0
	for range voters {
		if <-online {
			reached++
		}
		if 2*reached > len(voters) {
			return
		}
	}
}

// WaitLeader waits until a leader is known. It returns ErrNoQuorum if ctx is done or too few
// voters are online. Call it before proposing a user's command, because a queued proposal
// cannot be withdrawn.
func (q *Quorum) WaitLeader(ctx context.Context) error {
	q.ConfirmLeader(ctx)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for start := time.Now(); q.opts.Raft.Leader().IsZero(); {
		if time.Since(start) > leaderGrace && q.tooFewVotersOnline() {
			return ErrNoQuorum
		}
		select {
		case <-ctx.Done():
			return ErrNoQuorum
		case <-tick.C:
		}
	}
	return nil
}

func (q *Quorum) tooFewVotersOnline() bool {
	voters, online := 0, 0
	for _, s := range q.opts.Raft.Status().Servers {
		if s.Voter {
			voters++
			if s.Online {
				online++
			}
		}
	}
	return voters > 0 && 2*online <= voters
}

// Unreachable reports whether this member is cut off from the leader and from a majority of the
// voters. It waits, for a few seconds at most, only for nodes that are not known to be offline.
func (q *Quorum) Unreachable(ctx context.Context) bool {
	self := q.opts.Members.Self()
	leader := q.Leader()
	voters := q.Voters()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	votes := make(chan int, len(voters))
	for _, m := range voters {
		go func() {
			switch {
			case m == self:
				votes <- 1
			case leader.IsZero() && q.knownOffline(m):
				votes <- 0
			case len(q.Poll(ctx, []id.Node{m})) == 0:
				votes <- 0
			case m == leader:
				votes <- len(voters)
			default:
				votes <- 1
			}
		}()
	}
	reached := 0
	for range voters {
		reached += <-votes
		if 2*reached > len(voters) {
			return false
		}
	}
	return len(voters) > 0 && !q.Removed()
}

// IsCurrent reports whether this node reaches a quorum now, and has applied all that its leader has. Knowing a
// leader is not enough, because a node that wakes from sleep believes in the old one for a moment.
func (q *Quorum) IsCurrent(ctx context.Context) bool {
	leader := q.Leader()
	if leader.IsZero() {
		return false
	}
	if leader == q.opts.Members.Self() {
		return !q.Unreachable(ctx)
	}
	if len(q.Poll(ctx, []id.Node{leader})) == 0 {
		return false
	}
	ctx, cancel := q.CommitContext(ctx)
	defer cancel()
	return q.opts.Raft.WaitApplied(ctx, q.AppliedIndex(leader)) == nil
}

// IsReliedOn reports whether this node is meant to work alone: it is a server, or the only voter.
func (q *Quorum) IsReliedOn() bool {
	self := q.opts.Members.Self()
	return q.opts.Members.IsServer(self) || slices.Equal(q.Voters(), []id.Node{self})
}

// knownOffline reports whether m is offline, rather than not yet contacted.
func (q *Quorum) knownOffline(m id.Node) bool {
	p := q.opts.Peers
	if p.Online(m) {
		return false
	}
	return p.LastError(m) != nil || !p.LastSeen(m).IsZero()
}

// ErrNoQuorum means that no leader is known, so nothing can be committed.
var ErrNoQuorum = errors.New("too few machines are online")

// MissingVoters returns the sorted names of the offline voters that could restore the quorum,
// or nil if there is a quorum.
func (q *Quorum) MissingVoters() []string { return q.Attendance().Offline }

// MostMissed returns the first of MissingVoters that is a server, or else the first of them. It returns the
// zero record if there are none.
func (q *Quorum) MostMissed() (first command.NodeRecord) {
	byName := make(map[string]command.NodeRecord)
	for _, r := range q.opts.Members.Records() {
		byName[r.Name] = r
	}
	for _, name := range q.MissingVoters() {
		r := byName[name]
		if r.Server {
			return r
		}
		if first.ID.IsZero() {
			first = r
		}
	}
	return first
}

// Attendance says which voters are online. It is zero if there is a quorum.
func (q *Quorum) Attendance() (a join.Voters) {
	rs := q.opts.Raft.Status()
	if rs.HasQuorum {
		return a
	}
	for _, s := range rs.Servers {
		if s.Voter && s.Online {
			a.Online++
		}
	}
	for _, x := range rs.Missing {
		a.Offline = append(a.Offline, q.opts.Members.Name(x))
	}
	slices.Sort(a.Offline)
	return a
}

// noteFollowing records the sorted names for Following, and reports whether they have changed.
func (q *Quorum) noteFollowing(recovered []string) (changed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	changed = !slices.Equal(recovered, q.following)
	q.following = recovered
	return changed
}

// Following describes the recovery that this node is about to follow by itself, or returns nil.
func (q *Quorum) Following() *reason.Reason {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.following) == 0 {
		return nil
	}
	return reason.FollowingRecovery(slices.Clone(q.following))
}

// Advice says how this node gets a quorum again: by Following, by an upgrade, or else which voters must come online.
// It returns nil if enough are online.
func (q *Quorum) Advice() *reason.Reason {
	if following := q.Following(); following != nil {
		return following
	}
	var missing api.ClusterStatus
	for _, x := range q.opts.Raft.Status().Missing {
		link := &api.Connection{Cause: VersionCause(q.opts.Transport.Link(x).Err)}
		missing.Nodes = append(missing.Nodes, api.ClusterMember{Name: q.opts.Members.Name(x), Connection: link})
	}
	a := q.Attendance()
	return summary.VotersAdvice(missing, a.Online, a.Offline)
}

// CommitError converts an error from WaitLeader or from a proposal into a failure of the
// given action. A proposal that timed out stays queued, and timeoutHint tells the user what
// will become of it. Unrelated errors are returned unchanged.
func (q *Quorum) CommitError(action string, err error, timeoutHint string) error {
	failure := reason.CommitUnconfirmed(timeoutHint)
	switch {
	case !errors.Is(err, ErrNoQuorum) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, folder.ErrPaused):
		return err
	case q.Removed():
		return removedError(action)
	case errors.Is(err, ErrNoQuorum):
		failure = reason.CommitNotProposed()
	case errors.Is(err, folder.ErrPaused):
		return reason.Errorf(reason.FolderPaused(""), "%s: %w", action, err)
	}
	cause := reason.Sayingf("%s: the cluster did not commit in time", action)
	if len(q.MissingVoters()) > 0 {
		cause = reason.Sayingf("%s: too few machines are online", action).DueTo(q.Advice())
	}
	return reason.Because(failure, cause)
}

func removedError(action string) error {
	return api.Failf("%s: this machine was removed from the cluster", action).
		WithHint("your files are untouched, but changes made here are no longer synced")
}

// MissingVotersOf returns the Advice with which a request failed, or nil if err has another cause.
func MissingVotersOf(err error) *reason.Reason {
	if failure, ok := errors.AsType[*reason.Error](err); ok {
		return failure.Reason.MissingVoters()
	}
	return nil
}

// HintQueued is the usual timeout hint for CommitError.
const HintQueued = "the command is queued and will take effect when enough machines are online"

// KnownFreshness reports how current this node's state is, without contacting the leader.
func (q *Quorum) KnownFreshness() api.Freshness {
	f := api.Freshness{LeaderContactS: -1}
	if leader := q.opts.Raft.Leader(); leader == q.opts.Members.Self() {
		f.LeaderContactS = 0
	} else if seen := q.opts.Peers.LastSeen(leader); !seen.IsZero() {
		f.LeaderContactS = time.Since(seen).Seconds()
	} else if lost := q.lostAt(); leader.IsZero() && !lost.IsZero() {
		f.LeaderContactS = max(time.Since(lost), q.voterSilence()).Seconds() // An idle node notices the loss late.
	}
	return f
}

// voterSilence returns the time since any other voter was heard, or zero if none has been.
func (q *Quorum) voterSilence() time.Duration {
	var latest time.Time
	for _, m := range q.Voters() {
		if seen := q.opts.Peers.LastSeen(m); seen.After(latest) {
			latest = seen
		}
	}
	if latest.IsZero() {
		return 0
	}
	return time.Since(latest)
}

// Freshness reports how current this node's state is. If linearizable is set, it first catches
// up with the leader.
func (q *Quorum) Freshness(ctx context.Context, linearizable bool) (api.Freshness, error) {
	q.ConfirmLeader(ctx)
	f := q.KnownFreshness()
	if !linearizable {
		return f, nil
	}
	ctx, cancel := q.CommitContext(ctx)
	defer cancel()
	if err := q.WaitLeader(ctx); err != nil {
		return f, q.CommitError("contact the cluster", err, "")
	}
	if err := q.Barrier(ctx); err != nil {
		return f, q.CommitError("contact the cluster", err, "nothing was changed")
	}
	f.Linearizable = true
	return f, nil
}

// Barrier waits until this node has applied everything committed before the call. It does so by
// committing a no-op.
func (q *Quorum) Barrier(ctx context.Context) error {
	_, err := q.opts.Proposer.Do(ctx, command.NodeCmd{
		Op: command.NodeUpdate, Record: command.NodeRecord{ID: q.opts.Members.Self()},
	})
	return err
}

// Leader returns the current leader, or zero if none is known.
func (q *Quorum) Leader() id.Node { return q.opts.Raft.Leader() }

// Voters returns the voters in this node's Raft configuration.
func (q *Quorum) Voters() (out []id.Node) {
	for _, x := range q.opts.Raft.Status().Servers {
		if x.Voter {
			out = append(out, x.Node)
		}
	}
	return out
}

// IsVoter reports whether node is one of Voters.
func (q *Quorum) IsVoter(node id.Node) bool {
	return slices.ContainsFunc(q.Voters(), func(v id.Node) bool { return v == node })
}

// Removed reports whether this node appears to have been removed from the cluster. A removed
// node may never receive that log entry, so rejected proposals and connections count too.
func (q *Quorum) Removed() bool {
	return q.opts.Members.SelfRemoved() || q.opts.Proposer.NotMember() || q.rejectedByAll()
}

// NoteRemoval records whether a peer that refuses connections says that this node was removed.
func (q *Quorum) NoteRemoval(peer id.Node, removed bool) { q.removedOn.Store(peer, removed) }

// rejectedByAll reports whether no peer is online, and one that refused this node's connections
// knew it as a former member. A peer that was offline when this node joined refuses it too.
func (q *Quorum) rejectedByAll() bool {
	if !q.opts.Raft.Leader().IsZero() {
		return false
	}
	refused := false
	for _, m := range q.opts.Members.Nodes() {
		if q.opts.Peers.Online(m) {
			return false
		}
		if removed, _ := q.removedOn.Load(m); removed == true {
			refused = true
		}
	}
	return refused
}

// LogEmpty reports whether no log entry has been applied yet, as on a node that has just
// joined.
func (q *Quorum) LogEmpty() bool { return q.opts.Machine.AppliedIndex() == 0 }

// Poll requests a heartbeat from each of nodes and returns those that answered. For them,
// Peers.Last is no older than the call. Otherwise it can be several seconds old.
func (q *Quorum) Poll(ctx context.Context, nodes []id.Node) (answered []id.Node) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range nodes {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, pollTimeout+2*q.opts.Peers.RTT(m))
			defer cancel()
			if q.opts.Peers.Refresh(ctx, m) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answered = append(answered, m)
		})
	}
	wg.Wait()
	return answered
}

// Responsive reports whether a member is fit to vote: it answers now and follows this node's
// leader. A voter that only sent heartbeats would block commits.
func (q *Quorum) Responsive(ctx context.Context, m id.Node) bool {
	return q.opts.Peers.Refresh(ctx, m) == nil && q.opts.Peers.RaftView(m).SameLeader(q.opts.Raft.View())
}

// AppliedIndex returns the log index from a member's last heartbeat, or 0.
func (q *Quorum) AppliedIndex(m id.Node) uint64 {
	h, ok := q.opts.Peers.Last(m)
	if !ok {
		return 0
	}
	return h.AppliedIndex
}

// LeaderTime estimates the time on the leader's clock, which stamps log entries and so decides
// when invites expire.
func (q *Quorum) LeaderTime() time.Time {
	c, _ := q.opts.Peers.Clock(q.opts.Raft.Leader()) // zero if this node is the leader
	return q.opts.Now().Add(c.Ahead)
}
