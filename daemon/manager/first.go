package manager

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/rootdir"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// FirstFolder is the only folder of a node that has never run. Its engine compares the files in Root with
// history before it syncs them.
type FirstFolder struct {
	Home home.Dir
	ID   id.Folder
	Name string
	// Root is an absolute path without symlinks.
	Root string
	// Only is the value of the setting of that name.
	Only string
}

// Check returns an error if the folder cannot be synced. It changes nothing.
func (f FirstFolder) Check(ctx context.Context) error {
	if _, err := parseOnly(f.Only); err != nil {
		return err
	}
	if err := checkPlace(f.Home, f.Root, nil); err != nil {
		return err
	}
	if !rootdir.IsWritable(f.Root) {
		return fmt.Errorf("this user may not write to %s", f.Root)
	}
	if err := checkMarker(f.Root, f.ID); err != nil {
		return err
	}
	marked, err := findMarkerBelow(ctx, f.Root, maxWalk)
	if err == nil && marked != "" {
		return nestedError(marked, f.Root)
	}
	return err
}

// Record marks the directory and saves the mapping. It can be repeated.
func (f FirstFolder) Record() error {
	only, err := parseOnly(f.Only)
	if err != nil {
		return err
	}
	if err := writeMarker(f.Root, f.ID); err != nil {
		return err
	}
	return mappings.Create(f.Home, mappings.Mapping{ID: f.ID, Name: f.Name, Root: f.Root, Settings: local.Settings{Only: only}})
}
