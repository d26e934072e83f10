package gitrepo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Options configures a Guard. All fields but OneWay are required.
type Options struct {
	Workspace *workspace.Workspace
	Peers     fetch.Puller
	Do        workspace.Do
	// Flush waits until the changes on disk are committed. Submit queues a command and waits for it.
	Flush  func(context.Context) error
	Submit func(context.Context, command.Command) (meta.Outcome, error)
	// OneWay is true on a send-only or receive-only node, which holds and repairs nothing.
	OneWay bool
}

// Guard repairs the repositories that changed here and on another node at the same time. Until it
// has checked one, only objects may be installed in it, so the synced tree still has this node's side.
// Every repository that is behind is checked again after a restart, and repairs are idempotent.
//
// All methods but Run belong to the folder's loop.
type Guard struct {
	opts Options
	wake chan struct{}
	note note
	// active is true if some repository may have changed locally since the folder was last idle.
	active bool
	// failures says why the last check of a repository failed.
	failures map[id.Path]*reason.Reason
}

// note is the stored state of a Guard.
type note struct {
	// Revision is a revision that every repository has on disk, except those in Behind.
	Revision id.Revision
	Behind   map[id.Path]*repository
	// Saved has the Git directories that have received saved refs.
	Saved map[id.Path]bool
	// stored is false if the note must be written.
	stored bool
}

// repository is a Git directory that differs from the head.
type repository struct {
	ID entry.ID
	// Base is the last revision that it fully had on disk, or 0 if that is unknown.
	Base    id.Revision
	checked bool
	edits   int // increases with local changes
	// reserved is true during a transaction, whose changes reach the synced tree only at its end.
	reserved bool
}

func noteName(f id.Folder) string { return "git/" + f.String() }

func loadNote(db *local.DB, f id.Folder) (note, error) {
	data, err := db.Note(noteName(f))
	return decodeNote(data), err
}

// decodeNote treats a malformed note as missing, which only makes repairs more cautious.
func decodeNote(data []byte) (n note) {
	if json.Unmarshal(data, &n) != nil || n.Behind == nil || n.Saved == nil {
		return note{Behind: map[id.Path]*repository{}, Saved: map[id.Path]bool{}}
	}
	maps.DeleteFunc(n.Behind, func(_ id.Path, r *repository) bool { return r == nil })
	n.stored = true
	return n
}

// WithSavedRefs returns the sorted Git directories of a folder that have loose refs in refs/lockstep.
// It is safe for concurrent use.
func WithSavedRefs(db *local.DB, f id.Folder) (dirs []id.Path, err error) {
	n, err := loadNote(db, f)
	if err != nil {
		return nil, err
	}
	for _, dir := range slices.Sorted(maps.Keys(n.Saved)) {
		found := false
		err := db.Below(f, dir.Join(savedRefs), func(_ id.Path, r local.Row) error {
			found = found || r.Kind == entry.File
			return nil
		})
		if err != nil {
			return dirs, err
		}
		if found {
			dirs = append(dirs, dir)
		}
	}
	return dirs, nil
}

// NewGuard returns a Guard. Call Load before using it.
func NewGuard(o Options) *Guard {
	return &Guard{opts: o, wake: make(chan struct{}, 1), active: true, failures: map[id.Path]*reason.Reason{}}
}

// Load reads the state of the last run.
func (g *Guard) Load() (err error) {
	g.note, err = loadNote(g.opts.Workspace.Local, g.opts.Workspace.ID)
	return err
}

// Changed reports a local change, once when it is found and once when it is queued.
func (g *Guard) Changed(p id.Path, queued bool) {
	dir, _ := Classify(p)
	g.active = g.active || dir != ""
	if r := g.note.Behind[dir]; r != nil {
		r.checked = false
		if queued {
			r.edits++
		}
	}
}

// Arrived reports a path that differs from the head.
func (g *Guard) Arrived(p id.Path) {
	if dir, _, ok := strings.Cut(string(p), "/"+savedRefs+"/"); ok {
		g.note.Saved[id.Path(dir)] = true
	}
}

// Update takes the repositories that differ from remote, whose revision is head, and returns those
// that must be held, each with the failure of its last check or nil. reserved has the subtrees of open transactions.
// isIdle reports whether the folder is scanned and all its changes are committed.
func (g *Guard) Update(remote *history.Tree, head id.Revision, behind iter.Seq[id.Path], reserved reconcile.Subtrees, isIdle func() bool) (map[id.Path]*reason.Reason, error) {
	n, ws := &g.note, g.opts.Workspace
	pending := map[id.Path]bool{}
	for dir := range behind {
		pending[dir] = true
		if n.Behind[dir] == nil {
			n.Behind[dir] = &repository{ID: lookup(remote, dir), Base: n.Revision, checked: !g.active}
		}
	}
	n.Revision = head
	g.active = g.active && !isIdle()
	held, due := map[id.Path]*reason.Reason{}, false
	for dir, r := range n.Behind {
		r.reserved = reserved.Overlaps(dir)
		if r.reserved {
			r.checked = false
			r.edits++
		}
		if !r.checked && !g.opts.OneWay {
			held[dir] = g.failures[dir]
			due = due || !r.reserved
		} else if !pending[dir] {
			delete(n.Behind, dir)
			n.stored = false
		}
	}
	if due {
		select {
		case g.wake <- struct{}{}:
		default:
		}
	}
	if n.stored {
		return held, nil
	}
	n.stored = true
	data, _ := json.Marshal(n) // No field can fail.
	return held, ws.Local.SetNote(noteName(ws.ID), data, false)
}

