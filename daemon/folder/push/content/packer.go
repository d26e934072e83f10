package content

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// maxOpenFiles limits the files that are held open while they wait.
	maxOpenFiles = 16
	packRetry    = 5 * time.Second
	// refusedDelay is added for each file of an import that does not fit, because a pass looks at them all.
	refusedDelay = 5 * time.Millisecond
	// maxBypass is how long files wait for keepers that make no progress, before they exceed the cache size.
	maxBypass = 10 * time.Minute
	// Stored files are synced and recorded in batches of at most batchFiles, or about chunks.LocateBytes.
	batchFiles = 256
	// Packing waits for at most maxYield, and only while peers pull yieldBytes per yieldWindow.
	// It does not compete with a slower transfer.
	maxYield    = time.Minute
	yieldBytes  = 64 << 20
	yieldWindow = 2 * time.Second
	// trustPeriod is how long after hashing a file its chunks are served without hashing them again.
	trustPeriod = 10 * time.Minute
)

// Upload describes how peers are pulling a folder from this node.
type Upload struct {
	// Sent counts the bytes sent so far.
	Sent uint64
	// Behind is true if an online peer has yet to apply a change.
	Behind bool
}

// Packer stores the local files that were committed without being packed, because they are large or
// there was no room, and serves them until then. It follows files
// by number, which survives moves and redirects. It is safe for concurrent use.
type Packer struct {
	ws     *workspace.Workspace
	do     workspace.Do
	thin   bool
	upload func() Upload
	wake   chan struct{}
	// open keeps waiting files readable if the user removes or replaces them, except on Windows, where that would make
	// the user's save fail. It belongs to Run.
	open map[uint64]vfs.Handle
	// keepers was last seen to change at the time progress. Both belong to Run.
	keepers  keeperProgress
	progress time.Time
	// refused has the numbers of the files of imports that the last pass left. It belongs to Run.
	refused map[uint64]bool
	// loaded is closed once the files of earlier runs are pending.
	loaded chan struct{}

	mu      sync.Mutex
	pending map[uint64]local.Row  // by file number
	bytes   int64                 // total size of pending
	edits   map[uint64]bool       // the pending files that replaced other content
	hashed  map[uint64]hashedFile // by inode
	// overwritten has the files that changed before they were stored, by file number.
	overwritten map[uint64]trackedFile
	receipts    map[*Receipt]struct{}
}

type keeperProgress struct {
	watermark id.Revision
	sent      uint64
}

// NewPacker returns a Packer. If thin is true, it makes clones instead of copies where it can.
func NewPacker(ws *workspace.Workspace, do workspace.Do, thin bool, upload func() Upload) *Packer {
	return &Packer{
		ws: ws, do: do, thin: thin, upload: upload, wake: make(chan struct{}, 1),
		open: map[uint64]vfs.Handle{}, pending: map[uint64]local.Row{}, hashed: map[uint64]hashedFile{},
		edits:  map[uint64]bool{},
		loaded: make(chan struct{}), overwritten: map[uint64]trackedFile{}, receipts: map[*Receipt]struct{}{},
	}
}

// Add queues the unpacked files among updates that have just been recorded. It does no I/O.
func (p *Packer) Add(updates ...reconcile.Update) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, u := range updates {
		if !u.New.Unpacked {
			continue
		}
		p.bytes += u.New.Size - p.pending[u.New.File].Size
		p.pending[u.New.File] = u.New
		if u.Old.Size > 0 && u.Old.Hash != u.New.Hash {
			p.edits[u.New.File] = true
		}
		for r := range p.receipts {
			r.files[u.New.File] = track(u.New)
		}
		signal(p.wake)
		if u.New.File != u.Old.File && len(p.pending) <= batchFiles {
			now := time.Now()
			maps.DeleteFunc(p.hashed, func(_ uint64, h hashedFile) bool { return now.After(h.expires) })
			p.hashed[u.New.Stat.Ino] = hashedFile{u.New.Stat, now.Add(trustPeriod)}
		}
	}
}

// PendingBytes returns the size of the files that are not stored yet.
func (p *Packer) PendingBytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.bytes
}

// queue yields the pending files, oldest first.
func (p *Packer) queue(yield func(local.Row) bool) {
	p.mu.Lock()
	numbers := slices.Collect(maps.Keys(p.pending))
	p.mu.Unlock()
	slices.Sort(numbers)
	for _, n := range numbers {
		p.mu.Lock()
		r := p.pending[n]
		p.mu.Unlock()
		if !yield(r) {
			return
		}
	}
}

// remove takes a file off the queue. Unless it is stored, it stays if its row has changed.
func (p *Packer) remove(r local.Row, stored bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if stored || p.pending[r.File] == r {
		p.bytes -= p.pending[r.File].Size
		delete(p.pending, r.File)
		delete(p.edits, r.File)
	}
}

