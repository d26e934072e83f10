package raftnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/catchup"
)

// compacting makes each snapshot compact as much of the log as possible.
var compacting = Timings{MinTrailing: 1, TrailingBytes: 1}

// sourceOf returns a catchup.Source that asks h, whatever the state of the network.
func sourceOf(h *host) catchup.Source {
	return func(ctx context.Context, request []byte) (io.ReadCloser, error) {
		var response bytes.Buffer
		err := h.node.ServeLog(ctx, request, &response)
		return io.NopCloser(&response), err
	}
}

func (h *host) header() raft.RPCHeader { return requestHeader(h.trans, h.id) }

func (c *cluster) waitLeaderless(h *host) {
	c.t.Helper()
	c.eventually("no leader", func() bool { return h.node.Leader().IsZero() })
}

// catchUp lets h follow another host, and checks that they are level without a leader.
func (c *cluster) catchUp(h, from *host) {
	c.t.Helper()
	c.waitLeaderless(h)
	term := max(h.node.View().Term, from.node.View().Term)
	mark := h.node.Mark()
	if err := h.node.CatchUp(c.t.Context(), sourceOf(from)); err != nil {
		c.t.Fatal(err)
	}
	if got, want := h.node.AppliedIndex(), from.node.AppliedIndex(); got != want || !slices.Equal(content(h), content(from)) {
		c.t.Fatalf("applied %d with %d texts, want %d with %d", got, len(content(h)), want, len(content(from)))
	}
	if v := h.node.View(); v.Term != term || !v.Leader.IsZero() {
		c.t.Errorf("view is %+v, want term %d and no leader", v, term)
	}
	if h.node.Mark().Less(mark) || h.node.LogEnd().Less(mark) {
		c.t.Errorf("the mark went back from %v, which looks like lost state", mark)
	}
}

// proposeAll commits texts, and waits until the leader is idle.
func (c *cluster) proposeAll(a *author, texts ...string) *host {
	c.t.Helper()
	for _, text := range texts {
		c.propose(a, textBody(text, 2))
	}
	l := c.leader()
	time.Sleep(2 * time.Second)
	return l
}

