package folders

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/meta"
)

// NamesNote is the key of a note in the local store that maps folder IDs to
// names. A rejoin writes it and RecreateMissing consumes it.
const NamesNote = "folders"

// RecreateMissing creates the local folders that the cluster does not know after a rejoin,
// because they were created in the abandoned history. It must be called exactly once, and
// unblocks WaitReady.
func (m *Manager) RecreateMissing(ctx context.Context) error {
	defer close(m.recreated)
	var names map[string]string
	if found, err := home.ReadNote(m.opts.Local, NamesNote, &names); err != nil || !found {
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
	return m.opts.Local.SetNote(NamesNote, nil, true)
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

// RemovedFolder is a folder that this node synced until it was removed from the cluster.
type RemovedFolder struct {
	Name string    `json:"name"`
	Root string    `json:"root"`
	At   time.Time `json:"at"`
}

const removedNote = "ended" // key of a []RemovedFolder in the local store

// RecentlyRemoved returns the folders removed in the last day, except those whose root is
// synced again.
func (m *Manager) RecentlyRemoved() (out []RemovedFolder) {
	var all []RemovedFolder
	if found, err := home.ReadNote(m.opts.Local, removedNote, &all); err != nil || !found {
		return nil
	}
	synced := make(map[string]bool)
	for _, e := range m.Engines() {
		synced[e.Root()] = true
	}
	for _, e := range all {
		if time.Since(e.At) < 24*time.Hour && !synced[e.Root] {
			out = append(out, e)
		}
	}
	return out
}

func (m *Manager) recordRemoved(name, root string) error {
	data, err := json.Marshal(append(m.RecentlyRemoved(), RemovedFolder{Name: name, Root: root, At: time.Now()}))
	if err != nil {
		return err
	}
	return m.opts.Local.SetNote(removedNote, data, true)
}
