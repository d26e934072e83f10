package backend

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

const (
	storePrefix = "lockstep-"
	// partSuffix ends the name of a part: the temporary file of an upload, which is renamed when it is complete.
	// Parts are directly in the store's root.
	partSuffix = ".lockstep-part"
	// maxRead limits what a file's claimed size can make this process allocate. It exceeds the size of a pack.
	maxRead = 24 << 20
	// MaxWhole is the size of the largest object that a directory or an SFTP server returns without a range.
	MaxWhole = 16 << 20
)

var storeName = regexp.MustCompile("^" + storePrefix + "[0-9a-f]{16}$")

// fileSystem is what a disk and an SFTP server have in common. Paths are separated by slashes.
type fileSystem interface {
	Stat(name string) (fs.FileInfo, error)
	ReadDir(name string) ([]fs.FileInfo, error)
	// Mkdir does not create parents.
	Mkdir(name string) error
	Remove(name string) error
	open(name string) (file, error)
	// create writes and flushes a new file.
	create(ctx context.Context, name string, data []byte) error
	// replace renames a file, even if the target exists.
	replace(from, to string) error
	syncDir(name string) error
	// isFull reports whether err, from a failed upload into dir, is due to a lack of space or to a quota.
	isFull(dir string, err error) bool
}

// file is a file that is open for reading.
type file interface {
	io.ReaderAt
	io.Closer
	Stat() (fs.FileInfo, error)
}

// A lane is a class of operations. Quick operations and bulk transfers have separate lanes, so that a ping or a
// listing never waits behind a large upload.
type lane int

const (
	quick lane = iota
	bulk
)

// volume lends out a fileSystem.
type volume interface {
	// use calls fn, and may call it again after a lost connection. If it fails because ctx has ended,
	// fn may still be running.
	use(ctx context.Context, l lane, fn func(fileSystem) error) error
	Close()
}

// fileStore is a Backend that has a file for each object.
//
// The name of its root directory contains the store's ID, and only Create makes that directory. If the disk is
// unplugged or swapped, even in the middle of an upload, the root is therefore missing and every call fails.
// Nothing is written to an empty mount point or to the wrong disk.
type fileStore struct {
	volume
	parent, root string
	errMissing   error // the error for an absent root

	uploading sync.Map    // the names of the parts that are being written
	tidy      atomic.Bool // false if failed uploads may have left parts behind
}

func newFileStore(v volume, dir, storeID string, errMissing error) *fileStore {
	name := storePrefix + storeID
	parent := strings.TrimSuffix(dir, "/"+name) // The user may have named the root itself.
	root := strings.TrimSuffix(parent, "/") + "/" + name
	return &fileStore{volume: v, parent: parent, root: root, errMissing: errMissing}
}

func (s *fileStore) path(name string) string { return s.root + "/" + name }

// do calls fn. If that fails because the whole store is absent, it reports this instead.
func (s *fileStore) do(ctx context.Context, l lane, fn func(fileSystem) error) error {
	return s.use(ctx, l, func(f fileSystem) error {
		failure := fn(f)
		if failure == nil {
			return nil
		}
		if err := s.checkRoot(f); err != nil {
			return err
		}
		return failure
	})
}

func (s *fileStore) checkRoot(f fileSystem) error {
	_, err := f.Stat(s.root)
	if err == nil {
		return nil
	}
	if !isDetached(err) {
		return fmt.Errorf("open %q: %w", s.root, err)
	}
	if used, _ := s.parentInUse(f); used { // This only improves the message.
		return fmt.Errorf("%w: %w", s.errMissing, ErrOtherStore)
	}
	return s.errMissing
}

// parentInUse reports whether the parent holds a store that is not empty.
func (s *fileStore) parentInUse(f fileSystem) (bool, error) {
	siblings, err := f.ReadDir(s.parent)
	if err != nil {
		return false, err
	}
	for _, sibling := range siblings {
		if !storeName.MatchString(sibling.Name()) {
			continue
		}
		entries, err := f.ReadDir(s.parent + "/" + sibling.Name())
		if err != nil {
			return false, err
		}
		if len(slices.DeleteFunc(entries, isPart)) > 0 {
			return true, nil
		}
	}
	return false, nil
}

func isPart(e fs.FileInfo) bool { return strings.HasSuffix(e.Name(), partSuffix) }

// ensureDir durably creates dir if necessary, but never its parent, which may be a mount point.
func ensureDir(f fileSystem, dir string) error {
	if _, err := f.Stat(dir); err == nil {
		return nil
	}
	if err := f.Mkdir(dir); err != nil {
		if _, statErr := f.Stat(dir); statErr != nil { // If dir exists now, another upload created it.
			return fmt.Errorf("create the directory %q: %w", dir, err)
		}
	}
	return f.syncDir(dir + "/..")
}

