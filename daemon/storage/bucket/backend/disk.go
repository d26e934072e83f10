package backend

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// readFlags keep a FIFO from blocking the caller.
const readFlags = os.O_RDONLY | syscall.O_NONBLOCK

// disk is this machine's file system. It keeps nothing open between calls, so that a disk can be ejected.
// The files are encrypted, and readable by all because a recovery may run under another user ID.
type disk struct{}

func (d disk) use(ctx context.Context, _ lane, fn func(fileSystem) error) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return fn(d)
}

func (disk) Close()                                {}
func (disk) Stat(name string) (fs.FileInfo, error) { return os.Stat(name) }
func (disk) Mkdir(name string) error               { return os.Mkdir(name, 0o755) }
func (disk) Remove(name string) error              { return os.Remove(name) }
func (disk) replace(from, to string) error         { return os.Rename(from, to) }
func (disk) syncDir(name string) error             { return atomicfile.SyncDir(name) }

func (disk) ReadDir(name string) ([]fs.FileInfo, error) {
	dir, err := os.OpenFile(name, readFlags, 0)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.Readdir(0)
}

func (disk) open(name string) (file, error) {
	return os.OpenFile(name, readFlags, 0)
}

func (disk) create(_ context.Context, name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	if _, err := f.Write(data); err != nil {
		return errors.Join(err, f.Close())
	}
	return errors.Join(f.Sync(), f.Close())
}

// isDetached reports whether err, from looking up a directory, means that it or its disk is absent.
func isDetached(err error) bool {
	matches := func(target error) bool { return errors.Is(err, target) }
	return matches(fs.ErrNotExist) || slices.ContainsFunc(detachedErrors, matches)
}

// Unplugged reports whether b is a directory whose store is absent. It looks up a single name, which the
// system normally has in its cache, so that a disk can stay asleep.
func Unplugged(b Backend) bool {
	s, ok := b.(*fileStore)
	if !ok || s.volume != (disk{}) {
		return false
	}
	_, err := os.Stat(s.root)
	return isDetached(err)
}
