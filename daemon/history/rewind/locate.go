package rewind

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// resolve is like resolveTarget, but accepts an Entry. The path then starts at that; see locate.
func (s *Service) resolve(t api.Target) (meta.Folder, *folder.Engine, id.Path, error) {
	t.Entry = ""
	return s.resolveTarget(t)
}

// currentView returns a target's folder, and the newest state that the caller may see.
func (s *Service) currentView(t api.Target) (meta.Folder, *meta.View, error) {
	f, _, _, err := s.resolve(t)
	if err != nil {
		return f, nil, err
	}
	if s.delegate != nil {
		return f, s.views.Committed(), nil
	}
	v, err := s.views.Queued(f.ID)
	return f, v, err
}

// locate returns the path in revision r of a target for which resolve has returned rel. If the target is an entry
// itself, it also returns that. A deleted entry has the last path that it had.
func locate(v *meta.FolderView, t api.Target, rel id.Path, r id.Revision) (id.Path, history.Record, error) {
	if t.Entry == "" {
		return rel, history.Record{}, nil
	}
	tree := v.Entries()
	x, p, err := revisions.Locate(tree, t.Entry, r)
	if readErr := tree.Err(); readErr != nil {
		return "", x, readErr
	}
	if rel != "" {
		return p.Join(string(rel)), history.Record{}, err
	}
	return p, x, err
}

// locateUndone returns the target of an undo without Entry: with the path that the entry had in the undone revision.
func (s *Service) locateUndone(r api.UndoRequest) (api.Target, error) {
	if r.Target.Entry == "" {
		return r.Target, nil
	}
	f, v, err := s.currentView(r.Target)
	if err != nil {
		return r.Target, err
	}
	defer v.Close()
	at := meta.Commit{Revision: ^id.Revision(0)}
	if r.Rev != nil {
		if at, err = s.resolver.Lookup(v, f, *r.Rev); err != nil {
			return r.Target, err
		}
	}
	p, _, err := locate(v.In(f.ID), r.Target, id.Path(r.Target.Rel), at.Revision)
	if err != nil {
		return r.Target, err
	}
	return api.Target{Folder: f.Name, Rel: api.RawPath(p)}, nil
}

// followsMoves reports whether what is deleted can come back in a directory that has moved since.
func (s *Service) followsMoves() bool {
	return s.delegate != nil || s.authors.Level() >= level.FollowedMoves
}

// restoredFile returns where the file x was at the revision target, and where a rollback to that puts it: where it is
// now, or in its directory if it is deleted. Both are "" if x is no file, or did not exist then.
func restoredFile(v *meta.FolderView, x history.Record, target id.Revision) (from, to id.Path, _ error) {
	tree := v.Entries()
	then := tree.At(x.ID, target)
	if x.Kind != entry.File || !then.IsLive() {
		return "", "", tree.Err()
	}
	from = tree.PathOf(then.Location, target)
	if x.IsLive() {
		return from, tree.Path(x.ID), tree.Err()
	}
	to = revisions.PlaceNow(tree, x.ID, target)
	occupant, _, err := v.At(to, ^id.Revision(0))
	if err == nil && occupant.Entry.Exists() {
		err = reason.Errorf(reason.PathObstructed().WithHint("rename that first"), "another file is at %s", api.DisplayPath(to))
	}
	if err != nil {
		return "", "", err
	}
	return from, to, tree.Err()
}

// missingParents reports the directories that have to be made for p.
func missingParents(v *meta.FolderView, p id.Path, head id.Revision, report func(id.Path, entry.Entry, entry.Entry) error) error {
	dir := p.Dir()
	if dir == "" {
		return nil
	}
	now, _, err := v.At(dir, head)
	if err != nil || now.Entry.Exists() {
		return err
	}
	if err := missingParents(v, dir, head, report); err != nil {
		return err
	}
	return report(dir, entry.Entry{}, entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}})
}
