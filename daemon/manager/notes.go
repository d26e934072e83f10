package manager

import (
	"context"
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
	"github.com/lockstep-sync/lockstep/meta"
)

// RecreateMissing creates the local folders that the cluster does not know after a rejoin,
// because they were created in the abandoned history. It must be called exactly once, and
// unblocks WaitReady.
func (m *Manager) RecreateMissing(ctx context.Context) error {
	defer close(m.recreated)
	var names map[string]string
	if found, err := m.opts.Local.ReadNote(mappings.NamesNote, &names); err != nil || !found {
		return err
	}
	if err := m.WaitReplayed(ctx); err != nil {
		return nil // shutting down
	}
	for f := range m.Engines() {
		v := m.opts.Machine.View()
		_, ok, err := v.Folder(f)
		if err = errors.Join(err, v.Close()); err != nil {
			return err
		}
		name := names[f.String()]
		for i := 2; !ok && name != "" && i < 100; i++ {
			out, err := m.opts.Proposer.Do(ctx, meta.FolderCmd{Op: meta.FolderCreate, ID: f, Name: name})
			if err != nil {
				return nil // shutting down; the next start retries
			}
			ok = out.Kind != meta.Refused
			name = fmt.Sprintf("%s-%d", names[f.String()], i)
		}
	}
	return m.opts.Local.SetNote(mappings.NamesNote, nil, true)
}

// WaitReady waits until the log is replayed and RecreateMissing has returned.
func (m *Manager) WaitReady(ctx context.Context) error {
	if err := m.WaitReplayed(ctx); err != nil {
		return err
	}
	select {
	case <-m.recreated:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// removedNote is the local note that holds the result of Manager.Removed.
const removedNote = "removed"

// RemovedFolder is a folder that this node synced until it was removed from the cluster.
type RemovedFolder struct {
	Root     string         `json:"root"`
	At       time.Time      `json:"at"`
	Settings local.Settings `json:"settings"`
}

// Removed returns the folders that stopped syncing here because they were removed from the cluster,
// unless they or their roots have been added again.
func (m *Manager) Removed() map[id.Folder]RemovedFolder {
	all := map[id.Folder]RemovedFolder{}
	_, _ = m.opts.Local.ReadNote(removedNote, &all) // The user can still add the folders again.
	return all
}

// saveRemoved replaces the result of Removed. The caller must hold changeMu.
func (m *Manager) saveRemoved(all map[id.Folder]RemovedFolder) error {
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return m.opts.Local.SetNote(removedNote, data, true)
}

func (m *Manager) recordRemoved(f id.Folder, root string, set local.Settings) error {
	set.Paused = false
	set.OnDisk = 0
	all := m.Removed()
	all[f] = RemovedFolder{Root: root, At: time.Now(), Settings: set}
	return m.saveRemoved(all)
}

// forgetRemoved drops the records of a folder and of a root. The caller must hold changeMu.
func (m *Manager) forgetRemoved(f id.Folder, root string) error {
	all := m.Removed()
	if len(all) == 0 {
		return nil
	}
	maps.DeleteFunc(all, func(g id.Folder, r RemovedFolder) bool { return g == f || r.Root == root })
	return m.saveRemoved(all)
}

// HistoryLeft returns the directory in which a folder that was removed from this node has left packs,
// or "" if there are none.
func (m *Manager) HistoryLeft(f id.Folder) string {
	root, _ := m.opts.Local.Note(mappings.FormerRootNote(f))
	if len(root) == 0 || !m.opts.Chunks.UsesFolder(f) || m.mapped(f) {
		return ""
	}
	return packsDir(string(root))
}

func packsDir(root string) string { return filepath.Join(root, string(chunks.FolderPacks)) }

// needsRescue reports whether restoring a removed folder may need content that is only in its files.
// If the metadata cannot be read, it assumes so.
func (m *Manager) needsRescue(f id.Folder) bool {
	v := m.opts.Machine.View()
	defer v.Close()
	rec, _, err := v.Folder(f)
	if err != nil {
		return true
	}
	head, err := v.Head(f)
	if err != nil {
		return true
	}
	r, err := v.Replication(f)
	if err != nil {
		return true
	}
	return !rec.Destroyed() && r.Durable(1) < head.Revision
}

func (m *Manager) heldBack(f id.Folder) bool { return m.opts.HeldBack != nil && m.opts.HeldBack(f) }

// protects reports whether this node keeps the history of f, or still does so in a checkpoint. If the
// metadata cannot be read, it assumes so.
func (m *Manager) protects(f id.Folder) bool {
	v := m.opts.Machine.View()
	defer v.Close()
	r, err := v.Replication(f)
	return err != nil || r.Keeper(m.opts.Self).Active || m.heldBack(f)
}
