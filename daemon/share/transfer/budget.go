package transfer

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/meta/command"
)

// The work that a guest may cause without paying for it from its quota, in bytes per second and at once.
const (
	// Waste is what a save stores and adds to the log before it fails.
	wasteRate  = 1 << 20
	wasteBurst = maxUncharged
	// wastePerChange is far more than the size of a change, because every member must store and judge it.
	wastePerChange = 16 << 10
	// Reuse is the visible content that a save makes a member read, and perhaps pull and store.
	reuseRate  = 32 << 20
	reuseBurst = 16 << 30
)

// budgetUnit, in bytes, lets a burst fit in a 32-bit int.
const budgetUnit = 1 << 10

// A budget limits a rate of bytes that are counted after the fact. It is safe for concurrent use.
type budget struct{ limiter *rate.Limiter }

func newBudget(perSecond, burst int64) budget {
	return budget{rate.NewLimiter(rate.Limit(perSecond/budgetUnit), int(burst/budgetUnit))}
}

// spend may overdraw the budget. It counts one burst at most, so a single save never causes a wait.
func (b budget) spend(bytes int64) {
	b.limiter.ReserveN(time.Now(), int(min(bytes/budgetUnit, int64(b.limiter.Burst()))))
}

// wait returns when the budget is not overdrawn.
func (b budget) wait(ctx context.Context) error { return b.limiter.WaitN(ctx, 0) }

// Pace waits while a share's saves have caused too much work that its quota does not account for. Call it
// before each Commit, while holding nothing that other guests need.
func (r *Receiver) Pace(ctx context.Context, share command.ShareID) error {
	g := r.guest(share)
	if err := g.waste.wait(ctx); err != nil {
		return err
	}
	return g.reuse.wait(ctx)
}
