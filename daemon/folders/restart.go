package folders

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// restart ends a folder's engine, does what must not be done beside it, and runs a new
// one as the mapping and the settings are by then. For the folder that is what a
// restart of the daemon is: what was under way is found again, and the disk is compared
// with the index by a full scan. The folder never seems not to be here meanwhile.
// change is held.
func (m *Manager) restart(f id.Folder, why error, do func() error) error {
	m.mu.Lock()
	r := m.live[f]
	m.mu.Unlock()
	if r == nil {
		return control.Errorf(control.CodeFailed, "the folder is not on this node any more")
	}
	m.Engine(f).End(why)
	r.cancel()
	select {
	case <-r.done:
	case <-m.ended:
		return errEnding
	}
	m.Engine(f).Retire(why) // that of a last try again
	err := do()
	m.noteMappings()
	mapping, ok, rerr := m.opts.Local.Folder(f)
	if rerr != nil || !ok {
		return cmp.Or(err, rerr, errors.New("the folder is not mapped any more"))
	}
	next, rerr := m.build(f, mapping.Root)
	if rerr != nil {
		return errors.Join(err, rerr)
	}
	m.mu.Lock()
	m.live[f] = next
	m.mu.Unlock()
	return errors.Join(err, m.run(next))
}

// errSettings ends what waits for an engine that is restarted.
var errSettings = errors.New("the folder's settings were changed meanwhile; run it again")

// setOwn changes this node's settings of a folder, durably, and makes them hold. Who
// waits for the folder is told why that ends.
func (m *Manager) setOwn(ctx context.Context, f id.Folder, why error, change func(*local.Settings)) error {
	m.change.Lock()
	defer m.change.Unlock()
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
		return m.setOnly(ctx, f, why, old, next)
	}
	return m.restart(f, why, func() error {
		if err := m.packAgain(f, old, next); err != nil {
			return err
		}
		b := m.opts.Local.NewBatch()
		b.SetSettings(f, next)
		return b.Commit(true)
	})
}

// packAgain has packs hold what they could do without under the old settings.
func (m *Manager) packAgain(f id.Folder, old, next local.Settings) error {
	if old.History == next.History && old.Lossy == next.Lossy || next.Lossy || old.History != HistoryThin {
		return nil
	}
	return m.opts.Local.TakeOver(f, m.opts.Self)
}

// setOnly is setOwn where another part of the folder is to be kept. Before the setting
// holds, what was changed here is in the queue, and from the beginning on no deletion of
// what is not kept any more is proposed. The new engine makes its records right. change
// is held.
func (m *Manager) setOnly(ctx context.Context, f id.Folder, why error, old, next local.Settings) error {
	only, err := ignore.ParseOnly(next.Only)
	if err != nil {
		return err
	}
	if e := m.Engine(f); only != nil && e != nil {
		if err := e.Leave(ctx, only); err != nil {
			e.Stay()
			return fmt.Errorf("nothing was set, for changes on this disk could not be taken before: %w", err)
		}
	}
	return m.restart(f, why, func() error {
		mapping, _, err := m.opts.Local.Folder(f)
		if err = errors.Join(err, m.packAgain(f, old, next)); err != nil {
			return err
		}
		b := m.opts.Local.NewBatch()
		b.SetSettings(f, next)
		if old.Only != "" {
			mapping.Kept = append(mapping.Kept, old.Only)
			b.SetFolder(mapping)
		}
		return b.Commit(true)
	})
}

// compared waits until what is kept here now has its records, and what is not kept any
// more is let go: what the user does after that is a change of what he sees, or nobody's
// business. Where the folder is paused that comes later.
func (m *Manager) compared(ctx context.Context, f id.Folder) error {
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

// errRootMoved ends what waits for an engine whose root has moved.
var errRootMoved = errors.New("the folder's root was moved meanwhile; run it again")

// errNotMoved is for a directory that is not marked as the folder.
var errNotMoved = errors.New("it is not marked as that")

// move makes root the folder's place on this machine. The directory is there already,
// with the marker; the engine makes its records right before it compares anything.
func (m *Manager) move(ctx context.Context, f id.Folder, root string) error {
	release, err := m.claim(ctx, root, f)
	if err != nil {
		return err
	}
	defer release()
	m.change.Lock()
	defer m.change.Unlock()
	if err := m.checkMapped(root, f); err != nil {
		return err
	}
	if err := folder.CheckRoot(root, f); err != nil {
		return fmt.Errorf("%w: %w", errNotMoved, err)
	}
	return m.restart(f, errRootMoved, func() error {
		mapping, _, err := m.opts.Local.Folder(f)
		if err != nil {
			return err
		}
		mapping.ID, mapping.Root, mapping.Moved = f, root, true
		b := m.opts.Local.NewBatch()
		b.SetFolder(mapping)
		return b.Commit(true)
	})
}
