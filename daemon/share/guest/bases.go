package guest

import (
	"errors"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/adopt"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// SaveBases records in root which versions the stopped share in h has confirmed of its folder f, so that a
// later share of the same folder can carry on from there.
func SaveBases(h home.Dir, f id.Folder, root string, log *slog.Logger) (err error) {
	db, err := local.Open(h.LocalDir(), local.Options{Log: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	var queued []entry.Change
	err = db.Queue(f, 1, func(it local.Item) error {
		cmd, err := propose.Decode(it.Body)
		queued = append(queued, meta.Edits(cmd)...)
		return err
	})
	if err != nil {
		return err
	}
	return adopt.SaveShareBases(db, f, root, queued)
}
