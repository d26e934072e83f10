package watcher

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// markerPath is the file that identifies a folder's root. It contains the folder ID in hex and
// a newline.
const markerPath id.Path = id.ReservedName + "/folder"

// maxMarker limits the bytes read from a marker. A valid one has 33.
const maxMarker = 64

// CheckMarker verifies that root contains the folder's marker. The error wraps ErrRootMissing
// if the root or marker is missing or belongs to another folder, which usually means an
// unmounted disk or a wrong path.
func CheckMarker(root string, folder id.Folder) error {
	return CheckRoot(func() (vfs.FS, error) { return vfs.OpenReal(root) }, folder)
}

// CheckRoot is like CheckMarker but calls open to open the root.
func CheckRoot(open func() (vfs.FS, error), folder id.Folder) error {
	f, err := open()
	if err != nil {
		return rootError(err)
	}
	return errors.Join(CheckOpened(f, folder), f.Close())
}

// CheckOpened is like CheckMarker for a root that is already open.
func CheckOpened(f vfs.FS, folder id.Folder) error {
	h, err := f.Open(markerPath)
	if err != nil {
		return rootError(err)
	}
	defer h.Close()
	b, err := io.ReadAll(io.LimitReader(h, maxMarker))
	if err != nil {
		return fmt.Errorf("read the folder's marker: %w", err)
	}
	got, err := id.ParseFolder(strings.TrimSpace(string(b)))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRootMissing, err)
	}
	if got != folder {
		return fmt.Errorf("%w: the marker belongs to folder %s, not %s", ErrRootMissing, got, folder)
	}
	return nil
}

// rootError wraps err in ErrRootMissing if it shows that the root or marker does not exist.
func rootError(err error) error {
	if errors.Is(err, ErrRootMissing) {
		return err
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrEscape) || errors.Is(err, vfs.ErrMount) {
		return fmt.Errorf("%w: %w", ErrRootMissing, err)
	}
	return fmt.Errorf("check the folder's marker: %w", err)
}
