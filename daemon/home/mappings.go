package home

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// mappings is the content of folders.json: the root and settings of each folder on this node.
// The local store is authoritative. This copy exists because the information cannot be
// recovered from anywhere else if that store is lost.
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

// SaveMappings updates folders.json from the local store.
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
		return fmt.Errorf("encode folders.json: %w", err)
	}
	data = append(data, '\n')
	if previous, err := atomicfile.ReadSmall(h.MappingsFile()); err == nil && string(previous) == string(data) {
		return nil
	}
	return atomicfile.Write(h.MappingsFile(), data, 0o600)
}

// readMappings reads folders.json. A missing file counts as empty.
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
		err = fmt.Errorf("unsupported format version %d", m.Version)
	}
	return m, err
}

// loadMappings adds the folders in folders.json that are missing from the local store.
//
// A new store receives all of them. An existing store may have lost its latest writes, and
// receives those whose root still has a marker. An unreadable file is an error only if the
// store is new.
func (h Dir) loadMappings(db *local.DB, log *slog.Logger) error {
	initialized, err := db.Initialized()
	if err != nil {
		return err
	}
	m, err := h.readMappings()
	if err != nil && !initialized {
		return fmt.Errorf("read %s: %w; if it is corrupt, remove it and run `lockstep folder add` for each folder (your files are not affected)", h.MappingsFile(), err)
	}
	if err != nil {
		log.Warn("cannot read folders.json; rewriting it", "path", h.MappingsFile(), "error", err)
		if _, err := h.Quarantine(filepath.Base(h.MappingsFile())); err != nil {
			log.Warn("cannot quarantine folders.json", "error", err)
		}
		return nil
	}
	b := db.NewBatch()
	if !initialized {
		b.SetInitialized()
	}
	for _, f := range m.Folders {
		_, ok, err := db.Folder(f.ID)
		if err != nil {
			b.Discard()
			return err
		}
		if ok || initialized && folder.CheckRoot(f.Root, f.ID) != nil {
			continue
		}
		b.SetFolder(local.Folder{ID: f.ID, Root: f.Root, IndexLost: true})
		b.SetSettings(f.ID, f.Settings)
	}
	if b.Empty() {
		b.Discard()
		return nil
	}
	return b.Commit(true)
}
