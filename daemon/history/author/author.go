// Package author submits the commands by which users change a folder's history. They go through the
// folder's engine, or straight to its lane if this node does not sync it.
package author

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Quorum is the part of *cluster.Quorum that the commands use.
type Quorum interface {
	Leader() id.Node
	Unreachable(ctx context.Context) bool
	CommitContext(ctx context.Context) (context.Context, context.CancelFunc)
	WaitLeader(ctx context.Context) error
	CommitError(action string, err error, hint string) error
	Freshness(ctx context.Context, linearizable bool) (api.Freshness, error)
}

// Author is this node as a writer of one folder's history, whether or not it syncs the folder.
type Author interface {
	// Flush waits until this node's changes are in its history.
	Flush(ctx context.Context) error
	// Store stores content durably. The caller must hold a lease until a command refers to it.
	Store(ctx context.Context, r io.ReaderAt, size int64) (chunks.File, error)
	// Submit queues a command after those changes, and returns its outcome on this node.
	Submit(ctx context.Context, cmd command.Command) (meta.Outcome, error)
	// WaitOnDisk waits briefly for the local files to reflect a revision, and reports whether they do.
	WaitOnDisk(ctx context.Context, r id.Revision) bool
}

// Source returns the Author of each folder. Its fields are what one needs if there is no engine.
type Source struct {
	proposer *propose.Proposer
	chunks   *chunks.Store
	quorum   Quorum
}

// NewSource returns a Source. The proposer takes the commands for folders that this node does not sync.
func NewSource(proposer *propose.Proposer, store *chunks.Store, quorum Quorum) Source {
	return Source{proposer: proposer, chunks: store, quorum: quorum}
}

// Of returns the author for f, whose engine e is nil unless this node syncs it.
func (a Source) Of(f meta.Folder, e *folder.Engine) (Author, error) {
	if e != nil {
		return engineAuthor{e}, nil
	}
	if f.IsMirror() { // A guest can only save files.
		return nil, fmt.Errorf("the shared folder %q is not on this machine", f.Name)
	}
	return laneAuthor{Source: a, folder: f.ID}, nil
}

// HasAppended reports whether saves through the drive of f are queued.
func (a Source) HasAppended(f id.Folder) (bool, error) { return a.proposer.HasAppended(f) }

// Append durably queues a save as the drive does, which needs neither a quorum nor an engine.
func (a Source) Append(f id.Folder, key command.Key, changes []entry.Change) error {
	return a.AppendCommit(command.CommitCmd{Folder: f, Key: key, Changes: changes})
}

// AppendCommit is like Append; see propose.Proposer.AppendCommit.
func (a Source) AppendCommit(save command.CommitCmd) error { return a.proposer.AppendDurably(save) }

// Key returns the key for a request to this machine. It may be zero; see propose.Proposer.Key.
func (a Source) Key(text string) command.Key { return a.proposer.Key(text) }

// Level returns the level at which commands are proposed.
func (a Source) Level() level.Level { return a.proposer.Level() }

// engineAuthor is the author of a folder that this node syncs.
type engineAuthor struct{ *folder.Engine }

// WaitOnDisk implements Author.
func (a engineAuthor) WaitOnDisk(ctx context.Context, r id.Revision) bool {
	return manager.WaitApplied(ctx, a.Engine, r)
}

// laneAuthor is the author of a folder that this node does not sync. Its only changes are the saves that
// mounts have appended to the lane.
type laneAuthor struct {
	Source
	folder id.Folder
}

// Flush implements Author.
func (a laneAuthor) Flush(ctx context.Context) error {
	if a.quorum.Unreachable(ctx) {
		return cluster.ErrNoQuorum
	}
	return a.proposer.WaitAppended(ctx, a.folder)
}

// Store implements Author.
func (a laneAuthor) Store(ctx context.Context, r io.ReaderAt, size int64) (chunks.File, error) {
	store := a.chunks.For(a.folder)
	file, err := store.Ingest(ctx, r, size, chunks.Pack)
	if err != nil {
		return chunks.File{}, err
	}
	return file, store.Sync(ctx)
}

// Submit implements Author.
func (a laneAuthor) Submit(ctx context.Context, cmd command.Command) (meta.Outcome, error) {
	return a.proposer.DoIn(ctx, a.folder, cmd)
}

// WaitOnDisk has nothing to wait for, because a mount shows history itself.
func (laneAuthor) WaitOnDisk(context.Context, id.Revision) bool { return true }

// Flush commits the folder's local changes, waiting for at most cluster.CommitTimeout.
func Flush(ctx context.Context, by Author) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	return by.Flush(ctx)
}

// NamePausedFolder makes the advice to resume a paused folder name it. It returns other errors unchanged.
func NamePausedFolder(err error, name string) error {
	if failure, ok := errors.AsType[*reason.Error](err); ok && failure.Reason.Code == reason.FolderPaused.Code() {
		return reason.Errorf(reason.FolderPaused(name), "%w", failure.Unwrap())
	}
	return err
}
