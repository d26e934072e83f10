package local

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// The user's changes are recorded before they are durable. Their rows carry the current epoch, and
// the rows that they replace go to an undo log, until package recovery has fsynced that epoch.

// DiskState is what a node needs to know about a folder's disk after a power loss.
type DiskState struct {
	// Boot identifies the system boot and the mount, or is "" if they are unknown. See vfs.BootID.
	Boot string `json:"boot"`
	// Clean is true if the folder was stopped with everything fsynced.
	Clean bool `json:"clean,omitempty"`
	// Durable is the newest epoch whose files are all durable.
	Durable uint64 `json:"durable"`
	// SyncFailed is true if an fsync has failed since the system started.
	SyncFailed bool `json:"sync_failed,omitempty"`
	// Checked is when the disk was last checked for damage, in Unix nanoseconds by its own clock.
	Checked int64 `json:"checked,omitempty"`
	// Held has the mtime, by inode number, of each file that may be damaged and awaits the user's decision.
	Held map[uint64]int64 `json:"held,omitempty"`
}

// DiskState returns what SetDiskState stored.
func (d *DB) DiskState(f id.Folder) (s DiskState, ok bool, err error) {
	v, ok, err := d.kv.Get(folderKey(keyDisk, f))
	if err != nil || !ok {
		return s, false, err
	}
	if err := json.Unmarshal(v, &s); err != nil {
		return s, false, fmt.Errorf("decode disk state: %w", err)
	}
	return s, true, nil
}

// SetDiskState stores a folder's disk state.
func (b *Batch) SetDiskState(f id.Folder, s DiskState) {
	v, _ := json.Marshal(s) // No field can fail.
	b.kv.Set(folderKey(keyDisk, f), v)
}

// maxDirty is the number of entries above which it is faster to sync the whole filesystem.
const maxDirty = 64

// Dirty lists the files and directories that need an fsync.
type Dirty struct {
	Entries map[entry.ID]bool
	All     bool // Entries is incomplete
	last    time.Time
}

// dirtyFolders has the dirty entries of each folder.
type dirtyFolders map[id.Folder]*Dirty

func (all dirtyFolders) of(f id.Folder) *Dirty {
	if all[f] == nil {
		all[f] = &Dirty{Entries: map[entry.ID]bool{}}
	}
	return all[f]
}

func (d *Dirty) add(e entry.ID) {
	if !d.All {
		d.Entries[e] = true
		d.All = len(d.Entries) > maxDirty
	}
}

func (d *DB) addDirty(all dirtyFolders) {
	d.dirtyMu.Lock()
	defer d.dirtyMu.Unlock()
	for f, more := range all {
		dirty := d.dirty.of(f)
		dirty.All = dirty.All || more.All
		dirty.last = time.Now()
		for e := range more.Entries {
			dirty.add(e)
		}
		if waiting := d.dirtied[f]; waiting != nil {
			close(waiting)
			delete(d.dirtied, f)
		}
	}
}

// AwaitDirty returns once the folder has a dirty entry. It fails only if ctx is done first.
func (d *DB) AwaitDirty(ctx context.Context, f id.Folder) error {
	d.dirtyMu.Lock()
	if d.dirty[f] != nil {
		d.dirtyMu.Unlock()
		return nil
	}
	if d.dirtied[f] == nil {
		d.dirtied[f] = make(chan struct{})
	}
	dirtied := d.dirtied[f]
	d.dirtyMu.Unlock()
	select {
	case <-dirtied:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// MarkDirty makes the current epoch cover the whole folder.
func (d *DB) MarkDirty(f id.Folder) { d.addDirty(dirtyFolders{f: {All: true}}) }

// LastDirtied returns when the folder last got a dirty entry, or zero if it has none.
func (d *DB) LastDirtied(f id.Folder) time.Time {
	d.dirtyMu.Lock()
	defer d.dirtyMu.Unlock()
	if dirty := d.dirty[f]; dirty != nil {
		return dirty.last
	}
	return time.Time{}
}

// EndEpoch starts a new epoch. It returns the previous one, and what must be fsynced to make the
// folder durable up to it. No batch may be updating the folder's rows.
func (d *DB) EndEpoch(f id.Folder) (ended uint64, dirty Dirty, err error) {
	d.dirtyMu.Lock()
	defer d.dirtyMu.Unlock()
	if ended, err = d.nextEpoch(); err == nil {
		dirty = *d.dirty.of(f)
		delete(d.dirty, f)
	}
	return ended, dirty, err
}

// firstEpoch starts an epoch that no row has.
func (d *DB) firstEpoch() error {
	v, _, err := d.kv.Get(miscKey("epoch"))
	if err != nil {
		return err
	}
	if len(v) == 8 {
		d.epoch.Store(binary.BigEndian.Uint64(v))
	}
	_, err = d.nextEpoch()
	return err
}

// nextEpoch stores the new number before any row can have it.
func (d *DB) nextEpoch() (ended uint64, err error) {
	ended = d.epoch.Load()
	b := d.kv.NewBatch()
	b.Set(miscKey("epoch"), binary.BigEndian.AppendUint64(nil, ended+1))
	if err := b.Commit(false); err != nil {
		return 0, err
	}
	d.epoch.Store(ended + 1)
	return ended, nil
}

// trackDurability notes what must be fsynced when r replaces old, and returns the epoch of r.
func (b *Batch) trackDurability(f id.Folder, old, r Row) uint64 {
	same := old.Location == r.Location && old.Stat.Same(r.Stat)
	switch {
	case r.Fsynced:
		return 0
	case same && old.Stat.MayHaveMoved(r.Stat):
		// A directory was renamed and back. No proposal will sync this row, which is the only evidence.
		b.needsSync = true
	case same && r.Epoch != 0 && r.ID == old.ID: // Dirty knows the file only by its ID.
		return r.Epoch
	}
	epoch, dirty := b.db.epoch.Load(), b.dirty.of(f)
	if r.Exists() {
		dirty.add(r.ID)
		dirty.add(r.Parent)
	}
	if old.Exists() && !old.OffDisk() {
		dirty.add(old.Parent)
		key := binary.BigEndian.AppendUint64(undoKey(f, epoch), b.db.lastUndo.Add(1))
		b.kv.Set(fields.AppendText(append(key, old.Parent[:]...), old.Name), AppendRow(nil, old))
	}
	return epoch
}

func undoKey(f id.Folder, epoch uint64) []byte {
	return binary.BigEndian.AppendUint64(folderKey(keyUndo, f), epoch)
}

// UndoLog returns the rows that a power loss may have taken the disk back to, oldest first.
func (d *DB) UndoLog(f id.Folder) (rows []Row, err error) {
	first := undoKey(f, 0)
	it, err := d.kv.Iter(first, kv.PrefixEnd(folderKey(keyUndo, f)))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		var l entry.Location
		key := fields.NewReader(it.Key()[len(first)+8:])
		key.Copy(l.Parent[:])
		l.Name = key.Text(id.MaxComponent)
		r, err := DecodeRow(l, it.Value())
		if err != nil {
			return nil, err
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// TrimUndoLog drops the undo log of the epochs in (after, last].
func (b *Batch) TrimUndoLog(f id.Folder, after, last uint64) {
	b.kv.DeleteRange(undoKey(f, after+1), undoKey(f, last+1))
}
