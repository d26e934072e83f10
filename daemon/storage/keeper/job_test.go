package keeper

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const testInterval = time.Minute

var errBroken = errors.New("the disk is broken")

// bench drives a job as a worker does, with a clock and a keeper record that the test controls.
type bench struct {
	*testing.T
	job
	now  time.Time
	seen observation
}

// newBench returns a job that has not taken a step. Its keeper is active at revision 3 of 10.
func newBench(t *testing.T) *bench {
	self := id.Node{1}
	return &bench{T: t, now: time.Unix(0, 0), seen: observation{
		replication: meta.Replication{Head: 10, Copies: 2},
		record: command.Keeper{
			ID: self, Writer: self, Offer: command.OfferAuto, Active: true, Epoch: 1, Watermark: 3,
		},
		offer: command.OfferAuto,
	}}
}

// step makes the decisions that precede storing. packs is the result of checking the packs.
func (b *bench) step(packs error) {
	b.observe(Config{ID: id.Node{1}}, b.seen, b.now)
	if packs != nil {
		b.losePacks(packs, b.now)
	}
	b.checkVoided(b.seen)
	switch {
	case b.state == voiding:
	case b.isAssigned(b.seen.record):
		b.keep()
	default:
		b.standBy(b.seen.replication, true, func() bool { return true }, b.now)
	}
	b.seen.request = nil
	b.seen.peerConnected = false
}

func (b *bench) wait(d time.Duration) { b.now = b.now.Add(d) }

// store pretends that the target has received the revisions up to r, except for those in missing.
func (b *bench) store(r id.Revision, missing ...command.Span) {
	b.tried(meta.Position{Revision: r + 1}, missing)
}

func (b *bench) ask() *request {
	b.seen.request = &request{done: make(chan struct{})}
	return b.seen.request
}

func (b *bench) expect(want state, watermark id.Revision) {
	b.Helper()
	if b.state != want || b.want.Watermark != watermark {
		b.Fatalf("the job is %v at revision %d, want %v at %d", b.state, b.want.Watermark, want, watermark)
	}
}

func (b *bench) expectDeadline(want time.Duration) {
	b.Helper()
	if got := b.untilDeadline(b.now); got != want {
		b.Fatalf("the next deadline is in %v, want %v", got, want)
	}
}

func TestTransitionsProtectTheWatermark(t *testing.T) {
	for s := starting; s <= voiding; s++ {
		if s != starting && s.after(onPacksLost) != voiding {
			t.Errorf("%v ignores the loss of packs", s)
		}
		if s.after(onFailure).storing() {
			t.Errorf("%v keeps storing after a failure", s)
		}
	}
	for e := onRecordRead; e <= onVoided; e++ {
		if e != onVoided && voiding.after(e) != voiding {
			t.Errorf("event %d ends voiding before the record is void", e)
		}
		if e != onRetry && failed.after(e).storing() {
			t.Errorf("event %d resumes storing before the next attempt", e)
		}
	}
}

func TestProgressIsClaimedOnlyAfterACommit(t *testing.T) {
	b := newBench(t)
	b.step(nil)
	b.expect(copying, 3)
	if b.planCommit(testInterval, b.now) {
		t.Fatal("a commit is due without progress")
	}
	b.expectDeadline(never)

	b.store(5)
	b.planCommit(testInterval, b.now)
	b.wait(testInterval - time.Second)
	b.store(7) // More progress does not postpone the commit.
	if b.planCommit(testInterval, b.now) {
		t.Fatal("the commit is early")
	}
	b.expect(uncommitted, 3)
	b.expectDeadline(time.Second)
	if _, differs := b.recordChange(b.seen.record); differs {
		t.Fatal("uncommitted progress is published")
	}

	b.wait(time.Second)
	if !b.planCommit(testInterval, b.now) {
		t.Fatal("the commit is late")
	}
	b.finishCommit()
	b.expect(copying, 7)
	if op, _ := b.recordChange(b.seen.record); op != command.KeeperAdvance {
		t.Fatalf("the job proposes operation %d", op)
	}
}

