package ingest

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/progress"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/placeholder"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher"
)

const (
	// readWorkers overlaps the I/O of one file with the hashing of others.
	readWorkers = 3
	// slowBytes is the size from which reading a file is worth measuring.
	slowBytes = 64 << 10
	// previousBytes is the size from which a file's previous version is worth looking up.
	previousBytes = 4 << 20
	// roundTime is how long a round begins new files. It bounds the wait of later changes.
	roundTime = time.Second
)

// Round is a set of files that were read together. Their chunks are durable.
type Round struct {
	files []*reading
	large bool
	err   error
	// packAll stores even large files before their commit.
	packAll bool
	// backlog is the size of the unread files that would need room in the packs, including the round's own.
	backlog int64
	// admitted reports whether there is room for new files. It decides when the first one is read.
	admitted func() bool
	// budget is what remains of workspace.Workspace.PackBudget.
	budget atomic.Int64
	// release ends the lease that protects the chunks from garbage collection. users counts the
	// readings that still need it.
	release func()
	users   int
}

// reading is one attempt to read a file. A worker owns it until its round is finished.
type reading struct {
	watcher.Dirty
	round *Round
	// installs is Ingester.installs when the round began.
	installs uint64

	attempted bool
	err       error    // chunks.ErrChanged if the file changed or disappeared
	stat      vfs.Stat // taken before reading, so any later write is another change
	content   entry.Content
	file      uint64 // see reconcile.Storage
	database  bool
	// clones is the worker's batch, and cloned is true once that has stored the file.
	clones  *chunks.CloneBatch
	cloned  bool
	overlay reconcile.Overlay
}

// reader hashes files and stores their chunks. It is safe for concurrent use.
type reader struct {
	ws       *workspace.Workspace
	watch    *watcher.Watcher
	progress *progress.Files
}

