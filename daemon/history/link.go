package history

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Committed resolves PATH@REV as shares see it: in committed history, where other machines find the same.
// The version is a directory with a zero ID for a folder's root. If r is zero, it reads the head and returns revision 0.
func (s *Service) Committed(t api.Target, r api.Rev) (meta.Folder, meta.Version, id.Revision, error) {
	f, _, p, err := s.current.source.resolve(t)
	if err != nil {
		return f, meta.Version{}, 0, err
	}
	v := s.current.views.ForShares().Committed()
	defer v.Close()
	folder := v.In(f.ID)
	head, err := folder.Head()
	if err != nil {
		return f, meta.Version{}, 0, err
	}
	at := revisions.Resolved{Commit: head, Path: p}
	var fixed id.Revision
	if r != (api.Rev{}) {
		if at, err = s.current.resolver.Resolve(v, f, p, r); err != nil {
			return f, meta.Version{}, 0, err
		}
		if at.Revision == 0 {
			return f, meta.Version{}, 0, reason.Errorf(reason.NotInHistory(), "folder %q has no revisions yet", f.Name).
				WithActions(action.ShowLog(f.Name))
		}
		fixed = at.Revision
	}
	if at.Path == "" {
		return f, meta.Version{Entry: entry.Entry{Kind: entry.Dir}}, fixed, nil
	}
	x, _, err := folder.At(at.Path, at.Revision)
	if err == nil && !x.Entry.Exists() {
		err = s.current.resolver.NotExistError(v, f, at.Path, at.Revision)
	}
	return f, x, fixed, err
}

// OpenRevision returns the retained revision that r means for the whole of folder f, the number by which
// clients know it, and a view that has it. On success the caller must close the view.
func (s *Service) OpenRevision(f meta.Folder, r api.Rev) (v *meta.View, c meta.Commit, number uint64, err error) {
	v, err = s.current.views.For(r, f.ID)
	if err != nil {
		return nil, c, 0, err
	}
	found, err := s.current.resolver.Resolve(v, f, "", r)
	if err != nil {
		return nil, c, 0, errors.Join(err, v.Close())
	}
	return v, found.Commit, revisions.PublicNumber(v.In(f.ID), found.Revision), nil
}

// ForShares returns a Library without queued saves, checkpoints or what is withdrawn. It needs no Close.
func (s *Service) ForShares() *Library {
	committed := *s.current
	committed.views = committed.views.ForShares()
	committed.isForShares = true
	return newLibrary(&committed, nil, nil, nil)
}
