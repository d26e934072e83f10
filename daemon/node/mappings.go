package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// mappings is folders.json: which folders this node keeps where, and how. The local store has
// them, too, and counts; this is for when that is damaged, for nothing else knows.
type mappings struct {
	Version int       `json:"version"`
	Folders []mapping `json:"folders"`
}

type mapping struct {
	ID       id.Folder      `json:"id"`
	Root     string         `json:"root"`
	Settings local.Settings `json:"settings"`
}

const mappingsVersion = 1

// saveMappings writes folders.json as the local store is, if it is not so already.
func (h home) saveMappings(db *local.DB) error {
	m := mappings{Version: mappingsVersion, Folders: []mapping{}}
	all, err := db.Folders()
	if err != nil {
		return err
	}
	for _, f := range all {
		set, err := db.Settings(f.ID)
		if err != nil {
			return err
		}
		m.Folders = append(m.Folders, mapping{ID: f.ID, Root: f.Root, Settings: set})
	}
	data, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return fmt.Errorf("write the folders' places: %w", err)
	}
	data = append(data, '\n')
	if was, err := atomicfile.ReadSmall(h.folders()); err == nil && string(was) == string(data) {
		return nil
	}
	return atomicfile.Write(h.folders(), data, 0o600)
}

// noteMappings is saveMappings after a change: a start does it again.
func (fs *folders) noteMappings() {
	if err := fs.n.home.saveMappings(fs.n.local); err != nil {
		fs.n.log.Warn("keep a second note of where the folders are", "error", err)
	}
}

// loadMappings puts the folders of folders.json into a local store that was made anew, or that
// has lost its newest changes: there a folder counts as long as its root is marked.
func (h home) loadMappings(db *local.DB) error {
	begun, err := db.Begun()
	if err != nil {
		return err
	}
	m := mappings{Version: mappingsVersion}
	data, err := atomicfile.ReadSmall(h.folders())
	if err == nil {
		err = json.Unmarshal(data, &m)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the folders' places %s: %w", h.folders(), err)
	}
	if m.Version != mappingsVersion {
		return fmt.Errorf("read the folders' places %s: version %d is not known to this program", h.folders(), m.Version)
	}
	b := db.NewBatch()
	if !begun {
		b.Begin()
	}
	for _, f := range m.Folders {
		_, ok, err := db.Folder(f.ID)
		if err != nil {
			b.Discard()
			return err
		}
		if ok || begun && folder.CheckRoot(f.Root, f.ID) != nil {
			continue
		}
		b.SetFolder(local.Folder{ID: f.ID, Root: f.Root, Anew: true})
		b.SetSettings(f.ID, f.Settings)
	}
	if b.Empty() {
		b.Discard()
		return nil
	}
	return b.Commit(true)
}
