package ondemand

import (
	"context"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// A read continues a stream if it begins within slackBytes of the stream's position. A mount sends the
	// reads of a sequence concurrently, so they arrive out of order.
	slackBytes = 3 << 20
	// sequentialBytes is how much a stream must have read before anything is read ahead. Headers are shorter.
	sequentialBytes = 256 << 10
	// A read of at least largeRead from the start of a file pulls headBytes. If the program reads on, the rest of
	// those keeps the link busy for the round trip in which reading ahead begins.
	largeRead = 128 << 10
	headBytes = 512 << 10
	// headDelay lets the read's own chunks go first, because concurrent pulls share the link.
	headDelay = 10 * time.Millisecond
	// Batches within the first rampBytes of a stream come in pulls of demandBytes, which keep the link busy
	// while the connections for larger pulls are being opened.
	rampBytes = 4 << 20
	// The window ahead of a stream is twice what it has read, up to maxWindow.
	maxWindow = 32 << 20
	// A pull ahead is a quarter of the window, up to aheadBytes.
	aheadBytes = 3 << 20
	// aheadRank plus the distance from a stream's origin is the rank of a pull ahead.
	aheadRank = 1 << 20
	// backupBytes is how much of a file in a backup is pulled at once for a read that wants more than a header.
	backupBytes = 4 << 20

	// maxHeldBytes and maxHeldObjects stop reading ahead. The first is for all streams, the second for each.
	maxHeldBytes   = 64 << 20
	maxHeldObjects = 4096
	// maxStreams limits the streams that are remembered, and streamLife how long after their last read.
	maxStreams = 32
	streamLife = 15 * time.Second
)

// A stream is a series of reads of one file, each about where the last one ended.
type stream struct {
	file  File
	trees *fetch.Trees
	// ctx ends with the stream.
	ctx    context.Context
	cancel context.CancelFunc
	expiry *time.Timer

	// origin is where the first read began.
	origin int64
	// position is the end of the furthest read, and run counts the bytes that have advanced it.
	position, run int64
	// sequential is set once a read continues a run of sequentialBytes.
	sequential bool
	// held has the objects that it uses, with the offset at which each ends.
	held []heldObject

	// The chunks before planned have been requested, and those before target are to be.
	planned, target int64
	// planning is true while a goroutine does that.
	planning bool
}

type heldObject struct {
	*object
	end int64
}

// follow returns the stream that a read belongs to, and whether it has had earlier ones.
func (f *Fetcher) follow(file File, read span) (s *stream, continues bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var trees *fetch.Trees
	for _, other := range f.streams {
		if other.file != file {
			continue
		}
		trees = other.trees
		if max(read.start-other.position, other.position-read.start) <= slackBytes {
			s = other
		}
	}
	continues = s != nil
	if continues {
		s.expiry.Reset(streamLife)
		f.removeStream(s)
	} else {
		s = f.newStream(file, trees, read.start)
	}
	f.streams = append(f.streams, s)
	f.endOldStreams()
	s.advance(read)
	s.held = slices.DeleteFunc(s.held, func(h heldObject) bool {
		passed := h.end < read.start-slackBytes
		if passed {
			f.releaseLocked(h.object)
		}
		return passed
	})
	return s, continues
}

// endOldStreams makes room for the newest stream. Those that have reached the end of their file give way first.
func (f *Fetcher) endOldStreams() {
	if f.heldBytes > maxHeldBytes/4 {
		for _, s := range slices.Clone(f.streams[:len(f.streams)-1]) {
			if s.position == s.file.Size {
				f.endStream(s)
			}
		}
	}
	if len(f.streams) > maxStreams {
		f.endStream(f.streams[0])
	}
}

// newStream returns a stream at a position. trees may be nil.
func (f *Fetcher) newStream(file File, trees *fetch.Trees, position int64) *stream {
	if trees == nil {
		trees = f.newTrees(file)
	}
	s := &stream{file: file, trees: trees, origin: position, position: position}
	s.ctx, s.cancel = context.WithCancel(f.ctx)
	s.expiry = time.AfterFunc(streamLife, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.endStream(s)
	})
	return s
}

func (s *stream) advance(read span) {
	if read.end <= s.position {
		return
	}
	s.sequential = s.run >= sequentialBytes
	s.run += read.end - read.start
	s.position = read.end
}

func (s *stream) window() int64 { return min(2*s.run, maxWindow) }

func (f *Fetcher) removeStream(s *stream) {
	f.streams = slices.DeleteFunc(f.streams, func(other *stream) bool { return other == s })
}

// endStream releases all that s holds. The caller must hold mu.
func (f *Fetcher) endStream(s *stream) {
	s.cancel()
	s.expiry.Stop()
	f.removeStream(s)
	for _, h := range s.held {
		f.releaseLocked(h.object)
	}
	s.held = nil
}

