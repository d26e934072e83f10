package guest

import (
	"context"
	"errors"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/adopt"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/store"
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
		queued = append(queued, command.Edits(cmd)...)
		return err
	})
	if err != nil {
		return err
	}
	st, err := store.Open(h.MetaDir(), store.Options{Log: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	machine, err := meta.NewStateMachine(st, log)
	if err != nil {
		return err
	}
	mirror := machine.View()
	defer mirror.Close()
	return adopt.SaveShareBases(db, mirror.In(f), root, queued)
}

// confirmBases asks the owner whether it still has all that an earlier share in root had received, and records
// that for the new share's folder f. It returns no *protocol.Refusal.
func confirmBases(ctx context.Context, client *protocol.Client, f id.Folder, root string) error {
	bases, err := adopt.LoadBases(root)
	if err != nil {
		return err
	}
	cursor, ok := bases.Cursor()
	if !ok {
		return nil
	}
	err = client.Recall(ctx, protocol.Cursor{Revision: uint64(cursor.Revision), Hash: cursor.Hash})
	if _, refused := errors.AsType[*protocol.Refusal](err); refused {
		return nil
	}
	if err != nil {
		return err
	}
	return bases.Confirm(f, root)
}