func (s *fileStore) Create(ctx context.Context) error {
	if storeName.MatchString(path.Base(s.parent)) {
		return ErrExists
	}
	return s.use(ctx, quick, func(f fileSystem) error {
		if err := ensureDir(f, s.parent); err != nil {
			return err
		}
		used, err := s.parentInUse(f)
		if err != nil {
			return fmt.Errorf("list %q: %w", s.parent, err)
		}
		if used {
			return ErrExists
		}
		return ensureDir(f, s.root)
	})
}

func (s *fileStore) Put(ctx context.Context, name string, data []byte) error {
	return s.do(ctx, bulk, func(f fileSystem) error {
		if !s.tidy.Swap(true) {
			_ = s.removeParts(f) // Clean tries again and reports a failure.
		}
		part := rand.Text() + partSuffix
		s.uploading.Store(part, nil)
		err := s.putThrough(ctx, f, part, name, data)
		s.uploading.Delete(part)
		if err == nil {
			return nil
		}
		if f.isFull(s.root, err) { // Removing the part first would hide that no space was left.
			err = fmt.Errorf("%w: %w", ErrFull, err)
		}
		_ = f.Remove(s.path(part)) // If the disk or the connection is gone, the next Put does this.
		s.tidy.Store(false)
		return err
	})
}

func (s *fileStore) putThrough(ctx context.Context, f fileSystem, part, name string, data []byte) error {
	if err := f.create(ctx, s.path(part), data); err != nil {
		return fmt.Errorf("write %q: %w", name, err)
	}
	if err := failpoint.Hit("backend/written"); err != nil {
		return err
	}
	info, err := f.Stat(s.path(part))
	if err != nil {
		return fmt.Errorf("check %q: %w", name, err)
	}
	if info.Size() != int64(len(data)) {
		return fmt.Errorf("check %q: %w", name, errNotStored)
	}
	dir := path.Dir(name)
	if dir != "." {
		if err := ensureDir(f, s.path(dir)); err != nil {
			return err
		}
	}
	if err := context.Cause(ctx); err != nil { // An abandoned call must not replace the object late.
		return err
	}
	if err := f.replace(s.path(part), s.path(name)); err != nil {
		return fmt.Errorf("finish %q: %w", name, err)
	}
	// Sync the directory that the part was in, too. On a file system without a journal, such as exFAT, the part's
	// name could otherwise come back after a crash, sharing its blocks with the object. Deleting the part would
	// then destroy the object.
	if err := f.syncDir(s.root); err != nil {
		return err
	}
	return f.syncDir(s.path(dir))
}

func (s *fileStore) Clean(ctx context.Context) error { return s.do(ctx, quick, s.removeParts) }

func (s *fileStore) removeParts(f fileSystem) error {
	entries, err := f.ReadDir(s.root)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, active := s.uploading.Load(e.Name()); active || !isPart(e) {
			continue
		}
		if err := s.remove(f, e.Name()); err != nil {
			return err
		}
	}
	return nil
}

func (s *fileStore) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	body, err := s.read(ctx, name, offset, length)
	if errors.Is(err, errBadSector) {
		body, err = s.read(ctx, name, offset, length)
	}
	if errors.Is(err, errBadSector) { // If the whole disk were gone, read would have said so.
		return nil, ErrUnreadable
	}
	return body, err
}

func (s *fileStore) read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	whole := length == 0
	l := bulk
	limit := int64(maxRead)
	if whole { // Only small objects are read in this way.
		l = quick
		limit = MaxWhole
	}
	var data []byte
	err := s.do(ctx, l, func(f fileSystem) error {
		object, err := f.open(s.path(name))
		if errors.Is(err, fs.ErrNotExist) {
			return ErrAbsent
		}
		if err != nil {
			return err
		}
		defer object.Close()
		info, err := object.Stat()
		if err != nil {
			return err
		}
		if whole {
			length = info.Size()
		}
		if !info.Mode().IsRegular() || length < 0 || length > limit {
			return ErrCorrupt
		}
		if offset > info.Size()-length {
			return errTruncated
		}
		data = make([]byte, length)
		_, err = object.ReadAt(data, offset)
		return err
	})
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

func (s *fileStore) List(ctx context.Context, dir string) (map[string]int64, error) {
	var entries []fs.FileInfo
	err := s.do(ctx, quick, func(f fileSystem) (err error) {
		entries, err = f.ReadDir(s.path(dir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return s.checkRoot(f) // If the disk went away meanwhile, the listing is incomplete.
	})
	if err != nil {
		return nil, err
	}
	sizes := make(map[string]int64)
	for _, e := range entries {
		if e.Mode().IsRegular() {
			sizes[dir+e.Name()] = max(0, e.Size())
		}
	}
	return sizes, nil
}

func (s *fileStore) Delete(ctx context.Context, name string) error {
	return s.do(ctx, quick, func(f fileSystem) error { return s.remove(f, name) })
}

func (s *fileStore) remove(f fileSystem, name string) error {
	err := f.Remove(s.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return s.checkRoot(f)
	}
	if err != nil {
		return err
	}
	return f.syncDir(s.path(path.Dir(name)))
}
