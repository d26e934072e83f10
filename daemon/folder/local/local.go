package local

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// DB is the open local store.
type DB struct {
	kv       *kv.DB
	nextFile atomic.Uint64
	epoch    atomic.Uint64
	// rows caches reads of the synced trees, and displaced those of displaced files. They are apart because each
	// displaced file is dropped by a batch of its own, which would empty the cache of the trees throughout a mass deletion.
	rows, displaced kv.ReadAhead
	// dirs maps a dirKey to an entry.ID. It is replaced when any directory is moved or deleted.
	// missingDirs has the keys that were not found since the last batch.
	dirs, missingDirs atomic.Pointer[sync.Map]

	dirtyMu  sync.Mutex
	dirty    dirtyFolders
	dirtied  map[id.Folder]chan struct{} // closed when a clean folder gets a dirty entry
	lastUndo atomic.Uint64               // orders the undo log
}

// Options configures Open.
type Options struct {
	InMemory bool   // for tests
	FS       vfs.FS // replaces the filesystem, for simulations
	Log      *slog.Logger
	Fatal    func(error) // see kv.Options
	Damaged  func(error) // see kv.Options

	MemtableBytes uint64 // see kv.Options; for simulations
}

// Open opens the store in dir, and creates it if necessary.
func Open(dir string, o Options) (*DB, error) {
	k, err := kv.Open(dir, kv.Options{InMemory: o.InMemory, FS: o.FS, Log: o.Log, Fatal: o.Fatal, OnCorruption: o.Damaged, MemtableBytes: o.MemtableBytes})
	if err != nil {
		return nil, fmt.Errorf("open local index: %w", err)
	}
	d := &DB{kv: k, dirty: dirtyFolders{}, dirtied: make(map[id.Folder]chan struct{})}
	d.rows.DB = k
	d.displaced.DB = k
	d.missingDirs.Store(new(sync.Map))
	d.dirs.Store(new(sync.Map))
	last, err := d.lastFile()
	if err != nil {
		return nil, errors.Join(err, k.Close())
	}
	d.nextFile.Store(last)
	if !o.InMemory {
		fs := o.FS
		if fs == nil {
			fs = kv.RealFS()
		}
		if err := d.countOpen(fs, dir); err != nil {
			return nil, errors.Join(fmt.Errorf("open local index: %w", err), k.Close())
		}
	}
	if err := d.firstEpoch(); err != nil {
		return nil, errors.Join(err, k.Close())
	}
	return d, nil
}

// KV returns the underlying store, which also holds the chunk index.
func (d *DB) KV() *kv.DB { return d.kv }

// Close closes the store.
func (d *DB) Close() error { return d.kv.Close() }

// NewFile returns a file number that was never used before.
func (d *DB) NewFile() uint64 { return d.nextFile.Add(1) }

// lastFile returns the highest stored file number. Numbers that were never stored may be reused.
func (d *DB) lastFile() (uint64, error) {
	v, ok, err := d.kv.Get(miscKey("last-file"))
	if err != nil || !ok || len(v) != 8 {
		return 0, err
	}
	return binary.BigEndian.Uint64(v), nil
}

// DisplacedFile returns the number of the displaced file at p, or 0 if it has none.
func (d *DB) DisplacedFile(f id.Folder, p id.Path) (uint64, error) {
	v, ok, err := d.displaced.Get(displacedKey(f, p))
	if err != nil || !ok || len(v) != 8 {
		return 0, err
	}
	return binary.BigEndian.Uint64(v), nil
}

// DisplacedFiles returns the numbers of a folder's displaced files by path.
func (d *DB) DisplacedFiles(f id.Folder) (out map[id.Path]uint64, err error) {
	prefix := folderKey(keyDisplaced, f)
	it, err := d.kv.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	out = make(map[id.Path]uint64)
	for it.Next() {
		if v := it.Value(); len(v) == 8 {
			out[id.Path(it.Key()[len(prefix):])] = binary.BigEndian.Uint64(v)
		}
	}
	return out, nil
}

// LateWrite returns the hash that was last proposed for the displaced file at p, or zero.
func (d *DB) LateWrite(f id.Folder, p id.Path) (content id.Digest, err error) {
	v, ok, err := d.kv.Get(lateWriteKey(f, p))
	if err == nil && ok && len(v) == len(content) {
		copy(content[:], v)
	}
	return content, err
}

// Item is one proposal of the durable queue.
type Item struct {
	Lane     id.Folder
	Sequence id.Sequence
	// Body is an encoded command.Body.
	Body []byte
}

