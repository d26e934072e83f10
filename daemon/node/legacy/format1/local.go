package format1

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
)

// localState is the part of the old local store that cannot be rebuilt.
type localState struct {
	members cluster.SavedMembers
	// committed is the highest log index that is known to be committed.
	committed uint64
	queue     []queued
	folders   map[id.Folder]*folderState
}

// folderState is what the old local store has of one folder. The exported fields are those of local.Folder.
type folderState struct {
	ID           id.Folder `json:"id"`
	Root         string    `json:"root"`
	Moved        bool      `json:"moved"`
	PreviousOnly []string  `json:"kept"`
	NeedsReindex bool      `json:"anew"`

	settings local.Settings
	// isThin is true if the current versions need not be in the packs.
	isThin bool
	paths  []syncedPath // parents first
}

// localRows has the first bytes of the keys that readLocal reads. A folder and its settings precede its synced tree.
const localRows = "FSRHMQ"

// readLocal reads the local store in dir through a copy in the directory scratch.
func readLocal(dir, scratch string, fatal func(error)) (*localState, error) {
	l := &localState{folders: map[id.Folder]*folderState{}}
	err := withCopy(dir, scratch, kv.Options{Fatal: fatal}, func(db *kv.DB) error {
		for _, kind := range []byte(localRows) {
			if err := each(db, []byte{kind}, l.decodeRow); err != nil {
				return err
			}
		}
		return nil
	})
	return l, err
}

// decodeRow adds a row to l. It returns a *NotReadyError for work that would be lost with the store.
func (l *localState) decodeRow(k, v []byte) error {
	name := string(k)
	var folder id.Folder
	copy(folder[:], k[1:])
	f := l.folders[folder]
	switch {
	case k[0] == 'F':
		l.folders[folder] = &folderState{}
		if err := json.Unmarshal(v, l.folders[folder]); err != nil {
			return fmt.Errorf("read the list of folders: %w: %w", meta.ErrCorrupt, err)
		}
	case k[0] == 'S' && f != nil:
		f.isThin = bytes.Contains(v, []byte(`"history":"thin"`))
	case k[0] == 'R' && f != nil && len(k) > 1+len(folder):
		x, err := decodeSyncedPath(name[1+len(folder):], v)
		if err != nil {
			return err
		}
		if x.isUnpacked && !f.isThin {
			return &NotReadyError{"large files are still being copied into history"}
		}
		f.paths = append(f.paths, x)
	case k[0] == 'H':
		return &NotReadyError{"deletions are held until you confirm or revert them"}
	case k[0] == 'Q' && len(k) == 1+len(folder)+8:
		sequence := id.Sequence(binary.BigEndian.Uint64(k[1+len(folder):]))
		l.queue = append(l.queue, queued{lane: folder, sequence: sequence, body: bytes.Clone(v)})
	case name == "Mmembers":
		if err := json.Unmarshal(v, &l.members); err != nil {
			return fmt.Errorf("read the list of machines: %w: %w", meta.ErrCorrupt, err)
		}
	case strings.HasPrefix(name, "Mcommitted") && len(v) == 8:
		l.committed = max(l.committed, binary.BigEndian.Uint64(v))
	}
	return nil
}

// addSettings takes the settings from the folders in folders.json. The old program wrote each folder to that file and
// to the local store, so if the two disagree, one of them is damaged.
func (l *localState) addSettings(listed []mappings.Mapping) error {
	disagreement := &DamagedError{fmt.Errorf("%s and the local store list different folders", home.MappingsFile)}
	if len(listed) != len(l.folders) {
		return disagreement
	}
	for _, m := range listed {
		f := l.folders[m.ID]
		if f == nil || f.Root != m.Root {
			return disagreement
		}
		f.settings = m.Settings
	}
	return nil
}

// addTo commits the queued saves of the node self to its converted metadata, and creates the local store in dir.
func (l *localState) addTo(m *converted, self id.Node, dir string, fatal func(error)) error {
	if m.machine.AppliedIndex() < l.committed {
		return &NotReadyError{"its history is behind its log"}
	}
	disks, err := commitQueue(m, self, l.queue)
	if err != nil {
		return err
	}
	return l.createLocal(dir, m, disks, fatal)
}
