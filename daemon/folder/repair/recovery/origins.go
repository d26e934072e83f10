package recovery

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// NoteOrigins records which commit of m gave each synced file its content. Call it before m's history is
// replaced. Pruning keeps the hashes of commits, so AdoptHistory can then tell a version that the new
// history has pruned from one that it never had. The notes are durable after the next sync of db.
func NoteOrigins(db *local.DB, m *meta.StateMachine) error {
	folders, err := db.Folders()
	if err != nil {
		return err
	}
	view := m.View()
	defer view.Close()
	for _, f := range folders {
		if err := noteOrigins(db, view.In(f.ID)); err != nil {
			return fmt.Errorf("note the versions in %q: %w", f.Root, err)
		}
	}
	return nil
}

func noteOrigins(db *local.DB, folder *meta.FolderView) error {
	head := folder.Entries()
	b := db.NewBatch()
	count := 0
	err := db.Below(folder.ID(), "", func(_ id.Path, r local.Row) error {
		if r.Kind == entry.Dir || r.Version == (entry.VersionID{}) {
			return nil
		}
		revision := writtenAt(head, r)
		if revision == 0 {
			return nil
		}
		commit, ok, err := folder.Commit(revision)
		if !ok {
			return err
		}
		b.SetOrigin(folder.ID(), r.Version, local.Origin{Revision: revision, Hash: commit.Hash})
		count++
		if count%batchSize != 0 {
			return nil
		}
		full := b
		b = db.NewBatch()
		return full.Commit(false)
	})
	return errors.Join(err, head.Err(), b.Commit(false))
}

// writtenAt returns the revision that last gave an entry the content of its row, or 0 if there is none.
func writtenAt(head *history.Tree, r local.Row) (written id.Revision) {
	for record := range head.Records(r.ID, head.Revision(r.ID)) {
		if record.IsLive() && record.Content == r.Content {
			written = record.Revision
		} else if written != 0 {
			break
		}
	}
	return written
}

// hasOrigin reports whether the history of view includes the commit that gave a row its content.
func hasOrigin(db *local.DB, folder *meta.FolderView, r local.Row) (bool, error) {
	origin, ok, err := db.Origin(folder.ID(), r.Version)
	if !ok {
		return false, err
	}
	if origin == (local.Origin{}) {
		return true, nil
	}
	commit, ok, err := folder.Commit(origin.Revision)
	return ok && commit.Hash == origin.Hash, err
}
