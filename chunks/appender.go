package chunks

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// An openPack is a pack that is open for writing and may have unsynced records.
type openPack struct {
	n      uint32
	dir    id.Folder
	f      packFile
	end    int64 // offset after the last complete record
	synced int64 // records below this offset are durable and indexed
}

// An appender appends records to the active pack of a directory and starts a new pack when that is full.
type appender struct {
	dir      string
	fs       *folderFS
	log      *slog.Logger
	maxBytes int64 // pack size limit in bytes

	mu       sync.Mutex
	active   map[id.Folder]*openPack // by directory
	sealed   []*openPack             // closed to new records but not yet synced
	unsynced int64                   // bytes written since the last takeDirty
	next     uint32                  // number of the next pack
	dirDirty bool                    // a pack was created since the last directory sync
}

// A write triggers a sync when either of these limits is reached.
const (
	// maxUnsynced is in bytes. All writers share the packs, so this is how much of a large file a small save may have
	// to wait for.
	maxUnsynced = 32 << 20
	// maxSealed is in full packs. Recovery relies on it if the index is lost.
	maxSealed = 3
)

// resume sets the state found by recovery. active may be nil.
func (a *appender) resume(active *openPack, next uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.next = next
	if active != nil {
		a.active[mainDir] = active
	}
}

// write appends the records in b and calls done, with mu held, with the pack number and offset
// at which they start. full reports that a sync is due. A failed write seals the pack, because
// the state of its tail is unknown.
func (a *appender) write(to destination, b []byte, done func(n uint32, off int64)) (full bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if w := a.active[to.dir]; w != nil && w.end+int64(len(b)) > min(a.maxBytes, to.packBytes()) && w.end > pack.HeaderLen {
		a.seal(w)
	}
	if a.active[to.dir] == nil {
		if err := a.create(to.dir); err != nil {
			return false, err
		}
	}
	w := a.active[to.dir]
	if _, err := w.f.WriteAt(b, w.end); err != nil {
		// Try to remove the partial record.
		_ = w.f.Truncate(w.end)
		a.seal(w)
		return false, fmt.Errorf("write pack %q: %w", packName(w.n), err)
	}
	done(w.n, w.end)
	w.end += int64(len(b))
	a.unsynced += int64(len(b))
	return a.unsynced >= maxUnsynced || len(a.sealed) >= maxSealed, nil
}

// seal closes an active pack to new records. The caller must hold mu.
func (a *appender) seal(w *openPack) {
	a.sealed = append(a.sealed, w)
	delete(a.active, w.dir)
}

// create starts the next pack. The caller must hold mu.
func (a *appender) create(dir id.Folder) error {
	name := packName(a.next)
	f, err := a.fs.createIn(dir, a.next)
	if err != nil {
		if errors.Is(err, fs.ErrExist) || dir != mainDir {
			a.next++ // skip any file or link left by a failed attempt
		}
		return fmt.Errorf("create pack %q: %w", name, err)
	}
	a.next++
	if _, err := f.WriteAt(pack.AppendHeader(nil, uint64(a.next-1)), 0); err != nil {
		err = errors.Join(err, f.Close(), a.fs.Remove(filepath.Join(a.dir, name)))
		return fmt.Errorf("write pack %q: %w", name, err)
	}
	a.dirDirty = true
	a.active[dir] = &openPack{n: a.next - 1, dir: dir, f: f, end: pack.HeaderLen, synced: 0}
	return nil
}

// sealIfActive ensures that no more records are appended to pack n.
func (a *appender) sealIfActive(n uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range a.active {
		if w.n == n {
			a.seal(w)
		}
	}
}

// A dirtyPack is a pack that a sync round makes durable up to end.
type dirtyPack struct {
	*openPack
	end    int64
	sealed bool
}

// takeDirty returns the packs that need an fsync and whether the directory needs
// one. It calls snapshot before any further record can be written.
func (a *appender) takeDirty(snapshot func()) (packs []dirtyPack, dirDirty bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range a.sealed {
		packs = append(packs, dirtyPack{w, w.end, true})
	}
	for _, w := range a.active {
		if w.end > w.synced {
			packs = append(packs, dirtyPack{w, w.end, false})
		}
	}
	a.sealed = nil
	a.unsynced = 0
	dirDirty = a.dirDirty
	a.dirDirty = false
	snapshot()
	return packs, dirDirty
}

// markSynced records that packs are durable and closes the sealed ones.
func (a *appender) markSynced(packs []dirtyPack) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range packs {
		p.synced = p.end
		if p.sealed {
			if err := p.f.Close(); err != nil {
				// The fsync succeeded, so the data is safe.
				a.log.Warn("cannot close a pack", "pack", packName(p.n), "error", err)
			}
		}
	}
}

// closeSealed closes the sealed packs of a sync round that has failed. The appender no longer has them, so they
// would stay open after the store is closed, and Windows could then neither move nor remove them.
func closeSealed(packs []dirtyPack) {
	for _, p := range packs {
		if p.sealed {
			_ = p.f.Close() // The round's own error is reported.
		}
	}
}

// nextNumber returns the number that the next pack will get.
func (a *appender) nextNumber() uint32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.next
}

// close closes the open packs without syncing them.
func (a *appender) close() (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range slices.AppendSeq(a.sealed, maps.Values(a.active)) {
		err = errors.Join(err, w.f.Close())
	}
	a.sealed = nil
	clear(a.active)
	return err
}
