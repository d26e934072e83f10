package keeper

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// progress is how much of a folder's history has been passed to a target.
type progress struct {
	// next is the first version that has not been tried.
	next meta.Position
	// The earlier versions that are not stored are in retry if they are due for another attempt,
	// and otherwise in missing.
	retry, missing []command.Span
}

// resume returns the progress that k describes.
func resume(k command.Keeper) progress {
	return progress{next: meta.Position{Revision: k.Watermark + 1}, retry: slices.Clone(k.Missing)}
}

// hasWork reports whether there are versions to retry, or untried ones up to revision limit.
func (p *progress) hasWork(limit id.Revision) bool {
	return p.next.Revision <= limit || len(p.retry) > 0
}

// tried records that the new versions before next are stored, except for those in missing.
func (p *progress) tried(next meta.Position, missing []command.Span) {
	p.next = next
	p.missing = compact(p.missing, missing)
}

// retried records that the first span in p.retry is stored, except for the versions in missing.
// Unless rest is zero, the versions from there on have not been retried yet.
func (p *progress) retried(rest meta.Position, missing []command.Span) {
	p.missing = compact(p.missing, missing)
	if rest.Revision == 0 {
		p.retry = p.retry[1:]
	} else {
		p.retry[0].First = rest
	}
}

// retryMissing makes the missing versions due for another attempt.
func (p *progress) retryMissing() {
	p.retry = compact(p.retry, p.missing)
	p.missing = nil
}

// watermark returns the last revision of which every version has been tried, and the versions up to that revision
// that are not stored.
func (p *progress) watermark() (r id.Revision, missing []command.Span) {
	r = p.next.Revision - 1
	for _, s := range compact(p.retry, p.missing) {
		if s.Last.Revision > r {
			s.Last = command.SpanOf(0, r).Last
		}
		if s.First.Revision <= r {
			missing = append(missing, s)
		}
	}
	return r, missing
}

// compact returns at most command.MaxMissing ordered, disjoint spans that cover a and b. If necessary,
// it joins the spans that are closest together.
func compact(a, b []command.Span) []command.Span {
	spans := slices.Concat(a, b)
	slices.SortFunc(spans, func(x, y command.Span) int { return x.First.Compare(y.First) })
	for gap := id.Revision(0); ; gap = 2*gap + 1 {
		var out []command.Span
		for _, s := range spans {
			last := len(out) - 1
			if last < 0 || apart(out[last], s, gap) {
				out = append(out, s)
				continue
			}
			out[last].Lost = out[last].Lost && s.Lost
			if s.Last.Compare(out[last].Last) > 0 {
				out[last].Last = s.Last
			}
		}
		if len(out) <= command.MaxMissing {
			return out
		}
	}
}

// apart reports whether b starts after the end of a, by at least gap revisions.
func apart(a, b command.Span, gap id.Revision) bool {
	return b.First.Compare(a.Last) > 0 && b.First.Revision-a.Last.Revision >= gap
}

const (
	// Live sync is busy if it has more than busyFiles or busyBytes to move.
	busyFiles = 64
	busyBytes = 8 << 20
	// While live sync stays busy, a keeper alternates between waiting for yieldTime and working for workTime, so
	// that it is never starved.
	yieldTime = time.Minute
	workTime  = 5 * time.Second
	// Live sync counts as stuck after stuckTime without progress, or after only waitingTime if it reports files
	// that it cannot sync. A keeper does not wait for a live sync that is stuck.
	stuckTime   = 30 * time.Second
	waitingTime = time.Second
)

// pacer makes a keeper give way to a folder's live sync, so that copying history does not delay current files.
type pacer struct {
	last      workload
	moved     time.Time // when the field last got its current value
	busySince time.Time
}

// workload changes whenever live sync makes progress.
type workload struct {
	onDisk id.Revision
	files  int
	bytes  int64
}

// observe returns the revision up to which to store, and whether live sync is busy. Unless live
// sync is stuck, the keeper waits for files to arrive, so that nothing is downloaded twice.
func (p *pacer) observe(live folder.Info, now time.Time) (limit id.Revision, busy bool) {
	load := workload{
		onDisk: live.OnDisk,
		files:  live.PendingFiles + live.LocalChanges,
		bytes:  live.PendingBytes + live.UnprotectedBytes,
	}
	if load != p.last || p.moved.IsZero() {
		p.last = load
		p.moved = now
	}
	patience := stuckTime
	if obstacles := len(live.Waiting) + len(live.Blocked) + len(live.Kept); obstacles > 0 {
		patience = waitingTime
	}
	if now.Sub(p.moved) >= patience {
		return live.Head.Revision, false
	}
	return live.OnDisk, load.files > busyFiles || load.bytes > busyBytes
}

// yield reports whether to wait for live sync now.
func (p *pacer) yield(busy bool, now time.Time) bool {
	if !busy || p.busySince.IsZero() {
		p.busySince = now
	}
	return busy && now.Sub(p.busySince)%(yieldTime+workTime) < yieldTime
}
