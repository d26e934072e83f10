package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// frozenSource is the source of a history that does not change: a checkpoint, or that of a stopped node.
// It depends neither on the current history nor on the cluster.
type frozenSource struct {
	machine    *meta.StateMachine
	checkpoint string // empty for a stopped node's history
	local      *local.DB
	readable   []meta.Folder
	names      map[id.Node]string
}

func newFrozenSource(checkpoint string, m *meta.StateMachine, db *local.DB) (_ *frozenSource, err error) {
	v := m.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	if err != nil {
		return nil, err
	}
	names, err := v.NodeNames()
	if err != nil {
		return nil, err
	}
	return &frozenSource{checkpoint: checkpoint, machine: m, local: db, readable: readableFolders(all), names: names}, nil
}

// readableFolders returns the folders that still have a history, sorted by name. That includes removed
// ones, because a folder is always removed before it is destroyed. A removed folder is named by its ID
// if its name belongs to a folder that was removed later, or not at all.
func readableFolders(all []meta.Folder) []meta.Folder {
	var current, removed []meta.Folder
	for _, f := range all {
		switch {
		case !f.Removed:
			current = append(current, f)
		case f.Restorable:
			removed = append(removed, f)
		}
	}
	slices.SortFunc(removed, func(a, b meta.Folder) int { return b.RemovedAt.Compare(a.RemovedAt) })
	readable := slices.Concat(current, removed)
	taken := map[string]bool{}
	for i, f := range readable {
		if taken[f.Name] {
			readable[i].Name = f.ID.String()
		}
		taken[readable[i].Name] = true
	}
	slices.SortFunc(readable, func(a, b meta.Folder) int { return strings.Compare(a.Name, b.Name) })
	return readable
}

func (s *frozenSource) resolve(t api.Target) (meta.Folder, *folder.Engine, id.Path, error) {
	if t.Entry != "" {
		return meta.Folder{}, nil, "", api.ErrEntryNotAccepted()
	}
	for _, f := range s.readable {
		if f.Name == t.Folder {
			p, err := manager.ParseRelative(string(t.Rel))
			return f, nil, p, err
		}
	}
	if t.Local != "" {
		f, p, found, err := s.locate(string(t.Local))
		if found || err != nil {
			return f, nil, p, err
		}
	}
	missing := fmt.Sprintf("folder %q", t.Folder)
	if t.Folder == "" {
		missing = fmt.Sprintf("folder that contains %s", t)
	}
	if s.checkpoint == "" {
		return meta.Folder{}, nil, "", reason.Errorf(reason.UnknownFolder(), "there is no %s", missing)
	}
	return meta.Folder{}, nil, "", api.Failf("checkpoint %s has no %s", s.checkpoint, missing).
		WithHint("each machine has its own checkpoints").
		WithActions(action.ShowCheckpoints())
}

// locate finds the folder whose directory contains path. If several have used that directory, it prefers
// the one that is synced there now.
func (s *frozenSource) locate(path string) (best meta.Folder, bestPath id.Path, found bool, _ error) {
	for _, f := range s.readable {
		root, synced, err := manager.LastRoot(s.local, f.ID)
		if err != nil {
			return f, "", false, err
		}
		p, inside, err := manager.PathIn(root, path)
		if err != nil {
			return f, "", false, err
		}
		if !inside {
			continue
		}
		if synced {
			return f, p, true, nil
		}
		if !found || f.Created.After(best.Created) {
			best = f
			bestPath = p
			found = true
		}
	}
	return best, bestPath, found, nil
}

func (s *frozenSource) folders(*meta.View) ([]meta.Folder, error) { return s.readable, nil }

func (s *frozenSource) isPrivate(f meta.Folder) bool {
	if f.Person() == "" {
		return false
	}
	_, synced, err := manager.LastRoot(s.local, f.ID)
	return err != nil || !synced
}

func (s *frozenSource) nodeName(n id.Node) string {
	if name, ok := s.names[n]; ok || n.IsZero() {
		return name
	}
	v := s.machine.View()
	defer v.Close()
	removal, _, _ := v.Members().Removal(n) // On error, the ID will do.
	return cmp.Or(removal.Name, n.Short())
}

func (s *frozenSource) hasLeader() bool { return false }

func (s *frozenSource) freshness(_ context.Context, linearizable bool) (api.Freshness, error) {
	switch {
	case linearizable && s.checkpoint != "":
		return api.Freshness{}, api.Usagef("a checkpoint never changes, so a read of it cannot be linearizable")
	case linearizable:
		return api.Freshness{}, api.Usagef("this machine has stopped syncing, so a read cannot be linearizable")
	case s.checkpoint != "":
		return api.Freshness{}, nil
	}
	return api.Freshness{LeaderContactS: -1}, nil
}

func (s *frozenSource) unavailable(_ *meta.View, _ meta.Folder, _ meta.Commit, err error) error {
	if s.checkpoint == "" {
		return api.Failf("the content is not stored on this machine: %w", err).
			WithHint("this machine has stopped syncing and cannot fetch it").
			WithActions(action.ShowStatus())
	}
	return api.Failf("checkpoint %s lists this version, but its content was erased on this machine or never stored here, and no reachable machine has it", s.checkpoint).
		WithActions(action.ShowCheckpoints().At("on your other machines"))
}
