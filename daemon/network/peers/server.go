package peers

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// servingPerMember limits the concurrent requests from one peer. A well-behaved peer makes
	// about nine, plus retries.
	servingPerMember = 32
	// bodiesPerMember limits the total size in bytes of one peer's buffered request bodies.
	// Further requests wait.
	bodiesPerMember = maxProposal + 4*maxHeartbeat
	// Bodies up to smallBody bytes are exempt from bodiesPerMember.
	smallBody = 64 << 10
	// requestTimeout limits the time that a peer may take to send a request.
	requestTimeout = 30 * time.Second
	// writeTimeout limits the time to write 64 KiB of a response. A peer limited to MinLimit
	// needs about a minute for that.
	writeTimeout = 2 * time.Minute
	// frameBuffer is the size of a response's write buffer.
	frameBuffer = 128 << 10
)

// minSendRate, in bytes per second, is the slowest line over which a large request must still get through.
// It can be low, because the transport notices a dead connection by itself.
const minSendRate = 4 << 10

// sendTime returns the time that is allowed for a request body of size bytes, on top of its timeout.
func sendTime(size int64) time.Duration { return time.Duration(size/minSendRate) * time.Second }

type nodeKey struct{}

// serve handles requests from peers until ctx is canceled.
func (p *Peers) serve(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+objectsPath, p.serveObjects)
	mux.HandleFunc("POST "+proposePath, p.servePropose)
	mux.HandleFunc("POST "+heartbeatPath, p.serveHeartbeat)
	mux.HandleFunc("POST "+deltaPath, p.serveHeartbeat)
	mux.HandleFunc("POST "+logPath, p.serveLog)
	mux.HandleFunc("POST "+hasPath, p.serveHas)
	mux.HandleFunc("POST "+readsPath, p.serveReads)
	mux.HandleFunc("POST "+catchUpPath, p.serveCatchUp)
	mux.HandleFunc("POST "+savesPath, p.serveSaves)
	s := &http.Server{
		Handler:           p.admit(mux),
		ReadHeaderTimeout: requestTimeout,
		IdleTimeout:       2 * idleConn, // the client closes first
		MaxHeaderBytes:    8 << 10,
		Protocols:         http1(),
		ErrorLog:          slog.NewLogLogger(p.log.Handler(), slog.LevelDebug),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			node, _ := transport.NodeOf(c)
			return context.WithValue(ctx, nodeKey{}, node)
		},
	}
	var busy gate
	s.Handler = busy.guard(s.Handler)
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	err := s.Serve(p.transport.PeerListener())
	stop()
	_ = s.Close()
	busy.close() // Close does not wait for handlers
	if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// gate lets handlers run until it is closed, and then waits for them.
type gate struct {
	mu     sync.Mutex // orders active.Add before close
	closed bool
	active sync.WaitGroup
}

func (g *gate) guard(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.mu.Lock()
		if g.closed {
			g.mu.Unlock()
			panic(http.ErrAbortHandler)
		}
		g.active.Add(1)
		g.mu.Unlock()
		defer g.active.Done()
		h.ServeHTTP(w, r)
	})
}

func (g *gate) close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.active.Wait()
}

// admit is middleware that rejects non-members and enforces the per-peer limits.
func (p *Peers) admit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node, _ := r.Context().Value(nodeKey{}).(id.Node)
		if node.IsZero() || !p.transport.IsMember(node) {
			w.Header().Set("Connection", "close")
			http.Error(w, "not a member", http.StatusForbidden)
			return
		}
		g := p.enter(node)
		if g == nil {
			http.Error(w, "too many requests", http.StatusTooManyRequests)
			return
		}
		defer p.leave(node)
		release, err := g.reserveBody(r)
		if err != nil {
			panic(http.ErrAbortHandler) // disconnected or timed out
		}
		defer release()
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(time.Now().Add(requestTimeout + sendTime(min(r.ContentLength, maxProposal))))
		_ = control.SetWriteDeadline(time.Now().Add(requestTimeout))
		next.ServeHTTP(w, r)
	})
}

// A peerQuota tracks the resources used by one peer's running requests.
type peerQuota struct {
	requests int // guarded by Peers.mu
	bodies   *semaphore.Weighted
}

