package keeper

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// progress is how much of a folder's history has been passed to a target.
type progress struct {
	// next is the first version that has not been tried.
	next meta.Position
	// The earlier versions that are not stored are in retry if they are due for another attempt,
	// and otherwise in missing.
	retry, missing []meta.Span
}

// resume returns the progress that k describes.
func resume(k meta.Keeper) progress {
	return progress{next: meta.Position{Revision: k.Watermark + 1}, retry: slices.Clone(k.Missing)}
}

func (p *progress) retryMissing() {
	p.retry = compact(p.retry, p.missing)
	p.missing = nil
}

// watermark describes the revisions that have been tried in full.
func (p *progress) watermark() (r id.Revision, missing []meta.Span) {
	r = p.next.Revision - 1
	for _, s := range compact(p.retry, p.missing) {
		if s.Last.Revision > r {
			s.Last = meta.SpanOf(0, r).Last
		}
		if s.First.Revision <= r {
			missing = append(missing, s)
		}
	}
	return r, missing
}

// compact returns at most meta.MaxMissing ordered, disjoint spans that cover a and b. If necessary,
// it joins the spans that are closest together.
func compact(a, b []meta.Span) []meta.Span {
	spans := slices.Concat(a, b)
	slices.SortFunc(spans, func(x, y meta.Span) int { return x.First.Compare(y.First) })
	for gap := id.Revision(0); ; gap = 2*gap + 1 {
		var out []meta.Span
		for _, s := range spans {
			last := len(out) - 1
			if last < 0 || s.First.Compare(out[last].Last) > 0 && s.First.Revision-out[last].Last.Revision >= gap {
				out = append(out, s)
				continue
			}
			out[last].Lost = out[last].Lost && s.Lost
			if s.Last.Compare(out[last].Last) > 0 {
				out[last].Last = s.Last
			}
		}
		if len(out) <= meta.MaxMissing {
			return out
		}
	}
}

const (
	// Live sync is busy if it has more than busyFiles or busyBytes to move.
	busyFiles = 64
	busyBytes = 8 << 20
	// While it stays busy, a keeper waits for yieldTime and works for workTime in turn.
	yieldTime = time.Minute
	workTime  = 5 * time.Second
	// It is stuck after stuckTime without progress, or after waitingTime if it reports an obstacle.
	stuckTime   = 30 * time.Second
	waitingTime = time.Second
)

// pacer keeps a keeper behind a folder's live sync.
type pacer struct {
	state            [3]int64 // changes whenever live sync makes progress
	moved, busySince time.Time
}

// observe returns the revision up to which to store, and whether live sync is busy. Unless live
// sync is stuck, the keeper waits for files to arrive, so that nothing is downloaded twice.
func (p *pacer) observe(live folder.Info, now time.Time) (limit id.Revision, busy bool) {
	files, bytes := live.PendingFiles+live.LocalChanges, live.PendingBytes+live.UnprotectedBytes
	if state := [3]int64{int64(live.OnDisk), int64(files), bytes}; state != p.state || p.moved.IsZero() {
		p.state = state
		p.moved = now
	}
	idle := now.Sub(p.moved)
	if idle >= stuckTime || idle >= waitingTime && len(live.Waiting)+len(live.Blocked)+len(live.Kept) > 0 {
		return live.Head.Revision, false
	}
	return live.OnDisk, files > busyFiles || bytes > busyBytes
}

// yield reports whether to wait for live sync now.
func (p *pacer) yield(busy bool, now time.Time) bool {
	if !busy || p.busySince.IsZero() {
		p.busySince = now
	}
	return busy && now.Sub(p.busySince)%(yieldTime+workTime) < yieldTime
}