// Queue calls fn with the lane's proposals from the given sequence on, in order.
func (d *DB) Queue(lane id.Folder, from id.Sequence, fn func(Item) error) (err error) {
	prefix := folderKey(keyQueue, lane)
	it, err := d.kv.Iter(queueKey(lane, from), kv.PrefixEnd(prefix))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		seq := id.Sequence(binary.BigEndian.Uint64(it.Key()[17:]))
		if err := fn(Item{Lane: lane, Sequence: seq, Body: append([]byte(nil), it.Value()...)}); err != nil {
			return err
		}
	}
	return nil
}

// Lanes returns the lanes that have proposals in the queue.
func (d *DB) Lanes() (out []id.Folder, err error) {
	lo := []byte{keyQueue}
	for {
		it, err := d.kv.Iter(lo, []byte{keyQueue + 1})
		if err != nil {
			return nil, err
		}
		found := it.Next()
		if found {
			out = append(out, id.Folder(it.Key()[1:17]))
		}
		if err := it.Close(); err != nil || !found {
			return out, err
		}
		// Skip the rest of the lane.
		lo = kv.PrefixEnd(folderKey(keyQueue, out[len(out)-1]))
	}
}

// LastSequence is the highest sequence that was ever queued in the lane.
func (d *DB) LastSequence(lane id.Folder) (id.Sequence, error) {
	v, ok, err := d.kv.Get(laneKey(lane))
	if err != nil || !ok || len(v) != 8 {
		return 0, err
	}
	return id.Sequence(binary.BigEndian.Uint64(v)), nil
}

// Folder is this node's mapping of one folder.
type Folder struct {
	ID   id.Folder `json:"id"`
	Root string    `json:"root"` // absolute path on this machine
	// Moved is true if the user has moved or copied the root, and the rows do not reflect that yet.
	Moved bool `json:"moved,omitempty"`
	// Diverged is true if the history was replaced, and the rows have not been compared with it yet.
	Diverged bool `json:"diverged,omitempty"`
	// Ahead is set with Diverged if the new history is a prefix of the old one.
	Ahead bool `json:"ahead,omitempty"`
	// PreviousOnly lists earlier "only" settings, until the paths that they excluded have been adopted.
	PreviousOnly []string `json:"previous_only,omitempty"`
	// NeedsReindex is true until the synced tree has been rebuilt from the disk.
	NeedsReindex bool `json:"index_lost,omitempty"`
	// NeedsLocations is true while the chunk index lacks the files of the synced tree.
	NeedsLocations bool `json:"locations_lost,omitempty"`
	// Applied has the optional attributes in which the disk follows the synced tree.
	Applied attrs.Scope `json:"applied,omitempty"`
}

// Folders returns all folders on this node.
func (d *DB) Folders() (out []Folder, err error) {
	it, err := d.kv.Iter([]byte{keyFolder}, []byte{keyFolder + 1})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		var f Folder
		if err := json.Unmarshal(it.Value(), &f); err != nil {
			return nil, fmt.Errorf("decode folder mapping: %w", err)
		}
		out = append(out, f)
	}
	return out, nil
}

// Members returns the value of the last SetMembers.
func (d *DB) Members() ([]byte, error) {
	v, _, err := d.kv.Get(miscKey("members"))
	return v, err
}

// SetMembers durably stores an encoded list of members. A node needs it to accept connections before
// it has the replicated state.
func (d *DB) SetMembers(data []byte) error {
	b := d.kv.NewBatch()
	b.Set(miscKey("members"), data)
	return b.Commit(true)
}

// Committed returns the highest log index that this node knows to be committed, 0
// if it knows none.
func (d *DB) Committed() (last uint64, err error) {
	it, err := d.kv.Iter(miscKey(committedName), kv.PrefixEnd(miscKey(committedName)))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if v := it.Value(); len(v) == 8 {
			last = max(last, binary.BigEndian.Uint64(v))
		}
	}
	return last, nil
}

// SetCommitted records a committed log index, which is durable after the next Sync. Calls must not be
// concurrent. It never lowers the index; only NewHistory and ShorterHistory do.
func (d *DB) SetCommitted(n uint64) error {
	b := d.kv.NewBatch()
	if err := d.raiseIndex(b, miscKey(committedName), n); err != nil {
		b.Discard()
		return err
	}
	return b.Commit(false)
}

// raiseIndex makes b store the log index n under key, unless the stored one is at least as high.
func (d *DB) raiseIndex(b *kv.Batch, key []byte, n uint64) error {
	stored, _, err := d.kv.Get(key)
	if err != nil {
		return err
	}
	if len(stored) != 8 || binary.BigEndian.Uint64(stored) < n {
		b.Set(key, binary.BigEndian.AppendUint64(nil, n))
	}
	return nil
}