// run reads the files of a round. It fails only for errors that concern the whole folder.
func (r *reader) run(ctx context.Context, round *Round) error {
	if err := r.ws.Room(); err != nil {
		return err
	}
	r.ws.AwaitTick(slices.MaxFunc(round.files, func(a, b *reading) int { return a.Settled.Compare(b.Settled) }).Settled)
	f, err := r.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	round.budget.Store(r.ws.PackBudget())
	round.admitted = sync.OnceValue(func() bool { return r.ws.Chunks.Imports().Admit(round.backlog) })
	deadline := time.Now().Add(roundTime)
	var next atomic.Int64
	var g errgroup.Group
	for range min(readWorkers, len(round.files)) {
		g.Go(func() error {
			dirs := vfs.NewDirCache(f)
			defer dirs.Close()
			clones := r.ws.Chunks.Clones().NewBatch()
			defer r.flushClones(ctx, clones)
			for i := next.Add(1) - 1; i < int64(len(round.files)); i = next.Add(1) - 1 {
				file := round.files[i]
				file.attempted = true
				file.clones = clones
				file.err = r.read(ctx, f, dirs, file)
				if errors.Is(file.err, vfs.ErrChanged) { // The read has yielded to a program that saves the file.
					file.err = chunks.ErrChanged
				}
				if file.isFatal() {
					return file.err
				}
				if ctx.Err() != nil || time.Now().After(deadline) {
					break
				}
			}
			return ctx.Err()
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for _, file := range round.files {
		indexed := file.err == nil && file.file != 0
		if indexed && !round.large && r.ws.Reflinks(file.content.Size) {
			file.cloned = r.ws.Chunks.IsStored(ctx, workspace.FileOf(file.content))
		}
	}
	return r.ws.Chunks.Sync(ctx)
}

// flushClones makes clones durable. If that fails, their files are stored after the commit, like large ones.
func (r *reader) flushClones(ctx context.Context, clones *chunks.CloneBatch) {
	if _, err := clones.Flush(ctx); err != nil {
		r.ws.Log.Warn("failed to clone new files into history", "error", err)
	}
}

// isFatal reports whether the error concerns the whole folder. Other files can still sync if there
// is no room for history or for the snapshot of a database.
func (r *reading) isFatal() bool {
	if errors.Is(r.err, chunks.ErrBroken) || errors.Is(r.err, chunks.ErrClosed) || errors.Is(r.err, errSync) {
		return true
	}
	return workspace.IsDiskFull(r.err) && !errors.Is(r.err, chunks.ErrNoSpace) && !r.database
}

// errSync halts the folder, because another fsync of the file would succeed without writing it.
var errSync = errors.New("failed to flush a file to disk")

func (r *reader) read(ctx context.Context, f vfs.FS, dirs vfs.DirCache, file *reading) error {
	if placeholder.Is(f, file.Path, file.Stat) {
		return placeholder.Err
	}
	h, err := dirs.Open(file.Path)
	if err != nil {
		if workspace.IsGone(err) || errors.Is(err, vfs.ErrNotSupported) || file.Unprobed {
			return chunks.ErrChanged
		}
		return err
	}
	defer h.Close()
	if file.Unprobed && hasWriter(h) {
		return chunks.ErrChanged // The watcher checks it again.
	}
	if file.Overdue { // It is committed as it was read, so it must not be saved anew between two reads.
		if err := vfs.KeepOpen(h); err != nil {
			return err
		}
	}
	if file.stat, err = h.Stat(); err != nil {
		return err
	}
	source := io.ReaderAt(h)
	if file.stat.Size >= slowBytes || len(file.round.files) < importBacklog {
		source = r.progress.Begin(file.Path, file.stat.Size).Reader(h)
		defer r.progress.End(file.Path)
	}
	// A small file at rest is recognized as it is read.
	smallAtRest := !file.Open && file.stat.Size < chunks.LocateBytes && file.stat.Same(file.Stat)
	if !smallAtRest && sqlite.IsDatabase(h) {
		return r.readDatabase(ctx, h, file)
	}
	// A newer version than the watcher reported may be incomplete, or may refer to files that have
	// not been reported.
	if !isSameVersion(file.Path, file.stat, file.Stat) && !file.Overdue {
		return chunks.ErrChanged
	}
	r.ws.AwaitTimestamp(file.stat)
	if file.Open && !file.Overdue {
		// A write to a mapped page changes the timestamps only if the page is clean. The watcher polls
		// the file anyway, so this matters only if the daemon stops first.
		_ = h.Sync()
	}
	start := time.Now()
	if err = r.store(ctx, h, source, file); errors.Is(err, errDatabase) {
		return r.readDatabase(ctx, h, file)
	}
	if file.stat.Size >= slowBytes {
		r.watch.ReportHash(file.Path, file.stat.Size, time.Since(start))
	}
	if err != nil {
		return err
	}
	after, err := h.Stat()
	if err != nil {
		return err
	}
	// An overdue file is committed as it was read, if those bytes were packed.
	mayChange := file.Overdue && file.file == 0
	if !mayChange && !isSameVersion(file.Path, after, file.stat) {
		return chunks.ErrChanged
	}
	r.ws.Trace.For(len(file.round.files)).Mark(file.Path, trace.Hashed)
	return nil
}

// isSameVersion reports whether two stats of the file at p show the same content.
func isSameVersion(p id.Path, a, b vfs.Stat) bool {
	if !a.SameFile(b) {
		return false
	}
	if a.MTime == b.MTime {
		return true
	}
	_, isObject := gitrepo.Classify(p) // Git touches objects without changing them.
	return isObject
}

// hasWriter reports whether a file is known to be open or mapped for writing.
func hasWriter(h vfs.Handle) bool {
	lease, err := h.Lease()
	if err == nil {
		lease.Release()
	}
	return errors.Is(err, vfs.ErrBusy)
}

// bypassesCache reports whether a file is left for the keepers to fetch. An edit is packed even if
// the cache is full, because it is likely to be overwritten by another one.
func (r *reader) bypassesCache(file *reading) bool {
	if file.stat.Size == 0 {
		return false
	}
	remaining := file.round.budget.Add(-file.stat.Size)
	return remaining < 0 && r.isNew(file)
}

// isRefusedImport reports whether a file is part of an import for whose stored copy there is no room.
func (r *reader) isRefusedImport(file *reading) bool {
	return file.stat.Size > 0 && r.isNew(file) && !file.round.admitted()
}

// isNew reports whether a file is complete and has no earlier version.
func (r *reader) isNew(file *reading) bool {
	if file.Open {
		return false
	}
	_, known, err := r.ws.Local.Get(r.ws.ID, file.Path)
	return err == nil && !known
}

// store packs a small file. A large one, or one for which there is no room, is only indexed and is
// packed after its commit, unless it changes so often that the version would be gone by then.
func (r *reader) store(ctx context.Context, h vfs.Handle, source io.ReaderAt, file *reading) error {
	size := file.stat.Size
	small := size < chunks.LocateBytes
	if small {
		source = sniffer{source}
	}
	keepsChanging := file.Overdue && file.Tries > 0
	if keepsChanging || file.round.packAll {
		return r.pack(ctx, source, file)
	}
	// An edit is packed, because that stores only what has changed, however the program wrote the file.
	if small && !file.Overdue && r.ws.Reflinks(size) && r.isNew(file) {
		return r.clone(ctx, h, source, file)
	}
	refused := r.isRefusedImport(file) // A large file asks too, so that the packer learns of the whole import.
	if small && !refused && !r.bypassesCache(file) {
		if err := r.pack(ctx, source, file); !errors.Is(err, chunks.ErrNoSpace) {
			return err
		}
	}
	return r.index(ctx, h, source, file)
}

// clone stores a file as a reflink, or packs it if this file cannot have one.
func (r *reader) clone(ctx context.Context, h vfs.Handle, source io.ReaderAt, file *reading) error {
	if err := r.index(ctx, h, source, file); err != nil {
		return err
	}
	content := workspace.FileOf(file.content)
	err := file.clones.Add(ctx, content, h)
	if file.clones.Full() {
		r.flushClones(ctx, file.clones)
	}
	if err == nil || errors.Is(err, chunks.ErrChanged) {
		return err
	}
	err = r.ws.Chunks.PackFile(ctx, content, h)
	if errors.Is(err, chunks.ErrNoSpace) {
		return nil // It is stored after its commit.
	}
	return err
}

// pack copies a file's content into the chunk store.
func (r *reader) pack(ctx context.Context, source io.ReaderAt, file *reading) error {
	return r.ingest(ctx, source, file, chunks.Pack)
}

// ingest splits a file into chunks and sets its content.
func (r *reader) ingest(ctx context.Context, source io.ReaderAt, file *reading, mode chunks.Mode) error {
	if file.stat.Size >= previousBytes {
		// The row only saves time, so an error does not matter.
		if row, known, _ := r.ws.Local.Get(r.ws.ID, file.Path); known {
			mode.Previous = workspace.FileOf(row.Content)
		}
	}
	stored, err := r.ws.Chunks.Ingest(ctx, source, file.stat.Size, mode)
	file.content = workspace.ContentOf(stored)
	return err
}

// index hashes and fsyncs a file, and makes it the location of its chunks.
func (r *reader) index(ctx context.Context, h vfs.Handle, source io.ReaderAt, file *reading) error {
	file.file = r.ws.Local.NewFile()
	b := r.ws.Local.NewBatch()
	b.SetFilePath(r.ws.ID, file.Path, file.file)
	if err := b.Commit(false); err != nil {
		return err
	}
	var flush errgroup.Group
	flush.Go(func() error { // The file is the only copy of the version for now.
		if err := workspace.Flush(h); err != nil {
			return errors.Join(errSync, err)
		}
		return nil
	})
	ingestErr := r.ingest(ctx, source, file, chunks.Locate(file.file))
	if err := flush.Wait(); err != nil {
		return err // It halts the folder, whatever else has failed.
	}
	return ingestErr
}
