package folders

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/meta"
)

// NamesNote is the key of a note in the local store that maps folder IDs to
// names. A rejoin writes it and RecreateMissing consumes it.
const NamesNote = "folders"

// lackedFolders makes the folders again that this node keeps and that the history which
// it took up does not have: they were made in the one that it left.
func (m *Manager) RecreateMissing(ctx context.Context) error {
	defer close(m.remade)
	var names map[string]string
	if found, err := home.ReadNote(m.opts.Local, NamesNote, &names); err != nil || !found {
		return err
	}
	if err := m.WaitReplayed(ctx); err != nil {
		return nil // it ends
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
				return nil // it ends; the next start does it
			}
			ok = out.Kind != meta.Refused
			name = fmt.Sprintf("%s-%d", names[f.String()], i)
		}
	}
	return m.opts.Local.SetNote(NamesNote, nil, true)
}

// known waits until the log is applied as far as this node ever knew, and the folders that
// it keeps are there.
func (m *Manager) WaitReady(ctx context.Context) error {
	if err := m.WaitReplayed(ctx); err != nil {
		return err
	}
	select {
	case <-m.remade:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// endedFolder is one that this node kept until it was removed from the cluster.
type RemovedFolder struct {
	Name string    `json:"name"`
	Root string    `json:"root"`
	At   time.Time `json:"at"`
}

const endedKey = "ended" // a note in the local store: []endedFolder

// endedFolders are those of the last day. One whose directory is kept again is no news.
func (m *Manager) RecentlyRemoved() (out []RemovedFolder) {
	var all []RemovedFolder
	if found, err := home.ReadNote(m.opts.Local, endedKey, &all); err != nil || !found {
		return nil
	}
	kept := make(map[string]bool)
	for _, e := range m.Engines() {
		kept[e.Root()] = true
	}
	for _, e := range all {
		if time.Since(e.At) < cluster.RejoinNoticePeriod && !kept[e.Root] {
			out = append(out, e)
		}
	}
	return out
}

func (m *Manager) noteEnded(name, root string) error {
	data, err := json.Marshal(append(m.RecentlyRemoved(), RemovedFolder{Name: name, Root: root, At: time.Now()}))
	if err != nil {
		return err
	}
	return m.opts.Local.SetNote(endedKey, data, true)
}