// lookup returns the entry at p, or entry.Root if there is none.
func lookup(t *history.Tree, p id.Path) (e entry.ID) {
	for name := range strings.SplitSeq(string(p), "/") {
		if e, _ = t.Child(entry.Location{Parent: e, Name: name}); e == entry.Root {
			break
		}
	}
	return e
}

const (
	minRetry, maxRetry = 50 * time.Millisecond, 10 * time.Second
	// maxRead limits the size in bytes of a list of refs or a pack index. Larger ones count as empty.
	maxRead = 256 << 20
)

// Run checks held repositories until ctx is canceled, and then returns nil. Failures are retried.
func (g *Guard) Run(ctx context.Context) error {
	wake := g.wake // nil while a retry is pending
	var again <-chan time.Time
	pauses := retry.Doubling(minRetry, maxRetry)
	flushed := map[id.Path]repository{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-wake:
		case <-again:
		}
		if err := g.checkHeld(ctx, flushed); err != nil {
			g.opts.Workspace.Log.Debug("Git repositories cannot be checked yet", "error", err)
			wake = nil
			again = time.After(pauses.NextBackOff())
		} else {
			wake = g.wake
			again = nil
			pauses.Reset()
		}
	}
}

// checkHeld checks and releases the held repositories. flushed has those that failed before, so that
// a retry need not scan the folder.
func (g *Guard) checkHeld(ctx context.Context, flushed map[id.Path]repository) error {
	held := map[id.Path]repository{}
	err := g.opts.Do(ctx, func() error {
		for dir, r := range g.note.Behind {
			if !r.checked && !r.reserved {
				held[dir] = *r
			}
		}
		return nil
	})
	if err == nil && !maps.Equal(held, flushed) {
		err = g.opts.Flush(ctx)
	}
	if err != nil {
		return err
	}
	clear(flushed)
	for dir, r := range held {
		failed := g.check(ctx, dir, r)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err = errors.Join(err, g.opts.Do(ctx, func() error { g.recordCheck(dir, failed); return nil }))
		if failed != nil {
			flushed[dir] = r
			err = errors.Join(err, fmt.Errorf("check %q: %w", dir, failed))
		}
	}
	return err
}

// recordCheck keeps the result of a check for the status. It warns of the first failure in a series.
func (g *Guard) recordCheck(dir id.Path, err error) {
	if err == nil {
		delete(g.failures, dir)
		return
	}
	if g.failures[dir] == nil {
		g.opts.Workspace.Log.Warn("a Git repository is not updated until its concurrent changes can be merged", "path", string(dir), "error", err)
	}
	cause := workspace.IOReason(reason.Other.Code(), err)
	cause.Detail = api.ErrorText(err) // The detail of reason.Other is shown as it is.
	if errors.Is(err, chunks.ErrMissing) {
		cause = reason.ContentUnavailable()
	}
	g.failures[dir] = reason.GitCheckFailed(string(dir), cause)
}

// check repairs and releases a repository, unless it has had local changes since r was copied.
func (g *Guard) check(ctx context.Context, dir id.Path, r repository) error {
	ws := g.opts.Workspace
	defer ws.Chunks.Lease()()
	cmd, err := g.plan(ctx, r)
	if err != nil {
		return err
	}
	if len(cmd.Changes) > 0 {
		var stale bool
		err := g.opts.Do(ctx, func() error {
			stale = *g.note.Behind[dir] != r
			return nil
		})
		if err != nil {
			return err
		}
		if stale {
			return nil
		}
		for cmd.Changes = range slices.Chunk(cmd.Changes, command.MaxChanges) {
			outcome, err := g.opts.Submit(ctx, cmd)
			if err != nil {
				return err
			}
			if outcome.Kind == meta.Refused {
				return fmt.Errorf("the cluster refused the merge: %s", outcome.Reason)
			}
		}
		ws.Log.Info("merged concurrent changes to a Git repository", "path", string(dir))
	}
	return g.opts.Do(ctx, func() error {
		current := g.note.Behind[dir]
		current.checked = *current == r
		return nil
	})
}

// plan returns the commit that repairs a repository. It has no changes if none are needed.
func (g *Guard) plan(ctx context.Context, r repository) (command.CommitCmd, error) {
	ws := g.opts.Workspace
	cmd := command.CommitCmd{Folder: ws.ID, Origin: command.OriginEdit, Message: MergeMessage}
	s, err := loadSides(ws, r)
	if s == nil || err != nil {
		return cmd, err
	}
	read := func(x entry.Version) ([]byte, error) {
		file := fetch.Reader(ctx, ws.Chunks, g.opts.Peers, ws.ID, nil, workspace.FileOf(x.Content))
		defer file.Close()
		data, err := io.ReadAll(io.LimitReader(file, maxRead))
		if err != nil {
			return data, fmt.Errorf("read a version of %q: %w", x.Name, err)
		}
		return data, nil
	}
	store := func(data []byte) (entry.Content, error) {
		file, err := ws.Store(ctx, bytes.NewReader(data), int64(len(data)))
		return workspace.ContentOf(file), err
	}
	cmd.Changes, err = s.merge(Contents{Read: read, Store: store})
	return cmd, err
}
