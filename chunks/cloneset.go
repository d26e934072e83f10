package chunks

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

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

const cloneTempPrefix = "new-" // name prefix of unfinished clones

// A cloneSet manages the clone directory and the index rows that register clones.
// Only registered clones count as copies of their chunks.
type cloneSet struct {
	db        *kv.DB
	log       *slog.Logger
	index     *index
	damage    *damageLog
	locations *locationIndex
	path      string // empty if cloning is disabled
	reflink   func(to, from vfs.Handle) error

	inUse    atomic.Bool   // false only if there are no clones
	verified *verifiedSet  // chunks verified in some clone
	temps    atomic.Uint64 // counter for temporary names

	// changeMu is held while clones are installed or removed, when the directory
	// and the index temporarily disagree.
	changeMu sync.Mutex

	mu  sync.Mutex
	dir vfs.FS // nil until the directory exists
}

// recover reconciles the index with the clone directory. Either may have been lost.
func (s *cloneSet) recover(ctx context.Context, rows rowsFunc) error {
	if s.path == "" {
		return nil
	}
	present := make(map[uint64]bool)
	dir, err := vfs.OpenReal(s.path)
	if err == nil {
		s.dir = dir
		err = s.scanDir(ctx, dir, present, rows)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return err
	}
	s.inUse.Store(len(present) > 0)
	return s.forgetAbsent(ctx, present)
}

// A rowsFunc lists the chunks of a file, like Store.Rows.
type rowsFunc func(context.Context, File, Fetch) iter.Seq2[Row, error]

// scanDir removes unfinished clones, registers those that the index does not know
// and adds the number of every clone to present.
func (s *cloneSet) scanDir(ctx context.Context, dir vfs.FS, present map[uint64]bool, rows rowsFunc) error {
	names, err := dir.ReadDir("")
	if err != nil {
		return err
	}
	var found []File
	for _, name := range names {
		f, ok := parseCloneName(id.Path(name))
		switch {
		case strings.HasPrefix(name, cloneTempPrefix):
			if err := dir.Unlink(id.Path(name)); err != nil {
				return err
			}
			continue
		case !ok:
			s.log.Warn("ignoring an unknown file in the clone directory", "name", name)
			continue
		}
		n := cloneNumber(f)
		present[n] = true
		if _, ok, err := s.content(n); err != nil || ok {
			if err != nil {
				return err
			}
			continue
		}
		// The clone was verified before it got its final name.
		if err := s.locations.addAll(n, rows(ctx, f, nil)); err == nil {
			found = append(found, f)
		} else if errors.Is(err, ErrMissing) {
			s.log.Warn("ignoring a clone whose manifest is missing", "content", f.Content, "error", err)
		} else {
			return err
		}
	}
	return s.register(found)
}

// checkPresent unregisters clones whose files have been deleted, so that garbage collection
// does not rely on them.
func (s *cloneSet) checkPresent(ctx context.Context) error {
	if !s.inUse.Load() {
		return nil
	}
	s.changeMu.Lock()
	defer s.changeMu.Unlock()
	present := make(map[uint64]bool)
	names, err := os.ReadDir(s.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range names {
		if f, ok := parseCloneName(id.Path(e.Name())); ok {
			present[cloneNumber(f)] = true
		}
	}
	return s.forgetAbsent(ctx, present)
}

// forgetAbsent unregisters the clones that are not in present and records the chunks that no
// pack contains as lost.
func (s *cloneSet) forgetAbsent(ctx context.Context, present map[uint64]bool) error {
	return s.each(ctx, func(n uint64, f File) error {
		if present[n] {
			return nil
		}
		s.log.Error("clone file is missing", "content", f.Content)
		for r, err := range s.locations.inFile(n) {
			if err != nil {
				return err
			}
			s.markDamaged(location{n, r}, fs.ErrNotExist)
		}
		return s.unregister(n)
	})
}

// ensureDir returns the clone directory, creating it if necessary.
func (s *cloneSet) ensureDir() (vfs.FS, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dir != nil {
		return s.dir, nil
	}
	if s.path == "" {
		return nil, vfs.ErrNotSupported
	}
	// Sync the parent, or a power loss could drop the whole directory.
	if err := errors.Join(os.MkdirAll(s.path, 0o700), atomicfile.SyncDir(filepath.Dir(s.path))); err != nil {
		return nil, err
	}
	dir, err := vfs.OpenReal(s.path)
	if err == nil {
		s.dir = dir
	}
	return dir, err
}

func (s *cloneSet) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dir == nil {
		return nil
	}
	err := s.dir.Close()
	s.dir = nil
	return err
}

// content returns the content of clone n. ok is false unless the clone is registered.
func (s *cloneSet) content(n uint64) (f File, ok bool, err error) {
	v, ok, err := s.db.Get(cloneKey(n))
	if err != nil || !ok {
		return f, false, err
	}
	return decodeClone(v)
}