func (c *cluster) compact(h *host) {
	c.t.Helper()
	if err := h.node.Snapshot(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// follower returns a host that is in the given role and does not lead.
func (c *cluster) follower(voter bool) *host {
	c.t.Helper()
	l := c.leader()
	for _, s := range l.node.Status().Servers {
		if s.Voter == voter && s.Node != l.id {
			return c.hosts[s.Node[0]-1]
		}
	}
	c.t.Fatal("no such follower")
	return nil
}

func forEntriesAndSnapshot(t *testing.T, hosts int, f func(t *testing.T, c *cluster, snapshot bool)) {
	t.Parallel()
	for _, snapshot := range []bool{false, true} {
		t.Run(fmt.Sprint("snapshot=", snapshot), func(t *testing.T) {
			runCluster(t, hosts, compacting, func(t *testing.T, c *cluster) { f(t, c, snapshot) })
		})
	}
}

// The log passes from a voter to a lagging node, and on to one that has never seen a leader.
func TestCatchUpInAChain(t *testing.T) {
	forEntriesAndSnapshot(t, 5, func(t *testing.T, c *cluster, snapshot bool) {
		newcomer := c.hosts[4]
		for _, h := range c.hosts[:4] {
			c.start(h)
		}
		a := c.author(1)
		c.admit(a, c.hosts[:4]...)
		c.wantVoters(3)
		late := c.follower(false)
		c.crash(late)
		c.admit(a, newcomer)
		l := c.proposeAll(a, "first")
		if snapshot {
			c.compact(l)
		}
		want := []string{"first", big(200 << 10), big(201 << 10), big(202 << 10), "last"} // more than one batch
		c.proposeAll(a, want[1:]...)
		c.partition(late, newcomer) // The leader would reach them as soon as they start.
		c.start(late)
		c.start(newcomer)

		c.catchUp(late, l)
		c.catchUp(newcomer, late)
		if got := newcomer.node.snaps.Newest() > 0; got != snapshot {
			t.Errorf("installed a snapshot: %v", got)
		}
		if got := newcomer.node.Status().Servers; len(got) != 5 {
			t.Errorf("the configuration is %v", got)
		}
		c.catchUp(newcomer, late) // nothing is new
		c.crash(newcomer)
		c.start(newcomer)
		c.partition()
		c.proposeAll(a, "healed")
		c.waitForContent(append(want, "healed"))
		c.checkNoGap(late)
	})
}

// A deposed leader has entries that were never committed. They must be neither applied nor passed on,
// even if they extend beyond the snapshot.
func TestCatchUpOverAStaleSuffix(t *testing.T) {
	forEntriesAndSnapshot(t, 4, func(t *testing.T, c *cluster, snapshot bool) {
		a := formCluster(t, c)
		learner := c.follower(false)
		old := c.proposeAll(a, "shared")
		shared, staleTerm := old.node.Status().LastIndex, old.node.View().Term
		c.partition(old, learner)
		c.disconnect(learner)
		for range 60 {
			old.node.nudger.appendEmpty()
		}
		c.waitLeaderless(old)
		l := c.proposeAll(a, "new")
		if snapshot {
			c.compact(l)
		}
		if old.node.Status().LastIndex <= l.node.Status().LastIndex {
			t.Fatal("test setup: the stale log is not the longer one")
		}

		c.catchUp(old, l)
		c.catchUp(learner, old)
		for _, h := range []*host{old, learner} {
			for i := shared + 1; i <= h.node.AppliedIndex(); i++ {
				if h.node.logs.Has(i, staleTerm) {
					t.Fatalf("stale entry %d passes for committed", i)
				}
			}
		}
		c.proposeAll(a, "newer")
		c.catchUp(old, l)
		if got, want := old.node.Status().LastIndex, old.node.AppliedIndex(); got != want {
			t.Errorf("the log ends at %d, want %d", got, want)
		}
		c.reconnect(learner)
		c.partition()
		c.proposeAll(a, "healed")
		c.waitForContent([]string{"shared", "new", "newer", "healed"})
	})
}

// After a power loss, a voter has entries that it has acknowledged but does not know to be committed.
// A peer that is behind must neither commit nor remove the later ones.
func TestCatchUpKeepsAcknowledgedEntries(t *testing.T) {
	forEntriesAndSnapshot(t, 4, func(t *testing.T, c *cluster, snapshot bool) {
		a := formCluster(t, c)
		voter, peer := c.follower(true), c.follower(false)
		c.proposeAll(a, "both")
		c.disconnect(peer)
		if snapshot {
			c.compact(peer)
		}
		c.proposeAll(a, "acknowledged")
		last := voter.node.Status().LastIndex
		c.crash(voter)
		if err := c.open(voter); err != nil {
			t.Fatal(err)
		}
		if voter.node.AppliedIndex() >= peer.node.AppliedIndex() {
			t.Fatal("test setup: the applied state survived")
		}

		c.catchUp(voter, peer)
		if s := voter.node.Status(); s.LastIndex != last || s.SnapshotIndex != 0 {
			t.Errorf("status is %+v, want the log up to %d and no snapshot", s, last)
		}
	})
}

// A leader overtakes a response that is on its way.
func TestCatchUpRacesWithALeader(t *testing.T) {
	forEntriesAndSnapshot(t, 3, func(t *testing.T, c *cluster, snapshot bool) {
		a := formCluster(t, c)
		late := c.follower(true)
		var want []string
		for _, leaderStays := range []bool{true, false} {
			c.partition(late)
			c.waitLeaderless(late)
			want = append(want, "missed", "overtaking")
			l := c.proposeAll(a, "missed")
			if snapshot {
				c.compact(l)
			}
			term := l.node.View().Term
			err := late.node.CatchUp(t.Context(), func(ctx context.Context, request []byte) (io.ReadCloser, error) {
				response, err := sourceOf(l)(ctx, request)
				if len(content(late)) == len(want) { // the request that follows a snapshot
					return response, err
				}
				c.compact(c.proposeAll(a, "overtaking"))
				c.partition()
				c.waitForContent(want)
				if !leaderStays {
					c.partition(late)
					c.waitLeaderless(late)
				}
				return response, err
			})
			if leaderStays && (!errors.Is(err, catchup.ErrHasLeader) || late.node.Leader() != l.id) {
				t.Errorf("CatchUp = %v, with the leader %v", err, late.node.Leader())
			}
			if !leaderStays && err != nil {
				t.Error(err)
			}
			c.waitForContent(want)
			c.partition()
			c.proposeAll(a, "")
			c.eventually("the same log", func() bool { return late.node.AppliedIndex() == l.node.AppliedIndex() })
			c.checkNoGap(late)
			if !l.node.IsLeader() || l.node.View().Term != term {
				t.Error("the leader was deposed")
			}
		}
	})
}

// A candidate in a later term catches up without going back to the sender's term or forgetting its vote.
func TestCatchUpDuringAnElection(t *testing.T) {
	forEntriesAndSnapshot(t, 3, func(t *testing.T, c *cluster, snapshot bool) {
		a := formCluster(t, c)
		late := c.follower(true)
		c.partition(late)
		l := c.proposeAll(a, "missed")
		if snapshot {
			c.compact(l)
		}
		campaign := &raft.TimeoutNowRequest{RPCHeader: late.header()}
		if _, err := late.node.trans.Call(t.Context(), campaign, nil); err != nil {
			t.Fatal(err)
		}
		c.eventually("a later term", func() bool { return late.node.View().Term > l.node.View().Term })

		c.catchUp(late, l)
		rival := &raft.RequestVoteRequest{
			RPCHeader: l.header(), Term: late.node.View().Term, LastLogIndex: 1000, LastLogTerm: l.node.View().Term,
		}
		response, err := late.node.trans.Call(t.Context(), rival, nil)
		if err != nil || response.(*raft.RequestVoteResponse).Granted {
			t.Errorf("a second vote in the term: %+v, %v", response, err)
		}
		c.partition()
		c.proposeAll(a, "healed")
		c.waitForContent([]string{"missed", "healed"})
	})
}

func TestCatchUpResumesAfterABrokenResponse(t *testing.T) {
	forEntriesAndSnapshot(t, 3, func(t *testing.T, c *cluster, snapshot bool) {
		a := formCluster(t, c)
		late := c.follower(true)
		c.partition(late)
		l := c.proposeAll(a, "missed")
		if snapshot {
			c.compact(l)
		}
		c.waitLeaderless(late)
		err := late.node.CatchUp(t.Context(), func(ctx context.Context, request []byte) (io.ReadCloser, error) {
			response, err := sourceOf(l)(ctx, request)
			return io.NopCloser(io.MultiReader(io.LimitReader(response, 500), iotest.ErrReader(errPowerOff))), err
		})
		if !errors.Is(err, errPowerOff) {
			t.Errorf("CatchUp = %v", err)
		}
		if names, _ := late.fs.List(snapshotsDir); len(names) > 0 {
			t.Errorf("left %q behind", names)
		}
		c.catchUp(late, l)
	})
}

func TestServeLogRefuses(t *testing.T) {
	t.Parallel()
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		first := c.hosts[0]
		c.startAll()
		a := c.author(1)
		refuses := func(r catchup.Request, want error) {
			t.Helper()
			var out bytes.Buffer
			if err := first.node.ServeLog(t.Context(), r.Encode(), &out); !errors.Is(err, want) || out.Len() > 0 {
				t.Errorf("ServeLog = %v after %d bytes, want %v", err, out.Len(), want)
			}
		}
		refuses(catchup.Request{}, catchup.ErrSoleVoter)
		if err := first.node.CatchUp(t.Context(), sourceOf(c.hosts[1])); !errors.Is(err, catchup.ErrSoleVoter) {
			t.Errorf("CatchUp = %v", err)
		}
		c.admit(a, c.hosts...)
		c.wantVoters(3)
		c.proposeAll(a, "text")
		other := first.node.Committed()
		other.Hash[0]++
		refuses(catchup.Request{After: other.Index, Committed: other}, catchup.ErrDiverged)
	})
}

