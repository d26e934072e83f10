package doctor

import (
	"errors"
	"os"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// probing serializes probes. They all use the same file names, so that a probe cleans up after
// one that was interrupted.
var probing sync.Mutex

const probeDir = id.ReservedName + "/probe"

// Probe detects the features of the filesystem at a folder's root. It creates temporary files
// in the folder's .lockstep directory, which must exist, and does not follow symlinks out of
// the root.
func Probe(root string) (*vfs.Capabilities, error) {
	probing.Lock()
	defer probing.Unlock()
	fsys, err := vfs.OpenReal(root)
	if err != nil {
		return nil, err
	}
	defer fsys.Close()
	c, err := vfs.Probe(fsys, probeDir)
	if err != nil {
		return nil, err
	}
	return &c, nil
}

// InspectHome collects the facts about a home directory. It does not need the daemon.
func InspectHome(path string, missing bool, settings error) Home {
	h := Home{Path: path, Missing: missing, Settings: settings}
	st, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return h
	}
	if err != nil {
		h.Err = err
		return h
	}
	h.Exposed = hasUnixModes && st.Mode().Perm()&0o077 != 0
	if _, err := os.ReadDir(path); err != nil {
		h.Err = err
		return h
	}
	h.Disk = InspectDisk(path)
	return h
}

// InspectDisk describes the filesystem that contains dir.
func InspectDisk(dir string) (d Disk) {
	fsys, err := vfs.OpenReal(dir)
	if err != nil {
		return d
	}
	defer fsys.Close()
	if free, total, err := fsys.Space(); err == nil {
		d.Known = true
		d.Free = free
		d.Total = total
	}
	d.Type, d.Network = filesystemType(dir)
	return d
}
