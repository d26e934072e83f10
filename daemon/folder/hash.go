package folder

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// hashWorkers is how many files are hashed at once: the disk of one and the
// processor of another; each large file uses further goroutines of its own.
const hashWorkers = 3

// hashStride is how many one of them takes at a time: few, for one may be large.
const hashStride = 4

// found is a path that the watcher handed over, with what was read of it.
type found struct {
	path id.Path
	told vfs.Stat // by the watcher
	// seen is when it became dirty, settled when nobody had written to it for a while.
	seen, settled time.Time
	disk          reconcile.Disk
	// file is the number under which chunk locations name the file, 0 if its
	// chunks are in packs.
	file uint64
	// used: a record names that number.
	used bool
	// counts: it takes something off the disk, or moves it.
	counts bool
	// from is where it was, if it was only moved.
	from id.Path
	// below is which files are recorded below it, where it took a directory's place.
	below weight
	// known: it is what the folder itself has put there meanwhile.
	known bool
	// was is what is recorded at its path; fresh: nothing is.
	was   vfs.Stat
	fresh bool
	// again: it changed while it was read; it comes back when it has settled.
	again bool
	// early: what it names may not be in this batch; it comes with the next one.
	early bool
	// ended, if not nil, returns when the bytes that were told were heard to be there no more; zero if they were not.
	ended func() time.Time
	// until is when the batch waits no more for it, if it is large; unread: it did not wait for all of it.
	until  time.Time
	unread bool
	// putOff: it is early because the batch had no time to begin with it; wasPutOff: the one before had none.
	putOff, wasPutOff bool
	// beside is where it was read, if not by the batch itself.
	beside *besideRead
	// overdue: it has been written again and again for so long that what is read of it counts, though it
	// is another by then. tries is how often it has come again.
	overdue bool
	tries   int
	turn    uint64 // of the batch since which it was read
	// unsure: a program may have written to it since without a trace in its times.
	unsure bool
	// gone: the user removed it while it was read.
	problem error
}

// newer reports whether st is of a later version than the watcher told, which is to come with the
// next batch: what it names may have been written since. Large files name nothing, and change while
// others are read; one that changes all the time would never be read.
func (fd *found) newer(st vfs.Stat) bool {
	return st.Size < chunks.LocateBytes && (!st.SameFile(fd.told) || st.MTime != fd.told.MTime) && fd.ordered()
}

// recorded is the stat for its record. If it is unsure that has no ctime, so the next scan has it read again.
func (fd *found) recorded() vfs.Stat {
	st := fd.disk.Stat
	if fd.unsure {
		st.CTime = 0
	}
	return st
}

// hashAll reads what the found paths hold. The chunks are stored, not yet durable. Small files
// come first, so that they have hardly changed since they were told. Where that takes long, some are put off.
func (e *Engine) hashAll(ctx context.Context, f vfs.FS, all []*found) error {
	until := time.Now().Add(e.besideFor)
	for _, fd := range all {
		if fd.until = until; fd.written() == 0 && isGitPack(fd.path) {
			fd.until = until.Add(max(0, orderFor-time.Since(fd.seen))) // a branch that names what is in it must not come before
		}
	}
	r := e.planReading(all, until)
	g, ctx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range min(hashWorkers, len(r.files)) {
		g.Go(func() error {
			n := vfs.NewDirCache(f)
			defer n.Close()
			for {
				to := int(next.Add(hashStride))
				for i := to - hashStride; i < min(to, len(r.files)); i++ {
					if err := ctx.Err(); err != nil {
						return err
					}
					off, err := e.putsOff(r, i)
					if fd := r.files[i]; off {
						fd.early, fd.putOff = true, true
					} else if err == nil {
						err = e.hashOne(ctx, n, fd)
					}
					if err != nil {
						return err
					}
				}
				if to >= len(r.files) {
					return nil
				}
			}
		})
	}
	return g.Wait()
}

// isGone reports whether nothing of the folder is at a path any more, for its directory may have gone too:
// no reason to list the path as one that cannot be read.
func isGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, vfs.ErrEscape)
}

// hashOne reads one file. A file that changes meanwhile is marked to come again.
func (e *Engine) hashOne(ctx context.Context, n vfs.DirCache, fd *found) error {
	h, err := n.Open(fd.path)
	if err != nil {
		fd.again, fd.problem = isGone(err), err
		if now, err := lstat(n, fd.path); err == nil && now.Kind != vfs.File {
			fd.again = true // a directory has taken its place: it is told again as one
		}
		return nil
	}
	passed := false
	defer func() {
		if !passed {
			_ = h.Close()
		}
	}()
	before, err := h.Stat()
	if err != nil || before.Kind != vfs.File {
		fd.again, fd.problem = true, err
		return nil
	}
	if before.Size >= placingBytes {
		if fd.known, err = e.placedMeanwhile(fd.path, before); err != nil || fd.known {
			return err
		}
	}
	if fd.early = fd.newer(before); fd.early {
		return nil
	}
	if before.Size >= e.besideFrom {
		passed = true
		return e.readBeside(ctx, h, before, fd)
	}
	start := time.Now()
	err = e.read(ctx, h, before, fd)
	if fd.disk.Hashed || fd.again {
		e.watch.ReportHash(fd.path, before.Size, time.Since(start)) // also if it has changed: it is read again
	}
	return err
}

