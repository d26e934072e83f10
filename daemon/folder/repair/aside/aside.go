// Package aside adds the files that were set aside in a folder to its history.
//
// Whatever takes a user's file out of a folder moves it to DIR/TIME/PATH, where DIR is one of [vfs.AsideDirs] and PATH is
// the path that it had. That needs neither a quorum nor a running daemon. A [Recorder] finds such files, stores their
// content, and queues a commit with command.OriginSetAside, which changes no file on any machine. It marks the files in
// the same write to the local store, so after a crash it simply looks again. The files stay until the user deletes them.
//
// A file is never sent if an ignore rule matches its path, or if it was there before this machine began to record.
//
// Joining a folder needs a quorum anyway, so it makes a [Commit] of the files that give way, and does not move them.
package aside

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

const (
	// settleTime is the least pause before a search. It lets files that are set aside together share a revision.
	settleTime = time.Second
	// restFactor is how many times its duration a search is followed by a pause, up to retryInterval.
	restFactor = 20
	// retryInterval is the time between searches while a file could not be recorded.
	retryInterval = time.Minute
)

// errLater means that a file cannot be recorded yet, for a reason that is not worth a warning.
var errLater = errors.New("it cannot be added to history yet")

// Options connects a Recorder to its engine. All fields are required.
type Options struct {
	// Rule returns the ignore rule that applies to a file at p.
	Rule func(f vfs.FS, p id.Path) ignore.Match
	// Level returns the level at which the node works. Below level.Aside, the files wait.
	Level func() level.Level
	// Queue commits b and queues cmd atomically.
	Queue func(ctx context.Context, b *local.Batch, cmd command.Command) error
}

// Recorder adds the files that were set aside in one folder to history. It is safe for concurrent use.
type Recorder struct {
	ws   *workspace.Workspace
	opts Options
	// searching keeps two searches from recording the same file.
	searching *semaphore.Weighted
}

// New returns a Recorder. It does no I/O.
func New(ws *workspace.Workspace, opts Options) *Recorder {
	return &Recorder{ws: ws, opts: opts, searching: semaphore.NewWeighted(1)}
}

// file is a file or symlink that was set aside.
type file struct {
	// dir is the directory that stands for the folder's root, and from is the path below it.
	dir, from id.Path
	stat      vfs.Stat
}

func (x file) path() id.Path { return x.dir + "/" + x.from }

// neverSend is the mark of a file that stays on this machine, even if it changes.
const neverSend = "never"

// mark returns the mark that says that history has x. A later write makes it differ.
func (x file) mark() string { return fmt.Sprint(x.stat.Size, x.stat.MTime.UnixNano()) }

// Begin must be called before the folder sets anything aside. The first time, it marks the files that are aside already.
// They come from an earlier release or another folder, which promised that they would stay on this machine.
func (r *Recorder) Begin(ctx context.Context) error {
	_, begun, err := r.ws.Local.AsideMark(r.ws.ID, id.ReservedName)
	if err != nil || begun {
		return err
	}
	f, err := r.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	b := r.ws.Local.NewBatch()
	err = r.eachDir(f, func(dir id.Path) error {
		return r.walk(ctx, f, dir, "", func(x file) error {
			b.SetAsideMark(r.ws.ID, x.path(), neverSend)
			return nil
		})
	})
	if err != nil {
		b.Discard()
		return fmt.Errorf("list the files that were set aside in %q: %w", r.ws.Root, err)
	}
	b.SetAsideMark(r.ws.ID, id.ReservedName, neverSend)
	return b.Commit(true)
}

// Run calls Record at the start, and after each workspace.Workspace.NoteAside, until ctx is done.
func (r *Recorder) Run(ctx context.Context) error {
	pause := settleTime
	for ctxutil.Sleep(ctx, pause) == nil {
		start := time.Now()
		var retry <-chan time.Time
		if !r.Record(ctx) {
			retry = time.After(retryInterval)
		}
		pause = min(max(settleTime, restFactor*time.Since(start)), retryInterval)
		select {
		case <-ctx.Done():
		case <-retry:
		case <-r.ws.AsideNoted:
		}
	}
	return nil
}

// Record queues what has been set aside and is not in history yet, and reports whether nothing remains. A failure is
// only logged, because the file is still on the disk and syncing does not depend on it. The folder's loop must be running.
func (r *Recorder) Record(ctx context.Context) (complete bool) {
	if r.ws.Guest { // A guest has no history of its own, and what it has set aside is none of the owner's business.
		return true
	}
	if r.searching.Acquire(ctx, 1) != nil {
		return false
	}
	defer r.searching.Release(1)
	f, err := r.ws.Open()
	if err != nil {
		return false // The watcher reports a missing root.
	}
	defer f.Close()
	complete = true
	failed := func(p id.Path, err error) {
		complete = false
		if !errors.Is(err, errLater) && ctx.Err() == nil {
			r.ws.Log.Warn("failed to add what was set aside to history", "path", p, "error", err)
		}
	}
	err = r.eachDir(f, func(dir id.Path) error {
		s := newSave(r, f)
		defer s.discard()
		err := r.walk(ctx, f, dir, "", func(x file) error {
			if err := s.add(ctx, x); err != nil {
				failed(x.path(), err)
			}
			if s.commit.IsFull() {
				return s.queue(ctx)
			}
			return nil
		})
		if err != nil {
			return err
		}
		return s.queue(ctx)
	})
	if err != nil {
		failed(id.ReservedName, err)
	}
	return complete
}

// eachDir calls fn for each directory that has received files on one occasion.
func (r *Recorder) eachDir(f vfs.FS, fn func(dir id.Path) error) error {
	for _, parent := range vfs.AsideDirs {
		names, err := f.ReadDir(parent)
		if err != nil && !isInaccessible(err) {
			return err
		}
		for _, name := range names {
			if err := fn(parent.Join(name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// walk calls fn for each file and symlink below the path from in dir.
func (r *Recorder) walk(ctx context.Context, f vfs.FS, dir, from id.Path, fn func(file) error) error {
	names, err := f.ReadDir(from.Rebase("", dir))
	if err != nil && !isInaccessible(err) {
		return err
	}
	for _, name := range names {
		x := file{dir: dir, from: from.Join(name)}
		x.stat, err = f.Lstat(x.path())
		switch {
		case isInaccessible(err):
			err = nil
		case err != nil:
		case x.stat.Kind == vfs.Dir:
			err = r.walk(ctx, f, dir, x.from, fn)
		case x.stat.Kind == vfs.File, x.stat.Kind == vfs.Symlink:
			err = fn(x)
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// isInaccessible reports whether err means that a path is gone, or was never for this user to read.
func isInaccessible(err error) bool { return workspace.IsGone(err) || errors.Is(err, fs.ErrPermission) }
