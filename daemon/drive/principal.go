package drive

import (
	"context"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// A Principal is this machine or a share, as it acts in one folder. Its errors reach the caller as they are.
// One whose cause may pass has a method Temporary that returns true.
type Principal interface {
	Identity() Identity
	// Look calls fn with the folder as the principal has it now. fn must not wait for anything, or call Look.
	Look(fn func(Scope) error) error
	// Commit returns once Look shows the batch, and that survives a crash. number is how clients name the new
	// revision, or 0 if there is none.
	Commit(ctx context.Context, b Batch) (number uint64, err error)
}

// Identity names a Principal, also across restarts.
type Identity struct {
	Folder id.Folder
	// Share is zero for this machine.
	Share  command.ShareID
	Author id.Node
}

func (i Identity) isShare() bool { return i.Share != command.ShareID{} }

// commitID returns the ID of the principal's commit that has a key.
func (i Identity) commitID(key command.Key) command.CommitID {
	if i.isShare() {
		return meta.Share{ID: i.Share}.CommitID(key)
	}
	return key.CommitID()
}

// Scope is one state of a folder, with a principal's rights in it.
type Scope struct {
	Rights
	View *meta.View
	Tree *history.Tree
	// Root is the directory at which the principal's paths start.
	Root entry.ID
	// Paths is zero for this machine.
	Paths meta.GuestPaths
}

// Rights decides what a principal may do in one state of a folder.
type Rights interface {
	// Sees reports whether an entry exists for the principal, given that its directory does.
	Sees(history.Record) bool
	// Allow refuses changes that the principal may not make. Without changes, it checks the right to write at all.
	Allow([]entry.Change) error
}

// find returns an entry and its path from the top of the folder, if the principal sees it.
func (s Scope) find(i entry.ID) (_ entry.Version, _ id.Path, ok bool) {
	for at := i; at != s.Root; {
		x := s.current(at)
		if at == entry.Root || !s.Sees(x) {
			return entry.Version{}, "", false
		}
		at = x.Parent
	}
	if i == entry.Root {
		return entry.Version{Entry: entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: rootMode}}}, "", true
	}
	return s.Tree.Head(i), s.Tree.Path(i), true
}

// resolve is like find for the path rel below the entry whose ID is start, or below the root if start is empty.
func (s Scope) resolve(start string, rel id.Path) (_ entry.Version, _ id.Path, ok bool, _ error) {
	at := s.Root
	if start != "" {
		var err error
		if at, err = parseID(start); err != nil {
			return entry.Version{}, "", false, err
		}
	}
	if _, _, ok := s.find(at); !ok {
		return entry.Version{}, "", false, nil
	}
	if rel != "" {
		if rel.Check() != nil {
			return entry.Version{}, "", false, refusedAt(reason.DriveInvalidPath, rel)
		}
		for name := range strings.SplitSeq(string(rel), "/") {
			if at, ok = ChildInAnySpelling(s.Tree, entry.Location{Parent: at, Name: name}); !ok {
				return entry.Version{}, "", false, nil
			}
		}
	}
	x, p, ok := s.find(at)
	return x, p, ok, nil
}

func (s Scope) current(i entry.ID) history.Record { return s.Tree.At(i, ^id.Revision(0)) }

// Batch is one commit of a Principal.
type Batch struct {
	Changes []entry.Change
	// Key and Move may be zero.
	Key  command.Key
	Move command.Move
	// Prepare is called when nothing else is left to wait for, and can still refuse the commit. It makes the content
	// durable, and keeps that from collection until release is called, which must be done once the commit is queued.
	Prepare func(context.Context) (release func(), err error)
}

// ownPrincipal is this machine. It commits through its queue, which needs no quorum.
type ownPrincipal struct {
	writer *Writer
	folder id.Folder
}

// Identity implements Principal.
func (p ownPrincipal) Identity() Identity {
	return Identity{Folder: p.folder, Author: p.writer.opts.Trees.opts.Self}
}

func (p ownPrincipal) current() route {
	return route{folder: p.folder, read: func(fn func(*meta.View) error) error { return p.writer.opts.Trees.Current(p.folder, fn) }}
}

// Look implements Principal.
func (p ownPrincipal) Look(fn func(Scope) error) error {
	settings, err := p.writer.opts.Local.Settings(p.folder)
	if err != nil {
		return err
	}
	return p.current().readTree(func(v *meta.View, tree *history.Tree) error {
		f, exists, err := v.Folder(p.folder)
		if err != nil {
			return err
		}
		if !exists || f.Removed {
			return reason.Errorf(reason.UnknownFolder(), "the folder has been removed")
		}
		isReadOnly := f.IsMirror() || folder.Mode(settings.Mode) == folder.ModeReceive
		return fn(Scope{Rights: ownRights{folderName: f.Name, isReadOnly: isReadOnly}, View: v, Tree: tree})
	})
}

// Commit implements Principal.
func (p ownPrincipal) Commit(ctx context.Context, b Batch) (uint64, error) {
	if err := p.queue(ctx, b); err != nil {
		return 0, err
	}
	if err := p.writer.opts.Local.Sync(); err != nil {
		return 0, err
	}
	return p.current().revisionOf(changePlan{changes: b.Changes})
}

func (p ownPrincipal) queue(ctx context.Context, b Batch) error {
	turn := p.writer.turnOf(p.folder)
	turn.Lock()
	defer turn.Unlock()
	release, err := b.Prepare(ctx)
	if err != nil {
		return err
	}
	defer release()
	err = p.Look(func(s Scope) error {
		if queued := s.View.In(p.folder).Queued(); len(queued) > 0 {
			nameOriginals(s.Tree, queued[0].Revision, b.Changes)
		}
		return s.Allow(b.Changes)
	})
	if err != nil {
		return err
	}
	proposer := p.writer.opts.Proposer
	if proposer.Level() < level.Keys {
		b.Key = command.Key{}
	}
	return proposer.AppendCommit(command.CommitCmd{Folder: p.folder, Changes: b.Changes, Key: b.Key, Move: b.Move})
}

type ownRights struct {
	folderName string
	isReadOnly bool
}

// Sees implements Rights.
func (ownRights) Sees(x history.Record) bool { return x.IsLive() && !x.Purged }

// Allow implements Rights.
func (r ownRights) Allow([]entry.Change) error {
	if r.isReadOnly {
		return refusedAt(reason.DriveReadOnly, id.Path(r.folderName))
	}
	return nil
}
