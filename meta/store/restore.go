package store

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Restore replaces the store's contents with the checkpoint in directory src, which it does not
// modify. It builds, syncs and opens a new generation and only then updates CURRENT, so a crash
// leaves either the old or the new contents.
//
// If Restore fails before the switch, the old contents remain current. Readers that acquired
// the old generation can keep using it, and it is deleted when the last one releases it.
func (s *Store) Restore(src string) error {
	s.swap.Lock()
	defer s.swap.Unlock()
	s.mu.Lock()
	old, closed := s.cur, s.closed
	s.mu.Unlock()
	if closed {
		return ErrClosed
	}
	s.last++
	number := s.last
	g, err := s.build(src, number)
	if err != nil {
		return fmt.Errorf("restore metadata store from %q: %w", src, err)
	}
	if err := s.setCurrent(number); err != nil {
		// CURRENT may now refer to either generation. Both are complete, so continue with the
		// old one and leave both on disk for the next Open.
		return errors.Join(fmt.Errorf("restore metadata store: %w", err), s.closeGeneration(g))
	}
	s.mu.Lock()
	s.cur = g
	s.mu.Unlock()
	if err := s.opts.step("swapped"); err != nil {
		return errors.Join(err, s.retire(old, false))
	}
	return s.retire(old, true)
}

// build creates a generation from the checkpoint src and opens it.
func (s *Store) build(src string, number uint64) (*generation, error) {
	dst := s.genPath(number)
	if err := s.fs.RemoveAll(dst); err != nil {
		return nil, err
	}
	if err := s.fs.MkdirAll(dst, 0o700); err != nil {
		return nil, err
	}
	if err := CopyDir(s.fs, src, dst); err != nil {
		return nil, errors.Join(err, s.fs.RemoveAll(dst))
	}
	if err := s.opts.step("copied"); err != nil {
		return nil, err
	}
	if err := syncDir(s.fs, s.dir); err != nil {
		return nil, err
	}
	g, err := s.openGeneration(number)
	if err != nil {
		return nil, errors.Join(err, s.fs.RemoveAll(dst))
	}
	if err := s.opts.step("opened"); err != nil {
		return nil, errors.Join(err, s.closeGeneration(g))
	}
	return g, nil
}

// CopyDir durably copies the checkpoint in src into the existing directory dst. Immutable table
// files are hard-linked if the filesystem allows it.
func CopyDir(fs vfs.FS, src, dst string) error {
	names, err := fs.List(src)
	if err != nil {
		return err
	}
	if len(names) == 0 || len(names) > maxFiles {
		return fmt.Errorf("invalid checkpoint: it has %d files", len(names))
	}
	for _, name := range names {
		if len(name) > maxFileName {
			return fmt.Errorf("invalid checkpoint: file name of %d bytes is too long", len(name))
		}
		from, to := fs.PathJoin(src, name), fs.PathJoin(dst, name)
		info, err := fs.Stat(from)
		if err != nil {
			return err
		}
		if !info.Mode().IsRegular() {
			return fmt.Errorf("invalid checkpoint: %s is not a regular file", name)
		}
		if immutable(name) && fs.Link(from, to) == nil {
			continue
		}
		if err := copyFile(fs, from, to); err != nil {
			return err
		}
	}
	return syncDir(fs, dst)
}

// immutable reports whether the key-value store never writes to the file again.
func immutable(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob")
}

// copyFile copies one file and syncs it.
func copyFile(fs vfs.FS, from, to string) error {
	in, err := fs.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := fs.Create(to, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}
