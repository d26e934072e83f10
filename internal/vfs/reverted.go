package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// RevertedDir is the directory, relative to a folder root, that receives local files when they
// are forcibly replaced. Their content may not be in the history, so only the user deletes
// them.
const RevertedDir = id.ReservedName + "/reverted"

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
