package raftnode

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

func TestSoleVoterIsElectedImmediately(t *testing.T) {
	runCluster(t, 1, Timings{}, func(t *testing.T, c *cluster) {
		h := c.hosts[0]
		for round := range 3 {
			start := time.Now()
			c.start(h)
			for !h.node.IsLeader() {
				time.Sleep(time.Millisecond)
			}
			if d := time.Since(start); d > 50*time.Millisecond {
				t.Errorf("round %d: elected after %v, want no delay", round, d)
			}
			a := c.author(byte(10 + round))
			for _, s := range texts("x", 5) {
				c.propose(a, textBody(s, 1))
			}
			if round%2 == 0 {
				c.crash(h) // nothing was flushed, so the log is replayed
			} else {
				c.kill(h)
			}
		}
		c.start(h)
		c.leader()
		if got := len(content(h)); got != 15 {
			t.Errorf("%d texts after three runs, want 15", got)
		}
	})
}

func TestNotLeader(t *testing.T) {
	runCluster(t, 2, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		c.eventually("the learner to know the leader", func() bool { return !c.hosts[1].node.Leader().IsZero() })
		var refused *NotLeaderError
		_, err := c.hosts[1].node.Propose(context.Background(), a.env(a.last+1), textBody("x", 1))
		if !errors.As(err, &refused) || refused.Leader != c.hosts[0].id {
			t.Errorf("Propose on a learner: got %v, want a NotLeaderError naming the leader", err)
		}
	})
}

func TestLeaderFailover(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		want := texts("x", 40)
		for i, s := range want {
			if i == 20 {
				c.crash(c.leader())
			}
			c.propose(a, textBody(s, 1+i%3))
		}
		for _, h := range c.hosts {
			if h.node == nil {
				c.start(h)
			}
		}
		c.waitForContent(want)
	})
}

// The leader crashes after committing a proposal. A retry with the same sequence number must
// return the stored outcome and not apply the proposal again.
func TestExactlyOnce(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		l := c.leader()
		ctx, cancel := context.WithCancel(context.Background())
		answered := make(chan error, 1)
		go func() {
			_, err := l.node.Propose(ctx, a.env(a.last+1), textBody("once", 1))
			answered <- err
		}()
		c.eventually("another node applies it", func() bool {
			for _, h := range c.hosts {
				if h != l && len(content(h)) == 1 {
					return true
				}
			}
			return false
		})
		cancel()
		<-answered
		c.crash(l)
		out := c.propose(a, textBody("once", 1))
		if out.Sequence != a.last || out.Entry != textBody("once", 1).Hash {
			t.Errorf("outcome %+v is not the stored one", out)
		}
		c.start(l)
		c.waitForContent([]string{"once"})
	})
}

// A partitioned leader cannot know whether a proposal will commit.
func TestUnknownOutcome(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		l := c.leader()
		c.disconnect(l)
		_, err := l.node.Propose(context.Background(), a.env(a.last+1), textBody("x", 1))
		var refused *NotLeaderError
		if !errors.Is(err, ErrUnknown) && !errors.As(err, &refused) {
			t.Errorf("Propose on a partitioned leader: got %v, want ErrUnknown", err)
		}
		c.propose(a, textBody("x", 1))
		c.reconnect(l)
		c.waitForContent([]string{"x"})
	})
}

func TestProposeReturnsRefusalReason(t *testing.T) {
	runCluster(t, 1, Timings{}, func(t *testing.T, c *cluster) {
		c.startAll()
		a := c.author(1)
		ctx := context.Background()
		l := c.leader()
		refused := func(s id.Sequence, text, reason string) {
			t.Helper()
			out, err := l.node.Propose(ctx, a.env(s), textBody(text, 1))
			if err != nil || out.Kind != meta.Refused || out.Reason != reason {
				t.Errorf("sequence %d: %+v, %v, want the refusal %q", s, out, err, reason)
			}
		}
		refused(5, "x", meta.ReasonGap)
		c.propose(a, textBody("one", 1))
		refused(1, "other", meta.ReasonReused)
		b := c.author(1) // the same node's next session
		b.last = a.last
		refused(2, "x", meta.ReasonFenced)
		c.propose(b, textBody("two", 1))
		c.waitForContent([]string{"one", "two"})
	})
}

// All nodes crash at once and lose their unflushed state. They must recover it from the log.
func TestReplayAfterCrashWithoutFlush(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		want := texts("x", 30)
		for i, s := range want {
			if i == 10 {
				for _, h := range c.hosts {
					if err := h.node.Snapshot(context.Background()); err != nil {
						t.Fatal(err)
					}
				}
			}
			c.propose(a, textBody(s, 1))
		}
		c.waitForContent(want)
		for _, h := range c.hosts {
			c.crash(h)
		}
		for _, h := range c.hosts {
			if err := c.open(h); err != nil {
				t.Fatal(err)
			}
			if got := len(content(h)); got >= 30 {
				t.Errorf("test setup: the crash lost no state")
			}
			if err := errors.Join(h.node.Close(), h.store.Close()); err != nil {
				t.Fatal(err)
			}
			h.node = nil
		}
		c.startAll()
		c.waitForContent(want)
	})
}

