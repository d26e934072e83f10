package transfer

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/meta/command"
)

// Limits on the work that a guest can cause without being charged for it against its quota. Each rate is in bytes per
// second, and each burst is the number of bytes allowed before the rate applies.
const (
	// Waste is the data that a save writes to the store and the log before it fails. A failed save costs no quota.
	wasteRate  = 1 << 20
	wasteBurst = maxUncharged
	// wastePerChange is the waste counted for each change of a failed save. It is far more than a change's encoded
	// size, because every member has to store and evaluate the change.
	wastePerChange = 16 << 10
	// Reuse is existing content that a save refers to instead of uploading it. That is cheap for the guest, but the
	// member has to read the content, and perhaps fetch it from other members and store it.
	reuseRate  = 32 << 20
	reuseBurst = 16 << 30
)

// budgetUnit is the number of bytes that one token of a rate.Limiter stands for. Counting single bytes would overflow
// the limiter's int on 32-bit platforms.
const budgetUnit = 1 << 10

// A budget limits the rate of work whose size in bytes is known only afterwards: spend records the work, and wait
// delays the next piece of work until the debt is paid off. It is safe for concurrent use.
type budget struct{ limiter *rate.Limiter }

func newBudget(perSecond, burst int64) budget {
	return budget{rate.NewLimiter(rate.Limit(perSecond/budgetUnit), int(burst/budgetUnit))}
}

// spend records work without blocking, and may overdraw the budget. It counts at most one burst, so a single save,
// however large, cannot overdraw a budget that was full.
func (b budget) spend(bytes int64) {
	b.limiter.ReserveN(time.Now(), int(min(bytes/budgetUnit, int64(b.limiter.Burst()))))
}

// wait returns when the budget is not overdrawn.
func (b budget) wait(ctx context.Context) error { return b.limiter.WaitN(ctx, 0) }

// Pace blocks while the share has overdrawn its waste or reuse budget, which limit the work that is not charged to its
// quota. Call Pace before each Commit. It can block for long, so the caller must not hold any resource that other
// guests need.
func (r *Receiver) Pace(ctx context.Context, share command.ShareID) error {
	g := r.guest(share)
	if err := g.waste.wait(ctx); err != nil {
		return err
	}
	return g.reuse.wait(ctx)
}
