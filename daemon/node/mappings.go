package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"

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

// readMappings reads folders.json; there may be none.
func (h home) readMappings() (mappings, error) {
	m := mappings{Version: mappingsVersion}
	data, err := atomicfile.ReadSmall(h.folders())
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &m)
	}
	if err == nil && m.Version != mappingsVersion {
		err = fmt.Errorf("version %d is not known to this program", m.Version)
	}
	return m, err
}

// loadMappings puts the folders of folders.json into a local store that was made anew, or that
// has lost its newest changes: there a folder counts as long as its root is marked. Beside a store
// that is not new it does without a file that it cannot read.
func (h home) loadMappings(db *local.DB, log *slog.Logger) error {
	begun, err := db.Begun()
	if err != nil {
		return err
	}
	m, err := h.readMappings()
	if err != nil && !begun {
		return fmt.Errorf("read the folders' places %s: %w; if it is damaged, remove it, and `lockstep folder add` each folder again: their files stay", h.folders(), err)
	}
	if err != nil {
		log.Warn("the second note of where the folders are cannot be read, and is written anew", "path", h.folders(), "error", err)
		if _, err := h.putAside(filepath.Base(h.folders())); err != nil {
			log.Warn("keep the note that could not be read", "error", err)
		}
		return nil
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
