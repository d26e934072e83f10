package revisions

import (
	"cmp"
	"encoding/binary"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// savesPerSecond is how many values of SaveID belong to one second.
const savesPerSecond = 1_000_000

// SaveID returns the number by which clients know c while it is queued. It consists of the second of the
// save and six digits of the commit's ID, so it is the same on every machine, whoever commits it.
// A commit without an ID is never carried, and has milliseconds and its sequence number instead.
func SaveID(c meta.Commit) uint64 {
	saved := cmp.Or(c.Saved, c.Time)
	if c.ID.IsZero() {
		return api.FirstQueued + uint64(max(saved.UnixMilli(), 0))*1000 + uint64(c.Sequence)%1000
	}
	return api.FirstQueued + uint64(max(saved.Unix(), 0))*savesPerSecond + binary.BigEndian.Uint64(c.ID[:])%savesPerSecond
}

// LookupSave returns the revision with the given SaveID, which may have been committed since.
func LookupSave(folder *meta.FolderView, f meta.Folder, n uint64) (found id.Revision, err error) {
	newest, err := folder.Times().NewestSaved(time.Unix(int64((n-api.FirstQueued)/savesPerSecond+1), 0))
	if err != nil {
		return 0, err
	}
	err = folder.Commits(newest, 1, func(c meta.Commit) error {
		if SaveID(c) != n {
			return nil
		}
		found = c.Revision
		return errStop
	})
	if err == nil {
		err = reason.Errorf(reason.UnknownSave(f.Name), "folder %q has no save %s on this machine",
			f.Name, api.FormatRevision(n))
	}
	return found, ignoreStop(err)
}

// CommittedUpTo returns the newest revision up to r that is not queued.
func CommittedUpTo(folder *meta.FolderView, r id.Revision) id.Revision {
	if queued := folder.Queued(); len(queued) > 0 {
		return min(r, queued[0].Revision-1)
	}
	return r
}

// PublicNumber returns the number by which clients know r. The position of a queued revision must
// never reach them, because another node's commit can take it.
func PublicNumber(folder *meta.FolderView, r id.Revision) uint64 {
	if n := r - CommittedUpTo(folder, r); n > 0 {
		return SaveID(folder.Queued()[n-1])
	}
	return uint64(r)
}

// Label formats r for a message.
func Label(folder *meta.FolderView, r id.Revision) string {
	return api.FormatRevision(PublicNumber(folder, r))
}
