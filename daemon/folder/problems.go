package folder

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Problems summarizes the lasting differences between the disk and the head revision.
type Problems struct {
	Err error // why the folder halted, or nil
	// Blocked counts the paths that cannot be sent or received. It excludes the NeverSynced
	// paths, which are special files and mount points.
	Blocked, NeverSynced int
	// LocalOnly counts the changes that are not committed, Held the deletions that await approval
	// and Skipped the remote changes that a send-only node has not applied.
	LocalOnly, Held, Skipped int
	// Sample lists the first blocked, never synced and local-only paths in byte order. It must
	// not be modified.
	Sample []Blocked
}

// Problems returns the current problems with a sample of at most limit paths. Unlike Info, it
// does no I/O. It is safe for concurrent use.
func (e *Engine) Problems(limit int) Problems {
	unscanned := e.watch.Blocked()
	e.st.mu.Lock()
	defer e.st.mu.Unlock()
	out := Problems{Err: e.st.err, LocalOnly: len(e.st.kept)}
	if e.st.held != nil {
		out.Held = e.st.held.Deletes
	}
	e.st.eachBlocked(unscanned, func(b Blocked) {
		if b.Reason.Code == reason.NeverSynced {
			out.NeverSynced++
		} else {
			out.Blocked++
		}
		out.Sample = addToSample(out.Sample, b, limit)
	})
	for p, k := range e.st.kept {
		out.Sample = addToSample(out.Sample, Blocked{p, k.cause}, limit)
	}
	for _, d := range e.st.later {
		if d.skipped {
			out.Skipped++
		}
	}
	// Details such as temporary names differ between retries. Repeat the first ones, so that the
	// result stays the same for as long as the problems do.
	if slices.EqualFunc(out.Sample, e.st.sample, func(a, b Blocked) bool { return a.Path == b.Path && a.Reason.Code == b.Reason.Code }) {
		out.Sample = e.st.sample
	}
	e.st.sample = out.Sample
	return out
}

// eachBlocked calls visit for each blocked path, including those that the watcher could not scan.
// The caller must hold s.mu.
func (s *state) eachBlocked(unscanned []watcher.BlockedPath, visit func(Blocked)) {
	for _, b := range unscanned {
		if s.later[b.Path].blocked == nil { // otherwise the next loop has a more specific reason
			visit(Blocked{b.Path, scanReason(b)})
		}
	}
	for p, d := range s.later {
		switch {
		case d.skipped || d.kept:
		case d.blocked != nil:
			visit(Blocked{p, d.blocked})
		case d.missing && p.Base() == ignore.Name: // other paths wait for an ignore file
			visit(Blocked{p, d.why})
		}
	}
	for p, cause := range s.blocked {
		visit(Blocked{p, cause})
	}
}

// addToSample inserts b into a sorted list and keeps the first limit paths.
func addToSample(sample []Blocked, b Blocked, limit int) []Blocked {
	i, found := slices.BinarySearchFunc(sample, b.Path, func(x Blocked, p id.Path) int { return cmp.Compare(x.Path, p) })
	if found || i >= limit {
		return sample
	}
	return slices.Insert(sample[:min(len(sample), limit-1)], i, b)
}

// HeldDeletes returns the number of deletions that await approval. It is safe for concurrent use.
func (e *Engine) HeldDeletes() int {
	e.st.mu.Lock()
	defer e.st.mu.Unlock()
	if e.st.held == nil {
		return 0
	}
	return e.st.held.Deletes
}
