// Package pull carries out the planner's operations on the disk and records them in the synced tree.
//
// [Puller.Stage] does the slow work of a job, such as downloading, without changing anything that the
// user sees. [Job.Commit] then takes three durable steps: it writes a journal record, has package
// materialize change the disk, and replaces the journal record with the new rows. After a crash,
// [Puller.Recover] compares the journal with the disk, so that a pulled version is not mistaken for a
// local change. Whichever operations fail, the rows remain a valid tree.
package pull

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/progress"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Options configures a Puller.
type Options struct {
	Workspace *workspace.Workspace
	Peers     fetch.Puller
	// Share, if set, serves staged chunks to peers.
	Share *fetch.ForwardCache
	// ReceiveOnly saves late writes in vfs.RevertedDir instead of proposing them.
	ReceiveOnly bool
	// Prefer, if set, returns the peers to ask first.
	Prefer func() []id.Node
	// Propose commits b and durably queues c, a late write to a displaced file. It is called from Run.
	Propose func(ctx context.Context, b *local.Batch, c entry.Change) error
	// Damaged, if set, may claim a modified displaced file as damaged by a power loss.
	Damaged func(ctx context.Context, f materialize.DisplacedFile, h vfs.Handle) (bool, error)
	// HasOnlyIgnored reports whether a directory contains ignored files and nothing else.
	HasOnlyIgnored func(vfs.FS, id.Path) bool
	// Scanned, if set, reports whether the folder has been scanned, so that its sidecars are known.
	Scanned func() bool
	// Includes, if set, selects the paths that this node syncs.
	Includes func(p id.Path, isDir bool) bool
	// Rule, if set, returns the ignore rule that applies to a path.
	Rule func(p id.Path, isDir bool) ignore.Match
	// HoldExposed, if set, is called before a change to the disk, and keeps the ignored paths from being sent that
	// no rule matches afterwards. An error prevents the change.
	HoldExposed func(vfs.FS, watcher.Change) error
	// MaySend, if set, reports whether a late write to the file of an entry may be proposed.
	MaySend func(id.Path, entry.ID) bool
}

// A Puller changes one folder's disk. It is safe for concurrent use once Recover has returned.
type Puller struct {
	opts  Options
	ws    *workspace.Workspace
	exec  *materialize.Executor
	marks *downloadMarks

	files       progress.Files
	rate        progress.Rate
	stagedBytes atomic.Int64
	installing  atomic.Pointer[pathSet]
	// interrupted is set when a job leaves staged files that another attempt could reuse.
	interrupted atomic.Bool
	// committed wakes Run, because a job may have displaced files.
	committed chan struct{}
	// failureLog limits how often I/O errors are logged.
	failureLog rate.Sometimes
}

// pathSet holds the paths that a commit changes.
type pathSet struct {
	paths map[id.Path]bool
	since time.Time
}

// A commit counts as stalled after stallTime, plus stallTimePerPath for each of its paths.
const stallTime, stallTimePerPath = time.Second, 5 * time.Millisecond

func (s *pathSet) isStalled() bool {
	return time.Since(s.since) >= stallTime+time.Duration(len(s.paths))*stallTimePerPath
}

// New returns a Puller. It does no I/O.
func New(o Options) *Puller {
	p := &Puller{opts: o, ws: o.Workspace, marks: newDownloadMarks(o.Workspace), committed: make(chan struct{}, 1)}
	p.failureLog.Interval = failureLogInterval
	p.exec = materialize.New(materialize.Options{
		FS: p.ws.Open, Content: downloader{}, Displaced: sweeper{o, p.ws}, OnRecovered: p.replayJournal, Log: p.ws.Log,
		Reserve: p.ws.Reserve,
	})
	return p
}

// Recover finishes an interrupted job and records it. Call it before the first scan.
func (p *Puller) Recover(ctx context.Context) error {
	defer p.ws.Installs.Begin()()
	return p.exec.Recover(ctx)
}

const (
	minSweepDelay, maxSweepDelay = 500 * time.Millisecond, 10 * time.Second
	// leftoverAge is how long partial downloads are kept after the last attempt.
	leftoverAge = time.Hour
)

// Run removes displaced files and abandoned downloads until ctx is canceled. It logs failures and
// tries again, so it always returns nil.
func (p *Puller) Run(ctx context.Context) error {
	for delay, lastAttempt := time.Second, time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(delay):
		}
		swept, err := p.exec.Sweep(ctx)
		if p.interrupted.Swap(false) {
			lastAttempt = time.Now()
		} else if time.Since(lastAttempt) > leftoverAge {
			err = errors.Join(err, p.exec.DropLeftovers())
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, vfs.ErrMount) {
			p.ws.Log.Warn("failed to clean up temporary files", "error", err)
		}
		if swept.Waiting > 0 {
			delay = min(max(time.Until(swept.Next), minSweepDelay), maxSweepDelay)
			continue
		}
		select {
		case <-ctx.Done():
		case <-p.committed:
		case <-time.After(leftoverAge / 4):
		}
		delay = minSweepDelay
	}
}

func (p *Puller) wakeSweeper() {
	select {
	case p.committed <- struct{}{}:
	default:
	}
}

// DropLeftovers removes abandoned downloads now.
func (p *Puller) DropLeftovers() error { return p.exec.DropLeftovers() }

// Installing reports whether a running Commit changes path. Unless that has stalled, the watcher should
// skip the path, or it would report the new file as a local change and have it read again.
func (p *Puller) Installing(path id.Path) (installing, skip bool) {
	s := p.installing.Load()
	installing = s != nil && s.paths[path]
	return installing, installing && !s.isStalled()
}

// Progress describes a file from the start of its download until its job ends.
func (p *Puller) Progress(path id.Path) (progress.Work, bool) { return p.files.Get(path) }

// Rate returns the bytes staged per second, or 0 if that is unknown.
func (p *Puller) Rate() int64 { return p.rate.PerSecond(time.Now()) }

// ResetRate makes Rate unknown until the next downloads have run for some seconds.
func (p *Puller) ResetRate() { p.rate.Reset() }

// StagedBytes returns the bytes completed in jobs that are not committed or discarded yet.
func (p *Puller) StagedBytes() int64 { return p.stagedBytes.Load() }
