package mount

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

// maxSymlinks limits how many symlinks in a row can lead to a mount point.
const maxSymlinks = 40

// useWebDAV is the advice for a machine that cannot mount.
const useWebDAV = "open the folder through WebDAV instead; see `lockstep share add --help`"

// Spec says what to mount, and where.
type Spec struct {
	// Home is the home directory of the daemon that Service calls.
	Home    string
	Service api.Service
	Folder  string
	// Dir is the mount point. It must be a result of Resolve.
	Dir     string
	History bool
}

// Resolve removes the symlinks from the absolute path of a mount point, which need not exist. Unlike
// filepath.EvalSymlinks, it does not touch a mounted directory, which may be stale.
func Resolve(dir string) (string, error) {
	for range maxSymlinks {
		parent, err := filepath.EvalSymlinks(filepath.Dir(dir))
		if errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("the directory %s does not exist", filepath.Dir(dir))
		}
		if err != nil {
			return "", err
		}
		dir = filepath.Join(parent, filepath.Base(dir))
		if mounts.IsMounted(dir) {
			return dir, nil
		}
		target, isSymlink := symlinkTarget(dir)
		if !isSymlink {
			return dir, nil
		}
		dir = target
	}
	return "", fmt.Errorf("%s leads through too many symlinks", dir)
}

// symlinkTarget returns the absolute, clean path to which a symlink points.
func symlinkTarget(path string) (target string, isSymlink bool) {
	target, err := os.Readlink(path)
	if err != nil {
		return "", false
	}
	if filepath.IsAbs(target) {
		return filepath.Clean(target), true
	}
	return filepath.Join(filepath.Dir(path), target), true
}

// Prepare checks that Run can mount s. It cleans up a stale mount at s.Dir, and creates that directory if
// it is missing.
func Prepare(ctx context.Context, s Spec) error {
	if err := checkFolder(ctx, s); err != nil {
		return err
	}
	if err := checkApart(ctx, s); err != nil {
		return err
	}
	if err := checkSystem(); err != nil {
		return err
	}
	if err := clearStale(s.Dir); err != nil {
		return err
	}
	mounts.Tidy(s.Home)
	return ensureEmpty(s.Dir)
}

// checkFolder fails if the folder cannot be read. A machine that has just joined may not know it yet,
// so it catches up with the cluster before it gives up.
func checkFolder(ctx context.Context, s Spec) error {
	root := api.DriveStatRequest{DriveTree: api.DriveTree{Folder: s.Folder}}
	_, err := api.OpDriveStat.Call(ctx, s.Service, root)
	if err == nil {
		return nil
	}
	if _, statusErr := api.OpStatus.Call(ctx, s.Service, api.StatusRequest{Linearizable: true}); statusErr != nil {
		return err // The first failure says more about the folder.
	}
	_, err = api.OpDriveStat.Call(ctx, s.Service, root)
	return err
}

// checkApart keeps the daemon from ever reading its own mount.
func checkApart(ctx context.Context, s Spec) error {
	home, err := filepath.EvalSymlinks(s.Home)
	if err != nil {
		return err
	}
	if mounts.Overlap(s.Dir, home) {
		return fmt.Errorf("%s overlaps Lockstep's home directory %s; choose a separate directory", s.Dir, home)
	}
	st, err := api.OpStatus.Call(ctx, s.Service, api.StatusRequest{})
	if err != nil {
		return err
	}
	for _, f := range st.Folders {
		if f.Path != "" && mounts.Overlap(s.Dir, f.Path) {
			return fmt.Errorf("%s overlaps the synced folder %q at %s; choose a separate directory", s.Dir, f.Name, f.Path)
		}
	}
	for _, m := range st.Mounts {
		if m.State == api.MountActive && m.Path == s.Dir {
			return alreadyMountedError(s.Dir)
		}
	}
	return mounts.CheckApart(s.Home, s.Dir)
}

func alreadyMountedError(dir string) error {
	return fmt.Errorf("%s is already mounted; choose another directory, or run `%s` first",
		dir, shell.Commandf("lockstep unmount %s", dir))
}

// ensureEmpty creates dir, or checks that a mount would hide nothing in it.
func ensureEmpty(dir string) error {
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return os.Mkdir(dir, 0o755)
	}
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return fmt.Errorf("%s is not a directory", dir)
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	_, err = d.Readdirnames(1)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("%s is not empty, and a mount would hide its files; choose an empty or new directory", dir)
}
