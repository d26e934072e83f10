package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// QuorumOptions holds the dependencies of a Quorum.
type QuorumOptions struct {
	Members   *Members
	Machine   *meta.Machine
	Raft      *raftnode.Node
	Peers     *peers.Peers
	Proposer  *propose.Proposer
	Transport *transport.Transport
	Now       func() time.Time
}

// Quorum reports whether the cluster can commit, and explains why when it
// cannot. It is safe for concurrent use.
type Quorum struct {
	opts QuorumOptions

	mu         sync.Mutex
	leaderLost time.Time // guarded by mu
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
	// commitTime bounds how long a command waits for a commit before it says that
	// there is no quorum: longer than an election takes.
	CommitTimeout = 15 * time.Second
	// leaderTime is how long it waits for a leader while too few voters are online
	// for one: they may be known as offline only because this node has just started.
	leaderTime = 5 * time.Second
	// pollTimeout limits how long Poll waits for answers.
	pollTimeout  = 3 * time.Second
	pollInterval = 50 * time.Millisecond
)

// led waits until a leader is known; else the error is errNoQuorum. It is asked
// before a command is queued: what is in the durable queue cannot be taken back, so
// where nothing commits now nothing is put there. ctx bounds it.
func (q *Quorum) WaitLeader(ctx context.Context) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for began := time.Now(); q.opts.Raft.Leader().IsZero(); {
		if time.Since(began) > leaderTime && q.lacksVoters() {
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

// lacksVoters reports whether too few of the voters that this node knows are online.
func (q *Quorum) lacksVoters() bool {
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

// errNoQuorum says that no leader is known, so that nothing can be committed.
var ErrNoQuorum = errors.New("no quorum")

// needs names the voters whose return would make a quorum, "" where there is one.
func (q *Quorum) MissingVoters() []string {
	rs := q.opts.Raft.Status()
	if rs.HasQuorum || len(rs.Missing) == 0 {
		return nil
	}
	var names []string
	for _, x := range rs.Missing {
		names = append(names, q.opts.Members.Name(x))
	}
	slices.Sort(names)
	return names
}

// asked is for a command whose commit did not come, with err: where there was no
// quorum to begin with nothing was done, else it was queued by then, and giving up
// on the answer does not take it back. later says what may become of it.
func (q *Quorum) CommitError(what string, err error, later string) error {
	hint := later + "; see `lockstep node ls`"
	switch {
	case !errors.Is(err, ErrNoQuorum) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, folder.ErrPaused):
		return err
	case q.Removed():
		return control.Errorf(control.CodeFailed, "%s: this node was removed from the cluster", what).WithHint("%s", HintFilesUntouched)
	case errors.Is(err, ErrNoQuorum):
		hint = "nothing was done: run it again when `lockstep status` shows a quorum"
	case errors.Is(err, folder.ErrPaused):
		return control.Errorf(control.CodeFailed, "%s: %w", what, err).WithHint("`lockstep folder resume NAME` lets it go on")
	}
	if missing := q.MissingVoters(); len(missing) > 0 {
		return control.Errorf(control.CodeNoQuorum, "%s: no quorum; %s must be online to commit", what, strings.Join(missing, " or ")).WithHint("%s", hint)
	}
	return control.Errorf(control.CodeNoQuorum, "%s: the cluster did not commit in time", what).WithHint("%s", hint)
}

// carriedOut is what becomes of most commands in the queue.
const HintQueued = "the command is queued and will be carried out once the cluster commits again"

// HintFilesUntouched is the hint shown on a node that is no longer a member.
const HintFilesUntouched = "your files are untouched, but changes made here are no longer synced"

// freshen asks the leader first, where the user wants that.
func (q *Quorum) Freshness(ctx context.Context, linearizable bool) (control.Freshness, error) {
	f := control.Freshness{LeaderContactS: -1}
	if leader := q.opts.Raft.Leader(); leader == q.opts.Members.Self() {
		f.LeaderContactS = 0
	} else if seen := q.opts.Peers.LastSeen(leader); !seen.IsZero() {
		f.LeaderContactS = time.Since(seen).Seconds()
	} else if lost := q.lostAt(); leader.IsZero() && !lost.IsZero() {
		f.LeaderContactS = time.Since(lost).Seconds()
	}
	if !linearizable {
		return f, nil
	}
	ctx, cancel := context.WithTimeout(ctx, CommitTimeout)
	defer cancel()
	if err := q.WaitLeader(ctx); err != nil {
		return f, q.CommitError("ask the leader", err, "")
	}
	if err := q.Barrier(ctx); err != nil {
		return f, q.CommitError("ask the leader", err, "nothing was changed")
	}
	f.Linearizable = true
	return f, nil
}

// readLog waits until this node's state machine has applied all that was committed
// before: a command that changes nothing is an entry of the log, and comes after.
func (q *Quorum) Barrier(ctx context.Context) error {
	_, err := q.opts.Proposer.Do(ctx, meta.NodeCmd{Op: meta.NodeUpdate, Record: meta.NodeRecord{ID: q.opts.Members.Self()}})
	return err
}

func (q *Quorum) Voters() (out []id.Node) {
	for _, x := range q.opts.Raft.Status().Servers {
		if x.Voter {
			out = append(out, x.Node)
		}
	}
	return out
}

// votes reports whether a node is a voter, as far as this one's log says.
func (q *Quorum) IsVoter(node id.Node) bool {
	return slices.ContainsFunc(q.Voters(), func(v id.Node) bool { return v == node })
}

// removed reports whether the cluster has removed this node, as far as it knows: it
// is told by the log, or by an answer to what it proposes, or nobody speaks to it.
func (q *Quorum) Removed() bool {
	return q.opts.Members.SelfRemoved() || q.opts.Proposer.NotMember() || q.shutOut()
}

// shutOut reports whether every node that answers refuses this one, though it was a
// member: then it was removed, and whoever could tell it so does not speak to it. Not so
// where it knows a leader: then those who refuse it were off when it came.
func (q *Quorum) shutOut() bool {
	if !q.opts.Raft.Leader().IsZero() {
		return false
	}
	refused := false
	for _, m := range q.opts.Members.Nodes() {
		if q.opts.Peers.Online(m) {
			return false
		}
		if errors.Is(q.opts.Peers.LastError(m), transport.ErrRefused) {
			refused = true
		}
	}
	return refused && !q.LogEmpty()
}

// machineEmpty reports whether the log has not come here yet: a node that has just
// joined is refused until the others know of it.
func (q *Quorum) LogEmpty() bool { return q.opts.Machine.AppliedIndex() == 0 }

// hear asks members how far they are, and returns those that say it: of them peers.Last is
// no older than the call. What they said before may be, by seconds on a busy machine.
func (q *Quorum) Poll(ctx context.Context, nodes []id.Node) (heard []id.Node) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range nodes {
		wg.Go(func() {
			if !q.hearOne(ctx, m) {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			heard = append(heard, m)
		})
	}
	wg.Wait()
	return heard
}

// hearOne is hear for one. Where this node cannot dial it, its own heartbeats come: one that was on
// its way counts.
func (q *Quorum) hearOne(ctx context.Context, m id.Node) bool {
	began := time.Now()
	if q.opts.Peers.Greet(ctx, m) == nil {
		return true
	}
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for q.opts.Peers.Online(m) {
		if q.opts.Peers.Asked(m).After(began) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return false
}

// raftSilence is after how long without an answer to Raft's messages, several of which a leader
// sends each second, a member does not count as there.
const raftSilence = 10 * time.Second

// answers reports whether a member is there, for who gives and takes votes. Where this node leads,
// Raft too must have heard of it: no commit would get past a voter that sends heartbeats alone.
func (q *Quorum) Responsive(ctx context.Context, m id.Node) bool {
	return q.opts.Peers.Answers(ctx, m) && (!q.opts.Raft.IsLeader() || time.Since(q.opts.Transport.Heard(m)) < raftSilence)
}

// appliedAt is how far a member's state machine is, as it last said.
func (q *Quorum) AppliedIndex(m id.Node) uint64 {
	h, ok := q.opts.Peers.Last(m)
	if !ok {
		return 0
	}
	return h.AppliedIndex
}

// leaderTime is what the leader's clock shows, as far as this node knows: it stamps the entries of
// the log, by which invites expire.
func (q *Quorum) LeaderTime() time.Time {
	c, _ := q.opts.Peers.Clock(q.opts.Raft.Leader()) // none of its own
	return q.opts.Now().Add(c.Ahead)
}

// raiseLevel has the cluster use a feature level, which what needs it. A member that does not
// know the level would stop at the first command of it: so each has to have said that it does.
func (q *Quorum) RaiseFeatureLevel(ctx context.Context, level uint32, what string) error {
	v := q.opts.Machine.View()
	c, err := v.Cluster()
	if err = errors.Join(err, v.Close()); err != nil || c.FeatureLevel >= level {
		return err
	}
	for _, m := range q.opts.Members.Nodes() {
		h, heard := q.opts.Peers.Last(m)
		if err := knowsLevel(q.opts.Members.Name(m), h, heard, level); err != nil {
			return control.Errorf(control.CodeFailed, "%s: %s", what, err.Message).WithHint("%s", err.Hint)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, CommitTimeout)
	defer cancel()
	if err := q.WaitLeader(ctx); err != nil {
		return err
	}
	out, err := q.opts.Proposer.Do(ctx, meta.FeatureCmd{Level: level})
	if err == nil && out.Kind == meta.Refused {
		err = control.Errorf(control.CodeFailed, "%s: %s", what, out.Reason)
	}
	return err
}

// knowsLevel says why a member may not know a feature level, by what was heard of it last.
func knowsLevel(name string, h peers.Heartbeat, heard bool, level uint32) *control.Error {
	switch {
	case !heard:
		return control.Errorf(control.CodeFailed, "%s may run an older version, which could not go on after it: it was not heard of since this daemon started", name).
			WithHint("start it, or end its membership with `lockstep node rm %s`", name)
	case h.Level < level:
		return control.Errorf(control.CodeFailed, "%s runs an older version (%s), which could not go on after it", name, h.Version).
			WithHint("update it first")
	}
	return nil
}
