package folder

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/integrity"
	"github.com/lockstep-sync/lockstep/daemon/folder/vacate"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Content returns the folder's files as a source of committed content.
func (e *Engine) Content() content.Files { return content.NewFiles(e.ws, e.inbox.exclusively) }

// OpenLocation opens a file so that the chunk store can read from it.
func (e *Engine) OpenLocation(p id.Path) (chunks.LocationFile, error) {
	return e.packer.OpenLocation(p)
}

// Verify compares every file with its recorded hash. A paused folder is checked but not repaired.
func (e *Engine) Verify(ctx context.Context, o integrity.VerifyOptions) error {
	return e.checker.Verify(ctx, o)
}

// CanReflink reports whether stored copies can share their blocks with the files. The answer is cached.
func (e *Engine) CanReflink() bool { return e.ws.CanReflink() }

// incomingBytes returns the size of the files that have yet to be downloaded.
func (e *Engine) incomingBytes() int64 {
	return max(0, e.board.get().pulls.Bytes-e.puller.StagedBytes())
}

// Thin returns Options.Thin.
func (e *Engine) Thin() bool { return e.opts.Thin }

// Whole reports whether this node has no "only" setting. Local ignore rules do not count, because
// most match nothing in the head, and a keeper stores the history of all paths in any case.
func (e *Engine) Whole() bool { return e.opts.Only == nil }

// Only returns the "only" setting.
func (e *Engine) Only() *ignore.Only { return e.opts.Only }

// Selection returns the paths that this node syncs: those of Only that no local ignore rule matches.
func (e *Engine) Selection() *ignore.Only { return e.scope.selection.Load() }

// PlanRemoval finds the files that can be taken off this node. It changes nothing.
func (e *Engine) PlanRemoval(ctx context.Context, o vacate.Options) (*vacate.Plan, error) {
	if e.opts.ReadOnly {
		return nil, fmt.Errorf("%s is a read-only directory, so no files can be removed from it", e.ws.Root)
	}
	o.Unignored = e.Selection().WithoutPatterns()
	return vacate.NewPlan(ctx, e.ws, o)
}
