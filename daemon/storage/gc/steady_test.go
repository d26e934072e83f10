package gc

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/retention"
	"github.com/lockstep-sync/lockstep/meta/store"
)

const day = 24 * time.Hour

// today is the true time at which the tests of wrong clocks begin.
var today = time.Date(2027, 3, 10, 10, 0, 0, 0, time.UTC)

// board is a lone machine whose clock shows Now.
type board struct {
	fixture
	t *testing.T
}

func newBoard(t *testing.T, history *historytest.Fixture, now time.Time) *board {
	b := &board{fixture: fixture{Fixture: history}, t: t}
	b.boot(now)
	return b
}

func (b *board) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// boot starts the daemon again, with the clock at now.
func (b *board) boot(now time.Time) {
	b.Now = now
	b.restart(b.t)
	b.clock.now = func() time.Time { return b.Now }
	b.clock.record(now)
}

// run lets the daemon run for d.
func (b *board) run(d time.Duration) {
	b.must(b.clock.noteHeads())
	b.Now = b.Now.Add(d)
	b.clock.record(b.Now)
}

func (b *board) saveThrice() {
	for i := range 3 {
		b.Commit(fmt.Sprint("put f ", b.Now.UnixNano(), "-", i))
	}
}

func (b *board) expectPruned(policy string, want uint64) {
	b.t.Helper()
	res, err := b.Retention(b.t.Context(), api.RetentionRequest{Folder: "docs", Policy: policy}, nil)
	b.must(err)
	if res.Pruned != want {
		b.t.Errorf("on %s, %s prunes %d revisions, want %d", b.Now.Format(time.DateOnly), policy, res.Pruned, want)
	}
}

// Saves stay for as long as the policy says, and then go, whichever clock was wrong.
func TestWrongClockPrunesNothingEarly(t *testing.T) {
	t.Parallel()
	behind := today.Add(-45 * day)
	for name, c := range map[string]struct{ leader, atSave, later time.Time }{
		"all clocks are right":       {today, today, today},
		"a lone server is behind":    {behind, behind, today},
		"a lone server is in 1970":   {today, time.Unix(100, 0), today},
		"only the leader is behind":  {behind, today, today},
		"this machine jumps ahead":   {today, today, today.Add(400 * day)},
		"this machine jumps a month": {today, today, today.Add(29 * day)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBoard(t, historytest.New(t), c.atSave)
			b.Now = c.leader
			b.saveThrice()
			b.Now = c.atSave
			b.run(time.Minute)
			b.boot(c.later)
			b.run(29 * day)
			b.expectPruned("all=30d", 0)
			b.run(2 * day)
			b.expectPruned("all=30d", 2)
		})
	}
}

func TestNightsCountTowardsAges(t *testing.T) {
	t.Parallel()
	b := newBoard(t, historytest.New(t), today)
	b.saveThrice()
	for range 7 {
		b.expectPruned("all=7d", 0)
		b.run(9 * time.Hour)
		b.boot(b.Now.Add(15*time.Hour + time.Minute))
	}
	b.expectPruned("all=7d", 2)
}

func TestClockThatGoesBackAndForthGainsNoTime(t *testing.T) {
	t.Parallel()
	for _, jump := range []time.Duration{20 * time.Hour, 45 * day} {
		b := newBoard(t, historytest.New(t), today)
		b.clock.Ages("topic", []string{"key"})
		for range 10 {
			b.boot(today.Add(-jump))
			b.boot(today)
		}
		if age := b.clock.Ages("topic", []string{"key"})[0]; age != 0 {
			t.Errorf("jumps of %s have added %s", jump, age)
		}
	}
}

func TestWrongClockKeepsWhatAGuestReplaced(t *testing.T) {
	t.Parallel()
	b := newBoard(t, historytest.New(t), today.Add(-45*day))
	save := b.AddGuest("bob")
	b.Commit("put f 1")
	save.Changes = b.Plan(func(e *pathedit.Editor) { e.Remove("f") }).Changes
	b.DoInCluster(save)
	b.run(time.Minute)
	b.boot(today)
	b.run(meta.GuestRetention - day)
	b.expectPruned("all=1d", 0)
	b.run(2 * day)
	b.expectPruned("all=1d", 1)
}

