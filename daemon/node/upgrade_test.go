package node

import (
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// startAtFloor starts a node whose cluster was created by release 0.5.0.
func startAtFloor(t *testing.T, now func() time.Time) (n *node) {
	t.Helper()
	_, h := newHome(t)
	if err := home.Dir(h).UpdateConfig(func(c *home.Config) { c.Level = level.Floor }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(startWith(t, testContext(t), RunOptions{Home: h, now: now, beforeRun: func(m *node) { n = m }}))
	return n
}

func storedLevel(t *testing.T, h home.Dir) level.Level {
	t.Helper()
	c, err := h.LoadConfig()
	if err != nil {
		t.Fatal(err)
	}
	return c.Level
}

func TestLevelIsRaisedAWeekAfterAllSupportIt(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	var days atomic.Int64
	a := startAtFloor(t, func() time.Time { return time.Now().Add(time.Duration(days.Load()) * 24 * time.Hour) })
	pass := func(count int, want level.Level) {
		t.Helper()
		for range count {
			if err := a.upgrades.Check(); err != nil {
				t.Fatal(err)
			}
			days.Add(1)
		}
		if got := storedLevel(t, a.home); got != want {
			t.Fatalf("on day %d the level is %d, want %d", days.Load(), got, want)
		}
	}
	invite, err := a.admission.Invite(ctx, api.InviteRequest{Role: "learner"})
	if err != nil {
		t.Fatal(err)
	}
	base := t.TempDir()
	if err := tokenJoin(ctx, base, "b", invite); err != nil {
		t.Fatal(err)
	}
	pass(30, level.Floor) // b has not said what it supports.

	var b *node
	t.Cleanup(startNode(t, ctx, filepath.Join(base, "b"), func(n *node) { b = n }))
	waitUntil(t, "b's heartbeat", func() bool { return a.upgrades.Program(b.self).MaxLevel == level.Latest })
	pass(7, level.Floor)
	pass(1, level.Latest)
	waitUntil(t, "b to follow", func() bool { return storedLevel(t, b.home) == level.Latest })
}

// People often try a new machine on its own before they join it to the others.
func TestJoiningDoesNotRaiseTheLevel(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	a := startAtFloor(t, nil)
	_, h := newHome(t)
	if got := storedLevel(t, home.Dir(h)); got != level.Latest {
		t.Fatalf("a new cluster has level %d", got)
	}
	invite, err := a.admission.Invite(ctx, api.InviteRequest{Role: "learner"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := JoinExisting(ctx, h, api.JoinRequest{Token: invite.Token}); err != nil {
		t.Fatal(err)
	}
	var b *node
	t.Cleanup(startNode(t, ctx, h, func(n *node) { b = n }))
	waitUntil(t, "b to connect", func() bool { return a.peers.Presence.Online(b.self) })
	if got := storedLevel(t, a.home); got != level.Floor {
		t.Errorf("the cluster has level %d", got)
	}
}

func TestVersionsSurviveARestart(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	_, h := newHome(t)
	var n *node
	start := func() (stop func()) {
		stop = startNode(t, ctx, h, func(m *node) { n = m })
		if err := n.quorum.Barrier(ctx); err != nil {
			t.Fatal(err)
		}
		return stop
	}
	laptop := id.Node{1}
	stop := start()
	n.upgrades.Observe(laptop, peers.Heartbeat{Version: "9", MaxLevel: level.Latest})
	stop()

	defer start()()
	if n.upgrades.Program(laptop).Version != "9" {
		t.Error("a restart has lost the version")
	}
}
