package chunks

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// packFile and packFS abstract the filesystem so that tests can inject failures.
type packFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Sync() error
	Truncate(size int64) error
	Size() (int64, error)
}

type packFS interface {
	Create(name string) (packFile, error) // fails if the file exists
	Open(name string) (packFile, error)   // opens for reading and writing
	OpenRead(name string) (packFile, error)
	Remove(name string) error
	SyncDir(dir string) error
	Names(dir string) ([]string, error)
}

type osFS struct{}

type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) {
	fi, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return fi.Size(), nil
}

// dropPageCache evicts the clean pages of f, so that later reads show what is really on the
// disk.
func fresh(f packFile) {
	if x, ok := f.(osFile); ok {
		vfs.Fresh(x.File)
	}
}

func wrap(f *os.File, err error) (packFile, error) {
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (osFS) Create(name string) (packFile, error) {
	return wrap(os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600))
}
func (osFS) Open(name string) (packFile, error)     { return wrap(os.OpenFile(name, os.O_RDWR, 0)) }
func (osFS) OpenRead(name string) (packFile, error) { return wrap(os.Open(name)) }
func (osFS) Remove(name string) error               { return os.Remove(name) }
func (osFS) SyncDir(dir string) error               { return syncDir(dir) }
func (osFS) Names(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func packName(n uint32) string { return fmt.Sprintf("%08x.pack", n) }

// parsePackName is the inverse of packName.
func parsePackName(name string) (n uint32, ok bool) {
	if len(name) != 13 {
		return 0, false
	}
	_, err := fmt.Sscanf(name, "%08x.pack", &n)
	return n, err == nil && packName(n) == name
}

// An openPack is a pack that is open for writing and may have unsynced records.
type packWriter struct {
	n      uint32
	f      packFile
	end    int64 // offset after the last complete record
	synced int64 // records below this offset are durable and indexed
}

// An appender appends records to the active pack and starts a new pack when that is full.
type appender struct {
	dir    string
	fs     packFS
	rollAt int64

	mu     sync.Mutex
	active *packWriter   // nil if the next write must create a pack
	sealed []*packWriter // closed to new records but not yet synced
	next   uint32        // number of the next pack
	newDir bool          // a pack was created since the last directory sync
}

// maxSealed is the number of unsynced full packs at which a write triggers a sync. It bounds
// the latency of later syncs.
const maxSealed = 3

// write appends the records in b and calls done, with mu held, with the pack number and offset
// at which they start. full reports that a sync is due. A failed write seals the pack, because
// the state of its tail is unknown.
func (a *appender) write(b []byte, done func(n uint32, off int64)) (full bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.active != nil && a.active.end+int64(len(b)) > a.rollAt && a.active.end > pack.HeaderLen {
		a.seal()
	}
	if a.active == nil {
		if err := a.begin(); err != nil {
			return false, err
		}
	}
	w := a.active
	if _, err := w.f.WriteAt(b, w.end); err != nil {
		// Try to remove the partial record.
		_ = w.f.Truncate(w.end)
		a.seal()
		return false, fmt.Errorf("write pack %q: %w", packName(w.n), err)
	}
	done(w.n, w.end)
	w.end += int64(len(b))
	return len(a.sealed) >= maxSealed, nil
}

// seal closes the active pack to new records. The caller must hold mu.
func (a *appender) seal() {
	a.sealed = append(a.sealed, a.active)
	a.active = nil
}

// create starts the next pack. The caller must hold mu.
func (a *appender) begin() error {
	name := packName(a.next)
	f, err := a.fs.Create(filepath.Join(a.dir, name))
	if errors.Is(err, fs.ErrExist) {
		a.next++ // skip the file left by a failed attempt
		return fmt.Errorf("create pack %q: %w", name, err)
	}
	if err != nil {
		return fmt.Errorf("create pack %q: %w", name, err)
	}
	a.next++
	if _, err := f.WriteAt(pack.AppendHeader(nil, uint64(a.next-1)), 0); err != nil {
		err = errors.Join(err, f.Close(), a.fs.Remove(filepath.Join(a.dir, name)))
		return fmt.Errorf("write pack %q: %w", name, err)
	}
	a.newDir = true
	a.active = &packWriter{n: a.next - 1, f: f, end: pack.HeaderLen, synced: 0}
	return nil
}

// A handleCache is an LRU cache of packs that are open for reading.
type handles struct {
	dir string
	fs  packFS

	mu    sync.Mutex
	open  map[uint32]*handle
	tick  uint64
	users map[uint32]int // readers per pack, including those of evicted handles
	idle  sync.Cond      // signaled when a pack's last reader leaves; uses mu
}

func newHandles(dir string, fs packFS) *handles {
	h := &handles{dir: dir, fs: fs, open: make(map[uint32]*handle), users: make(map[uint32]int)}
	h.idle.L = &h.mu
	return h
}

type handle struct {
	n    uint32
	f    packFile
	refs int    // current readers
	used uint64 // tick of the last use
	gone bool   // the last reader closes the file
}

// maxHandles bounds the packs open for reading.
const maxHandles = 64

// acquire returns a handle for pack n. The caller must release it.
func (h *handles) acquire(n uint32) (*handle, error) {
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

func (h *handles) release(x *handle) {
	h.mu.Lock()
	defer h.mu.Unlock()
	x.refs--
	if x.gone && x.refs == 0 {
		_ = x.f.Close() // read-only
	}
	if h.users[x.n]--; h.users[x.n] == 0 {
		delete(h.users, x.n)
		h.idle.Broadcast()
	}
}

// closeWhenIdle waits until pack n has no readers and closes it. The wait is short, since
// readers acquire a handle for one object at a time.
func (h *handles) letGo(n uint32) {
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
func (h *handles) evict() {
	var oldest *handle
	var n uint32
	for i, x := range h.open {
		if oldest == nil || x.used < oldest.used {
			oldest, n = x, i
		}
	}
	h.drop(n, oldest)
}

func (h *handles) drop(n uint32, x *handle) {
	delete(h.open, n)
	x.gone = true
	if x.refs == 0 {
		_ = x.f.Close()
	}
}

func (h *handles) closeAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for n, x := range h.open {
		h.drop(n, x)
	}
}