// Run packs files, including those left by an earlier run, until ctx is done or a store fails.
func (p *Packer) Run(ctx context.Context) error {
	err := eachFile(ctx, p.ws, func(_ id.Path, r local.Row) error {
		p.Add(reconcile.Update{Old: r, New: r})
		return nil
	})
	if err != nil {
		return err
	}
	close(p.loaded)
	for err == nil {
		var retry <-chan time.Time
		if p.PendingBytes() > 0 {
			retry = time.After(packRetry + time.Duration(len(p.refused))*refusedDelay)
		} else {
			p.keepers = keeperProgress{}
			p.progress = time.Time{}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-p.wake:
		case <-retry:
		}
		err = p.packAll(ctx)
		if ctx.Err() != nil {
			return nil
		}
	}
	return err
}

func (p *Packer) packAll(ctx context.Context) error {
	defer func() {
		for n := range p.open {
			p.release(n)
		}
	}()
	p.forgetReplaced()
	if wait, err := p.leaveToKeepers(ctx); wait || err != nil {
		return err
	}
	if p.ws.Chunks.Space().Full && p.urgency() == relaxed {
		return nil
	}
	p.reportObstacle(nil)
	p.yield(ctx)
	if wait, err := p.leaveToKeepers(ctx); wait || err != nil { // More files may have arrived.
		return err
	}
	var stored []local.Row
	var size int64
	files := slices.Collect(p.queue)
	p.refused = p.refusedImport(ctx, files)
	for _, r := range files {
		if p.refused[r.File] {
			p.report(r.File, chunks.ErrNoSpace)
			continue
		}
		switch err := p.pack(ctx, r); {
		case ctx.Err() != nil, errors.Is(err, chunks.ErrBroken):
			return err
		case err == nil:
			stored = append(stored, r)
			size += r.Size
		case errors.Is(err, chunks.ErrNoSpace):
			defer p.reportObstacle(err) // It does not apply to the files that finish reports.
			return p.finish(ctx, stored)
		case errors.Is(err, chunks.ErrChanged):
			p.giveUp(r)
		case workspace.IsGone(err), errors.Is(err, vfs.ErrChanged):
			// The file may only have moved, so the next pass looks for it again.
		default:
			p.ws.Log.Warn("failed to copy a file into history", "name", r.Name, "error", err)
			p.report(r.File, err)
		}
		if len(stored) == batchFiles || size >= chunks.LocateBytes {
			if err := p.finish(ctx, stored); err != nil {
				return err
			}
			stored = nil
			size = 0
		}
	}
	return p.finish(ctx, stored)
}

// refusedImport returns the numbers of the new files among files for which there is no room.
func (p *Packer) refusedImport(ctx context.Context, files []local.Row) map[uint64]bool {
	if p.ws.Chunks.Imports().Fits(p.PendingBytes()) {
		return nil
	}
	sizes := map[uint64]int64{}
	for _, r := range files {
		if p.isEdit(r.File) || p.ws.Reflinks(r.Size) || p.isGone(r.File) {
			continue
		}
		if !p.ws.Chunks.SeemsStored(ctx, workspace.FileOf(r.Content)) {
			sizes[r.File] = r.Size
		}
	}
	return refuse(sizes, p.refused, p.ws.Chunks.Imports().Fits)
}

// refuse returns the files in sizes that do not fit. Those that were refused before are judged apart from the
// others, so that they do not hold up later saves.
func refuse(sizes map[uint64]int64, before map[uint64]bool, fits func(bytes int64) bool) map[uint64]bool {
	var earlier, later int64
	for file, size := range sizes {
		if before[file] {
			earlier += size
		} else {
			later += size
		}
	}
	laterFit := fits(later)
	if laterFit { // They take some of the room.
		earlier += later
	}
	earlierFit := fits(earlier)
	refused := map[uint64]bool{}
	for file := range sizes {
		admitted := laterFit
		if before[file] {
			admitted = earlierFit
		}
		if !admitted {
			refused[file] = true
		}
	}
	return refused
}

func (p *Packer) isEdit(file uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.edits[file]
}

// leaveToKeepers finishes the files that enough keepers have stored. It reports whether the others
// should wait for the keepers too, because they do not fit in the cache.
func (p *Packer) leaveToKeepers(ctx context.Context) (wait bool, err error) {
	var covered, gone []local.Row
	var now keeperProgress
	p.ws.WithCoverage(func(c workspace.Coverage) {
		var atHead bool
		now.watermark, atHead = c.Watermark()
		stalled := now.watermark == p.keepers.watermark && !atHead
		if !c.IsCache() || stalled {
			return
		}
		for r := range p.queue {
			if c.CoversContent(r.ID, r.Hash) {
				covered = append(covered, r)
			} else if p.isGone(r.File) {
				gone = append(gone, r)
			}
		}
	})
	for _, r := range gone {
		p.giveUp(r)
	}
	if err := p.finish(ctx, covered); err != nil {
		return false, err
	}
	overBudget := p.PendingBytes() > p.ws.PackBudget()
	if overBudget {
		now.sent = p.upload().Sent
	}
	if now != p.keepers || p.progress.IsZero() {
		p.keepers = now
		p.progress = time.Now()
	}
	wait = overBudget && time.Since(p.progress) < maxBypass && p.urgency() != insistent
	if wait {
		p.reportObstacle(errLeftToKeepers)
	}
	return wait, nil
}

