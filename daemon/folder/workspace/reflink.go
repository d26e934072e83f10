package workspace

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// MinReflink is the size in bytes from which a clone is worth a file of its own.
const MinReflink = 1 << 20

// Reflinks reports whether a file of the given size is stored as a clone, which takes no room.
func (w *Workspace) Reflinks(size int64) bool {
	return size >= MinReflink && w.CanReflink()
}

// CanReflink reports whether the folder's files can share their blocks with the chunk store's clones. It
// probes the disks until it has a definite answer, and is false while the folder is absent.
func (w *Workspace) CanReflink() bool {
	if known := w.reflinks.Load(); known != nil {
		return *known
	}
	err := w.probeReflink()
	works := err == nil
	if works || errors.Is(err, vfs.ErrNotSupported) {
		w.reflinks.Store(&works)
	}
	return works
}

func (w *Workspace) probeReflink() error {
	root, err := w.OpenRoot(w.Root)
	if err != nil {
		return err
	}
	defer root.Close()
	if _, readOnly := root.(selfDescribing); readOnly {
		return vfs.ErrNotSupported // Its marker is in the home, and says nothing about its files.
	}
	marker, err := root.Open(id.ReservedName + "/folder")
	if err != nil {
		return err
	}
	defer marker.Close()
	return w.Chunks.Clones().Probe(marker)
}
