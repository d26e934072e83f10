package manager

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

var errNotLocal = errors.New("the folder is no longer on this machine")

// restart stops a folder's engine, calls update, and starts a new engine from the local store,
// which performs a full scan. The folder stays visible throughout. Callers waiting on the old
// engine receive cause. The caller must hold changeMu.
func (m *Manager) restart(f id.Folder, cause error, update func() error) error {
	m.mu.Lock()
	r := m.live[f]
	m.mu.Unlock()
	if r == nil {
		return errNotLocal
	}
	m.Engine(f).End(cause)
	r.cancel()
	select {
	case <-r.done:
	case <-m.stopped:
		return errStopping
	}
	m.Engine(f).End(cause) // supervise may have replaced the engine since End
	updateErr := update()  // The folder must run again even if this fails.
	m.saveMappings()
	mapping, ok, err := m.opts.Local.Folder(f)
	if err == nil && !ok {
		err = errNotLocal
	}
	if err != nil {
		if updateErr != nil {
			return updateErr
		}
		return err
	}
	next, err := m.newRunner(f, mapping.Root)
	if err != nil {
		return errors.Join(updateErr, err)
	}
	m.mu.Lock()
	m.live[f] = next
	m.mu.Unlock()
	return errors.Join(updateErr, m.launch(next))
}

// errSettingsChanged is returned to callers that were waiting on a reconfigured folder.
var errSettingsChanged = errors.New("the folder's settings changed while the command was running; try again")

// updateSettings durably changes a folder's local settings and restarts its engine with the
// given cause.
func (m *Manager) updateSettings(ctx context.Context, f id.Folder, cause error, change func(*local.Settings)) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	old, err := m.opts.Local.Settings(f)
	if err != nil {
		return err
	}
	next := old
	change(&next)
	if next == old {
		return nil
	}
	if next.Only != old.Only {
		return m.updateOnly(ctx, f, cause, old, next, func() error { return nil })
	}
	return m.restart(f, cause, func() error {
		b := m.opts.Local.NewBatch()
		b.SetSettings(f, next)
		return b.Commit(true)
	})
}

// followOptions restarts the engines whose replicated settings have changed.
func (m *Manager) followOptions() error {
	for f, e := range m.Engines() {
		if shared, err := m.sharedAttrs(f); err != nil || shared != e.SharedAttrs() {
			if err := m.applyOptions(f); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *Manager) applyOptions(f id.Folder) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	shared, err := m.sharedAttrs(f)
	if e := m.Engine(f); err != nil || e == nil || e.SharedAttrs() == shared {
		return err
	}
	return m.restart(f, errSettingsChanged, func() error { return nil })
}

// sharedAttrs returns the optional attributes that a folder syncs.
func (m *Manager) sharedAttrs(f id.Folder) (s attrs.Scope, err error) {
	v := m.opts.Machine.View()
	defer v.Close()
	rec, _, err := v.Folder(f)
	if rec.Options[api.SettingXattrs] == "true" {
		s |= attrs.Xattrs
	}
	if rec.Options[api.SettingOwners] == "true" {
		s |= attrs.Owners
	}
	return s, err
}

// updateOnly applies settings whose "only" patterns changed. The old engine first queues
// pending local changes. The new engine then updates the index.
// between runs while neither engine does, once the settings are durable. The caller must hold changeMu.
func (m *Manager) updateOnly(ctx context.Context, f id.Folder, cause error, old, next local.Settings, between func() error) error {
	only, err := ignore.ParseOnly(next.Only)
	if err != nil {
		return err
	}
	if e := m.Engine(f); only != nil && e != nil {
		if err := e.Capture(ctx); err != nil {
			return fmt.Errorf("cannot queue local changes first, so the setting was not changed: %w", err)
		}
	}
	return m.restart(f, cause, func() error {
		mapping, _, err := m.opts.Local.Folder(f)
		if err != nil {
			return err
		}
		b := m.opts.Local.NewBatch()
		b.SetSettings(f, next)
		if old.Only != "" {
			mapping.PreviousOnly = append(mapping.PreviousOnly, old.Only)
			b.SetFolder(mapping)
		}
		if err := b.Commit(true); err != nil {
			return err
		}
		return between()
	})
}

// waitReconciled waits until newly included paths are indexed and excluded ones are untracked,
// after which the user can safely delete the latter. It does not wait for a paused folder.
func (m *Manager) waitReconciled(ctx context.Context, f id.Folder) error {
	e := m.Engine(f)
	if e == nil {
		return nil
	}
	err := e.Compared(ctx)
	if errors.Is(err, folder.ErrPaused) {
		return nil
	}
	return err
}

// errRootMoved is returned to callers that were waiting on a moved folder.
var errRootMoved = errors.New("the folder was moved while the command was running; try again")

// errNoMarker means that the destination of a move does not have the folder's marker.
var errNoMarker = errors.New("no matching marker")

// move changes a folder's root. The user must already have moved the directory, including its
// marker.
func (m *Manager) move(ctx context.Context, f id.Folder, root string) error {
	release, err := m.claimRoot(ctx, root, f)
	if err != nil {
		return err
	}
	defer release()
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if err := m.checkRoot(root, f); err != nil {
		return err
	}
	e := m.Engine(f)
	if e == nil {
		return errNotLocal
	}
	from := m.dir(e.Root())
	if err := m.checkDir(from.At(root), f); err != nil {
		return fmt.Errorf("%w: %w", errNoMarker, err)
	}
	return m.restart(f, errRootMoved, func() error {
		mapping, _, err := m.opts.Local.Folder(f)
		if err != nil {
			return err
		}
		if err := from.MoveAnnex(m.opts.Home, root); err != nil {
			return err
		}
		mapping.ID = f
		mapping.Root = root
		mapping.Moved = true
		mapping.Applied = 0 // A copy may lack owners and extended attributes.
		b := m.opts.Local.NewBatch()
		b.SetFolder(mapping)
		return b.Commit(true)
	})
}
