package local

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Batch is a set of changes that are applied atomically.
type Batch struct {
	db        *DB
	kv        *kv.Batch
	maxFile   uint64
	dirty     dirtyFolders
	wroteTree bool // a key of the synced tree was set or deleted
	movedDirs bool
	needsSync bool
	err       error // a failed read, which Commit returns
	// Commit writes the new keys of the synced tree last, so that one entry can take over a key that
	// another has left. It writes them by kind, because the store inserts adjacent keys faster.
	rows, locations, inodes []pair
}

type pair struct{ key, value []byte }

// NewBatch starts a batch; end it with Commit or Discard.
func (d *DB) NewBatch() *Batch {
	return &Batch{db: d, kv: d.kv.NewBatch(), dirty: dirtyFolders{}}
}

// SetDisplaced records that a numbered file was replaced or removed, and is now at p.
func (b *Batch) SetDisplaced(f id.Folder, p id.Path, file uint64) {
	b.kv.Set(displacedKey(f, p), binary.BigEndian.AppendUint64(nil, file))
	b.setFile(f, entry.Root, p, file)
}

// DropDisplaced forgets a displaced file and its number.
func (b *Batch) DropDisplaced(f id.Folder, p id.Path, file uint64) {
	b.kv.Delete(displacedKey(f, p))
	if file != 0 {
		b.DropFile(file)
	}
}

// SetLateWrite records that new content of the displaced file at p has been queued.
func (b *Batch) SetLateWrite(f id.Folder, p id.Path, content id.Digest) {
	b.kv.Set(lateWriteKey(f, p), content[:])
}

// PruneLateWrites deletes the records of SetLateWrite, except for the paths in keep.
func (b *Batch) PruneLateWrites(f id.Folder, keep map[id.Path]bool) (err error) {
	prefix := folderKey(keyLateWrite, f)
	it, err := b.db.kv.Iter(prefix, kv.PrefixEnd(prefix))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if p := id.Path(it.Key()[len(prefix):]); !keep[p] {
			b.kv.Delete(lateWriteKey(f, p))
		}
	}
	return nil
}

// DropFile deletes the path of a numbered file.
func (b *Batch) DropFile(file uint64) { b.kv.Delete(fileKey(file)) }

// SetFilePath records the path of a numbered file that has no row yet.
func (b *Batch) SetFilePath(f id.Folder, p id.Path, file uint64) { b.setFile(f, entry.Root, p, file) }

// SetCommitted records a committed log index that a folder's rows depend on. See DB.Committed.
// It never lowers the index, because other rows may depend on the stored one. Only one open batch per
// folder may call it, and only once.
func (b *Batch) SetCommitted(f id.Folder, n uint64) {
	if b.err == nil {
		b.err = b.db.raiseIndex(b.kv, committedKey(f), n)
	}
}

// Enqueue adds a proposal to the queue. Its sequence number is never used again.
func (b *Batch) Enqueue(it Item) {
	b.kv.Set(queueKey(it.Lane, it.Sequence), it.Body)
	b.kv.Set(laneKey(it.Lane), binary.BigEndian.AppendUint64(nil, uint64(it.Sequence)))
}

// ReplaceQueued gives a queued proposal another body. Unlike Enqueue, it does not make it the last of its lane.
func (b *Batch) ReplaceQueued(it Item) { b.kv.Set(queueKey(it.Lane, it.Sequence), it.Body) }

// Dequeue removes a proposal whose outcome this node has applied.
func (b *Batch) Dequeue(lane id.Folder, s id.Sequence) { b.kv.Delete(queueKey(lane, s)) }

// ClearQueue removes the proposals of all lanes. If restart is true, their sequence numbers may be
// used again, which is safe only under a new key.
func (b *Batch) ClearQueue(restart bool) {
	b.kv.DeleteRange([]byte{keyQueue}, []byte{keyQueue + 1})
	if restart {
		b.kv.DeleteRange(miscKey(lanePrefix), kv.PrefixEnd(miscKey(lanePrefix)))
	}
}

// SetNote is like DB.SetNote.
func (b *Batch) SetNote(name string, data []byte) { b.kv.Set(noteKey(name), data) }

// SetFolder stores a folder's mapping.
func (b *Batch) SetFolder(f Folder) { setFolder(b.kv, f) }

func setFolder(b *kv.Batch, f Folder) {
	v, err := json.Marshal(f)
	if err != nil {
		panic("local: encode folder mapping: " + err.Error()) // no field can fail
	}
	b.Set(folderKey(keyFolder, f.ID), v)
}

// DropFolder deletes all records of a folder except its queued proposals.
func (b *Batch) DropFolder(f id.Folder) {
	for _, kind := range []byte{keyFolder, keyRow, keyLocation, keyInode, keyDisplaced, keyJournal, keyLateWrite, keySettings, keyHeld, keyDisk, keyUndo, keyCorrupt, keyFilesystem, keyTransaction, keyGeneration, keyOrigin, keyAside} {
		prefix := folderKey(kind, f)
		b.kv.DeleteRange(prefix, kv.PrefixEnd(prefix))
	}
	b.kv.Delete(committedKey(f))
	b.wroteTree = true
	b.movedDirs = true
}

// Empty reports whether nothing was written.
func (b *Batch) Empty() bool { return b.kv.Empty() && len(b.rows) == 0 }

// Commit makes the batch visible, and optionally durable.
func (b *Batch) Commit(durable bool) error {
	if b.err != nil {
		b.Discard()
		return b.err
	}
	for _, kind := range [][]pair{b.rows, b.locations, b.inodes} {
		for _, p := range kind {
			b.kv.Set(p.key, p.value)
		}
	}
	if b.maxFile != 0 {
		b.kv.Set(miscKey("last-file"), binary.BigEndian.AppendUint64(nil, max(b.maxFile, b.db.nextFile.Load())))
	}
	if err := b.kv.Commit(durable || b.needsSync); err != nil {
		return err
	}
	b.db.displaced.Invalidate()
	if b.wroteTree {
		b.db.rows.Invalidate()
	}
	if b.movedDirs {
		b.db.dirs.Store(new(sync.Map))
	}
	b.db.missingDirs.Store(new(sync.Map))
	b.db.addDirty(b.dirty)
	return nil
}

// Discard drops the batch.
func (b *Batch) Discard() { b.kv.Discard() }
