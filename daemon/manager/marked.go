package manager

import (
	"context"
	"os"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/rootdir"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// This file explains directories that still have a folder's marker, as they do after the loss of a home directory.

// ReadMarker returns the ID of the folder that has marked root.
func ReadMarker(root string) (string, error) {
	data, err := atomicfile.ReadSmall(folder.MarkerPath(root))
	return strings.TrimSpace(string(data)), err
}

// CheckUnmarked fails if a folder's marker would keep a new cluster in h from syncing dir. Neither has to exist.
func CheckUnmarked(ctx context.Context, h home.Dir, dir string) error {
	root := resolveExisting(dir)
	if inUse := mappings.InUse(h, root); inUse != nil {
		return reason.Because(inUse, inUse)
	}
	if err := checkNoMarkerAbove(root); err != nil {
		return err
	}
	marker := folder.MarkerPath(root)
	if _, err := os.Lstat(marker); err == nil && rootdir.IsWritable(root) { // A read-only directory is marked in h.
		return reason.Errorf(reason.DirectoryMarked(marker), "%s has been synced before, but its history is not in %s", root, h)
	}
	marked, err := findMarkerBelow(ctx, root, maxWalk)
	if err == nil && marked != "" {
		return nestedError(marked, root)
	}
	return err
}