// reserveBody waits until the body of r fits in the quota.
func (g *peerQuota) reserveBody(r *http.Request) (release func(), err error) {
	n := r.ContentLength
	if n < 0 || n > maxProposal { // unknown, or readBody will reject it
		n = maxProposal
	}
	if n <= smallBody {
		return func() {}, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	if err := g.bodies.Acquire(ctx, n); err != nil {
		return nil, err
	}
	return func() { g.bodies.Release(n) }, nil
}

// enter registers a request from node. It returns nil if node has too many.
func (p *Peers) enter(node id.Node) *peerQuota {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.serving[node]
	if g == nil {
		g = &peerQuota{bodies: semaphore.NewWeighted(bodiesPerMember)}
		p.serving[node] = g
	}
	if g.requests >= servingPerMember {
		return nil
	}
	g.requests++
	return g
}

func (p *Peers) leave(node id.Node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.serving[node]
	g.requests--
	if g.requests == 0 {
		delete(p.serving, node)
	}
}

// readBody reads a request body of at most limit bytes. On failure it sends an error response
// and returns false.
func readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, bool) {
	if r.ContentLength > limit {
		w.Header().Set("Connection", "close")
		http.Error(w, "request too large", http.StatusRequestEntityTooLarge)
		return nil, false
	}
	// admit has reserved the announced size. Allocating it up front uses much less memory than
	// growing the buffer.
	data := bytes.NewBuffer(make([]byte, 0, max(r.ContentLength, 0)+bytes.MinRead))
	_, err := data.ReadFrom(http.MaxBytesReader(w, r.Body, limit))
	if err != nil {
		var large *http.MaxBytesError
		if errors.As(err, &large) {
			http.Error(w, "request too large", http.StatusRequestEntityTooLarge)
		} else {
			http.Error(w, "incomplete request body", http.StatusBadRequest)
		}
		return nil, false
	}
	// Clear the deadline, because net/http keeps reading during the response to detect a closed
	// connection.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	return data.Bytes(), true
}

func caller(r *http.Request) id.Node {
	node, _ := r.Context().Value(nodeKey{}).(id.Node)
	return node
}

func (p *Peers) serveHeartbeat(w http.ResponseWriter, r *http.Request) {
	data, ok := readBody(w, r, maxHeartbeat)
	if !ok {
		return
	}
	from := caller(r)
	request, err := decodeHeartbeat(from, data)
	if err != nil {
		http.Error(w, "bad heartbeat", http.StatusBadRequest)
		return
	}
	sent, last := p.exchanged(from)
	h, err := request.expand(last)
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	if request.Heard != sent.tag() {
		sent = Heartbeat{}
	}
	defer p.KickSoon()
	p.recordReceived(from, h)
	p.recordClock(from, h.Sent, time.Time{}, p.now())
	response := p.newHeartbeat(func() Heartbeat { return p.backend.Heartbeat(from, h) })
	body, err := json.Marshal(response.delta(sent))
	if err != nil {
		http.Error(w, "cannot encode heartbeat", http.StatusInternalServerError)
		return
	}
	p.recordSent(from, response)
	_, _ = w.Write(body)
}

var writers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, frameBuffer) }}

func (p *Peers) serveObjects(w http.ResponseWriter, r *http.Request) {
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
	ctx, cancel := p.UntilPaused(r.Context(), folder)
	defer cancel()
	if ctx.Err() != nil {
		http.Error(w, ErrPaused.Error(), http.StatusLocked)
		return
	}
	r = r.WithContext(ctx)
	c := p.counters(folder)
	c.received.Add(uint64(len(data)) + requestOverhead)
	c.sent.Add(requestOverhead)

	q := r.URL.Query()
	flow := Flow{Folder: folder, Node: caller(r), Sending: true, Background: q.Has(backgroundQuery)}
	if flow.Background && p.flows.yield(r.Context()) != nil {
		panic(http.ErrAbortHandler)
	}
	out := writers.Get().(*bufio.Writer)
	defer func() { out.Reset(nil); writers.Put(out) }()
	rate, _ := strconv.ParseInt(q.Get(rateQuery), 10, 64) // 0 means unknown
	objects := p.backend.Objects()
	defer objects.Close() // read-only
	a := &objectResponse{p: p, objects: objects, ctx: r.Context(), out: out, c: c, soon: q.Has(soonQuery), rate: rate, body: pacedWriter{w, p.up, r.Context()}}
	out.Reset(a.body)
	end := p.flows.begin(Transfer{flow, parseEntry(q.Get(entryQuery))})
	defer func() { end(a.duration()) }()
	if q.Has(remoteQuery) {
		if a.sendRemote(want) != nil {
			panic(http.ErrAbortHandler)
		}
		return
	}
	for i := range want {
		// Stop if the folder is paused, or the peer is removed from the cluster, during the response.
		if r.Context().Err() != nil || !p.transport.IsMember(caller(r)) {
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
	p       *Peers
	objects Objects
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
	up := a.p.up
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
	p, ctx := a.p, a.ctx
	data, zstd, err := a.objects.Object(ctx, w.Kind, w.ID)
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
		p.log.Warn("cannot serve an object to a peer", "kind", w.Kind, "object", w.ID, "bytes", len(data), "err", err)
		f.state = frameFailed
		data = nil
	case zstd:
		f.state = frameZstd
	default:
		// The chunk may come from a working file and so may still be compressible.
		if compressed, ok := p.compressor.compress(data, p.up != nil, a.rate); ok {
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
