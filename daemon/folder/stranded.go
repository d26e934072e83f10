package folder

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/vacate"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// strandedPatience is how long RefreshStranded waits for a search.
	strandedPatience = 500 * time.Millisecond
	// quickStrandedSearch is the duration up to which a search is repeated for every request.
	quickStrandedSearch = 100 * time.Millisecond
	// strandedRestFactor is how many times its duration a slower search is followed by a pause.
	strandedRestFactor = 20
	// maxStrandedRest limits that pause.
	maxStrandedRest = 15 * time.Second
	// strandedRecheck is how often the search is repeated while there are unsent files. Peers would
	// otherwise keep reporting files that the user has moved.
	strandedRecheck = 2 * time.Second
)

// strandedSearch looks for files in excluded places. Those are not watched, so it runs at the start
// and on request.
type strandedSearch struct {
	// requests carries channels to close after a search.
	requests chan chan struct{}
	// running keeps an older result from replacing a newer one.
	running *semaphore.Weighted
	// resting is true during the pause after a slow search.
	resting atomic.Bool
}

func newStrandedSearch() *strandedSearch {
	return &strandedSearch{requests: make(chan chan struct{}), running: semaphore.NewWeighted(1)}
}

// RefreshStranded brings Info.Stranded up to date, unless the search is slow.
func (e *Engine) RefreshStranded() {
	isRunning := e.board.get().phase == StateScanning
	if e.opts.Only == nil || !isRunning || e.stranded.resting.Load() {
		return
	}
	done := make(chan struct{})
	timeout := time.After(strandedPatience)
	select {
	case e.stranded.requests <- done:
	case <-timeout:
		return
	}
	select {
	case <-done:
	case <-timeout:
	}
}

// CheckStranded searches now, and returns a *StrandedError if there are unsent files in excluded places.
func (e *Engine) CheckStranded(ctx context.Context) error {
	if e.opts.Only == nil {
		return nil
	}
	if err := e.searchStranded(ctx); err != nil {
		return err
	}
	if found := e.board.get().stranded; found.Unsent {
		return &StrandedError{found}
	}
	return nil
}

// StrandedError says that work in excluded places keeps a wait from succeeding until the user acts.
type StrandedError struct{ vacate.Stranded }

// Error implements error.
func (e *StrandedError) Error() string { return reason.Because(reason.Failed, e.Reason()).Error() }

// Reason describes the files.
func (e *StrandedError) Reason() *reason.Reason { return strandedReason(e.Stranded) }

func strandedReason(s vacate.Stranded) *reason.Reason {
	return &reason.Reason{Code: reason.FilesStranded, Path: string(s.Path), Count: s.Files}
}

// runStranded serves RefreshStranded until ctx is done.
func (e *Engine) runStranded(ctx context.Context) error {
	done := make(chan struct{})
	for {
		start := time.Now()
		if err := e.searchStranded(ctx); err != nil {
			e.ws.Log.Debug("failed to search the excluded places", "error", err)
		}
		close(done)
		if took := time.Since(start); took > quickStrandedSearch {
			e.stranded.resting.Store(true)
			if ctxutil.Sleep(ctx, min(strandedRestFactor*took, maxStrandedRest)) != nil {
				return nil
			}
			e.stranded.resting.Store(false)
		}
		var recheck <-chan time.Time
		if e.board.get().stranded.Unsent {
			recheck = time.After(strandedRecheck)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-recheck:
			done = make(chan struct{})
		case done = <-e.stranded.requests:
		}
	}
}

func (e *Engine) searchStranded(ctx context.Context) error {
	if err := e.stranded.running.Acquire(ctx, 1); err != nil {
		return err
	}
	defer e.stranded.running.Release(1)
	found, err := vacate.FindStranded(ctx, e.ws, e.opts.Only, e.Selection().WithoutPatterns())
	if err != nil {
		return err
	}
	if found != e.board.get().stranded {
		e.board.update(func(s *snapshot) { s.stranded = found })
	}
	return nil
}

// IsStranded reports whether p is on disk, and only the "only" setting keeps it from syncing.
func (e *Engine) IsStranded(p id.Path) bool {
	f, err := e.ws.Open()
	if err != nil {
		return false
	}
	defer f.Close()
	st, err := workspace.Lstat(f, p)
	return err == nil && e.isStranded(f, p, st.Kind)
}

func (e *Engine) isStranded(f vfs.FS, p id.Path, kind vfs.Kind) bool {
	isDir := kind == vfs.Dir
	if kind == vfs.Absent || e.opts.Only.Includes(p, isDir) {
		return false
	}
	return e.Selection().WithoutPatterns().Includes(p, isDir) && !vacate.IsIgnored(f, p, isDir)
}
