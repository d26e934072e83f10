package manager

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/rootdir"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Locations opens the synced files that chunk locations refer to. It implements
// chunks.FileOpener.
//
// The chunk store is opened before the Registry exists, so Folders is set later,
// before the node starts running. Until then, no file can be opened.
type Locations struct {
	Folders *Registry
	// Stopped is set instead of Folders to read the files of a node that is not running.
	Stopped *local.DB
	// Home is the home directory of that node.
	Home home.Dir
}

// OpenLocation opens the file with the given number in the local store.
func (l *Locations) OpenLocation(file uint64) (chunks.LocationFile, error) {
	if l.Stopped != nil {
		return openStopped(l.Home, l.Stopped, file)
	}
	if l.Folders == nil {
		return nil, fmt.Errorf("file number %d: %w", file, errFolderNotOpen)
	}
	f, p, ok, err := l.Folders.local.FilePath(file)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("file number %d: %w", file, errFolderNotOpen)
	}
	e := l.Folders.Engine(f)
	if e == nil {
		return nil, fmt.Errorf("file number %d: %w", file, errFolderNotOpen)
	}
	return e.OpenLocation(p)
}

// openStopped is OpenLocation for a node that is not running.
func openStopped(h home.Dir, db *local.DB, file uint64) (chunks.LocationFile, error) {
	f, p, ok, err := db.FilePath(file)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("file number %d: %w", file, errFolderNotOpen)
	}
	root, err := openSynced(h, db, f)
	if err != nil {
		return nil, fmt.Errorf("file number %d: %w", file, errFolderNotOpen)
	}
	defer root.Close()
	handle, err := root.Open(p)
	if workspace.IsGone(err) {
		// The store must keep the location, because the file may only have been moved.
		return nil, fmt.Errorf("%q has been moved or deleted", string(p))
	}
	return handle, err
}

// LastRoot returns the directory in which this node syncs a folder, or else the one in which it last did.
// It is empty if there is none.
func LastRoot(db *local.DB, f id.Folder) (root string, synced bool, err error) {
	mapping, synced, err := db.Folder(f)
	if synced || err != nil {
		return mapping.Root, synced, err
	}
	former, err := db.Note(mappings.FormerRootNote(f))
	return string(former), false, err
}

// errFolderNotOpen means that a location is unavailable for now, rather than gone.
var errFolderNotOpen = errors.New("its folder is not open")

// OpenRoot opens the root of a folder for its packs, and checks its marker. For a folder
// that was removed, it opens the former root if that keeps packs which did not fit in the home.
// A read-only directory holds no packs.
func OpenRoot(h home.Dir, db *local.DB, f id.Folder) (vfs.FS, error) {
	mapping, ok, err := db.Folder(f)
	if err != nil {
		return nil, err
	}
	if !ok {
		return openFormerRoot(db, f)
	}
	if rootdir.Find(h, mapping.Root).IsReadOnly() {
		return nil, chunks.ErrAbandoned
	}
	return openSynced(h, db, f)
}

// openSynced opens the root of a folder that this node syncs, and checks its marker.
func openSynced(h home.Dir, db *local.DB, f id.Folder) (vfs.FS, error) {
	mapping, ok, err := db.Folder(f)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, errNotLocal
	}
	ws := workspace.Workspace{ID: f, Root: mapping.Root, OpenRoot: rootdir.Find(h, mapping.Root).Opener(db, f)}
	return ws.Open()
}

func openFormerRoot(db *local.DB, f id.Folder) (vfs.FS, error) {
	root, err := db.Note(mappings.FormerRootNote(f))
	if err != nil {
		return nil, err
	}
	if len(root) == 0 || !chunks.HasFolderPacks(string(root), f) { // There is no marker to check.
		return nil, chunks.ErrAbandoned
	}
	return vfs.OpenReal(string(root))
}
