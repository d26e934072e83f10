package chunks

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/lockstep-sync/lockstep/chunks/pack"
)

func packName(n uint32) string { return fmt.Sprintf("%08x.pack", n) }

// parsePackName is the inverse of packName.
func parsePackName(name string) (n uint32, ok bool) {
	if len(name) != 13 {
		return 0, false
	}
	_, err := fmt.Sscanf(name, "%08x.pack", &n)
	return n, err == nil && packName(n) == name
}

// A packRange is a half-open range of bytes in a pack.
type packRange struct {
	pack     uint32
	from, to int64
}

// packEnd is the upper bound of a packRange that extends to the end of the pack.
const packEnd = 1 << 62

// maxLen adapts Kind.MaxLen for package pack.
func maxLen(kind uint8) int { return Kind(kind).MaxLen() }

// A packSet provides access to the pack files in a directory.
type packSet struct {
	dir     string
	fs      *folderFS
	log     *slog.Logger
	handles *handleCache
}

func (s *packSet) path(n uint32) string { return filepath.Join(s.dir, packName(n)) }

func (s *packSet) openRead(n uint32) (packFile, error) { return s.fs.OpenRead(s.path(n)) }

func (s *packSet) openWrite(n uint32) (packFile, error) { return s.fs.Open(s.path(n)) }

func (s *packSet) remove(n uint32) error { return s.fs.Remove(s.path(n)) }

// syncDir makes the creation and removal of packs durable.
func (s *packSet) syncDir() error {
	if err := s.fs.SyncDir(s.dir); err != nil {
		return fmt.Errorf("sync directory %q: %w", s.dir, err)
	}
	return nil
}