// A leader's request that ends before a stale suffix must not commit it.
func TestLeaderCommitsOnlyWhatItHasSent(t *testing.T) {
	t.Parallel()
	runCluster(t, 2, Timings{}, func(t *testing.T, c *cluster) {
		leader, h := c.hosts[0], c.hosts[1]
		c.startAll()
		for _, req := range []*raft.AppendEntriesRequest{
			{Term: 1, Entries: []*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}},
			{Term: 2, Entries: []*raft.Log{{Index: 1, Term: 1}}, LeaderCommitIndex: 5},
		} {
			req.RPCHeader = leader.header()
			if err := leader.trans.AppendEntries(serverID(h.id), serverAddress(h.id), req, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
		}
		if got := h.node.View().Commit; got != 1 {
			t.Errorf("committed up to %d, want 1", got)
		}
	})
}

// followPeers keeps h level with all hosts, even across partitions, until ctx is done. Responses are slow, so
// that leaders and elections overtake them. It returns how often that made progress.
func (c *cluster) followPeers(ctx context.Context, h *host) (progress int) {
	for ; ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
		for _, peer := range c.hosts {
			before := h.node.AppliedIndex()
			if peer.node.AppliedIndex() <= before {
				continue
			}
			err := h.node.CatchUp(ctx, func(ctx context.Context, request []byte) (io.ReadCloser, error) {
				defer time.Sleep(time.Duration(before%8) * 200 * time.Millisecond)
				return sourceOf(peer)(ctx, request)
			})
			if err == nil && h.node.AppliedIndex() > before {
				progress++
			}
		}
	}
	return progress
}