func TestFailureDiscardsProgressAndBacksOff(t *testing.T) {
	b := newBench(t)
	b.step(nil)
	for delay := minRetry; delay < 4*maxRetry; delay *= 2 {
		b.store(8)
		b.planCommit(testInterval, b.now)
		b.fail(errBroken, b.now)
		b.expectDeadline(min(delay, maxRetry))
		b.wait(min(delay, maxRetry) - 1)
		b.step(nil)
		b.expect(failed, 3)
		b.wait(1)
		b.step(nil)
		b.expect(copying, 3)
		if b.next.Revision != 4 {
			t.Fatalf("the job resumes at revision %d", b.next.Revision)
		}
	}
	b.store(8)
	b.finishCommit()
	b.fail(errBroken, b.now)
	b.expectDeadline(minRetry)
}

func TestWhatEndsAFailureEarly(t *testing.T) {
	for name, c := range map[string]struct {
		happen func(*bench)
		want   state
	}{
		"a request": {func(b *bench) { b.ask() }, copying},
		"a peer":    {func(b *bench) { b.seen.peerConnected = true }, copying},
		"a new assignment": {func(b *bench) {
			b.seen.record.Active = false
			b.step(nil)
			b.seen.record.Active = true
		}, failed},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.step(nil)
			b.fail(errBroken, b.now)
			c.happen(b)
			b.step(nil)
			b.expect(c.want, 3)
		})
	}
}

func TestAFullTargetChangesTheOffer(t *testing.T) {
	b := newBench(t)
	b.step(nil)
	b.fail(fmt.Errorf("store: %w", ErrNoRoom), b.now)
	if op, _ := b.recordChange(b.seen.record); op != command.KeeperOffer || !b.want.NoRoom {
		t.Fatalf("the job proposes operation %d with %+v", op, b.want)
	}
	b.seen.record.Active = false
	b.step(nil)
	b.expect(standby, 3) // It does not anticipate while the disk is full.
	b.standBy(b.seen.replication, true, func() bool { return false }, b.now)
	if b.want.NoRoom {
		t.Fatal("the job has not noticed the free space")
	}
}

func TestMissingVersionsAreRetried(t *testing.T) {
	b := newBench(t)
	b.step(nil)
	at := meta.Position{Revision: 6}
	b.store(10, command.Span{First: at, Last: at})
	b.finishCommit()
	b.scheduleMissing(b.now)
	if b.want.Holds(at) || b.hasWork(10) {
		t.Fatalf("the job wants %+v, and has work: %v", b.want, b.hasWork(10))
	}
	b.expectDeadline(minRetry)
	b.wait(minRetry)
	b.step(nil)
	if !b.hasWork(10) {
		t.Fatal("the version is not retried")
	}
	b.retried(meta.Position{}, nil)
	b.planCommit(testInterval, b.now)
	if b.state != uncommitted || b.want.Holds(at) {
		t.Fatalf("before the commit, the job is %v and wants %+v", b.state, b.want)
	}
	b.finishCommit()
	if !b.want.Holds(at) {
		t.Fatal("the version is still missing")
	}
}

func TestLostPacksVoidTheWatermark(t *testing.T) {
	b := newBench(t)
	b.step(nil)
	b.store(8)
	b.planCommit(testInterval, b.now)
	b.step(errBroken)
	b.expect(voiding, 0)

	b.ask() // Neither a request nor the return of the disk ends it.
	b.step(nil)
	b.expect(voiding, 0)
	b.seen.record.Watermark = 0
	b.seen.proposing = true // This may be an advance.
	b.step(nil)
	b.expect(voiding, 0)

	b.seen.proposing = false
	b.seen.record.Epoch++
	b.step(errBroken)
	b.expect(failed, 0)
	b.wait(minRetry)
	b.step(nil)
	b.expect(copying, 0)
	if b.next.Revision != 1 {
		t.Fatalf("the job resumes at revision %d", b.next.Revision)
	}
}

func TestANewEpochDiscardsProgress(t *testing.T) {
	b := newBench(t)
	b.step(nil)
	b.store(8)
	b.finishCommit()
	b.store(9)
	b.planCommit(testInterval, b.now)
	b.seen.record.Epoch++
	b.seen.record.Watermark = 0
	b.step(nil)
	b.wait(testInterval)
	if b.planCommit(testInterval, b.now) {
		t.Fatal("progress from the old epoch is committed")
	}
	b.expect(copying, 0)
}

