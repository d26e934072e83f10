package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// keyRound is the key of the tail's round in the stable store. A log without it has no tail.
var keyRound = []byte("TailRound")

// Disk is the Backend that Open returns. A transaction of its database takes two flushes, so appends collect in
// the tail, where they take one. Any other change of the entries first moves those of the tail to the database.
type Disk struct {
	Backend // the database

	path string // of the tail
	log  *slog.Logger

	// writing is held during each change of the entries, and guards the fields below.
	writing sync.Mutex
	file    vfs.File // nil until the first record is written
	round   uint64   // 0 if there is no tail
	used    int      // bytes of the tail that may have been written in this round
	damaged bool     // the tail has bad sectors, and must be replaced before it is written

	// recent has the consecutive entries that follow those of the database. Changing it takes both locks.
	mu     sync.RWMutex
	recent []*raft.Log
}

// loadTail reads the tail. After ErrCorrupt, d has the entries before the damage.
func (d *Disk) loadTail() (err error) {
	d.round, err = d.GetUint64(keyRound)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	// The round is not continued, because a new record could mix with the sectors of an incomplete one.
	d.used = tailSize
	tail, err := d.readTail()
	if err != nil {
		return err
	}
	last, err := d.Backend.LastIndex()
	if err != nil {
		return err
	}
	entries, damage := tail.entries(d.round)
	// A crash may have come between the two steps of storeInDatabase.
	entries = slices.DeleteFunc(entries, func(l *raft.Log) bool { return l.Index <= last })
	if !follows(entries, last) {
		return fmt.Errorf("%w: its tail does not follow entry %d", ErrCorrupt, last)
	}
	d.recent = entries
	if damage != nil {
		return damage
	}
	d.damaged = slices.ContainsFunc(tail, sector.isDamaged)
	if d.damaged {
		d.log.Warn("an unused part of the raft log is damaged; nothing is lost, but check the disk for errors", "file", d.path)
	}
	return nil
}

func (d *Disk) readTail() (sectors, error) {
	if err := dropPageCache(d.path); err != nil {
		return nil, err
	}
	f, err := os.Open(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: its tail is missing", ErrCorrupt)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	tail, err := readSectors(retryReader{f, d.log})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return tail, nil
}

// follows reports whether entries continue a log that ends at last.
func follows(entries []*raft.Log, last uint64) bool {
	for i, l := range entries {
		if l.Index != last+1+uint64(i) {
			return false
		}
	}
	return true
}

// LastIndex implements raft.LogStore.
func (d *Disk) LastIndex() (uint64, error) {
	if recent := d.recentEntries(); len(recent) > 0 {
		return recent[len(recent)-1].Index, nil
	}
	return d.Backend.LastIndex()
}

// GetLog implements raft.LogStore.
func (d *Disk) GetLog(index uint64, l *raft.Log) error {
	recent := d.recentEntries()
	if len(recent) == 0 || index < recent[0].Index || index > recent[len(recent)-1].Index {
		return d.Backend.GetLog(index, l)
	}
	*l = *recent[index-recent[0].Index]
	l.Data = bytes.Clone(l.Data) // The database's decoder overwrites it if the caller reuses l.
	return nil
}

func (d *Disk) recentEntries() []*raft.Log {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.recent
}

func (d *Disk) setRecent(entries []*raft.Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.recent = entries
}

// StoreLog implements raft.LogStore.
func (d *Disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. The entries are durable when it returns nil.
func (d *Disk) StoreLogs(entries []*raft.Log) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	last, err := d.LastIndex()
	if err != nil {
		return err
	}
	length := 0 // at least that of the encoding
	for _, l := range entries {
		length += EntrySize(l)
	}
	appends := last > 0 && follows(entries, last) // FirstIndex relies on the database having the first entry.
	fits := d.used+recordSize(length) <= tailSize
	if !appends || !fits {
		return d.storeInDatabase(entries)
	}
	err = d.openTail()
	if errors.Is(err, syscall.EIO) {
		return err
	}
	if err != nil {
		// Running out of space or descriptors need not stop a node whose database still has room.
		d.log.Debug("cannot open the tail of the raft log", "error", err)
		return d.storeInDatabase(entries)
	}
	return d.storeInTail(encodeEntries(entries))
}

// openTail creates the tail if there is none. It is durable before the database refers to it.
//
// It also replaces a damaged tail, because a bad block that came to follow the last record would pass for
// a lost one. No record is lost with the old file: the round has none until the file is open.
func (d *Disk) openTail() error {
	if d.file != nil {
		return nil
	}
	if d.round == 0 || d.damaged {
		if err := atomicfile.Write(d.path, emptyTail(), 0o600); err != nil {
			return err
		}
		d.damaged = false
	}
	f, err := vfs.Default.OpenReadWrite(d.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	d.file = f
	return nil
}

func (d *Disk) storeInTail(data []byte) error {
	entries, err := decodeEntries(data) // a copy, because Raft still owns the originals
	if err != nil {
		return err
	}
	if d.round == 0 {
		if err := d.startRound(); err != nil {
			return err
		}
	}
	offset := d.used
	record := encodeRecord(d.round, offset, data)
	d.used = tailSize // No record may follow one that has failed.
	if _, err := d.file.WriteAt(record, int64(offset)); err != nil {
		return err
	}
	if err := d.file.SyncData(); err != nil {
		return &fs.PathError{Op: "sync", Path: d.path, Err: err}
	}
	d.used = offset + len(record)
	d.setRecent(append(d.recent, entries...))
	return nil
}

// storeInDatabase stores the tail's entries followed by more, and only then empties the tail.
func (d *Disk) storeInDatabase(more []*raft.Log) error {
	if entries := slices.Concat(d.recent, more); len(entries) > 0 {
		if err := d.Backend.StoreLogs(entries); err != nil {
			return err
		}
		d.setRecent(nil)
	}
	if d.used == 0 {
		return nil
	}
	return d.startRound()
}

// startRound durably makes all records of the tail obsolete.
func (d *Disk) startRound() error {
	d.used = tailSize // After a failure, it is unknown which round the database has.
	if err := d.SetUint64(keyRound, d.round+1); err != nil {
		return err
	}
	d.round++
	d.used = 0
	return nil
}

// DeleteRange implements raft.LogStore.
func (d *Disk) DeleteRange(lo, hi uint64) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	// Otherwise the tail would bring deleted entries back after a restart.
	if err := d.storeInDatabase(nil); err != nil {
		return err
	}
	return d.Backend.DeleteRange(lo, hi)
}

// Close writes nothing, so every start reads the log as it would after a crash.
func (d *Disk) Close() (err error) {
	d.writing.Lock()
	defer d.writing.Unlock()
	if d.file != nil {
		err = d.file.Close()
		d.file = nil
	}
	d.used = tailSize // Later writes go to the database, which refuses them.
	return errors.Join(err, d.Backend.Close())
}
