package chunks

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// clones are files of the store's own that share their blocks with files of work trees: they
// take no room while those stay as they are, and hold what was there when those are written.
// Lock order: pins.run, work, mu.
type clones struct {
	any   atomic.Bool // there may be some
	known verified    // chunks that were read and found sound in a clone
	work  sync.Mutex  // held while one gets or loses its name and its rows
	temps atomic.Uint64

	mu  sync.Mutex // guards dir
	dir vfs.FS     // nil: not there
}

// cloneBit is set in the file number of every clone. The daemon never assigns numbers with this
// bit.
const cloneBit = 1 << 63

func isClone(file uint64) bool { return file&cloneBit != 0 }

// cloneNumber returns the file number of f's clone. The lowest bit is cleared because
// math.MaxUint64 is reserved as an iterator bound.
func cloneNumber(f File) uint64 {
	return cloneBit | binary.BigEndian.Uint64(f.Content[:])>>1&^1
}

// cloneName returns the file name of f's clone. The name contains everything needed to rebuild
// the clone's index rows.
func cloneName(f File) id.Path {
	return id.Path(fmt.Sprintf("%x-%x-%d", f.Content[:], f.Manifest[:], f.Size))
}

func parseCloneName(name id.Path) (f File, ok bool) {
	parts := strings.Split(string(name), "-")
	if len(parts) != 3 {
		return f, false
	}
	for i, d := range []*id.Digest{&f.Content, &f.Manifest} {
		if b, err := hex.DecodeString(parts[i]); err != nil || copy(d[:], b) != len(d) {
			return f, false
		}
	}
	var err error
	f.Size, err = strconv.ParseInt(parts[2], 10, 64)
	return f, err == nil && cloneName(f) == name
}

const cloneTemp = "new-" // name prefix of unfinished clones

func (s *Store) cloneTemp() id.Path {
	return id.Path(fmt.Sprint(cloneTemp, s.clones.temps.Add(1)))
}

func cloneKey(n uint64) []byte { return binary.BigEndian.AppendUint64([]byte(prefixClone), n) }

func cloneValue(f File) []byte {
	b := append(append([]byte(nil), f.Content[:]...), f.Manifest[:]...)
	return binary.LittleEndian.AppendUint64(b, uint64(f.Size))
}

// content returns the content of clone n. ok is false unless the clone is registered.
func (s *Store) cloned(n uint64) (f File, ok bool, err error) {
	v, ok, err := s.kv.Get(cloneKey(n))
	if err != nil || !ok {
		return f, false, err
	}
	return decodeClone(v)
}

func decodeClone(v []byte) (f File, ok bool, err error) {
	if len(v) != 72 {
		return f, false, fmt.Errorf("%w: clone of %d bytes", errRow, len(v))
	}
	f = File{Content: id.Digest(v[:32]), Manifest: id.Digest(v[32:64]), Size: int64(binary.LittleEndian.Uint64(v[64:]))}
	return f, true, nil
}

