package chunks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"os"
	"runtime"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// defaultPackBytes is large enough that a terabyte needs only a few thousand packs, and small
// enough that one is quick to rewrite.
const defaultPackBytes = 256 << 20

// maxPackBytes keeps offsets within 32 bits.
const maxPackBytes = 1 << 30

// Options configures a Store.
type Options struct {
	// Dir is the directory reserved for packs. Open creates it if necessary.
	Dir string
	// FS, if set, is used instead of Dir. It is meant for simulations.
	FS vfs.FS
	// Clones is the directory for clones, which is created on demand. If it is empty, cloning
	// is disabled.
	Clones string
	// KV stores the index under keys that start with 'C'. It is required and must have a
	// write-ahead log.
	KV *kv.DB
	// Files opens working files. If it is nil, their locations cannot be read.
	Files FileOpener
	// Reserve is the free space that chunks leave on each disk; see ErrNoSpace. Manifests and garbage
	// collection may use it. If it is zero, disks are not measured and all new packs are in Dir.
	Reserve vfs.Reserve
	// OpenFolder, if set, opens the root of a folder for Store.For. It must fail unless the folder is
	// really there, and must be safe for concurrent use.
	OpenFolder func(id.Folder) (vfs.FS, error)
	// Log receives diagnostics. If it is nil, they are discarded.
	Log *slog.Logger
	// Broken, if set, is called once when a failed sync makes the store read-only. It must not
	// block or call the store.
	Broken func(error)
	// PackBytes is the size at which a new pack is started. The default is 256 MiB and the
	// maximum is 1 GiB.
	PackBytes int64
	// Workers limits the hashing goroutines of one Ingest. The default is GOMAXPROCS.
	Workers int

	fs    packFS                          // test hook; defaults to osFS
	clone func(to, from vfs.Handle) error // test hook; defaults to vfs.Clone
}

