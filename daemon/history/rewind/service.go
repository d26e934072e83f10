// Package rewind implements the commands that bring back an earlier state of a folder: rollback, undo and
// undelete. It also sets the tags that keep a revision to come back to.
//
// None of them rewrites history. Each saves the local changes first, so that history has what it
// replaces, and then adds a revision. Without a quorum, it edits the local files instead, if there are any.
package rewind

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// RestoreChecker reports whether the content needed for a rollback still exists.
type RestoreChecker interface {
	CheckRestorable(ctx context.Context, v *meta.View, f meta.Folder, p id.Path, target, head id.Revision) error
}

// Options holds the dependencies of a Service.
type Options struct {
	Views *revisions.Views
	// Resolve returns the folder and path that a target refers to. The engine is nil unless this node syncs it.
	Resolve func(api.Target) (meta.Folder, *folder.Engine, id.Path, error)
	// NodeName returns the name of a revision's author.
	NodeName func(id.Node) string
	// IsPrivate is as in manager.Registry.
	IsPrivate func(meta.Folder) bool
	// Online reports whether a member can be reached.
	Online  func(id.Node) bool
	Authors author.Source
	Quorum  author.Quorum
	Checker RestoreChecker
	// HasCheckpoints reports whether this node has any. They may hold what history no longer does.
	HasCheckpoints func() bool
	// Guest is set on the node of an accepted share, where what only the owner can change is left alone.
	Guest *guestgate.Policy
}

// Service implements the commands. It is safe for concurrent use.
type Service struct {
	views          *revisions.Views
	resolver       revisions.Resolver
	resolveTarget  func(api.Target) (meta.Folder, *folder.Engine, id.Path, error)
	isPrivate      func(meta.Folder) bool
	online         func(id.Node) bool
	authors        author.Source
	quorum         author.Quorum
	checker        RestoreChecker
	hasCheckpoints func() bool
	guest          *guestgate.Policy
	// delegate is nil unless the Service is from OnBehalfOf.
	delegate *delegate
	// requests is nil if delegate is not.
	requests *requests
	// key is zero unless the Service is from withKey.
	key command.Key
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{
		views:          o.Views,
		resolver:       revisions.Resolver{NodeName: o.NodeName},
		resolveTarget:  o.Resolve,
		isPrivate:      o.IsPrivate,
		online:         o.Online,
		authors:        o.Authors,
		quorum:         o.Quorum,
		checker:        o.Checker,
		hasCheckpoints: o.HasCheckpoints,
		guest:          o.Guest,
		requests:       new(requests),
	}
}
