package rejoin

import (
	"errors"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

// RestartLog gives a stopped node that has never had peers an empty log, under the same key. Its metadata
// becomes the branch with the given name, and its queued saves are proposed again. An interrupted call
// can be repeated.
func RestartLog(h home.Dir, branch string, log *slog.Logger, fatal func(error)) error {
	db, err := mappings.OpenLocal(h, local.Options{Log: log, Fatal: fatal})
	if err != nil {
		return err
	}
	if err := errors.Join(restartQueue(db), db.Close()); err != nil {
		return err
	}
	return archiveMeta(h, branch)
}

func restartQueue(db *local.DB) error {
	folders, err := editedFolders(db)
	if err != nil {
		return err
	}
	var saves []proposal
	for _, f := range folders {
		queued, err := queuedEdits(db, f)
		if err != nil {
			return err
		}
		saves = append(saves, queued...)
	}
	b := db.NewBatch()
	b.ClearQueue(true)
	if err := enqueue(db, b, saves, true); err != nil {
		b.Discard()
		return err
	}
	if err := b.Commit(true); err != nil {
		return err
	}
	return db.NewHistory(0)
}
