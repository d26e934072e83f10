// Package keeper stores each folder's history on enough nodes and backups. A node or backup that is assigned to
// store a folder's history is a keeper of that folder.
//
// A member offers to keep the folders that it syncs, and a server also the others that fit; see
// candidate.go. The leader chooses among the offers; see choose.go.
//
// A keeper copies every retained version to its [Target] in the background, and commits a watermark:
// "I hold everything up to this revision, except these versions". See [command.Keeper].
//
// Each keeper has a worker, with a job for each folder. A job makes the decisions and does no I/O;
// state.go lists its states and transitions. The worker reads the metadata, lets its feeder pass
// versions to the target, and proposes a watermark only after [Target.Commit] has made it true.
package keeper

import (
	"context"
	"errors"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// ErrNoRoom is wrapped by the errors of a Target that is full. The leader then looks for another keeper.
var ErrNoRoom = errors.New("no room for history")

// Target is where a keeper stores content: this node's chunk store, or a backup. Calls to one Target never overlap.
// After an error, everything since the folder's last successful Commit is stored again, with a growing delay.
type Target interface {
	// Offer says whether the target is willing to keep f. It must not block.
	Offer(f id.Folder) command.Offer
	// Store copies the manifests and chunks of a batch of versions, skipping what it already has.
	// It returns the ascending indexes of the versions that no source could supply. It may buffer.
	Store(ctx context.Context, f id.Folder, batch []meta.Content) (missing []int, err error)
	// Recheck looks for lost content that has come back, before the versions that needed it are stored again.
	Recheck(ctx context.Context) error
	// Commit makes all that was stored for f durable. Every version up to revision upTo has been
	// passed to Store. The watermark is proposed afterwards.
	Commit(ctx context.Context, f id.Folder, upTo id.Revision) error
}

// localTarget is the Target that shares its store with live sync: this node's chunk store.
type localTarget interface {
	Target
	// checkPacks returns an error if packs on the disk of f are gone, or the disk is absent.
	checkPacks(f id.Folder) error
	// storedIn returns a function that reports whether a version of f is stored already.
	storedIn(ctx context.Context, f id.Folder) func(meta.Content) bool
}

// Config describes a keeper that this node runs: its own chunk store, or a backup that it writes to.
type Config struct {
	// ID is this node's ID or a backup's. Name is the backup's name, and is empty for this node.
	ID     id.Node
	Name   string
	Target Target
	// Interval is how long stored versions wait for Target.Commit, unless someone is waiting for them.
	Interval time.Duration
	// Removable is as in command.Keeper.
	Removable bool
	// IsSole, if set, returns command.Keeper.Sole for a folder. It must not block.
	IsSole func(id.Folder) bool
}
