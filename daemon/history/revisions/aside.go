package revisions

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// LastSetAside returns the newest revision that has set something aside from p or from below it, or 0.
func LastSetAside(folder *meta.FolderView, p id.Path) (r id.Revision, err error) {
	err = folder.SetAside(p, ^id.Revision(0), 1, func(x meta.Version) error {
		r = x.Revision
		return errStop
	})
	return r, ignoreStop(err)
}
