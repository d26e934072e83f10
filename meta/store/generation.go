package store

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Files in the store's directory. CURRENT is one line:
//
//	lockstep-store 2 gen-0000000000000003 1c8a3438
//
// The fields are a magic string, the format version, the generation directory, and the hexadecimal
// CRC-32C of everything before it, including the space.
const (
	currentName = "CURRENT"
	currentTemp = "CURRENT.tmp"
	genPrefix   = "gen-"
	magic       = "lockstep-store 2 "
	// maxCurrent is the maximum size of CURRENT in bytes.
	maxCurrent = 256
	// maxFiles and maxFileName limit the checkpoints that Restore accepts. Pebble's file names
	// have about 40 bytes at most, and a 100 GB store has about 10,000 files.
	maxFiles    = 1 << 20
	maxFileName = 128
)

// ErrCorrupt is returned by Open if CURRENT is invalid, is missing from an existing store, or
// refers to a missing generation.
var ErrCorrupt = errors.New("metadata store is corrupt")

// ErrOldFormat is returned by Open for a store whose history is keyed by path. The store is left
// untouched.
var ErrOldFormat = errors.New("metadata store was written by an earlier version of lockstep and must be converted")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// formatCurrent returns the content of CURRENT for a generation.
func formatCurrent(number uint64) []byte {
	head := fmt.Sprintf("%s%s%016d ", magic, genPrefix, number)
	return fmt.Appendf([]byte(head), "%08x\n", crc32.Checksum([]byte(head), castagnoli))
}

// parseCurrent is the inverse of formatCurrent.
func parseCurrent(b []byte) (uint64, error) {
	if strings.HasPrefix(string(b), "lockstep-store 1 ") {
		return 0, ErrOldFormat
	}
	rest, ok := strings.CutPrefix(string(b), magic)
	if !ok {
		return 0, fmt.Errorf("%w: CURRENT has an unrecognized format", ErrCorrupt)
	}
	name, _, _ := strings.Cut(rest, " ")
	number, ok := parseGeneration(name)
	if !ok || string(formatCurrent(number)) != string(b) {
		return 0, fmt.Errorf("%w: CURRENT does not match its checksum", ErrCorrupt)
	}
	return number, nil
}

// parseGeneration returns the generation number in a directory name.
func parseGeneration(name string) (uint64, bool) {
	digits, ok := strings.CutPrefix(name, genPrefix)
	if !ok || len(digits) != 16 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil && n > 0
}

func (s *Store) path(name string) string { return s.fs.PathJoin(s.dir, name) }

func (s *Store) genPath(number uint64) string {
	return s.path(fmt.Sprintf("%s%016d", genPrefix, number))
}

// locate returns the current generation number, creating the store if it does not exist.
func (s *Store) locate() (uint64, error) {
	if err := s.fs.MkdirAll(s.dir, 0o700); err != nil {
		return 0, err
	}
	b, err := readSmall(s.fs, s.path(currentName))
	if errors.Is(err, os.ErrNotExist) {
		return s.create()
	}
	if err != nil {
		return 0, err
	}
	number, err := parseCurrent(b)
	if err != nil {
		return 0, err
	}
	if _, err := s.fs.Stat(s.genPath(number)); err != nil {
		return 0, fmt.Errorf("%w: generation %d: %w", ErrCorrupt, number, err)
	}
	return number, nil
}

// create creates generation 1 in a directory that has no CURRENT file. Data is written only
// once CURRENT exists, and this package never deletes it. Existing data therefore means that
// CURRENT was lost, and create returns ErrCorrupt instead of silently starting from an empty
// state.
func (s *Store) create() (uint64, error) {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		number, ok := parseGeneration(name)
		if !ok {
			continue
		}
		in, err := s.fs.List(s.path(name))
		if err != nil {
			return 0, err
		}
		if number != 1 || len(in) > 0 {
			return 0, fmt.Errorf("%w: %s exists but CURRENT is missing", ErrCorrupt, name)
		}
	}
	if err := s.fs.RemoveAll(s.genPath(1)); err != nil {
		return 0, err
	}
	if err := s.fs.MkdirAll(s.genPath(1), 0o700); err != nil {
		return 0, err
	}
	if err := s.opts.step("created"); err != nil {
		return 0, err
	}
	if err := syncDir(s.fs, s.dir); err != nil {
		return 0, err
	}
	if err := syncDir(s.fs, s.fs.PathDir(s.dir)); err != nil {
		return 0, err
	}
	return 1, s.setCurrent(1)
}

// setCurrent atomically and durably points CURRENT at the given generation.
func (s *Store) setCurrent(number uint64) error {
	f, err := s.fs.Create(s.path(currentTemp), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(formatCurrent(number))
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := s.opts.step("written"); err != nil {
		return err
	}
	if err := s.fs.Rename(s.path(currentTemp), s.path(currentName)); err != nil {
		return err
	}
	if err := s.opts.step("flipped"); err != nil {
		return err
	}
	return syncDir(s.fs, s.dir)
}

// removeStale deletes all other generations and any temporary CURRENT file.
func (s *Store) removeStale(current uint64) error {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if number, ok := parseGeneration(name); ok && number != current {
			if err := s.fs.RemoveAll(s.path(name)); err != nil {
				return err
			}
		}
		if name == currentTemp {
			if err := s.fs.Remove(s.path(name)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) removeGeneration(number uint64) error {
	return s.fs.RemoveAll(s.genPath(number))
}

// readSmall reads a file of at most maxCurrent bytes.
func readSmall(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxCurrent+1))
	if err == nil && len(b) > maxCurrent {
		err = fmt.Errorf("%w: %s is too long", ErrCorrupt, filepath.Base(path))
	}
	return b, err
}

// syncDir makes the entries of dir durable.
func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
