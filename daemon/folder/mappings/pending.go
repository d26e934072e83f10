package mappings

import (
	"cmp"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// Pending is a folder that the node has yet to add. It is one of the previous node, or a new one that was
// accepted without a quorum.
type Pending struct {
	ID       id.Folder      `json:"id"` // in the directory's marker until then
	Name     string         `json:"name"`
	Root     string         `json:"root"`
	Settings local.Settings `json:"settings"`
	// Prefer is as in api.FolderAddRequest.
	Prefer string `json:"prefer,omitempty"`
	// IsNew is true if the user added it as a new folder, and so has not agreed to a merge.
	IsNew bool `json:"is_new,omitempty"`
	// Error says why the last attempt to add the folder failed.
	Error string `json:"error,omitempty"`
	// AwaitsQuorum is true if only a quorum was missing in the last attempt. Error is then empty.
	AwaitsQuorum bool `json:"awaits_quorum,omitempty"`
}

// LoadPending returns the folders that the node has yet to add. A missing list counts as empty.
func LoadPending(h home.Dir) ([]Pending, error) {
	var all []Pending
	err := home.ReadJSON(h.Path(home.PendingFoldersFile), &all)
	return all, err
}

// SavePending atomically replaces the result of LoadPending.
func SavePending(h home.Dir, all []Pending) error {
	return home.WriteJSON(h.Path(home.PendingFoldersFile), all)
}

// ToKeep returns the folders that a node replacing the one in h must add. A folder that is
// missing from names is named after its root.
func ToKeep(h home.Dir, names map[id.Folder]string) ([]Pending, error) {
	m, err := read(h)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", h.Path(home.MappingsFile), err)
	}
	all, err := LoadPending(h)
	if err != nil {
		return nil, err
	}
	for _, f := range m.Folders {
		all = append(all, Pending{
			ID:   f.ID,
			Name: cmp.Or(names[f.ID], spelling.FolderName(spelling.Base(f.Root))),
			Root: f.Root,
			// Thin history relies on the other members, so the user must choose it again.
			Settings: local.Settings{Mode: f.Settings.Mode, Only: f.Settings.Only, Paused: f.Settings.Paused},
		})
	}
	return all, nil
}

// FormerRootNote is the key of a note in the local store with the root that folder f had when it was
// last removed from this node. Packs that remain there are read from there.
func FormerRootNote(f id.Folder) string { return "root-" + f.String() }

// NamesNote is the key of a note in the local store that maps folder IDs to names. A rejoin writes
// it, so that the folders which the cluster lacks can be created again.
const NamesNote = "folders"
