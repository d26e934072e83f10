package manager

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// removedNote is the local note that holds the result of Registry.Removed.
const removedNote = "removed"

// RemovedFolder is a folder that this node synced until it was removed from the cluster.
type RemovedFolder struct {
	Root     string         `json:"root"`
	At       time.Time      `json:"at"`
	Settings local.Settings `json:"settings"`
}

// Removed returns the folders that stopped syncing here because they were removed from the cluster,
// unless they or their roots have been added again.
func (r *Registry) Removed() map[id.Folder]RemovedFolder { return RemovedFolders(r.local) }

// RemovedFolders is like Registry.Removed, for a component that is made before the Registry.
func RemovedFolders(db *local.DB) map[id.Folder]RemovedFolder {
	all := map[id.Folder]RemovedFolder{}
	_, _ = db.ReadNote(removedNote, &all) // The user can still add the folders again.
	return all
}

// saveRemoved replaces the result of Removed. The caller must hold changeMu.
func (m *Manager) saveRemoved(all map[id.Folder]RemovedFolder) error {
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	if err := m.local.SetNote(removedNote, data, true); err != nil {
		return fmt.Errorf("save the list of removed folders: %w", err)
	}
	return nil
}

func (m *Manager) recordRemoved(f id.Folder, root string, set local.Settings) error {
	set.Paused = false
	set.OnDisk = 0
	all := m.folders.Removed()
	all[f] = RemovedFolder{Root: root, At: time.Now(), Settings: set}
	return m.saveRemoved(all)
}

// forgetRemoved drops the records of a folder and of a root. The caller must hold changeMu.
func (m *Manager) forgetRemoved(f id.Folder, root string) error {
	all := m.folders.Removed()
	if len(all) == 0 {
		return nil
	}
	maps.DeleteFunc(all, func(g id.Folder, r RemovedFolder) bool { return g == f || r.Root == root })
	return m.saveRemoved(all)
}

// abandonRemoved gives up a pending folder that the cluster has removed, and records it for a restore.
func (m *Manager) abandonRemoved(p mappings.Pending) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	return errors.Join(abandon(m.home, p), m.recordRemoved(p.ID, p.Root, p.Settings))
}

// dismissRestored forgets where this node synced a folder before it was removed and restored.
func (m *Manager) dismissRestored(f id.Folder) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	return m.forgetRemoved(f, "")
}

// SyncsAnew reports whether f was removed from the cluster, and this node now syncs its directory as another folder.
// The saves that are still queued for f then only add to the history of a removed folder: their files are safe.
func (r *Registry) SyncsAnew(f id.Folder) bool {
	v := r.machine.View()
	defer v.Close()
	if rec, _, err := v.Folder(f); err != nil || !rec.Removed {
		return false
	}
	root, _ := r.local.Note(mappings.FormerRootNote(f))
	for other, engine := range r.Engines() {
		if other != f && engine.Root() == string(root) {
			return true
		}
	}
	return false
}

// HistoryLeft returns the directory in which a folder that was removed from this node has left packs,
// or "" if there are none.
func (r *Registry) HistoryLeft(f id.Folder) string {
	root, _ := r.local.Note(mappings.FormerRootNote(f))
	if len(root) == 0 || !r.chunks.UsesFolder(f) || r.Mapped(f) {
		return ""
	}
	return packsDir(string(root))
}

func packsDir(root string) string { return filepath.Join(root, string(chunks.FolderPacks)) }

// needsRescue reports whether restoring a removed folder may need content that is only in its files.
// If the metadata cannot be read, it assumes so.
func (m *Manager) needsRescue(f id.Folder) bool {
	v := m.machine.View()
	defer v.Close()
	rec, _, err := v.Folder(f)
	if err != nil {
		return true
	}
	head, err := v.In(f).Head()
	if err != nil {
		return true
	}
	r, err := v.Keepers(f).Replication()
	if err != nil {
		return true
	}
	return !rec.Destroyed() && r.Durable(1) < head.Revision
}

// protects reports whether this node keeps the history of f, or still does so in a checkpoint. If the
// metadata cannot be read, it assumes so.
func (m *Manager) protects(f id.Folder) bool {
	v := m.machine.View()
	defer v.Close()
	r, err := v.Keepers(f).Replication()
	if err != nil || r.Keeper(m.self).Active {
		return true
	}
	return m.heldBack != nil && m.heldBack(f)
}
