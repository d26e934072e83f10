package peers

import (
	"context"
	"math"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
)

const (
	// MinLimit is the lowest bandwidth limit in bytes per second. Below it, transfers would hit
	// the stall timeouts.
	MinLimit = 1 << 10
	// maxPiece is the largest read or write that is throttled as a unit.
	maxPiece = 64 << 10
	// burstTime is the size of the token bucket, as time at the limit.
	burstTime = time.Second / 4
	// maxLimitedResponses is the number of responses that share an upload limit at a time. Each
	// then sends at least every two seconds, well within the stall timeout.
	maxLimitedResponses = 8
	// turnTimeout is the keepalive interval of a response that is waiting for its turn.
	turnTimeout = 3 * time.Second
	// A download limit allows one concurrent request per ratePerRequest bytes per second, up to
	// maxLimitedRequests.
	ratePerRequest     = 64 << 10
	maxLimitedRequests = 64
)

// A throttle limits bandwidth and the number of transfers that share it. A nil throttle is
// unlimited.
type throttle struct {
	limiter *rate.Limiter // one token per byte
	piece   int           // bytes per read or write
	// turns limits the active responses of an upload or requests of a download.
	turns *semaphore.Weighted
}

func newUpload(limit int64) *throttle { return newThrottle(limit, maxLimitedResponses) }

func newThrottle(limit, turns int64) *throttle {
	if limit <= 0 {
		return nil
	}
	limit = max(limit, MinLimit)
	burst := int(min(limit/int64(time.Second/burstTime), math.MaxInt32))
	return &throttle{
		limiter: rate.NewLimiter(rate.Limit(limit), burst),
		piece:   min(burst, maxPiece),
		turns:   semaphore.NewWeighted(turns),
	}
}

// newDownload returns a download throttle. A low limit allows few concurrent requests, so that
// none of them stalls.
func newDownload(limit int64) *throttle {
	return newThrottle(limit, min(max(limit/ratePerRequest, 1), maxLimitedRequests))
}

// wait blocks until n more bytes may be transferred or ctx is done.
func (t *throttle) wait(ctx context.Context, n int) error {
	if t == nil || n <= 0 {
		return nil
	}
	// WaitN would fail before ctx's deadline if it cannot be met, and a pull
	// would blame that error on the peer.
	for ; n > 0 && ctx.Err() == nil; n -= t.piece {
		_ = ctxutil.Sleep(ctx, t.limiter.ReserveN(time.Now(), min(n, t.piece)).Delay())
	}
	return ctx.Err()
}

// Limit is one direction of the node's bandwidth limit. Its copies follow Objects.SetLimits.
// The zero Limit is unlimited.
type Limit struct{ current *atomic.Pointer[throttle] }

func limitOf(t *throttle) Limit {
	l := Limit{new(atomic.Pointer[throttle])}
	l.current.Store(t)
	return l
}

// throttle returns the present throttle, which is nil while there is no limit.
func (l Limit) throttle() *throttle {
	if l.current == nil {
		return nil
	}
	return l.current.Load()
}

// IsSet reports whether there is a limit at present.
func (l Limit) IsSet() bool { return l.throttle() != nil }

// SetLimits replaces Options.LimitUp and Options.LimitDown, also for the transfers that are under way.
func (o *Objects) SetLimits(up, down int64) {
	o.up.current.Store(newUpload(up))
	o.down.current.Store(newDownload(down))
}

// Limits returns the limits for content that travels by another protocol. That counts towards the totals.
func (o *Objects) Limits() (up, down Limit) { return o.up, o.down }

// NewLimit returns a limit of its own in bytes per second. Zero is unlimited.
func NewLimit(bytesPerSecond int64) Limit { return limitOf(newUpload(bytesPerSecond)) }

// Take blocks until some of n bytes may be transferred, and returns how many. It fails only if ctx is done.
func (l Limit) Take(ctx context.Context, n int) (int, error) {
	t := l.throttle()
	if t == nil {
		return n, nil
	}
	n = min(n, t.piece)
	return n, t.wait(ctx, n)
}

// turn acquires one of t.turns, which the caller must release. It returns false after
// turnTimeout.
func (t *throttle) turn(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, turnTimeout)
	defer cancel()
	return t.turns.Acquire(ctx, 1) == nil
}

// A pacedWriter writes a response in pieces, renewing the write deadline and applying the
// upload limit for each.
type pacedWriter struct {
	w   http.ResponseWriter
	up  Limit
	ctx context.Context
}

// Write implements io.Writer.
func (p pacedWriter) Write(b []byte) (n int, err error) {
	control := http.NewResponseController(p.w)
	for n < len(b) {
		if p.ctx.Err() != nil {
			return n, context.Cause(p.ctx)
		}
		allowed, err := p.up.Take(p.ctx, min(maxPiece, len(b)-n))
		if err != nil {
			return n, err
		}
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
		m, err := p.w.Write(b[n : n+allowed])
		n += m
		if err != nil {
			return n, err
		}
		if p.up.IsSet() {
			if err := control.Flush(); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}
