package ondemand

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
)

const (
	roundTrip  = 100 * time.Millisecond
	chunkBytes = 64 << 10
	leafChunks = 32
	kernelRead = 128 << 10
)

// link is a source at the end of a line with latency and a rate. It runs on the clock of a synctest bubble.
type link struct {
	objects map[id.Digest][]byte
	rate    int64 // bytes per second
	silent  bool
	// handshake is the time from the first pull of more than demandBytes until such pulls can be sent.
	handshake time.Duration
	connect   sync.Once
	connected time.Time

	mu     sync.Mutex
	free   time.Time // when all that was requested will have been sent
	pulled map[id.Digest]int
	bytes  int
	// chunkPulls counts the pulls that are not for a node.
	chunkPulls int
}

func (l *link) Pull(ctx context.Context, _ id.Folder, _ []id.Node, want []fetch.Want, got func(int, []byte) error) (missing []int, _ error) {
	if l.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	total := 0
	for _, w := range want {
		total += w.Len
	}
	if total > demandBytes {
		l.connect.Do(func() { l.connected = time.Now().Add(l.handshake) })
		time.Sleep(time.Until(l.connected))
	}
	if l.objects[want[0].ID] != nil {
		// Pulls that start at one instant arrive here in any order, but a real link sends them by rank.
		// A nanosecond for each chunk before theirs puts them in that order.
		time.Sleep(time.Duration(want[0].Offset / chunkBytes))
	}
	arrivals := make([]time.Time, len(want))
	l.mu.Lock()
	if want[0].Kind == chunks.Chunk {
		l.chunkPulls++
	}
	if earliest := time.Now().Add(roundTrip); l.free.Before(earliest) {
		l.free = earliest
	}
	for i, w := range want {
		size := len(l.objects[w.ID])
		l.free = l.free.Add(time.Duration(size) * time.Second / time.Duration(l.rate))
		l.pulled[w.ID]++
		l.bytes += size
		arrivals[i] = l.free
		if w.Kind == chunks.Node { // A small pull has a connection of its own.
			arrivals[i] = time.Now().Add(roundTrip)
		}
	}
	l.mu.Unlock()
	for i, w := range want {
		data, ok := l.objects[w.ID]
		if !ok {
			missing = append(missing, i)
			continue
		}
		for time.Until(arrivals[i]) > 0 {
			if err := ctxutil.Sleep(ctx, min(time.Until(arrivals[i]), time.Second)); err != nil {
				return nil, err
			}
			peers.NoteProgress(ctx)
		}
		if err := got(i, data); err != nil {
			return nil, err
		}
	}
	return missing, nil
}

type world struct {
	*link
	t       *testing.T
	store   *chunks.Store
	dir     string
	fetcher *Fetcher
	file    File
	content []byte
}

// run runs a test in a bubble, with a file of a number of leaves that only the link has.
func run(t *testing.T, leaves int, cacheSize int64, test func(*testing.T, *world)) {
	fixture := historytest.New(t)
	fixture.OpenChunks()
	w := &world{
		link:  &link{objects: map[id.Digest][]byte{}, pulled: map[id.Digest]int{}, rate: 10 << 20},
		store: fixture.Chunks, dir: filepath.Join(t.TempDir(), "cache"), content: make([]byte, leaves*leafChunks*chunkBytes),
	}
	_, _ = rand.NewChaCha8([32]byte{}).Read(w.content)
	root := []byte{1, 1}
	for part := range slices.Chunk(w.content, leafChunks*chunkBytes) {
		leaf := []byte{1, 0}
		for chunk := range slices.Chunk(part, chunkBytes) {
			leaf = binary.LittleEndian.AppendUint32(append(leaf, w.add(chunks.Chunk, chunk)...), chunkBytes)
		}
		root = binary.LittleEndian.AppendUint64(append(root, w.add(chunks.Node, leaf)...), uint64(len(part)))
	}
	w.file.File = chunks.File{Size: int64(len(w.content)), Content: id.Sum(w.content), Manifest: id.Digest(w.add(chunks.Node, root))}
	synctest.Test(t, func(t *testing.T) {
		w.t = t
		w.start(cacheSize)
		defer func() { w.fetcher.Close() }()
		test(t, w)
	})
}

func (l *link) add(kind chunks.Kind, data []byte) []byte {
	d := chunks.Sum(kind, data)
	l.objects[d] = data
	return d[:]
}