// each calls fn for every registered clone in numerical order.
func (s *cloneSet) each(ctx context.Context, fn func(n uint64, f File) error) (err error) {
	it, err := s.db.Iter([]byte(prefixClone), kv.PrefixEnd([]byte(prefixClone)))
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

// locationsOf lists the locations of chunk d in clones.
func (s *cloneSet) locationsOf(d id.Digest) (out []location, err error) {
	if !s.inUse.Load() {
		return nil, nil
	}
	return s.locations.findFrom(d, cloneBit)
}

// open opens registered clone n.
func (s *cloneSet) open(n uint64) (LocationFile, error) {
	f, ok, err := s.content(n)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	dir := s.dir
	s.mu.Unlock()
	if !ok || dir == nil {
		return nil, fmt.Errorf("clone %x: %w", n, fs.ErrNotExist)
	}
	return dir.Open(cloneName(f))
}

// A pendingClone still has a temporary name and has not been fsynced.
type pendingClone struct {
	f    File
	temp id.Path
	h    vfs.Handle
}

func (s *cloneSet) tempName() id.Path {
	return id.Path(fmt.Sprint(cloneTempPrefix, s.temps.Add(1)))
}

// create reflinks from into a temporary file.
func (s *cloneSet) create(from vfs.Handle) (x pendingClone, err error) {
	dir, err := s.ensureDir()
	if err != nil {
		return x, err
	}
	x.temp = s.tempName()
	if x.h, err = dir.Create(x.temp, 0o600); err != nil {
		return x, err
	}
	if err := s.reflink(x.h, from); err != nil {
		return x, errors.Join(err, s.release(x))
	}
	return x, nil
}

// release closes a pending clone and removes it if it still has its temporary name.
func (s *cloneSet) release(x pendingClone) error {
	dir, err := s.ensureDir()
	if err == nil {
		if err = dir.Unlink(x.temp); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	return errors.Join(x.h.Close(), err)
}

// install renames and registers verified, fsynced clones. Any that an error leaves unregistered
// are unused until the next Open.
func (s *cloneSet) install(ctx context.Context, pending []pendingClone, rows rowsFunc) (bytes int64, err error) {
	s.changeMu.Lock()
	defer s.changeMu.Unlock()
	dir, err := s.ensureDir()
	if err != nil {
		return 0, err
	}
	named := make(map[uint64]File, len(pending))
	for _, x := range pending {
		n := cloneNumber(x.f)
		_, taken, err := s.content(n) // by the same content or, rarely, a colliding one
		if _, duplicate := named[n]; err == nil && !taken && !duplicate {
			named[n] = x.f
			err = dir.Rename(x.temp, cloneName(x.f), vfs.Replace)
		}
		if err != nil {
			return 0, err
		}
	}
	if err := dir.SyncDir(""); err != nil {
		return 0, err
	}
	if err := failpoint.Hit("chunks.clone.made"); err != nil {
		return 0, err
	}
	var indexed []File
	for n, f := range named {
		err := s.locations.addAll(n, rows(ctx, f, nil))
		if err == nil {
			indexed, bytes = append(indexed, f), bytes+f.Size
			continue
		}
		if !errors.Is(err, ErrMissing) { // ErrMissing means that the version was pruned meanwhile
			s.log.Warn("discarding a clone that cannot be indexed", "content", f.Content, "error", err)
		}
		if err := errors.Join(s.locations.drop(n), dir.Unlink(cloneName(f))); err != nil {
			return 0, err
		}
	}
	return bytes, s.register(indexed)
}

// register durably marks clones as complete. Their names must be durable and their location
// rows must have been written.
func (s *cloneSet) register(all []File) error {
	if len(all) == 0 {
		return nil
	}
	b := s.db.NewBatch()
	for _, f := range all {
		b.Set(cloneKey(cloneNumber(f)), cloneValue(f))
	}
	if err := b.Commit(true); err != nil { // also syncs the location rows
		return err
	}
	s.inUse.Store(true)
	return nil
}

// unregister removes clones from the index. The registration is deleted first, so that a
// registered clone never has only some of its locations.
func (s *cloneSet) unregister(ns ...uint64) error {
	b := s.db.NewBatch()
	for _, n := range ns {
		b.Delete(cloneKey(n))
	}
	if err := b.Commit(true); err != nil {
		return err
	}
	for _, n := range ns {
		if err := s.locations.drop(n); err != nil {
			return err
		}
	}
	return nil
}

// remove unregisters clones and then deletes their files. It returns the number
// of files deleted.
func (s *cloneSet) remove(numbers []uint64, names []id.Path) (removed int, err error) {
	s.changeMu.Lock()
	defer s.changeMu.Unlock()
	return s.removeLocked(numbers, names)
}

// removeLocked is like remove, for a caller that holds changeMu.
func (s *cloneSet) removeLocked(numbers []uint64, names []id.Path) (removed int, err error) {
	dir, err := s.ensureDir()
	if err != nil {
		return 0, err
	}
	if err := s.unregister(numbers...); err != nil {
		return 0, err
	}
	if err := failpoint.Hit("chunks.clone.forgotten"); err != nil {
		return 0, err
	}
	for _, name := range names {
		if err := dir.Unlink(name); err != nil {
			return removed, err
		}
		removed++
	}
	return removed, dir.SyncDir("")
}

// markDamaged records that a chunk cannot be read from a clone. The chunk is lost unless a pack
// contains it. The result is false if the damage is already known or the clone is not
// registered.
func (s *cloneSet) markDamaged(l location, cause error) bool {
	k := key{Chunk, l.ID}
	defer s.index.lockRows()()
	row := locationKey(l.ID, l.file, l.Offset)
	if _, ok, err := s.db.Get(row); err != nil || !ok {
		return false
	}
	if _, ok, err := s.content(l.file); err != nil || !ok {
		return false
	}
	s.log.Error("clone is corrupt", "chunk", l.ID, "error", cause)
	s.verified.forget(k)
	b := s.db.NewBatch()
	if isPermanent(cause) {
		b.Delete(row)
	}
	if _, ok, err := s.index.find(k); err == nil && !ok {
		s.damage.anyLost.Store(true)
		s.damage.setLost(b, k, l.Len)
	}
	if err := b.Commit(false); err != nil {
		s.log.Error("cannot delete a chunk index entry", "error", err)
	}
	s.damage.notify()
	return true
}