// list returns the sorted numbers of the packs on disk, excluding condemned ones.
func (s *packSet) list(ix *index) ([]uint32, error) {
	names, err := s.fs.Names(s.dir)
	if err != nil {
		return nil, err
	}
	dead, err := ix.condemned()
	if err != nil {
		return nil, err
	}
	var numbers []uint32
	for _, name := range names {
		if n, ok := parsePackName(name); ok {
			if _, gone := dead[n]; !gone {
				numbers = append(numbers, n)
			}
		} else {
			s.log.Warn("ignoring an unknown file in the pack directory", "name", name)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// readObject reads, decompresses and verifies the object at p.
func (s *packSet) readObject(k key, p packEntry, buf []byte) ([]byte, error) {
	if !p.zstd() {
		data, err := s.readPayload(k, p, buf)
		if err != nil {
			return nil, err
		}
		return data, Verify(k.kind, k.id, data)
	}
	tmp := payloads.Get().(*[]byte)
	defer payloads.Put(tmp)
	data, err := s.readPayload(k, p, *tmp)
	if err != nil {
		return nil, err
	}
	*tmp = data
	return Decode(k.kind, k.id, data, true, int(p.raw), grow(buf, int(p.raw)))
}

// readPayload returns the stored form of object k after checking the record's header and
// checksum. It uses buf if that has room for the whole record.
func (s *packSet) readPayload(k key, p packEntry, buf []byte) ([]byte, error) {
	h, err := s.handles.acquire(p.pack)
	if err != nil {
		return nil, fmt.Errorf("open pack %q: %w", packName(p.pack), err)
	}
	defer s.handles.release(h)
	record := grow(buf, pack.RecordHeaderLen+int(p.stored))
	if err := pack.ReadFull(h.f, record, int64(p.off)); err != nil {
		return nil, s.readError(p.pack, err)
	}
	rec, err := pack.ParseRecord(record[:pack.RecordHeaderLen], maxLen)
	if err != nil || rec.ID != k.id || Kind(rec.Kind) != k.kind || rec.Stored != p.stored || rec.Raw != p.raw || rec.Flags != p.flags {
		return nil, fmt.Errorf("pack %q at %d: %w: record does not match the index", packName(p.pack), p.off, ErrCorrupt)
	}
	data := record[:copy(record, record[pack.RecordHeaderLen:])] // Callers reuse the buffer from its start.
	if err := rec.CheckPayload(data); err != nil {
		return nil, fmt.Errorf("pack %q at %d: %w: %w", packName(p.pack), p.off, ErrCorrupt, err)
	}
	return data, nil
}

// readError wraps an error from reading pack n. It also logs I/O errors, because a successful
// retry would otherwise hide a failing disk.
func (s *packSet) readError(n uint32, err error) error {
	err = fmt.Errorf("read pack %q: %w", packName(n), err)
	if errors.Is(err, syscall.EIO) {
		s.log.Warn("I/O error while reading a pack; the disk may be failing", "error", err)
	}
	return err
}

// headerCorrupt reports whether pack n exists and has a corrupt header.
func (s *packSet) headerCorrupt(n uint32) (bad bool, err error) {
	f, err := s.openRead(n)
	if isPermanent(err) {
		return false, nil // scanPack reports the missing pack
	}
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	dropPageCache(f)
	size, err := f.Size()
	if err != nil {
		return false, err
	}
	intact, err := checkPackHeader(f, n, size)
	if isDamage(err) {
		return true, nil
	}
	return !intact, err
}

// checkPackHeader reports whether f has a valid header for pack n. A newer format version is an
// error, because this program must not modify such a store.
func checkPackHeader(f packFile, n uint32, size int64) (bool, error) {
	var b [pack.HeaderLen]byte
	if size < pack.HeaderLen {
		return false, nil
	}
	if _, err := f.ReadAt(b[:], 0); err != nil {
		return false, err
	}
	got, err := pack.CheckHeader(b[:])
	if errors.Is(err, pack.ErrVersion) {
		return false, err
	}
	return err == nil && got == uint64(n), nil
}

// verifyRecord checks that the payload of r hashes to k.
func verifyRecord(k key, r pack.Found) error {
	_, err := Decode(k.kind, k.id, r.Payload, r.Zstd(), int(r.Raw), nil)
	return err
}

// A handleCache is an LRU cache of packs that are open for reading.
type handleCache struct {
	dir string
	fs  packFS

	mu    sync.Mutex
	open  map[uint32]*handle
	tick  uint64
	users map[uint32]int // readers per pack, including those of evicted handles
	idle  sync.Cond      // signaled when a pack's last reader leaves; uses mu
}

func newHandleCache(dir string, fs packFS) *handleCache {
	h := &handleCache{dir: dir, fs: fs, open: make(map[uint32]*handle), users: make(map[uint32]int)}
	h.idle.L = &h.mu
	return h
}

type handle struct {
	n       uint32
	f       packFile
	refs    int    // current readers
	used    uint64 // tick of the last use
	evicted bool   // the last reader closes the file
}

// maxHandles bounds the packs open for reading.
const maxHandles = 64

// acquire returns a handle for pack n. The caller must release it.
func (h *handleCache) acquire(n uint32) (*handle, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	x := h.open[n]
	if x == nil {
		f, err := h.fs.OpenRead(filepath.Join(h.dir, packName(n)))
		if err != nil {
			return nil, err
		}
		if len(h.open) >= maxHandles {
			h.evict()
		}
		x = &handle{n: n, f: f}
		h.open[n] = x
	}
	h.tick++
	x.refs++
	h.users[n]++
	x.used = h.tick
	return x, nil
}

func (h *handleCache) release(x *handle) {
	h.mu.Lock()
	defer h.mu.Unlock()
	x.refs--
	if x.evicted && x.refs == 0 {
		_ = x.f.Close() // read-only
	}
	h.users[x.n]--
	if h.users[x.n] == 0 {
		delete(h.users, x.n)
		h.idle.Broadcast()
	}
}

// closeWhenIdle waits until pack n has no readers and closes it. The wait is short, since
// readers acquire a handle for one object at a time.
func (h *handleCache) closeWhenIdle(n uint32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.users[n] > 0 {
		h.idle.Wait()
	}
	if x := h.open[n]; x != nil {
		h.drop(n, x)
	}
}

// evict drops the least recently used handle. The caller must hold mu.
func (h *handleCache) evict() {
	var oldest *handle
	var n uint32
	for i, x := range h.open {
		if oldest == nil || x.used < oldest.used {
			oldest, n = x, i
		}
	}
	h.drop(n, oldest)
}

func (h *handleCache) drop(n uint32, x *handle) {
	delete(h.open, n)
	x.evicted = true
	if x.refs == 0 {
		_ = x.f.Close()
	}
}

func (h *handleCache) closeAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for n, x := range h.open {
		h.drop(n, x)
	}
}