// each calls fn for every registered clone in numerical order.
func (s *Store) eachClone(ctx context.Context, fn func(n uint64, f File) error) (err error) {
	it, err := s.kv.Iter([]byte(prefixClone), kv.PrefixEnd([]byte(prefixClone)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		k := it.Key()
		f, ok, err := decodeClone(it.Value())
		if !ok || len(k) != len(prefixClone)+8 {
			s.log.Error("skipping a malformed clone entry in the chunk index", "error", err)
			continue
		}
		if err := fn(binary.BigEndian.Uint64(k[len(prefixClone):]), f); err != nil {
			return err
		}
	}
	return nil
}

// recoverClones brings the index up to date with the clones that are there: it may have been lost, and
// so may they.
func (s *Store) recoverClones(ctx context.Context) error {
	s.clones.known.init()
	if s.o.Clones == "" {
		return nil
	}
	there := make(map[uint64]bool)
	dir, err := vfs.OpenReal(s.o.Clones)
	if err == nil {
		s.clones.dir = dir
		err = s.findClones(ctx, dir, there)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return err
	}
	s.clones.any.Store(len(there) > 0)
	return s.loseClones(ctx, there)
}

// forgetAbsent unregisters the clones that are not in present and records the chunks that no
// pack contains as lost.
func (s *Store) loseClones(ctx context.Context, there map[uint64]bool) error {
	return s.eachClone(ctx, func(n uint64, f File) error {
		if there[n] {
			return nil
		}
		s.log.Error("clone file is missing", "content", f.Content)
		for r, err := range s.fileRows(n) {
			if err != nil {
				return err
			}
			s.loseCloned(location{n, r}, fs.ErrNotExist)
		}
		return s.forgetClones(n)
	})
}

// checkPresent unregisters clones whose files have been deleted, so that garbage collection
// does not rely on them.
func (s *Store) clonesThere(ctx context.Context) error {
	if !s.clones.any.Load() {
		return nil
	}
	s.clones.work.Lock()
	defer s.clones.work.Unlock()
	there := make(map[uint64]bool)
	names, err := os.ReadDir(s.o.Clones)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range names {
		if f, ok := parseCloneName(id.Path(e.Name())); ok {
			there[cloneNumber(f)] = true
		}
	}
	return s.loseClones(ctx, there)
}

func (s *Store) findClones(ctx context.Context, dir vfs.FS, there map[uint64]bool) error {
	names, err := dir.ReadDir("")
	if err != nil {
		return err
	}
	var found []File
	for _, name := range names {
		f, ok := parseCloneName(id.Path(name))
		switch {
		case strings.HasPrefix(name, cloneTemp):
			if err := dir.Unlink(id.Path(name)); err != nil {
				return err
			}
			continue
		case !ok:
			s.log.Warn("ignoring an unknown file in the clone directory", "name", name)
			continue
		}
		n := cloneNumber(f)
		there[n] = true
		if _, ok, err := s.cloned(n); err != nil || ok {
			if err != nil {
				return err
			}
			continue
		}
		// The clone was verified before it got its final name.
		if err := s.AddFile(ctx, n, f); err == nil {
			found = append(found, f)
		} else if errors.Is(err, ErrMissing) {
			s.log.Warn("ignoring a clone whose manifest is missing", "content", f.Content, "error", err)
		} else {
			return err
		}
	}
	return s.noteClones(found)
}

// ensureDir returns the clone directory, creating it if necessary.
func (s *Store) clonesDir() (vfs.FS, error) {
	s.clones.mu.Lock()
	defer s.clones.mu.Unlock()
	if s.clones.dir != nil {
		return s.clones.dir, nil
	}
	if s.o.Clones == "" {
		return nil, vfs.ErrNotSupported
	}
	// Sync the parent, or a power loss could drop the whole directory.
	if err := errors.Join(os.MkdirAll(s.o.Clones, 0o700), syncDir(filepath.Dir(s.o.Clones))); err != nil {
		return nil, err
	}
	dir, err := vfs.OpenReal(s.o.Clones)
	if err == nil {
		s.clones.dir = dir
	}
	return dir, err
}

// Has reports whether there is a clone of f.
func (s *Store) Cloned(f File) (bool, error) {
	if !s.clones.any.Load() {
		return false, nil
	}
	is, ok, err := s.cloned(cloneNumber(f))
	return ok && is == f, err
}

// register durably marks clones as complete. Their names must be durable and their location
// rows must have been written.
func (s *Store) noteClones(all []File) error {
	if len(all) == 0 {
		return nil
	}
	b := s.kv.NewBatch()
	for _, f := range all {
		b.Set(cloneKey(cloneNumber(f)), cloneValue(f))
	}
	if err := b.Commit(true); err != nil { // also syncs the location rows
		return err
	}
	s.clones.any.Store(true)
	return nil
}

// unregister removes clones from the index. The registration is deleted first, so that a
// registered clone never has only some of its locations.
func (s *Store) forgetClones(ns ...uint64) error {
	b := s.kv.NewBatch()
	for _, n := range ns {
		b.Delete(cloneKey(n))
	}
	if err := b.Commit(true); err != nil {
		return err
	}
	for _, n := range ns {
		if err := s.DropFile(n); err != nil {
			return err
		}
	}
	return nil
}

// openFile opens a clone or a file of a work tree.
func (s *Store) openFile(n uint64) (LocationFile, error) {
	if !isClone(n) {
		if s.o.Files == nil {
			return nil, errors.New("no files can be opened")
		}
		return s.o.Files.OpenLocation(n)
	}
	f, ok, err := s.cloned(n)
	if err != nil {
		return nil, err
	}
	s.clones.mu.Lock()
	dir := s.clones.dir
	s.clones.mu.Unlock()
	if !ok || dir == nil {
		return nil, fmt.Errorf("clone %x: %w", n, fs.ErrNotExist)
	}
	return dir.Open(cloneName(f))
}

// locationsOf lists the locations of chunk d in clones.
func (s *Store) cloneLocations(d id.Digest) (out []location, err error) {
	if !s.clones.any.Load() {
		return nil, nil
	}
	return s.locationsFrom(d, cloneBit)
}

// readClones reads a chunk from a clone. Clones are tried separately because stale locations in
// working files could use up maxLocations. If no clone has the chunk, the packs are checked
// again, since Clones.Drop may just have moved it there.
func (s *Store) readClones(k key, buf []byte, open openFunc) ([]byte, error) {
	if !s.clones.any.Load() {
		return nil, errNowhere
	}
	locs, err := s.cloneLocations(k.id)
	for _, l := range locs {
		var b []byte
		if b, err = s.readLocation(l, buf, open); err == nil {
			return b, nil
		}
	}
	if p, ok, ferr := s.find(k); ferr == nil && ok {
		if b, rerr := s.readPlace(k, p, buf); rerr == nil {
			return b, nil
		}
	}
	if err == nil {
		err = errNowhere
	}
	return nil, err
}

// inClone reports whether a clone that is not in exclude has an intact copy of a chunk. The
// copy is read unless it has been verified since Open.
func (s *Store) inClone(k key, but ...uint64) (bool, error) {
	if k.kind != Chunk {
		return false, nil
	}
	locs, err := s.cloneLocations(k.id)
	if err != nil {
		return false, err
	}
	for _, l := range locs {
		if slices.Contains(but, l.file) {
			continue
		}
		if _, whole, err := s.cloned(l.file); err != nil {
			return false, err
		} else if !whole {
			continue // being added or dropped, and so unreadable
		}
		if s.clones.known.has(k) {
			return true, nil
		}
		buf := getBuf(l.Len)
		_, err := s.readLocation(l, *buf, s.openLocation)
		putBuf(buf)
		if err == nil {
			s.clones.known.add(k)
			return true, nil
		}
	}
	return false, nil
}

// markDamaged records that a chunk cannot be read from a clone. The chunk is lost unless a pack
// contains it. The result is false if the damage is already known or the clone is not
// registered.
func (s *Store) loseCloned(l location, why error) bool {
	k := key{Chunk, l.ID}
	s.rowMu.Lock()
	defer s.rowMu.Unlock()
	row := locationKey(l.ID, l.file, l.Offset)
	if _, ok, err := s.kv.Get(row); err != nil || !ok {
		return false
	}
	if _, ok, err := s.cloned(l.file); err != nil || !ok {
		return false
	}
	s.log.Error("clone is corrupt", "chunk", l.ID, "error", why)
	s.clones.known.forget(k)
	b := s.kv.NewBatch()
	if gone(why) {
		b.Delete(row)
	}
	if _, ok, err := s.find(k); err == nil && !ok {
		s.anyLost.Store(true)
		s.setLost(b, k, l.Len)
	}
	if err := b.Commit(false); err != nil {
		s.log.Error("cannot delete a chunk index entry", "error", err)
	}
	s.tellDamaged()
	return true
}
