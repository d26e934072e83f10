package node

import (
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/join"
)

// TestInviteWithOtherClocks: a token is good for as long as its inviter said, whatever the
// leader's clock shows, which judges it.
func TestInviteWithOtherClocks(t *testing.T) {
	for name, ahead := range map[string]time.Duration{"ahead": 3 * time.Hour, "behind": -3 * time.Hour} {
		t.Run("the leader is "+name, func(t *testing.T) {
			t.Parallel()
			ctx := minute(t)
			base, h := newHome(t)
			var passed atomic.Int64 // on both machines
			shifted := func(by time.Duration) func() time.Time {
				return func() time.Time { return time.Now().Add(by + time.Duration(passed.Load())) }
			}
			run := func(h string, now func() time.Time) *Node {
				var n *Node
				t.Cleanup(startWith(t, ctx, RunOptions{Home: h, now: now, made: func(m *Node) { n = m }}))
				return n
			}
			leader := run(h, shifted(ahead))
			admitted := func(by *Node, name string) error {
				t.Helper()
				inv, err := by.admission.Invite(ctx, control.InviteRequest{Role: "learner"})
				if err != nil {
					t.Fatal(err)
				}
				return tokenJoin(ctx, base, name, inv)
			}
			if err := admitted(leader, "b"); err != nil {
				t.Fatal(err)
			}
			inviter := run(filepath.Join(base, "b"), shifted(0))
			pass := func(d time.Duration) {
				t.Helper()
				passed.Add(int64(d))
				benchUntil(t, "the leader's clock", func() bool { // a heartbeat may have been under way
					c, ok := inviter.peers.Clock(leader.self)
					return ok && inviter.raft.Leader() == leader.self && (c.Ahead-ahead).Abs() < time.Minute
				})
			}
			pass(0)
			if err := admitted(inviter, "c"); err != nil {
				t.Errorf("a fresh token: %v", err)
			}
			inv, err := inviter.admission.Invite(ctx, control.InviteRequest{TTL: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			if left := inv.Expires.Sub(inviter.now()); (left - time.Hour).Abs() > time.Minute {
				t.Errorf("the user is told that it is good for %s", left)
			}
			pass(50 * time.Minute)
			if err := tokenJoin(ctx, base, "d", inv); err != nil {
				t.Errorf("after 50 minutes: %v", err)
			}
			if inv, err = inviter.admission.Invite(ctx, control.InviteRequest{TTL: time.Hour}); err != nil {
				t.Fatal(err)
			}
			pass(70 * time.Minute)
			if err := tokenJoin(ctx, base, "e", inv); !errors.Is(err, join.ErrExpiredToken) {
				t.Errorf("after 70 minutes: %v", err)
			}
		})
	}
}

func tokenJoin(ctx context.Context, base, name string, inv control.Invite) error {
	return Join(ctx, JoinOptions{Home: filepath.Join(base, name), Token: inv.Token, Name: name, Listen: "127.0.0.1:0"})
}
