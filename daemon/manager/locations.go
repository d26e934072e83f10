package manager

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
)

// Locations opens the synced files that chunk locations refer to. It implements
// chunks.FileOpener.
//
// The chunk store is opened before the Manager exists, so Manager is set later,
// before the node starts running. While it is nil, no file can be opened.
type Locations struct{ Manager *Manager }

// OpenLocation opens the file with the given number in the local store.
func (l *Locations) OpenLocation(file uint64) (chunks.LocationFile, error) {
	m := l.Manager
	if m == nil {
		return nil, fmt.Errorf("file number %d: %w", file, errFolderNotOpen)
	}
	f, p, ok, err := m.opts.Local.FilePath(file)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("file number %d: %w", file, errFolderNotOpen)
	}
	e := m.Engine(f)
	if e == nil {
		return nil, fmt.Errorf("file number %d: %w", file, errFolderNotOpen)
	}
	return e.OpenLocation(p)
}

// errFolderNotOpen means that a location is unavailable for now, rather than gone.
var errFolderNotOpen = errors.New("its folder is not open")