// After a crash, Open replays the log up to Options.Committed even if no other node is running.
func TestOpenReplaysCommittedEntries(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		want := texts("x", 100) // several batches
		for _, s := range want {
			c.propose(a, textBody(s, 1))
		}
		c.waitForContent(want)
		h := c.hosts[2]
		known := h.m.AppliedIndex()
		for _, h := range c.hosts {
			c.crash(h)
		}
		for _, committed := range []uint64{0, known / 2, known, known + 1000} {
			h.committed = committed
			if err := c.open(h); err != nil {
				t.Fatal(err)
			}
			got, at := len(content(h)), h.m.AppliedIndex()
			if committed >= known && got != len(want) || committed == 0 && got >= len(want) || committed == known/2 && at < committed {
				t.Errorf("known %d of %d: %d of %d texts, applied %d", committed, known, got, len(want), at)
			}
			if err := h.node.Close(); err != nil {
				t.Fatal(err)
			}
			h.fs = h.fs.CrashClone(vfs.CrashCloneCfg{})
			_ = h.store.Close()
			h.node = nil
		}
		c.startAll()
		c.waitForContent(want)
	})
}

// Followers learn of a commit within milliseconds of virtual time although Timings.Commit is
// one second. Nudging adds no log entries.
func TestNudge(t *testing.T) {
	for _, nudge := range []time.Duration{0, -1} {
		runCluster(t, 3, Timings{Nudge: nudge}, func(t *testing.T, c *cluster) {
			a := formCluster(t, c)
			time.Sleep(5 * time.Second)
			l := c.leader()
			time.Sleep(5 * time.Second)
			before := l.node.Status().LastIndex
			start := time.Now()
			if _, err := l.node.Propose(context.Background(), a.env(a.last+1), textBody("x", 1)); err != nil {
				t.Fatal(err)
			}
			for _, h := range c.hosts {
				for len(content(h)) == 0 {
					time.Sleep(100 * time.Microsecond)
				}
			}
			late := time.Since(start)
			if nudge == 0 && late > 5*time.Millisecond {
				t.Errorf("followers applied the commit after %v, want a few ms", late)
			}
			if nudge < 0 && late < 50*time.Millisecond {
				t.Errorf("test setup: followers applied the commit after only %v without a nudge", late)
			}
			time.Sleep(time.Second)
			index := l.node.Status().LastIndex
			if index != before+1 {
				t.Errorf("one proposal appended %d log entries, want 1", index-before)
			}
			time.Sleep(time.Minute)
			if again := l.node.Status().LastIndex; again != index {
				t.Errorf("an idle cluster appended %d entries", again-index)
			}
		})
	}
}

// An empty entry appended while a proposal is in flight does not carry that proposal's commit
// index, so a nudge is still needed.
func TestNudgeAfterEmptyEntry(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		l := c.leader()
		time.Sleep(5 * time.Second)
		entries, err := l.node.m.LogEntries(a.env(a.last+1), textBody("x", 1), time.Now())
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		if _, err := l.node.proposer.append(context.Background(), entries[0]); err != nil {
			t.Fatal(err)
		}
		l.node.nudger.appendEmpty()
		for _, h := range c.hosts {
			for len(content(h)) == 0 {
				time.Sleep(100 * time.Microsecond)
			}
		}
		if late := time.Since(start); late > 10*time.Millisecond {
			t.Errorf("followers applied the commit after %v, want a few ms", late)
		}
	})
}

func TestNudgeState(t *testing.T) {
	type step struct {
		wanted, last, applied uint64 // arguments to applied and due
		arm, due              bool
	}
	for name, steps := range map[string][]step{
		"one commit":                    {{5, 5, 5, true, true}, {0, 6, 6, false, false}},
		"empty entry in the same batch": {{5, 6, 6, true, true}, {0, 7, 7, false, false}},
		"empty entry in the next batch": {{5, 6, 5, true, false}, {0, 6, 6, true, true}, {0, 7, 7, false, false}},
		"commit in the next batch":      {{5, 6, 5, true, false}, {6, 6, 6, true, true}, {0, 7, 7, false, false}},
		"commit after the nudge":        {{5, 5, 5, true, true}, {7, 7, 7, true, true}, {0, 8, 8, false, false}},
		"none":                          {{0, 5, 5, false, false}},
	} {
		var n nudgeState
		for i, s := range steps {
			if arm := n.applied(s.wanted); arm != s.arm {
				t.Errorf("%s: step %d: armed %v", name, i, arm)
			}
			if due := n.due(s.last, s.applied); due != s.due {
				t.Errorf("%s: step %d: due %v", name, i, due)
			}
		}
	}
}

func TestWaitApplied(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		c.propose(a, textBody("x", 1))
		l := c.leader()
		index := l.node.AppliedIndex()
		for _, h := range c.hosts {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			if err := h.node.WaitApplied(ctx, index); err != nil {
				t.Error(err)
			}
			cancel()
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := l.node.WaitApplied(ctx, index+100); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("AppliedReached of a future index: %v, want the deadline", err)
		}
	})
}

// An apply error must stop the node without advancing the applied index.
func TestMachineFailureStopsTheNode(t *testing.T) {
	runCluster(t, 1, Timings{}, func(t *testing.T, c *cluster) {
		c.startAll()
		a := c.author(1)
		h := c.hosts[0]
		h.m.fail.Store(true)
		before := h.m.AppliedIndex()
		if _, err := h.node.Propose(context.Background(), a.env(1), textBody("x", 1)); !errors.Is(err, ErrUnknown) {
			t.Errorf("Propose: %v, want ErrUnknown", err)
		}
		if err := <-h.runErr; err == nil {
			t.Error("Run returned nil after the machine failed")
		}
		if got := h.m.AppliedIndex(); got != before {
			t.Errorf("applied %d after the failure at %d", got, before+1)
		}
		h.runErr <- nil // kill expects a result
	})
}