// read reads an open file that had the stat before.
func (e *Engine) read(ctx context.Context, h vfs.Handle, before vfs.Stat, fd *found) (err error) {
	if fd.problem, err = e.ripen(ctx, h, before, fd); err != nil || fd.problem != nil {
		return err
	}
	file, problem, err := e.ingest(ctx, h, before.Size, fd)
	if err != nil {
		return err
	}
	switch {
	case errors.Is(problem, chunks.ErrChanged):
		fd.again = true
		return nil
	case problem != nil:
		fd.problem = problem
		return nil
	}
	after, err := h.Stat()
	if err != nil || !after.Same(before) && !fd.holds() {
		fd.again, fd.problem = true, err
		return nil
	}
	if fd.file != 0 {
		e.lately.add(after)
	}
	// Invariant: the record has the stat of before it was read, so what was written since is a change.
	fd.disk = reconcile.Disk{Stat: before, Hashed: true, Entry: fileEntry(before, file)}
	e.trace.Mark(fd.path, trace.Hashed)
	return nil
}

// ingest stores what h holds. A large file is committed by its location, and packed later; one that changes
// whenever it is read, at once, for what is in no pack then is nowhere any more. A problem is one of this file alone.
func (e *Engine) ingest(ctx context.Context, h vfs.Handle, size int64, fd *found) (file chunks.File, problem, err error) {
	work := e.hashing.begin(fd.path, size)
	defer e.hashing.set(fd.path, whole)
	var r io.ReaderAt = counted{h, work}
	var early errgroup.Group
	large, mode := size >= chunks.LocateBytes, chunks.Pack
	if large {
		// What the user has just written is put on the disk while it is read.
		early.Go(h.Sync)
	}
	if large && fd.packs() {
		r = &spared{ReaderAt: r, room: e.o.RoomToPack}
	} else if large {
		fd.file = e.o.Local.NewFile()
		b := e.o.Local.NewBatch()
		b.SetFilePath(e.o.ID, fd.path, fd.file)
		if err := b.Commit(false); err != nil {
			return file, nil, errors.Join(err, early.Wait())
		}
		mode = chunks.ModeFor(size, fd.file)
	}
	file, err = e.o.Chunks.Ingest(ctx, r, size, mode)
	if err := early.Wait(); err != nil {
		return file, nil, err // after a failed sync the next one says that all is well
	}
	switch {
	case errors.Is(err, errNoRoom), errors.Is(err, chunks.ErrChanged):
		return file, err, nil
	case errors.Is(err, chunks.ErrBroken), errors.Is(err, chunks.ErrClosed), diskFull(err):
		return file, nil, err // what concerns the whole store halts the folder, and is tried again
	case err != nil:
		return file, err, ctx.Err()
	}
	if large {
		// Committed by location, the user's own file is the only place of its
		// bytes for now, so it must be on the disk first.
		err = h.Sync()
	}
	return file, nil, err
}

// holds reports whether what was read of a file is committed though it is another by now. Not where only the
// file has those bytes: it may not have them any more.
func (fd *found) holds() bool { return fd.overdue && fd.file == 0 }

// packs reports whether a large file is packed as it is read: it has changed each time.
func (fd *found) packs() bool { return fd.overdue && fd.tries > 0 }

// placingBytes is the size from which hashing a file takes longer than to wait for what
// is being moved into place.
const placingBytes = 4 << 20

// placedMeanwhile reports whether a file with stat st is recorded as it is: the event of
// one that the engine brings comes before its record, which is made under mu.
func (e *Engine) placedMeanwhile(p id.Path, st vfs.Stat) (bool, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	row, had, err := e.o.Local.Get(e.o.ID, p)
	return had && row.Stat.Same(st), err
}

func fileEntry(st vfs.Stat, f chunks.File) meta.Entry {
	return meta.Entry{
		Kind: meta.File, Mode: vfs.WithoutSetID(st.Mode), MTime: st.MTime,
		Size: f.Size, Content: f.Content, Manifest: f.Manifest,
	}
}

// fileOf names a file entry's content for the chunk store.
func fileOf(e meta.Entry) chunks.File {
	return chunks.File{Size: e.Size, Content: e.Content, Manifest: e.Manifest}
}

// diskFull reports that there is no room, or no more of a quota or of inodes.
func diskFull(err error) bool {
	var room *materialize.NoSpaceError
	return errors.As(err, &room) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
