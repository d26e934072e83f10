package doctor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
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
func Probe(root string) (*Features, error) {
	probing.Lock()
	defer probing.Unlock()
	fsys, err := vfs.OpenReal(root)
	if err != nil {
		return nil, err
	}
	defer fsys.Close()
	if err := clearProbe(fsys); err != nil {
		return nil, err
	}
	if err := fsys.Mkdir(probeDir, 0o700); err != nil {
		return nil, fmt.Errorf("probe filesystem: %w", err)
	}
	f, err := probe(fsys, root)
	return f, errors.Join(err, clearProbe(fsys))
}

func clearProbe(fsys vfs.FS) error {
	names, err := fsys.ReadDir(probeDir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove probe files: %w", err)
	}
	for _, n := range names {
		if err := fsys.Unlink(id.Path(probeDir + "/" + n)); err != nil {
			return fmt.Errorf("remove probe files: %w", err)
		}
	}
	return fsys.Rmdir(probeDir)
}

func probe(fsys vfs.FS, root string) (*Features, error) {
	const (
		a      = probeDir + "/a"
		b      = probeDir + "/b"
		c      = probeDir + "/c"
		accent = probeDir + "/\u00e9"
	)
	for _, p := range []id.Path{a, b, accent} {
		h, err := fsys.Create(p, 0o600)
		if err != nil {
			return nil, fmt.Errorf("probe filesystem: %w", err)
		}
		_, err = h.Write([]byte("lockstep"))
		if err := errors.Join(err, h.Close()); err != nil {
			return nil, fmt.Errorf("probe filesystem: %w", err)
		}
	}
	var f Features
	f.Exchange = fsys.Rename(a, b, vfs.Exchange) == nil
	f.NoReplace = fsys.Rename(b, c, vfs.NoReplace) == nil
	upper, err := fsys.Lstat(probeDir + "/A")
	if err != nil {
		return nil, fmt.Errorf("probe filesystem: %w", err)
	}
	f.IgnoresCase = upper != vfs.Stat{}
	if two, err := fsys.Lstat(probeDir + "/e\u0301"); err == nil {
		f.NormalizesUnicode = two != vfs.Stat{}
	}
	if h, err := fsys.Open(a); err == nil {
		if l, err := h.Lease(); err == nil {
			f.Lease = true
			l.Release()
		}
		h.Close()
	}
	f.Reflink = reflinks(root)
	return &f, nil
}

// reflinks reports whether one of the probe's files can be cloned.
func reflinks(root string) bool {
	r, err := os.OpenRoot(root)
	if err != nil {
		return false
	}
	defer r.Close()
	from, err := r.Open(filepath.FromSlash(probeDir + "/a"))
	if err != nil {
		return false
	}
	defer from.Close()
	to, err := r.OpenFile(filepath.FromSlash(probeDir+"/clone"), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return false
	}
	defer to.Close()
	return clone(to, from) == nil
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
	if free, _, err := fsys.Space(); err == nil {
		d.Known, d.Free = true, free
	}
	d.Type, d.Network = filesystemType(dir)
	return d
}
