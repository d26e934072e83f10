package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// The directories, relative to a folder root, that receive the files which are set aside. Each occasion has a
// subdirectory, in which the files keep their paths. Not all of them reach history, so only the user deletes them.
const (
	// RevertedDir receives local files when they are forcibly replaced.
	RevertedDir = id.ReservedName + "/reverted"
	// TornDir receives the files that a power loss has damaged.
	TornDir = id.ReservedName + "/torn"
	// DamagedDir receives corrupt files when they are repaired.
	DamagedDir = id.ReservedName + "/damaged"
)

// AsideDirs lists the directories for files that are set aside. It must not be modified.
var AsideDirs = []id.Path{RevertedDir, TornDir, DamagedDir}

// NewRevertedDir creates a unique, timestamped directory in RevertedDir and returns its path.
// root is the path of the folder within f.
func NewRevertedDir(f FS, root id.Path) (id.Path, error) {
	in := id.Path(RevertedDir).Rebase("", root)
	if err := Mkdirs(f, in); err != nil {
		return "", err
	}
	stamp := time.Now().UTC().Format("2006-01-02T15.04.05")
	for n := 1; ; n++ {
		dir := in.Join(stamp)
		if n > 1 {
			dir += id.Path(fmt.Sprintf("-%d", n))
		}
		if err := f.Mkdir(dir, 0o700); !errors.Is(err, fs.ErrExist) {
			return dir, err
		}
	}
}

// Mkdirs creates the directory p and any missing parents with mode 0700.
func Mkdirs(f FS, p id.Path) error {
	if p == "" {
		return nil
	}
	if st, err := f.Lstat(p); err != nil || st.Kind == Dir {
		return err
	}
	if err := Mkdirs(f, p.Dir()); err != nil {
		return err
	}
	if err := f.Mkdir(p, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
