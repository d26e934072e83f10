package folder

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Edit replaces Old, the newest committed or queued state of a path, with New. Either may be absent.
type Edit struct {
	Path     id.Path
	Old, New entry.Entry
}

// Editor changes a folder's disk on the user's behalf. It is safe for concurrent use.
type Editor struct {
	ws     *workspace.Workspace
	scope  *scope
	inbox  *inbox
	puller *pull.Puller
}

// SendsEdits reports whether changes on this node's disk reach history.
func (e *Editor) SendsEdits() bool { return !e.scope.receiveOnly() }

// Includes reports whether this node syncs the path of an edit.
func (e *Editor) Includes(x Edit) bool {
	kind := cmp.Or(x.New.Kind, x.Old.Kind)
	return e.scope.includes(x.Path, kind == entry.Dir) && !e.scope.withholdsEdit(x.Path, kind)
}

// Edit changes the disk as the user would, so the result syncs like any other local change. It needs
// no quorum. Parents must precede their children.
//
// It changes nothing if content is unavailable or a path differs from Old. A path that the user changes
// or holds open during the last step is left alone. In both cases the error wraps a *BlockedError.
func (e *Editor) Edit(ctx context.Context, edits []Edit) error {
	defer e.ws.Chunks.Lease()()
	ops, err := e.planEdits(edits)
	if err != nil {
		return nothingChanged(err)
	}
	if err := e.ws.Local.Sync(); err != nil { // The queue has the versions that are replaced.
		return nothingChanged(fmt.Errorf("sync the queue: %w", err))
	}
	job := e.puller.Stage(ctx, ops, 0)
	defer job.Discard()
	if err := checkEdits(ctx, job, ops); err != nil {
		return nothingChanged(err)
	}
	return e.inbox.do(ctx, func(l *loop) error { return l.commitEdits(job, ops, edits) })
}

// Rename renames a path on the disk as the user would. It needs no quorum, and never replaces anything.
func (e *Editor) Rename(ctx context.Context, from, to id.Path) error {
	return e.inbox.do(ctx, func(l *loop) error {
		if l.reserved.subtrees.Contains(from) || l.reserved.subtrees.Contains(to) {
			return blockedError([]Blocked{{from, schedule.InTransaction}})
		}
		root, err := e.ws.Open()
		if err != nil {
			return err
		}
		defer root.Close()
		if err := root.Rename(from, to, vfs.NoReplace); err != nil {
			return fmt.Errorf("rename %q to %q: %w", from, to, err)
		}
		l.watch.Recheck(from) // Some filesystems have no events.
		l.watch.Recheck(to)
		return nil
	})
}

func nothingChanged(err error) error { return fmt.Errorf("nothing was changed: %w", err) }

// checkEdits returns an error if one of a staged job's operations is known to fail.
func checkEdits(ctx context.Context, job *pull.Job, ops []reconcile.Op) error {
	results, err := job.CheckEdit(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return err
	}
	return failedOps(ops, results)
}

// commitEdits changes the disk.
func (l *loop) commitEdits(job *pull.Job, ops []reconcile.Op, edits []Edit) error {
	for _, x := range edits {
		if l.reserved.subtrees.Contains(x.Path) {
			return nothingChanged(blockedError([]Blocked{{x.Path, schedule.InTransaction}}))
		}
	}
	results, err := job.CommitEdit()
	l.requestErr = err
	for _, x := range edits { // Some filesystems have no events.
		l.watch.Recheck(x.Path)
	}
	if err == nil {
		err = failedOps(ops, results)
	}
	if err != nil {
		return fmt.Errorf("not all paths were changed: %w", err)
	}
	return nil
}

// planEdits returns the removals, children first, followed by the installs.
func (e *Editor) planEdits(edits []Edit) ([]reconcile.Op, error) {
	var removals, installs []reconcile.Op
	var blocked []Blocked
	synced := e.ws.Local.Tree(e.ws.ID)
	newID := workspace.NewIDs()
	for _, x := range edits {
		row := synced.Lookup(x.Path)
		if !row.SameContent(x.Old) || row.OffDisk() { // A later pull would undo the edit.
			blocked = append(blocked, Blocked{x.Path, reason.AwaitingPull()})
		}
		if x.New.Exists() && e.scope.withholdsEdit(x.Path, x.New.Kind) {
			blocked = append(blocked, Blocked{x.Path, reason.PathWithheld()})
		}
		value := x.New.At(entry.Location{Parent: row.Parent, Name: x.Path.Base()})
		if row.Exists() && row.Kind != value.Kind {
			removals = append(removals, reconcile.Op{Kind: reconcile.Remove, Update: reconcile.Update{Path: x.Path, Old: row}})
			row = reconcile.Record{}
		}
		if value.Exists() {
			next := reconcile.Record{ID: cmp.Or(row.ID, newID()), Version: newID(), Entry: value}
			installs = append(installs, reconcile.Op{Kind: reconcile.Install, Update: reconcile.Update{Path: x.Path, Old: row, New: next}})
		}
	}
	if err := synced.Err(); err != nil {
		return nil, err
	}
	if len(blocked) > 0 {
		return nil, blockedError(blocked)
	}
	slices.Reverse(removals)
	return append(removals, installs...), nil
}

func failedOps(ops []reconcile.Op, results []materialize.Result) error {
	var blocked []Blocked
	for i, r := range results {
		if r.Reason != nil {
			blocked = append(blocked, Blocked{ops[i].Path, r.Reason})
		}
	}
	return blockedError(blocked)
}
