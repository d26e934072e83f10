// Package spool keeps uploads in temporary files until they are complete, so that a slow or broken
// upload never reaches the chunk store.
package spool

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
	"os"
	"path/filepath"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// measureBytes is how much is written to a File between two measurements of its disk.
	measureBytes = 1 << 20
	// A sender's unfinished uploads may take maxLead times the room that they leave to everyone else. Without a limit,
	// one sender could fill the disk with uploads that it never finishes, and no eviction would help.
	maxLead = 4
	// flushBytes is how much of a resumable upload is written between two flushes.
	flushBytes = 8 << 20
)

// flushTurn lets one upload at a time be flushed. Every save needs a flush of the same disk, and would otherwise wait
// behind the data of all the large uploads in progress.
var flushTurn sync.Mutex

// ErrNoSpace means that there is no room for an upload at present.
var ErrNoSpace = errors.New("the machine has too little free disk space for this save")

// ErrLost means that the part of an upload that had arrived is gone.
var ErrLost = errors.New("the data has been deleted")

// Cache is stored content that can give way to uploads, because it was only fetched to be read, or because a keeper holds
// it or soon will. It must be safe for concurrent use.
type Cache interface {
	// Cached returns its approximate size in bytes. It does not block.
	Cached() int64
	// MakeRoom waits until some of it has been evicted. It returns false if nothing can be evicted, or if all of it is less
	// than the given number of bytes. The caller must hold no lease on the chunk store.
	MakeRoom(bytes int64) bool
}

// Dir is a directory in which uploads wait. It is created on demand, and its owner must clean it at startup.
type Dir struct {
	Path    string
	Reserve vfs.Reserve
	// Trusted is true for the user's own uploads, which leave only the reserve free. All others leave twice
	// as much, so that the user's saves still have some room.
	Trusted bool
	// Cache, unless it is nil, is on the same disk. An upload that lacks room then waits for it to shrink.
	Cache Cache
}

// room returns how many bytes fit.
func (d Dir) room() (int64, error) {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return 0, err
	}
	dir, err := vfs.OpenReal(d.Path)
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	free, total, err := dir.Space()
	if measured := err == nil && total > 0; !measured {
		return math.MaxInt64, nil // If the disk fills up, a write fails.
	}
	reserve := d.Reserve.Of(total)
	if !d.Trusted {
		reserve *= 2
	}
	free -= min(free, reserve)
	return int64(min(free, math.MaxInt64)), nil
}

// Room returns how many bytes fit once the cache has given way, or math.MaxInt64 if that is not known. A guest may learn
// the result, so it is rounded down: the exact free space would show what happens in other folders.
func (d Dir) Room() (int64, error) {
	room, err := d.room()
	if err != nil || room == math.MaxInt64 {
		return room, err
	}
	if d.Cache != nil {
		room += min(d.Cache.Cached(), math.MaxInt64-room)
	}
	return d.blur(room), nil
}

func (d Dir) blur(room int64) int64 {
	if d.Trusted || room == math.MaxInt64 {
		return room
	}
	imprecision := max(0, bits.Len64(uint64(room))-3)
	return room >> imprecision << imprecision
}

// Admit returns ErrNoSpace if an upload that needs the given bytes exceeds Room, and so is not worth starting. It may
// wait for the Cache.
func (d Dir) Admit(bytes int64) error { return d.awaitRoom(bytes, d.blur) }

// awaitRoom waits until the given bytes fit in the room, as adjust has changed it.
func (d Dir) awaitRoom(bytes int64, adjust func(int64) int64) error {
	// Measure once more after MakeRoom has failed, because that may have followed an eviction for another upload.
	for mayGrow := d.Cache != nil; ; {
		room, err := d.room()
		if err != nil || bytes <= adjust(room) {
			return err
		}
		if !mayGrow {
			return ErrNoSpace
		}
		mayGrow = d.Cache.MakeRoom(bytes - room)
	}
}

// Create returns an empty File, which the caller must remove. Call Admit first.
func (d Dir) Create() (*File, error) {
	file, err := os.CreateTemp(d.Path, "upload-")
	if err != nil {
		return nil, fmt.Errorf("create a file for an upload: %w", err)
	}
	return &File{dir: d, file: file}, nil
}

// Resume returns the first size bytes of the File with a name, which is created if size is zero. The caller must
// close it.
func (d Dir) Resume(name string, size int64) (*File, error) {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return nil, fmt.Errorf("continue an upload: %w", err)
	}
	file, err := os.OpenFile(filepath.Join(d.Path, name), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("continue an upload: %w", err)
	}
	if err := shorten(file, size); err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("continue an upload: %w", err)
	}
	return &File{dir: d, file: file, size: size, isResumable: true}, nil
}

func shorten(file *os.File, size int64) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if info.Size() < size {
		return ErrLost
	}
	return file.Truncate(size)
}

// Complete is the data of an upload that may be on the disk already, and then needs no File of its own.
type Complete interface {
	io.Reader
	// Spooled returns all of the data, or nil if it must be read.
	Spooled() *io.SectionReader
}

// File has the part of an upload that has arrived. It is not safe for concurrent use.
type File struct {
	dir  Dir
	file *os.File
	size int64
	// isResumable is true if the data will have to be durable. Other files usually go before they reach the disk.
	isResumable bool
	syncErr     error
	// unfinished is the argument of CountWith, or nil.
	unfinished func() int64
}

// CountWith makes Write leave room for other senders. unfinished returns the bytes that all uploads of this file's
// sender have on the disk.
func (f *File) CountWith(unfinished func() int64) { f.unfinished = unfinished }

// Name returns the file's path.
func (f *File) Name() string { return f.file.Name() }

// Size returns the number of bytes that have been written.
func (f *File) Size() int64 { return f.size }

// Content returns what the file has now.
func (f *File) Content() *io.SectionReader { return io.NewSectionReader(f.file, 0, f.size) }

// Write appends data. It returns ErrNoSpace once the disk could not take the whole file a second time, as
// storing it does, or as CountWith says. It may wait for the directory's Cache.
func (f *File) Write(data []byte) (int, error) {
	after := f.size + int64(len(data))
	if f.size == 0 || after/measureBytes > f.size/measureBytes {
		needed := after
		if f.unfinished != nil {
			needed = max(needed, f.unfinished()/maxLead)
		}
		if err := f.dir.awaitRoom(needed, func(room int64) int64 { return room }); err != nil {
			return 0, err
		}
	}
	if _, err := f.file.WriteAt(data, f.size); err != nil {
		return 0, fmt.Errorf("write an upload: %w", err)
	}
	if f.isResumable && after/flushBytes > f.size/flushBytes {
		if err := f.Sync(); err != nil {
			return 0, fmt.Errorf("flush an upload: %w", err)
		}
	}
	f.size = after
	return len(data), nil
}

// Sync makes what has been written durable. Once it has failed it always does, because the system reports lost data
// only once.
func (f *File) Sync() error {
	flushTurn.Lock()
	defer flushTurn.Unlock()
	if f.syncErr == nil {
		f.syncErr = f.file.Sync()
	}
	return f.syncErr
}

// Close keeps the file for Resume. Only Sync says whether the writes have worked.
func (f *File) Close() { _ = f.file.Close() }

// Remove deletes the file. What it fails to delete goes at the next start.
func (f *File) Remove() {
	_ = f.file.Close()
	_ = fileops.Remove(f.file.Name())
}