// isGone reports whether a numbered file has no path and is not open, so that nothing remains to be
// done for it.
func (p *Packer) isGone(file uint64) bool {
	_, _, hasPath, err := p.ws.Local.FilePath(file)
	return err == nil && !hasPath && p.open[file] == nil
}

// yield waits while peers pull quickly, because that makes a second copy sooner than packing with
// the same disk would. It returns at once if a waiting file changes, or a Receipt is awaited.
func (p *Packer) yield(ctx context.Context) {
	start := time.Now()
	window, sent := start, p.upload().Sent
	for p.holdOpen() && p.urgency() == relaxed {
		u := p.upload()
		if u.Sent-sent >= yieldBytes {
			window, sent = time.Now(), u.Sent
		}
		if !u.Behind || time.Since(window) >= yieldWindow || time.Since(start) >= maxYield {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// holdOpen opens the first pending files, and reports whether they are all unchanged.
func (p *Packer) holdOpen() bool {
	n, unchanged := 0, true
	for r := range p.queue {
		n++
		if n > maxOpenFiles {
			break
		}
		if h, err := p.handle(r.File); err != nil || !workspace.HasStat(h, r.Stat) {
			unchanged = false
		}
	}
	return unchanged
}

// handle opens a numbered file until release. It returns chunks.ErrChanged if the number was dropped.
func (p *Packer) handle(n uint64) (vfs.Handle, error) {
	if h, ok := p.open[n]; ok {
		return h, nil
	}
	_, path, ok, err := p.ws.Local.FilePath(n)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, chunks.ErrChanged
	}
	h, err := p.ws.OpenFile(path)
	if err == nil {
		p.open[n] = h
	}
	return h, err
}

func (p *Packer) release(n uint64) {
	_ = p.open[n].Close() // It was only read.
	delete(p.open, n)
}

func (p *Packer) pack(ctx context.Context, r local.Row) error {
	h, err := p.handle(r.File)
	if err != nil {
		return err
	}
	defer p.release(r.File)
	return p.store(ctx, workspace.FileOf(r.Content), h)
}

// finish records that files are stored.
func (p *Packer) finish(ctx context.Context, stored []local.Row) error {
	for batch := range slices.Chunk(stored, batchFiles) {
		if err := p.ws.Chunks.Sync(ctx); err != nil {
			return err
		}
		err := p.do(ctx, func() error {
			for _, r := range batch {
				if err := p.markPacked(r.File); err != nil {
					return err
				}
				p.remove(r, true)
				p.report(r.File, nil)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *Packer) markPacked(file uint64) error {
	_, path, ok, err := p.ws.Local.FilePath(file)
	if !ok {
		return err
	}
	old, _, err := p.ws.Local.Get(p.ws.ID, path)
	if err != nil {
		return err
	}
	if old.File != file {
		return nil
	}
	packed := old
	packed.Unpacked = false
	return update(p.ws, path, old, packed)
}

func (p *Packer) store(ctx context.Context, file chunks.File, h vfs.Handle) error {
	if err := failpoint.Hit("packer/store"); err != nil {
		return err
	}
	if p.thin || prefersClone(ctx, p.ws, file) {
		// PackFile then copies only what no intact clone has.
		if err := p.ws.Chunks.Clones().Add(ctx, file, h); err != nil {
			p.ws.Log.Debug("cannot clone a large file; copying it instead", "error", err)
		}
	}
	var r io.ReaderAt = h
	if file.Size >= chunks.LocateBytes && p.upload().Behind {
		// Every commit syncs the store, and would otherwise wait for all that has been packed so far.
		r = workspace.Every(h, func() error { return p.ws.Chunks.Sync(ctx) })
	}
	return p.ws.Chunks.PackFile(ctx, file, r)
}

// OpenLocation opens a file so that the chunk store can read from it.
func (p *Packer) OpenLocation(path id.Path) (chunks.LocationFile, error) {
	h, err := p.ws.OpenFile(path)
	if workspace.IsGone(err) {
		// The store must keep the location. It is updated or dropped when the change is recorded.
		return nil, fmt.Errorf("%q has been moved or deleted", string(path))
	} else if err != nil {
		return nil, err
	}
	st, err := h.Stat()
	if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return &location{h, p.hashed[st.Ino]}, nil
}

// hashedFile is a recently hashed file.
type hashedFile struct {
	stat    vfs.Stat
	expires time.Time
}

type location struct {
	vfs.Handle
	hashedFile
}

// Unchanged implements chunks.Unchanged.
func (l *location) Unchanged() bool {
	return time.Now().Before(l.expires) && workspace.HasStat(l, l.stat)
}
