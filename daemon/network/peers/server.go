package peers

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// servingPerMember limits the concurrent requests from one peer. A well-behaved peer makes
	// about nine, or seventeen from far away, plus retries, and 32 proposals for its mounts.
	servingPerMember = 64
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

// A server accepts the requests of members and passes them to the part that answers them.
type server struct {
	transport *transport.Transport
	routes    http.Handler
	quotas    *quotas
	log       *slog.Logger
}

func routes(presence *Presence, objects *Objects, requests *Requests) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+objectsPath, objects.serveObjects)
	mux.HandleFunc("POST "+proposePath, requests.servePropose)
	mux.HandleFunc("POST "+heartbeatPath, presence.serveHeartbeat)
	mux.HandleFunc("POST "+deltaPath, presence.serveHeartbeat)
	mux.HandleFunc("POST "+logPath, requests.serveLog)
	mux.HandleFunc("POST "+statePath, requests.serveState)
	mux.HandleFunc("POST "+hasPath, requests.serveHas)
	mux.HandleFunc("POST "+readsPath, requests.serveReads)
	mux.HandleFunc("POST "+catchUpPath, requests.serveCatchUp)
	mux.HandleFunc("POST "+savesPath, requests.serveSaves)
	return mux
}

// serve handles requests from peers until ctx is canceled.
func (s *server) serve(ctx context.Context) error {
	var busy gate
	listening := &http.Server{
		Handler:           busy.guard(s.admit(s.routes)),
		ReadHeaderTimeout: requestTimeout,
		IdleTimeout:       2 * idleConn, // the client closes first
		MaxHeaderBytes:    8 << 10,
		Protocols:         http1(),
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			node, _ := transport.NodeOf(c)
			return context.WithValue(ctx, nodeKey{}, node)
		},
	}
	stop := context.AfterFunc(ctx, func() { _ = listening.Close() })
	err := listening.Serve(s.transport.PeerListener())
	stop()
	_ = listening.Close()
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
func (s *server) admit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node, _ := r.Context().Value(nodeKey{}).(id.Node)
		if node.IsZero() || !s.transport.IsMember(node) {
			w.Header().Set("Connection", "close")
			http.Error(w, "not a member", http.StatusForbidden)
			return
		}
		g := s.quotas.enter(node)
		if g == nil {
			http.Error(w, "too many requests", http.StatusTooManyRequests)
			return
		}
		defer s.quotas.leave(node)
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
	requests int // guarded by quotas.mu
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

// quotas holds the quota of each peer that has a request running. It is safe for concurrent use.
type quotas struct {
	mu      sync.Mutex // may be locked while Presence.mu is held
	serving map[id.Node]*peerQuota
}

// inUse reports whether node has a request running.
func (q *quotas) inUse(node id.Node) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.serving[node] != nil
}

// enter registers a request from node. It returns nil if node has too many.
func (q *quotas) enter(node id.Node) *peerQuota {
	q.mu.Lock()
	defer q.mu.Unlock()
	g := q.serving[node]
	if g == nil {
		g = &peerQuota{bodies: semaphore.NewWeighted(bodiesPerMember)}
		q.serving[node] = g
	}
	if g.requests >= servingPerMember {
		return nil
	}
	g.requests++
	return g
}

func (q *quotas) leave(node id.Node) {
	q.mu.Lock()
	defer q.mu.Unlock()
	g := q.serving[node]
	g.requests--
	if g.requests == 0 {
		delete(q.serving, node)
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
