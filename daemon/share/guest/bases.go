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

// SaveBases is called when a share is given up. It writes into the folder's directory, root, which versions of the
// files the owner had confirmed. If the folder is later shared with this machine again, the new share can then tell
// local edits from files that are merely out of date. h is the share's home directory, whose node must be stopped, and
// f is the ID of its folder.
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

// confirmBases asks the owner whether its history still includes everything that an earlier share in the directory
// root had received (see SaveBases). If so, it records that for the new share's folder f. Without that record, files
// that the owner lacks are assumed to be lost in a recovery, and not deleted on purpose. A refusal only means "not
// confirmed", and is not returned as an error.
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
