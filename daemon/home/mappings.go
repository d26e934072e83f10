package home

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
func (h Dir) SaveMappings(db *local.DB) error {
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
	if was, err := atomicfile.ReadSmall(h.MappingsFile()); err == nil && string(was) == string(data) {
		return nil
	}
	return atomicfile.Write(h.MappingsFile(), data, 0o600)
}

// readMappings reads folders.json; there may be none.
func (h Dir) readMappings() (mappings, error) {
	m := mappings{Version: mappingsVersion}
	data, err := atomicfile.ReadSmall(h.MappingsFile())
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
func (h Dir) LoadMappings(db *local.DB, log *slog.Logger) error {
	begun, err := db.Begun()
	if err != nil {
		return err
	}
	m, err := h.readMappings()
	if err != nil && !begun {
		return fmt.Errorf("read the folders' places %s: %w; if it is damaged, remove it, and `lockstep folder add` each folder again: their files stay", h.MappingsFile(), err)
	}
	if err != nil {
		log.Warn("the second note of where the folders are cannot be read, and is written anew", "path", h.MappingsFile(), "error", err)
		if _, err := h.Quarantine(filepath.Base(h.MappingsFile())); err != nil {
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
