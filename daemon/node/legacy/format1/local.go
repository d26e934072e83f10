package format1

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// localState is the part of the old local store that cannot be rebuilt.
type localState struct {
	members cluster.SavedMembers
	// committed is the highest log index that is known to be committed.
	committed uint64
	queue     []queued
	// isThin is true for the folders whose current versions need not be in the packs.
	isThin map[id.Folder]bool
}

// readLocal reads the local store in dir through a copy in the directory scratch.
func readLocal(dir, scratch string, fatal func(error)) (*localState, error) {
	l := &localState{isThin: map[id.Folder]bool{}}
	err := withCopy(dir, scratch, kv.Options{Fatal: fatal}, func(db *kv.DB) error {
		for _, kind := range []byte("SRHMQ") { // The settings say how to judge the rows of the synced tree.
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
	const unpacked = 8 // a flag in the second byte of a row of the synced tree
	name := string(k)
	var folder id.Folder
	copy(folder[:], k[1:])
	switch {
	case k[0] == 'S':
		l.isThin[folder] = bytes.Contains(v, []byte(`"history":"thin"`))
	case k[0] == 'R' && len(v) > 1 && v[1]&unpacked != 0 && !l.isThin[folder]:
		return &NotReadyError{"large files are still being copied into history"}
	case k[0] == 'H':
		return &NotReadyError{"deletions are held until you confirm or revert them"}
	case k[0] == 'Q' && len(k) == 1+len(folder)+8:
		sequence := id.Sequence(binary.BigEndian.Uint64(k[1+len(folder):]))
		l.queue = append(l.queue, queued{lane: folder, sequence: sequence, body: bytes.Clone(v)})
	case name == "Mmembers":
		if err := json.Unmarshal(v, &l.members); err != nil {
			return fmt.Errorf("read the list of machines: %w", err)
		}
	case strings.HasPrefix(name, "Mcommitted") && len(v) == 8:
		l.committed = max(l.committed, binary.BigEndian.Uint64(v))
	}
	return nil
}

// createLocal creates a local store in dir that has the folders, but none of their files. A rejoin needs the folders
// to find this node's commits.
func createLocal(dir string, folders []mappings.Mapping, fatal func(error)) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	db, err := local.Open(dir, local.Options{Fatal: fatal})
	if err != nil {
		return err
	}
	b := db.NewBatch()
	for _, f := range folders {
		b.SetFolder(local.Folder{ID: f.ID, Root: f.Root, NeedsReindex: true})
		b.SetSettings(f.ID, f.Settings)
	}
	return errors.Join(b.Commit(true), db.Close())
}

// addTo commits the queued saves of the node self to its converted metadata.
func (l *localState) addTo(m *converted, self id.Node) error {
	if m.machine.AppliedIndex() < l.committed {
		return &NotReadyError{"its history is behind its log"}
	}
	return commitQueue(m, self, l.queue)
}
