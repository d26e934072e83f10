package backup

import (
	"encoding/json"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// lostNote is the local note that lists the backups whose writer was left out of a cluster recovery, or was
// restored from an archive. In both cases the backups' keeper records are deleted. Without the note, the backups
// would stop being updated and nobody would be told.
const lostNote = "lost remotes"

// Lost is a backup whose location and keys were lost with its writer.
type Lost struct {
	api.LostBackup
	WriterID id.Node `json:"writer_id"`
	// Restored is true if this node was restored from an archive, and false if it recovered the cluster.
	Restored bool `json:"restored,omitempty"`
}

// LoadLost returns what SaveLost has stored last.
func LoadLost(db *local.DB) (lost []Lost, err error) {
	_, err = db.ReadNote(lostNote, &lost)
	return lost, err
}

// SaveLost durably replaces the list of lost backups.
func SaveLost(db *local.DB, lost []Lost) error {
	var note []byte // nil deletes it
	if len(lost) > 0 {
		var err error
		if note, err = json.Marshal(lost); err != nil {
			return err
		}
	}
	if err := db.SetNote(lostNote, note, true); err != nil {
		return fmt.Errorf("save the names of the lost backups: %w", err)
	}
	return nil
}
