package remote

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// lostNote is the local note that lists the remotes whose writer was left out of a recovery, or restored from a
// backup. Both delete the remotes' records, so a backup would otherwise end without a trace.
const lostNote = "lost remotes"

// Lost is a remote whose location and keys were lost with its writer.
type Lost struct {
	api.LostRemote
	WriterID id.Node `json:"writer_id"`
	// Restored is true if this node was restored from the writer's backup, and false if it recovered the cluster.
	Restored bool `json:"restored,omitempty"`
}

// LoadLost returns what SaveLost has stored last.
func LoadLost(db *local.DB) (lost []Lost, err error) {
	_, err = db.ReadNote(lostNote, &lost)
	return lost, err
}

// SaveLost durably replaces the list of lost remotes.
func SaveLost(db *local.DB, lost []Lost) error {
	var note []byte // nil deletes it
	if len(lost) > 0 {
		var err error
		if note, err = json.Marshal(lost); err != nil {
			return err
		}
	}
	if err := db.SetNote(lostNote, note, true); err != nil {
		return fmt.Errorf("save the names of the lost remotes: %w", err)
	}
	return nil
}

// LostByRestore returns the remotes that a member writes according to v, which is from its backup. name is the
// member's name. A backup is untrusted, and the names end up in commands to copy, so invalid ones are left out.
func LostByRestore(v *meta.View, writer id.Node, name string) (lost []Lost, _ error) {
	folders, err := foldersOf(v)
	if err != nil {
		return nil, fmt.Errorf("list the remotes: %w", err)
	}
	for _, f := range folders {
		for _, k := range f.Records() {
			if !k.IsBucket() || k.Writer != writer {
				continue
			}
			l := Lost{LostRemote: api.LostRemote{Name: k.Name, Writer: name}, WriterID: writer, Restored: true}
			hasValidNames := id.CheckName(l.Name) == nil && id.CheckName(l.Writer) == nil
			if hasValidNames && !slices.Contains(lost, l) {
				lost = append(lost, l)
			}
		}
	}
	return lost, nil
}
