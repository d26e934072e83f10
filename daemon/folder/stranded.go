package folder

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/vacate"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// strandedPatience is how long Stranded waits for a search.
	strandedPatience = 500 * time.Millisecond
	// maxStrandedRest limits the pause after a slow search.
	maxStrandedRest = time.Minute
)

// strandedSearch looks for files in excluded places. Those are not watched, so it runs on request.
type strandedSearch struct {
	// requests carries channels to close after a search. Nobody receives during a search or a rest.
	requests chan chan struct{}
	last     atomic.Pointer[vacate.Stranded]
}

// Stranded describes the files on disk that only the "only" setting keeps from syncing. It returns the
// previous result if that is recent, or if the disk is slow.
func (e *Engine) Stranded() vacate.Stranded {
	done := make(chan struct{})
	select {
	case e.stranded.requests <- done:
		select {
		case <-done:
		case <-time.After(strandedPatience):
		}
	default:
	}
	if last := e.stranded.last.Load(); last != nil {
		return *last
	}
	return vacate.Stranded{}
}

// runStranded serves Stranded until ctx is done.
func (e *Engine) runStranded(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case done := <-e.stranded.requests:
			start := time.Now()
			e.searchStranded(ctx)
			close(done)
			if ctxutil.Sleep(ctx, min(recountRestFactor*time.Since(start), maxStrandedRest)) != nil {
				return nil
			}
		}
	}
}

func (e *Engine) searchStranded(ctx context.Context) {
	f, err := e.ws.Open()
	if err != nil {
		return // The folder halts, and says why.
	}
	defer f.Close()
	found := vacate.FindStranded(ctx, f, e.opts.Only, e.Selection().WithoutPatterns())
	e.stranded.last.Store(&found)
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