// toPull returns the chunks that are in memory or on their way there, and those that are not on the disk.
func (f *Fetcher) toPull(file File, want []fetch.Want) []fetch.Want {
	ids := make([]id.Digest, len(want))
	shared := make([]bool, len(want))
	f.mu.Lock()
	for i, w := range want {
		ids[i] = w.ID
		shared[i] = f.objects[objectKey{file.Epoch, w.ID}] != nil
	}
	f.mu.Unlock()
	stored := f.store.Has(ids)
	var out []fetch.Want
	for i, w := range want {
		onDisk := stored[i] || f.cache.Has(file.Epoch, w.ID)
		if shared[i] || !onDisk {
			out = append(out, w)
		}
	}
	return out
}

// demand returns the objects for those of a read's chunks that are pulled. The caller must release them.
func (f *Fetcher) demand(s *stream, want []fetch.Want, pullBytes int) []*object {
	want = f.toPull(s.file, want)
	f.mu.Lock()
	defer f.mu.Unlock()
	objects := f.acquire(s.file, want, pullBytes, demandRank)
	for i, o := range objects {
		if o.users == 1 { // The next read probably needs the rest of the last one.
			s.hold(o, endOf(want[i]))
		}
	}
	return objects
}

// pullsNeighbors reports whether a read of part, which has the chunks want, is to pull the backupBytes from there on.
func (f *Fetcher) pullsNeighbors(s *stream, want []fetch.Want, part span) bool {
	if !s.file.IsInBackup {
		return false
	}
	want = f.toPull(s.file, want)
	f.mu.Lock()
	defer f.mu.Unlock()
	isHeader := !s.sequential && part.end-part.start <= headBytes
	if isHeader || f.heldBytes >= maxHeldBytes {
		return false
	}
	return slices.ContainsFunc(want, func(w fetch.Want) bool { return f.objects[objectKey{s.file.Epoch, w.ID}] == nil })
}

// hold keeps o until the stream has passed end. The caller must hold mu.
func (s *stream) hold(o *object, end int64) {
	if s.ctx.Err() == nil && len(s.held) < maxHeldObjects {
		o.users++
		s.held = append(s.held, heldObject{o, end})
	}
}

// pullHead has the rest of the file's first headBytes pulled in the background, if read is a large one from the start.
func (f *Fetcher) pullHead(s *stream, read span) {
	rest := span{read.end, min(headBytes, s.file.Size)}
	if read.start > 0 || read.end < largeRead || rest.start >= rest.end {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.ctx.Err() != nil {
		return
	}
	f.workers.Go(func() {
		if ctxutil.Sleep(s.ctx, headDelay) != nil {
			return
		}
		if want, err := locate(s.ctx, s.trees, s.file, rest); err == nil {
			f.release(f.demand(s, want, demandBytes)) // The stream holds them.
		}
	})
}

// readAhead has the window ahead of a sequential stream pulled in the background, but nothing beyond limit.
func (f *Fetcher) readAhead(s *stream, limit int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !s.sequential {
		return
	}
	s.target = min(s.position+s.window(), limit)
	if _, due := f.nextBatch(s); due && !s.planning {
		s.planning = true
		f.workers.Go(func() { f.plan(s) })
	}
}

// nextBatch returns the part of the window to request next, if that is due. The caller must hold mu.
func (f *Fetcher) nextBatch(s *stream) (batch span, due bool) {
	full := f.heldBytes >= maxHeldBytes || len(s.held) >= maxHeldObjects
	if full || s.ctx.Err() != nil {
		return span{}, false
	}
	start := max(s.planned, s.position)
	size := min(s.window()/4, aheadBytes)
	if s.file.IsInBackup {
		size = aheadBytes
	}
	if start+size <= s.target {
		return span{start, start + size}, true
	}
	isLast := s.target < s.position+s.window()
	return span{start, s.target}, isLast && start < s.target
}

// plan requests batches while they are due. It leaves a failure to the read that meets it.
func (f *Fetcher) plan(s *stream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { s.planning = false }()
	for {
		batch, due := f.nextBatch(s)
		if !due {
			return
		}
		f.mu.Unlock()
		located, err := locate(s.ctx, s.trees, s.file, batch)
		want := f.toPull(s.file, located)
		f.mu.Lock()
		if err != nil || s.ctx.Err() != nil {
			return
		}
		s.planned = endOf(located[len(located)-1])
		distance := batch.end - s.origin
		pullBytes := 2 * aheadBytes
		if distance <= rampBytes && !s.file.IsInBackup {
			pullBytes = demandBytes
		}
		for i, o := range f.acquire(s.file, want, pullBytes, aheadRank+distance) {
			s.hold(o, endOf(want[i]))
			f.releaseLocked(o)
		}
	}
}
