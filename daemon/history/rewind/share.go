package rewind

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// CommitFunc commits changes as one save of a share, with a key and a move that may be zero. It returns the new
// revision, or 0 if they had no effect.
type CommitFunc func(context.Context, command.Key, command.Move, []entry.Change) (id.Revision, error)

// delegate is the device or login for which a Service acts.
type delegate struct {
	share  meta.Share
	paths  meta.GuestPaths
	commit CommitFunc
	// others acts in the other folders that the same holder may change.
	others map[id.Folder]*Service
	// machineViews also shows what is withdrawn.
	machineViews *revisions.Views
}

// OnBehalfOf returns a Service whose Undo, Undelete and Rollback are saves of a share. They read only
// committed history, never look at this machine's files, and leave alone what paths refuses. Each is one
// commit, in which a concurrent edit becomes an ordinary conflict.
//
// The caller decides which revisions the share may name, and what it may learn of the result.
func (s *Service) OnBehalfOf(share meta.Share, paths meta.GuestPaths, commit CommitFunc) *Service {
	resolve := func(t api.Target) (meta.Folder, *folder.Engine, id.Path, error) {
		f, _, p, err := s.resolveTarget(t)
		if err != nil {
			return meta.Folder{}, nil, "", err
		}
		if f.ID != share.Folder {
			return meta.Folder{}, nil, "", reason.Errorf(reason.UnknownFolder(), "there is no folder %q", t.Folder)
		}
		return f, nil, p, nil
	}
	// Its authors only suspend shares. See authorOf.
	return &Service{
		views: s.views.ForShares(), resolver: s.resolver, resolveTarget: resolve, quorum: s.quorum, checker: s.checker,
		authors:        s.authors,
		hasCheckpoints: func() bool { return false },
		delegate: &delegate{
			share: share, paths: paths, commit: commit, others: map[id.Folder]*Service{}, machineViews: s.views,
		},
	}
}

// AlsoThrough lets the undo of a move between folders reach that of other. Both Services must be from OnBehalfOf, for
// the same holder, and not yet in use.
func (s *Service) AlsoThrough(other *Service) { s.delegate.others[other.delegate.share.Folder] = other }

// authorOf returns this machine as the author of f, or nil if the Service acts for a share.
func (s *Service) authorOf(f meta.Folder, e *folder.Engine) (author.Author, error) {
	if s.delegate != nil {
		return nil, nil
	}
	return s.authors.Of(f, e)
}

func errTooManyForShare() error {
	return reason.Errorf(reason.UndoTooLarge(), "a share can restore at most %d entries at a time", command.MaxChanges)
}

// save commits changes that were planned on head.
func (d *delegate) save(
	ctx context.Context, key command.Key, move command.Move, head *history.Tree, changes []entry.Change,
) (uint64, error) {
	replaceUnrevivable(head, changes)
	if err := head.Err(); err != nil {
		return 0, err
	}
	if len(changes) == 0 {
		return 0, nil
	}
	if !fitsOneCommit(changes) {
		return 0, errTooManyForShare()
	}
	revision, err := d.commit(ctx, key, move, changes)
	return uint64(revision), err
}

// replaceUnrevivable creates new entries in place of the deleted ones that have no mode. To the conflict rules,
// such a value differs too little from none to bring an entry back.
func replaceUnrevivable(head *history.Tree, changes []entry.Change) {
	newID := workspace.NewIDs()
	replaced := map[entry.ID]entry.ID{}
	for i, c := range changes {
		if last := head.Head(c.ID); c.New.Exists() && last.State == entry.Deleted && last.Mode == 0 {
			changes[i].ID = newID()
			changes[i].Base = entry.VersionID{}
			replaced[c.ID] = changes[i].ID
		}
	}
	for i, c := range changes {
		if parent, ok := replaced[c.New.Parent]; ok {
			changes[i].New.Parent = parent
		}
	}
}

// saveEdits commits edits that bring back what existed at the revision from, or last before it.
func (d *delegate) saveEdits(
	ctx context.Context, key command.Key, v *meta.FolderView, from id.Revision, edits editList,
) (revision uint64, _ error) {
	t := editTranslator{
		tree: v.Entries(), from: from, newID: workspace.NewIDs(), now: entry.TimeOf(time.Now()),
		made: map[id.Path]entry.ID{},
	}
	err := edits(func(x folder.Edit) error {
		t.add(x)
		return ctx.Err()
	})
	if err != nil {
		return 0, err
	}
	return d.save(ctx, key, command.Move{}, t.tree, t.changes)
}

// editTranslator turns edits of paths into changes of entries.
type editTranslator struct {
	tree  *history.Tree
	from  id.Revision
	newID func() [16]byte
	now   entry.Time
	// made has the directories that the edits so far create.
	made    map[id.Path]entry.ID
	changes []entry.Change
}

// add translates one edit. Parents must be added before their children.
func (t *editTranslator) add(x folder.Edit) {
	at := t.locate(x.Path)
	if i, ok := t.tree.Child(at); ok {
		old := t.tree.Head(i)
		if old.Kind == x.New.Kind {
			t.change(old, x.New.At(at))
			return
		}
		t.change(old, entry.Entry{})
	}
	if !x.New.Exists() {
		return
	}
	// An entry that comes back under its own ID keeps its mode, and the links and logins for it work again.
	previous, _ := t.tree.PreviousChild(at, t.from+1)
	old := t.tree.Head(previous)
	wasDeletedHere := old.State == entry.Deleted && old.Location == at && old.Kind == x.New.Kind
	if !wasDeletedHere {
		old = entry.Version{ID: t.newID()}
	}
	t.change(old, x.New.At(at))
	if x.New.Kind == entry.Dir {
		t.made[x.Path] = old.ID
	}
}

// locate returns the location of p, whose parent is in the head or has been made.
func (t *editTranslator) locate(p id.Path) entry.Location {
	dir := p.Dir()
	parent, isKnown := t.made[dir]
	if dir == "" || isKnown {
		return entry.Location{Parent: parent, Name: p.Base()}
	}
	parent, exists := t.tree.Child(t.locate(dir))
	if !exists {
		t.tree.Fail(reason.Errorf(reason.PathObstructed(), "%s has no directory", api.DisplayPath(p)))
	}
	return entry.Location{Parent: parent, Name: p.Base()}
}

func (t *editTranslator) change(old entry.Version, value entry.Entry) {
	t.changes = append(t.changes, entry.Change{
		ID: old.ID, Version: t.newID(), Base: old.Version, Old: liveValue(old), New: value, Saved: t.now,
	})
}
