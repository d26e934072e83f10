package peers

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Objects pulls objects from peers and serves them to peers, within the node's limits on bandwidth and
// memory. It is safe for concurrent use.
type Objects struct {
	transport identities
	backend   ObjectSource
	origin    Origin
	presence  sourceFinder
	pauses    *Pauses
	watchers  *watchers
	traffic   *trafficTable
	log       *slog.Logger

	stallAfter, hedgeAfter time.Duration
	decode                 func(chunks.Kind, id.Digest, []byte, bool, int, []byte) ([]byte, error)

	// Large pulls use bulk, so that they do not delay the other requests, which use streams.
	bulk, streams *http.Transport
	memory        *semaphore.Weighted
	backupSlots   *semaphore.Weighted // limits requests for objects in backups
	up, down      Limit
	compressor    compressor
	flows         flows
}

// sourceFinder is the part of Presence that pulls use.
type sourceFinder interface {
	candidates(folder id.Folder, prefer []id.Node) []candidate
	Last(node id.Node) (Heartbeat, bool)
	PausedOn(node id.Node, folder id.Folder) bool
}

var writers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, frameBuffer) }}

func (o *Objects) serveObjects(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, maxWantsBody)
	if !ok {
		return
	}
	folder, err := id.ParseFolder(r.URL.Query().Get("folder"))
	if err != nil {
		http.Error(w, "missing or invalid folder ID", http.StatusBadRequest)
		return
	}
	want, err := decodeWants(data)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := o.pauses.UntilPaused(r.Context(), folder)
	defer cancel()
	if ctx.Err() != nil {
		http.Error(w, ErrPaused.Error(), http.StatusLocked)
		return
	}
	r = r.WithContext(ctx)
	c := o.traffic.counters(folder)
	c.received.Add(uint64(len(data)) + requestOverhead)
	c.sent.Add(requestOverhead)

	q := r.URL.Query()
	flow := Flow{Folder: folder, Node: caller(r), Sending: true, Background: q.Has(backgroundQuery)}
	if flow.Background && o.flows.yield(r.Context()) != nil {
		panic(http.ErrAbortHandler)
	}
	out := writers.Get().(*bufio.Writer)
	defer func() { out.Reset(nil); writers.Put(out) }()
	rate, _ := strconv.ParseInt(q.Get(rateQuery), 10, 64) // 0 means unknown
	reader := o.backend.Objects()
	defer reader.Close() // read-only
	a := &objectResponse{
		objects: o, reader: reader, ctx: r.Context(), out: out, c: c, soon: q.Has(soonQuery), rate: rate,
		body: pacedWriter{w, o.up, r.Context()},
	}
	out.Reset(a.body)
	end := o.flows.begin(Transfer{flow, parseEntry(q.Get(entryQuery))})
	defer func() { end(a.duration()) }()
	if q.Has(backupQuery) {
		if a.sendBackup(want) != nil {
			panic(http.ErrAbortHandler)
		}
		return
	}
	for i := range want {
		// Stop if the folder is paused, or the peer is removed from the cluster, during the response.
		if r.Context().Err() != nil || !o.transport.IsMember(caller(r)) {
			panic(http.ErrAbortHandler)
		}
		if err := a.next(i, want[i]); err != nil {
			panic(http.ErrAbortHandler) // abort so that the response does not look complete
		}
	}
	if out.Flush() != nil {
		panic(http.ErrAbortHandler)
	}
}

// An objectResponse writes the response to one object request.
type objectResponse struct {
	objects *Objects
	reader  ObjectReader
	ctx     context.Context
	out     *bufio.Writer // writes to body
	c       *counters
	soon    bool  // the peer supports frameSoon and frameWait
	rate    int64 // the peer's download rate in bytes per second; 0 if unknown
	body    pacedWriter
	sent    int64 // bytes of payload
}

// duration estimates how long the peer needs to receive what has been sent. It is 0 if that is unknown.
func (a *objectResponse) duration() time.Duration {
	if a.rate <= 0 {
		return 0
	}
	return time.Duration(a.sent) * time.Second / time.Duration(a.rate)
}

// next sends one object. Under an upload limit, responses take turns so that each active one
// makes steady progress. Waiting responses send frameWait as a keepalive.
func (a *objectResponse) next(i int, w Want) error {
	up := a.objects.up.throttle()
	if up == nil {
		return a.send(i, w)
	}
	for !up.turn(a.ctx) {
		if err := a.ctx.Err(); err != nil {
			return err
		}
		if a.soon {
			if _, err := a.out.Write(frame{state: frameWait}.append(nil)); err != nil {
				return err
			}
		}
		if err := a.out.Flush(); err != nil {
			return err
		}
	}
	defer up.turns.Release(1)
	if err := a.send(i, w); err != nil {
		return err
	}
	return a.out.Flush()
}

// send writes one frame.
func (a *objectResponse) send(index int, w Want) error {
	o, ctx := a.objects, a.ctx
	data, zstd, err := a.reader.Object(ctx, w.Kind, w.ID)
	f := frame{state: frameRaw, index: index, size: len(data)}
	switch {
	case errors.Is(err, ErrSoon) && a.soon:
		f.state = frameSoon
		data = nil
	case errors.Is(err, chunks.ErrMissing), errors.Is(err, ErrSoon):
		f.state = frameMissing
		data = nil
	case err != nil || len(data) == 0 || len(data) > MaxObject:
		if ctx.Err() != nil {
			return ctx.Err()
		}
		o.log.Warn("cannot serve an object to a peer", "kind", w.Kind, "object", w.ID, "bytes", len(data), "err", err)
		f.state = frameFailed
		data = nil
	case zstd:
		f.state = frameZstd
	default:
		// The chunk may come from a working file and so may still be compressible.
		if compressed, ok := o.compressor.compress(data, o.up.IsSet(), a.rate); ok {
			f.state = frameZstd
			data = compressed
		}
	}
	return a.write(f, data)
}

// write writes a frame with the given payload.
func (a *objectResponse) write(f frame, data []byte) error {
	out, c := a.out, a.c
	f.size = len(data)
	if _, err := out.Write(f.append(out.AvailableBuffer())); err != nil {
		return err
	}
	if _, err := out.Write(data); err != nil {
		return err
	}
	a.sent += int64(len(data))
	c.sent.Add(uint64(frameHeaderLen + len(data)))
	if data != nil {
		c.objectsOut.Add(1)
	}
	return nil
}