func TestWrongClockDoesNotHurryANewPolicy(t *testing.T) {
	t.Parallel()
	b := newBoard(t, historytest.New(t), today.Add(-45*day))
	b.Apply(meta.Envelope{Node: b.Self, Session: b.Session, Sequence: 2}, command.FolderCmd{
		Op: command.FolderSet, ID: b.Folder, Options: map[string]string{retention.Option: "last=1"},
	})
	expectDue := func(want int) {
		t.Helper()
		if due, err := b.duePolicies(b.Now); err != nil || len(due) != want {
			t.Errorf("%d policies are due (error %v), want %d", len(due), err, want)
		}
	}
	expectDue(0)
	b.boot(today)
	b.clock.state = trustedTime{Time: today} // A peer confirms the time.
	expectDue(0)
	b.run(policyGrace)
	expectDue(1)
}

// G11: a checkpoint lasts for the erase delay even if the clock was behind when it was taken.
func TestWrongClockExpiresNoCheckpointEarly(t *testing.T) {
	t.Parallel()
	h := home.Dir(t.TempDir())
	live, err := store.Open(h.MetaDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = live.Close() })
	b := newBoard(t, historytest.NewIn(t, live), today.Add(-45*day))
	held, err := checkpoint.Open(checkpoint.Options{Home: h, Delay: 7 * day, Now: func() time.Time { return b.Now }})
	b.must(err)
	held.Protect(b.Machine, live, b.Self)
	b.saveThrice()
	b.Apply(meta.Envelope{Node: b.Self, Session: b.Session, Sequence: 2}, command.KeeperCmd{
		Op: command.KeeperOffer, Folder: b.Folder, Keeper: command.Keeper{ID: b.Self, Offer: command.OfferFull},
	})
	b.Prune(1, 2)
	expect := func(want int) {
		t.Helper()
		wait, err := expireCheckpoints(held, b.clock)
		b.must(err)
		if got := len(held.List()); got != want || (wait > 0) != (want > 0) {
			t.Fatalf("on %s there are %d checkpoints and the next look is in %s, want %d", b.Now, got, wait, want)
		}
	}
	expect(1)
	b.boot(today)
	b.run(6 * day)
	expect(1)
	b.run(day)
	expect(0)
}

// History from before an upgrade does not become young again.
func TestUpgradeKeepsAges(t *testing.T) {
	t.Parallel()
	b := newBoard(t, historytest.New(t), today.Add(-60*day))
	b.saveThrice()
	b.Now = today.Add(-10 * day)
	b.saveThrice()
	b.clock.record(today)
	b.must(b.Local.SetNote(steadyTimeKey, nil, false)) // Release 0.4.0 saves only the trusted time.
	b.boot(today)
	b.expectPruned("all=30d", 2)
	b.boot(today.Add(400 * day))
	b.run(19 * day)
	b.expectPruned("all=30d", 2)
	b.run(2 * day)
	b.expectPruned("all=30d", 5)
}

// After a recovery, revisions can have the numbers of ones that were seen long ago.
func TestReplacedHistoryIsYoung(t *testing.T) {
	t.Parallel()
	first := newBoard(t, historytest.New(t), today)
	first.saveThrice()
	first.run(40 * day)
	other := historytest.New(t)
	other.Local, first.Local = first.Local, other.Local
	b := newBoard(t, other, first.Now)
	b.Now = today.Add(time.Hour) // The leader's clock is behind.
	b.saveThrice()
	b.Now = first.Now
	b.expectPruned("all=30d", 0)
}

func TestSightingsStayFewAndNeverOverstateAges(t *testing.T) {
	t.Parallel()
	const hours = 2 * 365 * 24
	var all sightings
	for r := id.Revision(1); r <= hours; r++ {
		all = all.with(sighting{Revision: r, At: time.Duration(r) * time.Hour})
	}
	if len(all) > 500 || !slices.IsSortedFunc(all, func(a, b sighting) int { return int(a.Revision) - int(b.Revision) }) {
		t.Errorf("there are %d sightings, or they are out of order", len(all))
	}
	for r := id.Revision(1); r <= hours; r++ {
		age := time.Duration(hours-r) * time.Hour
		if got := all.age(r, hours*time.Hour); got > age || got < age-age/sightingPrecision {
			t.Fatalf("revision %d is %s old, but counts as %s", r, age, got)
		}
	}
}