// withDefaults returns o with its unset fields filled in.
func (o Options) withDefaults() Options {
	if o.PackBytes == 0 {
		o.PackBytes = defaultPackBytes
	}
	o.PackBytes = min(o.PackBytes, maxPackBytes)
	if o.Workers <= 0 {
		o.Workers = runtime.GOMAXPROCS(0)
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.FS != nil {
		o.Dir = ""
		o.fs = virtualFS{o.FS}
	}
	if o.fs == nil {
		o.fs = osFS{}
	}
	if o.clone == nil {
		o.clone = vfs.Clone
	}
	return o
}

// Store is a node's chunk store. It is safe for concurrent use. Only one Store
// may use a directory at a time, which the daemon's lock file ensures.
type Store struct {
	state      *writeState
	packs      *packSet
	index      *index
	pins       *pinSet
	leases     *leaseSet
	cloneSet   *cloneSet
	writer     *writer
	fileReader *fileReader
	objects    *objectReader
	ingester   *ingester
	collector  *collector
	recovery   *recovery
	files      *Files
	clones     *Clones
	verifier   *Verifier
}

// Open opens or creates the store in o.Dir. It recovers from a crash by indexing
// the records written since the last sync and truncating incomplete ones.
func Open(o Options) (*Store, error) {
	if o.KV == nil {
		return nil, errors.New("open chunk store: no key-value store given")
	}
	o = o.withDefaults()
	if o.FS == nil {
		if err := os.MkdirAll(o.Dir, 0o700); err != nil {
			return nil, fmt.Errorf("open chunk store: %w", err)
		}
	}
	s := newStore(o)
	ctx := context.Background()
	err := s.packs.fs.load()
	if err == nil {
		err = s.collector.removeCondemned(ctx)
	}
	if err == nil {
		err = s.recovery.run(ctx)
	}
	if err == nil {
		err = s.cloneSet.recover(ctx, s.Rows) // needs the manifests in the packs
	}
	if err != nil {
		return nil, fmt.Errorf("open chunk store %q: %w", o.Dir, err)
	}
	return s, nil
}

// newStore creates the components in dependency order.
func newStore(o Options) *Store {
	db, log := o.KV, o.Log
	maintenance := new(sync.Mutex)
	verified := newVerifiedSet()
	state := &writeState{log: log, onBroken: o.Broken}
	leases := newLeaseSet()
	dirs := &folderFS{packFS: o.fs, dir: o.Dir, openRoot: o.OpenFolder}
	packs := &packSet{dir: o.Dir, fs: dirs, log: log, handles: newHandleCache(o.Dir, dirs)}
	index := newIndex(db, log)
	pins := &pinSet{index: index}
	damage := newDamageLog(db, log, index)
	locations := &locationIndex{db: db, log: log, state: state, index: index}
	cloneSet := &cloneSet{
		db: db, log: log, index: index, damage: damage, locations: locations,
		path: o.Clones, reflink: o.clone, verified: newVerifiedSet(),
	}

	appender := &appender{dir: o.Dir, fs: dirs, maxBytes: o.PackBytes, log: log, active: make(map[id.Folder]*openPack)}
	writer := &writer{
		db: db, state: state, packs: packs, appender: appender,
		space: &allocator{reserve: o.Reserve, main: o.space, dirs: dirs},
		index: index, pins: pins, damage: damage, verified: verified,
	}
	packReader := &packReader{log: log, packs: packs, index: index, pins: pins, damage: damage, verified: verified}
	fileReader := &fileReader{opener: o.Files, index: index, locations: locations, cloneSet: cloneSet}
	objects := &objectReader{
		log: log, packs: packs, index: index, pins: pins, locations: locations,
		cloneSet: cloneSet, packReader: packReader, fileReader: fileReader,
	}
	ingester := &ingester{
		workers: o.Workers, state: state, leases: leases,
		locations: locations, writer: writer, objects: objects,
	}

	return &Store{
		state: state, packs: packs, index: index, pins: pins, leases: leases, cloneSet: cloneSet,
		writer: writer, fileReader: fileReader, objects: objects, ingester: ingester,
		collector: &collector{
			db: db, log: log, maintenance: maintenance, state: state, packs: packs,
			index: index, pins: pins, leases: leases, damage: damage, cloneSet: cloneSet,
			writer: writer, fileReader: fileReader, objects: objects,
		},
		recovery: &recovery{
			db: db, log: log, maintenance: maintenance, packBytes: o.PackBytes,
			packs: packs, index: index, damage: damage, writer: writer,
		},
		files: &Files{
			locations: locations, writer: writer, fileReader: fileReader,
			objects: objects, ingester: ingester, mu: new(sync.RWMutex), retiring: make(map[uint64]int),
		},
		clones: &Clones{
			log: log, maintenance: maintenance, state: state, index: index,
			locations: locations, cloneSet: cloneSet, writer: writer,
			packReader: packReader, fileReader: fileReader, objects: objects,
		},
		verifier: &Verifier{
			db: db, packs: packs, index: index, pins: pins, leases: leases,
			damage: damage, locations: locations, cloneSet: cloneSet, writer: writer,
			packReader: packReader, objects: objects, ingester: ingester,
		},
	}
}

// Close syncs the store and closes its files. No other calls may be in progress.
func (s *Store) Close() error {
	err := s.Sync(context.Background())
	if !s.state.close() {
		return nil
	}
	err = errors.Join(err, s.writer.appender.close())
	s.packs.handles.closeAll()
	return errors.Join(err, s.cloneSet.close())
}

// For returns a view of s that writes on behalf of folder f. When the disk of Options.Dir runs short
// and the folder's disk has more room, new chunks go to FolderPacks in that folder. All views read
// the same objects, and closing one closes the store.
func (s *Store) For(f id.Folder) *Store {
	in := *s.ingester
	in.folder = f
	files := *s.files
	files.ingester = &in
	view := *s
	view.ingester = &in
	view.files = &files
	return &view
}

// Files returns the component that tracks chunks in working files.
func (s *Store) Files() *Files { return s.files }

// Clones returns the component that stores files as reflinks.
func (s *Store) Clones() *Clones { return s.clones }

// Verifier returns the component that finds and repairs corruption.
func (s *Store) Verifier() *Verifier { return s.verifier }

// Ingest splits the first size bytes of r into chunks, stores the new ones as m
// specifies and packs the manifest. The file is readable immediately and durable
// after Sync. Each call uses less than 32 MiB of memory.
//
// Ingest returns ErrChanged if r is too short. Detecting other concurrent changes
// to r is up to the caller, which must also hold a Lease until it has stored a
// durable reference to the file.
func (s *Store) Ingest(ctx context.Context, r io.ReaderAt, size int64, m Mode) (File, error) {
	return s.ingester.ingest(ctx, r, size, m)
}

// PackFile packs the chunks of f that are not yet stored, reading them from r.
// It completes an Ingest in Locate mode. If some chunks have changed, it packs
// the others and returns ErrChanged.
func (s *Store) PackFile(ctx context.Context, f File, r io.ReaderAt) error {
	return s.ingester.packFile(ctx, f, r)
}

// Put verifies that data is the content of object d and packs it unless it is already stored.
// It does not retain data. The object is readable immediately and durable after Sync.
func (s *Store) Put(ctx context.Context, k Kind, d id.Digest, data []byte) error {
	if err := Verify(k, d, data); err != nil {
		return err
	}
	return s.ingester.put(ctx, key{k, d}, data)
}

// PutNodes validates and packs encoded manifest nodes and returns their IDs.
func (s *Store) PutNodes(ctx context.Context, nodes [][]byte) ([]id.Digest, error) {
	return s.ingester.putNodes(ctx, nodes)
}

// EnsureStored packs chunk d from a working file, which it reads through r, unless a pack or clone has
// a verified copy. It returns ErrMissing if there is no local copy. The chunk is durable after Sync.
// If space is low, it returns ErrNoSpace instead, to leave room for new changes.
func (s *Store) EnsureStored(ctx context.Context, d id.Digest, r *Reader) error {
	k := key{Chunk, d}
	if ok, err := s.ingester.stored(ctx, k); ok || err != nil {
		return err
	}
	if s.Space().Low {
		return ErrNoSpace
	}
	buf := getBuf(MaxChunk)
	defer putBuf(buf)
	data, err := r.Get(ctx, d, Chunk, *buf)
	if err != nil {
		return err
	}
	return s.ingester.put(ctx, k, data)
}

// IsStored reports whether packs or clones have verified copies of the manifest and all chunks of f.
// It returns false if that cannot be determined. Like EnsureStored, it moves chunks that are on another
// folder's disk to the main directory.
func (s *Store) IsStored(ctx context.Context, f File) bool {
	defer s.Lease()()
	for row, err := range s.objects.rows(ctx, f, nil) {
		if err != nil {
			return false
		}
		if stored, _ := s.ingester.stored(ctx, key{Chunk, row.ID}); !stored {
			return false
		}
	}
	return true
}

// Retain is like IsStored, but does not verify a chunk that the folder can use where it is. A caller that holds a
// Lease may then refer to f in the folder that was passed to For, whichever folder it was stored for.
func (s *Store) Retain(ctx context.Context, f File) bool {
	defer s.Lease()()
	isCloned, _ := s.clones.Has(f)
	for row, err := range s.objects.rows(ctx, f, nil) {
		if err != nil {
			return false
		}
		k := key{Chunk, row.ID}
		p, isPacked, err := s.objects.pins.lookup(k)
		if err != nil {
			return false
		}
		isInMainDir := isPacked && s.objects.packs.fs.link(p.pack).folder == mainDir
		if isCloned || isInMainDir {
			continue
		}
		if stored, _ := s.ingester.stored(ctx, k); !stored {
			return false
		}
	}
	return true
}

// SeemsStored is like IsStored, but trusts the index and reads no chunks. It is for planning.
func (s *Store) SeemsStored(ctx context.Context, f File) bool {
	if cloned, _ := s.clones.Has(f); cloned {
		return true
	}
	for row, err := range s.objects.rows(ctx, f, nil) {
		if err != nil {
			return false
		}
		_, packed, _ := s.index.find(key{Chunk, row.ID})
		if packed || IsZero(row.ID, row.Len) {
			continue
		}
		if clones, _ := s.cloneSet.locationsOf(row.ID); len(clones) == 0 {
			return false
		}
	}
	return true
}

// Sync makes all completed writes durable. Concurrent callers share one round of
// fsyncs, which continues even if a waiting caller's ctx is canceled. If the
// round fails, the store becomes read-only; see ErrBroken.
func (s *Store) Sync(ctx context.Context) error { return s.writer.sync(ctx) }

// Get returns the verified content of object d, using buf if it is large enough. It tries
// packs, clones and working files in that order, and forgets copies that turn out to be
// corrupt. It returns a *MissingError if there is no intact copy.
func (s *Store) Get(ctx context.Context, d id.Digest, k Kind, buf []byte) ([]byte, error) {
	return s.objects.get(ctx, key{k, d}, buf)
}

// Raw returns object d in its stored form, which Decode accepts. For packed objects only the
// checksum is verified, because the receiver verifies the hash.
func (s *Store) Raw(ctx context.Context, d id.Digest, k Kind) (data []byte, zstd bool, err error) {
	return s.objects.raw(ctx, key{k, d}, nil, s.fileReader.open)
}

// Has reports for each chunk whether it is indexed. It does not read the data.
func (s *Store) Has(ids []id.Digest) []bool { return s.HasKind(Chunk, ids) }

// HasKind is like Has for objects of kind k.
func (s *Store) HasKind(k Kind, ids []id.Digest) []bool {
	out := make([]bool, len(ids))
	for i, d := range ids {
		out[i] = s.objects.has(key{k, d})
	}
	return out
}

// Detached reports whether an object is in a pack whose disk is absent, so that it may come back.
func (s *Store) Detached(k Kind, d id.Digest) bool {
	p, ok, err := s.objects.pins.lookup(key{k, d})
	return err == nil && ok && s.objects.packs.fs.detached(p.pack)
}

// Reader returns a new Reader, which the caller must close.
func (s *Store) Reader() *Reader {
	return &Reader{objects: s.objects, fileReader: s.fileReader, files: make(map[uint64]LocationFile)}
}

// Rows iterates over the chunks of f in order, keeping one manifest node per
// level in memory. If fetch is not nil, it is called with batches of missing
// nodes. The iteration ends at the first error: a *MissingError if a node is
// unavailable, or ErrCorrupt if the manifest is inconsistent with f.
func (s *Store) Rows(ctx context.Context, f File, fetch Fetch) iter.Seq2[Row, error] {
	return s.objects.rows(ctx, f, fetch)
}

// Assemble is like Rows but also reports whether each chunk is available locally, can be left
// as a hole or must be pulled.
func (s *Store) Assemble(ctx context.Context, f File, fetch Fetch) iter.Seq2[Piece, error] {
	return func(yield func(Piece, error) bool) {
		for r, err := range s.objects.rows(ctx, f, fetch) {
			p := Piece{Row: r}
			if err == nil {
				p = s.objects.pieceOf(r)
			}
			if !yield(p, err) {
				return
			}
		}
	}
}

// PieceOf looks up one chunk, as Assemble does for each chunk of a file.
func (s *Store) PieceOf(r Row) Piece { return s.objects.pieceOf(r) }

// Unpacked returns the number of bytes of f that are not in any pack. The manifest of f must be
// in the store.
func (s *Store) Unpacked(ctx context.Context, f File) (int64, error) {
	var n int64
	for r, err := range s.objects.rows(ctx, f, nil) {
		if err != nil {
			return 0, err
		}
		if IsZero(r.ID, r.Len) {
			continue
		}
		if _, ok, err := s.pins.lookup(key{Chunk, r.ID}); err != nil {
			return 0, err
		} else if !ok {
			n += int64(r.Len)
		}
	}
	return n, nil
}

// PackBytes returns the total synced size of the packs in bytes.
func (s *Store) PackBytes() (n int64, err error) {
	marks, err := s.index.watermarks()
	for _, m := range marks {
		n += m.to
	}
	return n, err
}

// NewTally returns an empty Tally.
func (s *Store) NewTally() *Tally {
	return &Tally{index: s.index, clones: s.Clones().cloneSet, objects: s.objects}
}

// Lease protects the existing packs, and the objects that the caller stores or
// finds, from garbage collection until release is called. Take a lease before
// Ingest or Put and release it once the objects have a durable reference.
//
// Lease never blocks. Collect waits for leases, so the holder of one must not
// wait for Collect. release may be called more than once.
func (s *Store) Lease() (release func()) { return s.leases.acquire() }

// Collect frees unreferenced objects while reads and writes continue. It can be
// interrupted safely at any point, and the statistics cover the work done even
// if it returns an error.
func (s *Store) Collect(ctx context.Context, o CollectOptions) (CollectStats, error) {
	return s.collector.collect(ctx, o)
}

// RebuildIndex recreates the index of packed objects from the packs. Locations
// are not affected. The caller must prevent concurrent writes, and concurrent
// reads may miss objects.
func (s *Store) RebuildIndex(ctx context.Context) error { return s.recovery.rebuild(ctx) }

// ReleaseCache frees cached index entries. Call it when the node becomes idle.
func (s *Store) ReleaseCache() { s.index.releaseCache() }
