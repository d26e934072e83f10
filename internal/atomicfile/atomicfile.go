// Package atomicfile replaces files atomically. After a crash, a file has either its old or its
// new content.
//
// Write fsyncs a temporary file, renames it and fsyncs the directory. Without the first fsync,
// a power loss could leave an empty file. Without the second, it could bring back the old
// content.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/fileops"
)

// MaxSmall is the size in bytes of the largest file that ReadSmall reads.
const MaxSmall = 4 << 20

// ErrTooLarge is returned by ReadSmall for a file larger than MaxSmall.
var ErrTooLarge = errors.New("file exceeds the 4 MiB size limit")

// ReadSmall is like os.ReadFile but rejects special files, such as FIFOs, and those larger than MaxSmall.
func ReadSmall(path string) ([]byte, error) { return ReadSmallIn(anywhere{}, path) }

// Root resolves paths. An *os.Root confines them to a directory.
type Root interface {
	OpenFile(path string, flag int, perm os.FileMode) (*os.File, error)
	Rename(from, to string) error
	Remove(path string) error
}

// anywhere is the Root that confines nothing.
type anywhere struct{}

func (anywhere) OpenFile(path string, flag int, perm os.FileMode) (*os.File, error) {
	if flag == os.O_RDONLY {
		return fileops.OpenRegular(path)
	}
	return os.OpenFile(path, flag, perm)
}

func (anywhere) Rename(from, to string) error { return fileops.Rename(from, to) }
func (anywhere) Remove(path string) error     { return fileops.Remove(path) }

// ReadSmallIn is like ReadSmall for a path in root, but leaves it to root to reject special files.
func ReadSmallIn(root Root, path string) (data []byte, err error) {
	f, err := root.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if data, err = io.ReadAll(io.LimitReader(f, MaxSmall+1)); err == nil && len(data) > MaxSmall {
		return nil, &fs.PathError{Op: "read", Path: path, Err: ErrTooLarge}
	}
	return data, err
}

// Write atomically and durably replaces the file at path. It applies perm regardless of the
// umask, and replaces a symlink rather than following it. Concurrent calls are safe; the last
// one wins.
//
// After an error the file has its old content, unless only the final directory sync failed. A
// crash may leave a temporary file; see Clean.
func Write(path string, data []byte, perm os.FileMode) error {
	return WriteIn(anywhere{}, path, data, perm)
}

// WriteIn is like Write for a path in root.
func WriteIn(root Root, path string, data []byte, perm os.FileMode) (err error) {
	dir := filepath.Dir(path)
	temp := filepath.Join(dir, fmt.Sprint(tempPrefix(path), rand.Uint32()))
	f, err := root.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("write %q: %w", path, err)
	}
	defer func() {
		if err != nil {
			f.Close()
			_ = root.Remove(temp)
			err = fmt.Errorf("write %q: %w", path, err)
		}
	}()
	if _, err := f.Write(data); err != nil {
		return err
	}
	// Only a filesystem without permissions refuses this to the creator of a file.
	if err := f.Chmod(perm); err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := root.Rename(temp, path); err != nil {
		return err
	}
	return syncDirIn(root, dir)
}

// Remove durably removes the file at path. A missing file is not an error.
func Remove(path string) error {
	if err := fileops.Remove(path); err != nil {
		if os.IsNotExist(err) {
			return nil
		}
		return fmt.Errorf("remove %q: %w", path, err)
	}
	if err := SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("remove %q: %w", path, err)
	}
	return nil
}

// Clean removes temporary files left by interrupted writes to path. It must not run
// concurrently with Write.
func Clean(path string) error {
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil {
		return fmt.Errorf("clean up after %q: %w", path, err)
	}
	prefix := tempPrefix(path)
	for _, e := range entries {
		name := e.Name()
		if len(name) <= len(prefix) || name[:len(prefix)] != prefix || !digits(name[len(prefix):]) {
			continue
		}
		if err := fileops.Remove(filepath.Join(filepath.Dir(path), name)); err != nil && !os.IsNotExist(err) {
			return fmt.Errorf("clean up after %q: %w", path, err)
		}
	}
	return nil
}

// tempPrefix returns the name of path's temporary files without the random digits.
func tempPrefix(path string) string { return "." + filepath.Base(path) + ".tmp-" }

// IsTemp reports whether name looks like a temporary file created by Write.
func IsTemp(name string) bool {
	i := strings.LastIndex(name, ".tmp-")
	return i > 0 && name[0] == '.' && digits(name[i+len(".tmp-"):])
}

func digits(s string) bool {
	for _, c := range []byte(s) {
		if c < '0' || c > '9' {
			return false
		}
	}
	return s != ""
}

// SyncDir fsyncs the directory at path.
func SyncDir(path string) error { return syncDirIn(anywhere{}, path) }

func syncDirIn(root Root, path string) error {
	f, err := root.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	err = syncDir(f)
	closeErr := f.Close()
	if err == nil {
		err = closeErr
	}
	if err != nil {
		return &fs.PathError{Op: "sync", Path: path, Err: err}
	}
	return nil
}
