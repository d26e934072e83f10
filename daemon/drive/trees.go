package drive

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// TreesOptions holds the dependencies of Trees. Only Guest may be nil.
type TreesOptions struct {
	Self    id.Node
	Machine *meta.StateMachine
	Local   *local.DB
	// Folder returns the folder that has a name, whether or not this machine syncs it.
	Folder func(name string) (meta.Folder, error)
	// OpenRevision returns a view, which the caller closes, and the retained revision in it that r means.
	// number is how clients name that revision.
	OpenRevision func(f meta.Folder, r api.Rev) (v *meta.View, c meta.Commit, number uint64, err error)
	// Guest is set on the node of an accepted share. Trees then lack what its folder would withhold.
	Guest *guestgate.Policy
}

// Trees reads the names and attributes in folders, now and at any revision. It needs no leader, and
// does nothing between calls. It is safe for concurrent use.
type Trees struct {
	opts TreesOptions

	mu       sync.Mutex // guards the fields below
	queues   map[id.Folder]*queueFork
	watchers map[chan struct{}]id.Folder
	closed   bool
}

// NewTrees returns a Trees, which must be closed before the stores are.
func NewTrees(o TreesOptions) *Trees {
	return &Trees{opts: o, queues: map[id.Folder]*queueFork{}, watchers: map[chan struct{}]id.Folder{}}
}

// Folder returns the folder that has a name.
func (t *Trees) Folder(name string) (meta.Folder, error) { return t.opts.Folder(name) }

// Stat implements api.OpDriveStat.
func (t *Trees) Stat(_ context.Context, r api.DriveStatRequest) (result api.DriveEntry, err error) {
	err = t.readTree(r.DriveTree, func(tree visibleTree) error {
		x, err := tree.find(id.Path(r.Path))
		if err != nil {
			return err
		}
		if x.ID == entry.Root {
			result = api.DriveEntry{Kind: api.DriveDirectory, Mode: rootMode, ModTime: tree.commit.SavedAt()}
		} else {
			result = EntryOf(x)
		}
		result.Revision = tree.number
		return nil
	})
	return result, err
}

// List implements api.OpDriveList. The cost of a page does not depend on the pages before it.
func (t *Trees) List(ctx context.Context, r api.DriveListRequest) (api.DrivePage, error) {
	if r.Limit < 0 {
		return api.DrivePage{}, api.Usagef("the limit of a listing must not be negative")
	}
	limit := r.Limit
	if limit == 0 || limit > api.MaxListLimit {
		limit = api.MaxListLimit
	}
	p := id.Path(r.Path)
	page := api.DrivePage{Entries: []api.DriveEntry{}}
	err := t.readTree(r.DriveTree, func(tree visibleTree) error {
		dir, err := tree.find(p)
		if err != nil {
			return err
		}
		if dir.Kind != entry.Dir {
			return refusedAt(reason.DriveNotDirectory, p)
		}
		for child := range tree.entries.ChildrenAfter(dir.ID, string(r.After)) {
			x := tree.entries.At(child, tree.commit.Revision)
			if tree.hides(p.Join(x.Name), x) {
				continue
			}
			if len(page.Entries) == limit {
				page.More = true
				break
			}
			page.Entries = append(page.Entries, EntryOf(x.Version))
		}
		return ctx.Err()
	})
	return page, err
}

// readTree calls fn with one state of a folder. A revision that history lacks is a reason.DriveNotFound.
func (t *Trees) readTree(which api.DriveTree, fn func(visibleTree) error) error {
	f, err := t.Folder(which.Folder)
	if err != nil {
		return err
	}
	if which.Rev.Kind == "" {
		return t.Current(f.ID, func(v *meta.View) error {
			head, err := v.In(f.ID).Head()
			if err != nil {
				return err
			}
			return t.readCommit(v, head, 0, fn)
		})
	}
	v, c, number, err := t.opts.OpenRevision(f, which.Rev)
	if isMissingRevision(err) {
		return refusedAt(reason.DriveNotFound, id.Path(f.Name+"@"+which.Rev.Text))
	}
	if err != nil {
		return err
	}
	defer v.Close()
	return t.readCommit(v, c, number, fn)
}

func isMissingRevision(err error) bool {
	var failure *reason.Error
	if !errors.As(err, &failure) {
		return false
	}
	switch failure.Reason.Code {
	case reason.NotInHistory.Code(), reason.UnknownSave.Code(), reason.AmbiguousTime.Code():
		return true
	}
	return false
}

func (t *Trees) readCommit(v *meta.View, c meta.Commit, number uint64, fn func(visibleTree) error) error {
	entries := history.Open(v.Rows(), c.Folder, c.Revision)
	err := fn(visibleTree{entries: entries, commit: c, number: number, withholding: t.opts.Guest.Withholding(entries)})
	if readErr := entries.Close(); readErr != nil {
		return readErr // err may only be its consequence
	}
	return err
}

// visibleTree is one state of a folder, without what clients must not see.
type visibleTree struct {
	entries *history.Tree
	commit  meta.Commit
	// number is how clients name the commit, or 0 for the current state.
	number      uint64
	withholding reconcile.Withholding
}

func (t visibleTree) hides(p id.Path, x history.Record) bool {
	return x.Purged || t.withholding.Covers(p, x.Kind)
}

// find returns the version at p. The root has only a kind.
func (t visibleTree) find(p id.Path) (entry.Version, error) {
	x := history.Record{}
	x.Kind = entry.Dir
	if p == "" {
		return x.Version, nil
	}
	if p.Check() != nil {
		return entry.Version{}, refusedAt(reason.DriveNotFound, p)
	}
	var reached id.Path
	for name := range strings.SplitSeq(string(p), "/") {
		if x.Kind != entry.Dir {
			return entry.Version{}, refusedAt(reason.DriveNotDirectory, reached)
		}
		child, ok := t.entries.Child(entry.Location{Parent: x.ID, Name: name})
		if !ok {
			return entry.Version{}, refusedAt(reason.DriveNotFound, p)
		}
		x = t.entries.At(child, t.commit.Revision)
		reached = reached.Join(name)
		if t.hides(reached, x) {
			return entry.Version{}, refusedAt(reason.DriveNotFound, p)
		}
	}
	return x.Version, nil
}

// refusedAt returns a failure with a drive code, such as reason.DriveNotFound.
func refusedAt(kind reason.Func1[string], p id.Path) error {
	return reason.Because(kind(string(p)), kind(string(p)))
}