func (w *world) start(cacheSize int64) {
	cache := readcache.New(readcache.Options{Dir: w.dir, Size: cacheSize, Log: slog.New(slog.DiscardHandler)})
	w.fetcher = New(w.store, cache, w.link)
}

func (w *world) read(offset, length int64) {
	w.t.Helper()
	end := min(offset+length, w.file.Size)
	var got bytes.Buffer
	if err := w.fetcher.Read(w.t.Context(), w.file, offset, end, &got); err != nil {
		w.t.Errorf("read at %d: %v", offset, err)
	} else if !bytes.Equal(got.Bytes(), w.content[offset:end]) {
		w.t.Errorf("wrong bytes at %d", offset)
	}
}

func (w *world) readInPieces(start, end int64) {
	for at := start; at < end; at += kernelRead {
		w.read(at, kernelRead)
	}
}

// fetched returns the bytes that were requested, once reading ahead has finished.
func (w *world) fetched() int {
	time.Sleep(streamLife / 2)
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.bytes
}

func (w *world) expectPulledOnce() {
	w.t.Helper()
	w.fetched()
	for d, count := range w.pulled {
		if count > 1 {
			w.t.Fatalf("%s was pulled %d times", d.Short(), count)
		}
	}
}

func TestFirstByteTakesThreeRoundTrips(t *testing.T) {
	run(t, 2, 1<<30, func(t *testing.T, w *world) {
		start := time.Now()
		w.read(3<<20, 1)
		if trips := time.Since(start) / roundTrip; trips > 3 {
			t.Errorf("%d round trips", trips)
		}
	})
}

func TestHeadersAndRangesFetchLittle(t *testing.T) {
	run(t, 8, 1<<30, func(t *testing.T, w *world) {
		w.readInPieces(0, 2*kernelRead)
		w.read(w.file.Size-100, 100)
		w.read(4<<20, 3<<20)
		if got, needed := w.fetched(), headBytes+chunkBytes+3<<20; got > needed+chunkBytes {
			t.Errorf("fetched %d bytes for %d", got, needed)
		}
	})
}

func TestFileInABackupTakesFewPulls(t *testing.T) {
	for name, c := range map[string]struct {
		leaves    int // of 2 MiB
		readBytes int64
		maxPulls  int
	}{
		"download":       {2, 1 << 20, 1},
		"large download": {12, 1 << 20, 9},
		"mount":          {2, kernelRead, 4},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, c.leaves, 0, func(t *testing.T, w *world) {
				w.file.IsInBackup = true
				for at := int64(0); at < w.file.Size; at += c.readBytes {
					w.read(at, c.readBytes)
				}
				w.expectPulledOnce()
				if w.chunkPulls > c.maxPulls {
					t.Errorf("%d pulls, want at most %d", w.chunkPulls, c.maxPulls)
				}
			})
		})
	}
}

func TestHeaderInABackupFetchesLittle(t *testing.T) {
	run(t, 2, 0, func(t *testing.T, w *world) {
		w.file.IsInBackup = true
		w.readInPieces(0, 2*kernelRead)
		if got := w.fetched(); got > headBytes+chunkBytes {
			t.Errorf("fetched %d bytes", got)
		}
	})
}

func TestSmallReadFetchesOnlyItsChunk(t *testing.T) {
	run(t, 1, 1<<30, func(t *testing.T, w *world) {
		w.read(0, 16<<10)
		if got := w.fetched(); got >= 2*chunkBytes {
			t.Errorf("fetched %d bytes", got)
		}
	})
}

func TestLinkStaysBusyWhileConnectionsOpen(t *testing.T) {
	run(t, 8, 0, func(t *testing.T, w *world) {
		w.rate = 4 << 20
		w.handshake = 3 * roundTrip
		start := time.Now()
		w.readInPieces(0, w.file.Size)
		transfer := time.Duration(w.file.Size) * time.Second / time.Duration(w.rate)
		if idle := time.Since(start) - transfer; idle >= 4*roundTrip { // The first byte takes three.
			t.Errorf("the link was idle for %v", idle)
		}
	})
}