func TestAnticipation(t *testing.T) {
	enough := []command.Keeper{{Active: true}, {Active: true}}
	for name, c := range map[string]struct {
		offer   command.Offer
		keepers []command.Keeper
		want    state
	}{
		"too few keepers": {command.OfferAuto, []command.Keeper{{Active: true}, {}}, anticipating},
		"enough keepers":  {command.OfferAuto, enough, standby},
		"full":            {command.OfferFull, enough, anticipating},
		"thin":            {command.OfferNone, nil, standby},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.seen.record = command.Keeper{}
			b.seen.offer = c.offer
			b.seen.replication.Keepers = c.keepers
			b.step(nil)
			b.wait(time.Second)
			b.step(nil)
			b.expect(c.want, 0)
			if c.want == anticipating {
				b.expectDeadline(assignTime - time.Second)
			}
			b.anticipated = meta.Position{Revision: 11}
			b.step(nil)
			b.expect(standby, 0)
			b.expectDeadline(never)
		})
	}
}

func TestARequestWaitsForThePublishedWatermark(t *testing.T) {
	b := newBench(t)
	b.ask()
	b.step(nil)
	b.store(9)
	if b.planCommit(testInterval, b.now) || b.canAnswerRequest(true) {
		t.Fatal("the request counts as served before the head is stored")
	}
	b.seen.replication.Head = 20 // Later commits do not prolong the wait.
	b.step(nil)
	b.store(10)
	if !b.planCommit(testInterval, b.now) {
		t.Fatal("the request waits for the interval")
	}
	b.finishCommit()
	if b.canAnswerRequest(false) || !b.canAnswerRequest(true) {
		t.Fatal("the answer does not depend on the record")
	}
}

func TestARequestGetsTheFailure(t *testing.T) {
	b := newBench(t)
	r := b.ask()
	b.step(nil)
	b.fail(errBroken, b.now)
	if !b.canAnswerRequest(false) {
		t.Fatal("the request waits for the next attempt")
	}
	b.answerRequest()
	<-r.done
	if !errors.Is(r.err, errBroken) || b.canAnswerRequest(true) {
		t.Fatalf("the result is %v, and %v is still waiting", r.err, b.request)
	}
}

func TestARestartEndsAHandover(t *testing.T) {
	b := newBench(t)
	b.seen.record.Leaving = true
	if !b.handoverInterrupted(b.seen) {
		t.Fatal("the keeper stays leaving")
	}
	b.step(nil)
	if b.handoverInterrupted(b.seen) {
		t.Fatal("a running keeper cannot leave")
	}
}

func TestARemovedFolderIsStillKept(t *testing.T) {
	b := newBench(t)
	b.seen.folder.Removed = true
	b.seen.offer = command.OfferNone
	b.step(nil)
	b.expect(copying, 3)
	if _, differs := b.recordChange(b.seen.record); differs {
		t.Fatal("the offer is withdrawn")
	}
}

// The target in this test forgets what it has not committed whenever it fails, and everything when
// packs are lost.
func TestWatermarkNeverExceedsWhatIsDurable(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	b := newBench(t)
	b.seen.replication.Head = 1 << 30
	durable := b.seen.record.Watermark
	received := durable
	visited := map[state]bool{}
	for range 20_000 {
		var packs error
		switch random.IntN(20) {
		case 0:
			b.seen.peerConnected = true
		case 1:
			b.seen.proposing = !b.seen.proposing
		case 2:
			b.seen.offer = command.Offer(random.IntN(3))
		case 3:
			packs = errBroken
			durable, received = 0, 0
		}
		b.wait(time.Duration(random.Int64N(int64(testInterval))))
		b.step(packs)
		visited[b.state] = true

		switch {
		case b.state == voiding && random.IntN(3) == 0:
			b.seen.record.Epoch++
			b.seen.record.Watermark = 0
		case b.state.storing() && random.IntN(10) == 0:
			received = durable
			b.fail(errBroken, b.now)
		case b.state.storing():
			if b.next.Revision > received+1 {
				t.Fatalf("the job skips from revision %d to %d", received, b.next.Revision)
			}
			received = max(received, b.next.Revision)
			b.store(b.next.Revision)
			if b.planCommit(testInterval, b.now) {
				durable = received
				b.finishCommit()
				b.seen.record.Watermark = b.want.Watermark
			}
		}
		if b.want.Watermark > durable {
			t.Fatalf("the job is %v and claims revision %d, but only %d is durable", b.state, b.want.Watermark, durable)
		}
	}
	for _, s := range []state{standby, copying, uncommitted, failed, voiding} {
		if !visited[s] {
			t.Errorf("the job was never %v", s)
		}
	}
}