// The cache has no room, as on a full disk.
func TestSequentialReadFillsTheLink(t *testing.T) {
	for name, read := range map[string]func(*world){
		"in pieces": func(w *world) { w.readInPieces(0, w.file.Size) },
		"at once":   func(w *world) { w.read(0, w.file.Size) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 16, 0, func(t *testing.T, w *world) {
				start := time.Now()
				read(w)
				transfer := time.Duration(w.file.Size) * time.Second / time.Duration(w.rate)
				if idle := (time.Since(start) - transfer) / roundTrip; idle > 8 {
					t.Errorf("the link was idle for %d round trips", idle)
				}
				w.expectPulledOnce()
				time.Sleep(streamLife)
				synctest.Wait()
				if f := w.fetcher; len(f.objects) > 0 || f.heldBytes != 0 {
					t.Errorf("%d objects of %d bytes stay in memory", len(f.objects), f.heldBytes)
				}
			})
		})
	}
}

func TestConcurrentReadsSharePulls(t *testing.T) {
	run(t, 2, 1<<30, func(_ *testing.T, w *world) {
		var readers sync.WaitGroup
		for range 4 {
			readers.Go(func() { w.readInPieces(0, w.file.Size) })
		}
		readers.Wait()
		w.expectPulledOnce()
	})
}

func TestRandomReadsWithASmallCache(t *testing.T) {
	run(t, 4, 1<<20, func(t *testing.T, w *world) {
		var readers sync.WaitGroup
		for seed := range uint64(4) {
			readers.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				for range 25 {
					w.read(random.Int64N(w.file.Size), random.Int64N(300<<10))
				}
			})
		}
		readers.Wait()
		if size := w.fetcher.cache.Size(); size > 1<<20 {
			t.Errorf("the cache has %d bytes", size)
		}
	})
}

func TestOnlyCachedContentIsReadOffline(t *testing.T) {
	run(t, 2, 1<<30, func(t *testing.T, w *world) {
		w.read(100, 200<<10)
		w.fetcher.Close()
		clear(w.objects)
		w.start(1 << 30)
		start := time.Now()
		w.read(100, 200<<10)
		err := w.fetcher.Read(t.Context(), w.file, 1<<20, 2<<20, io.Discard)
		if !errors.Is(err, ErrUnavailable) || time.Since(start) > 0 {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}

func TestSilentSourceFailsAndRecovers(t *testing.T) {
	run(t, 1, 0, func(t *testing.T, w *world) {
		w.silent = true
		start := time.Now()
		for range 2 { // A kernel tries twice.
			if err := w.fetcher.Read(t.Context(), w.file, 0, 1, io.Discard); !errors.Is(err, ErrUnavailable) {
				t.Errorf("got %v", err)
			}
		}
		if took := time.Since(start); took != patience {
			t.Errorf("failed after %v", took)
		}
		time.Sleep(retryPause)
		synctest.Wait() // The abandoned pull has read w.silent.
		w.silent = false
		w.read(0, 1)
	})
}

func TestSlowLinkDoesNotFail(t *testing.T) {
	run(t, 1, 0, func(_ *testing.T, w *world) {
		w.rate = 2 << 10 // A chunk takes half a minute.
		w.read(0, kernelRead)
	})
}

func TestCanceledReadLeavesAnotherRunning(t *testing.T) {
	run(t, 1, 0, func(t *testing.T, w *world) {
		ctx, cancel := context.WithTimeout(t.Context(), roundTrip/2)
		defer cancel()
		failed := make(chan error, 1)
		go func() { failed <- w.fetcher.Read(ctx, w.file, 0, 1, io.Discard) }()
		synctest.Wait()
		w.read(0, 1)
		if err := <-failed; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		w.expectPulledOnce()
	})
}

func TestTreeThatDoesNotMatchIsCorrupt(t *testing.T) {
	run(t, 1, 0, func(t *testing.T, w *world) {
		longer := w.file
		longer.Size++
		misstated := File{File: chunks.File{Size: chunkBytes + 1, Content: id.Sum(w.content[:chunkBytes])}}
		for _, file := range []File{longer, misstated} {
			if err := w.fetcher.Read(t.Context(), file, file.Size-1, file.Size, io.Discard); !errors.Is(err, chunks.ErrCorrupt) {
				t.Errorf("got %v", err)
			}
		}
	})
}

func TestFinishedFilesLeaveRoomToReadAhead(t *testing.T) {
	run(t, 2, 0, func(t *testing.T, w *world) {
		for folder := range byte(12) {
			w.file.Epoch.Folder = id.Folder{folder}
			w.read(0, w.file.Size)
		}
		w.fetcher.mu.Lock()
		defer w.fetcher.mu.Unlock()
		if held := w.fetcher.heldBytes; held > maxHeldBytes/2 {
			t.Errorf("%d bytes are held", held)
		}
	})
}
