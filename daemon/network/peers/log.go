package peers

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode/catchup"
)

const (
	logPath   = "/v1/log"
	statePath = "/v1/state"
	// logTimeout limits each wait for data. A peer verifies a whole snapshot before it sends any.
	logTimeout = 2 * time.Minute
)

// LogServer is an optional interface of a Backend that serves Requests.FetchLog and Requests.FetchState.
type LogServer interface {
	// ServeLog answers a member's request with raftnode.Node.ServeLog, or refuses it.
	ServeLog(ctx context.Context, from id.Node, request []byte, w io.Writer) error
	// ServeState writes all rows of the replicated state with store.WriteRows, or refuses to.
	ServeState(from id.Node, w io.Writer) error
}

// FetchLog passes the request of a catchup.Source to a peer. It returns ErrStatus if the peer refuses.
// The caller must close the response.
func (q *Requests) FetchLog(ctx context.Context, node id.Node, request []byte) (io.ReadCloser, error) {
	return q.fetchStream(ctx, node, logPath, request)
}

// FetchState is like FetchLog for a peer's whole replicated state, even if its log has diverged from this node's.
func (q *Requests) FetchState(ctx context.Context, node id.Node) (io.ReadCloser, error) {
	return q.fetchStream(ctx, node, statePath, nil)
}

func (q *Requests) fetchStream(ctx context.Context, node id.Node, path string, request []byte) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	watchdog := time.AfterFunc(logTimeout, func() { cancel(errStalled) })
	defer watchdog.Stop()
	resp, err := post(ctx, q.client, node, path, bytes.NewReader(request))
	if err != nil {
		defer cancel(nil)
		return nil, fmt.Errorf("ask machine %s for its log: %w", node.Short(), cause(ctx, err))
	}
	body := &logResponse{from: node, body: resp.Body, watchdog: watchdog, cancel: cancel}
	if resp.StatusCode != http.StatusOK {
		defer body.Close()
		return nil, fmt.Errorf("ask machine %s for its log: %w", node.Short(), statusError(resp))
	}
	return body, nil
}

// logResponse is a response body whose reads time out.
type logResponse struct {
	from     id.Node
	body     io.ReadCloser
	watchdog *time.Timer
	cancel   context.CancelCauseFunc
}

// Read implements io.Reader.
func (r *logResponse) Read(b []byte) (int, error) {
	r.watchdog.Reset(logTimeout)
	defer r.watchdog.Stop()
	n, err := r.body.Read(b)
	if err != nil && err != io.EOF {
		return n, fmt.Errorf("receive the log of machine %s: %w", r.from.Short(), err)
	}
	return n, err
}

// Close implements io.Closer.
func (r *logResponse) Close() error {
	defer r.cancel(nil)
	return r.body.Close()
}

func (q *Requests) serveLog(w http.ResponseWriter, r *http.Request) {
	request, ok := readBody(w, r, int64(catchup.RequestLen))
	if !ok {
		return
	}
	q.serveStream(w, r, func(server LogServer, out io.Writer) error {
		return server.ServeLog(r.Context(), caller(r), request, out)
	})
}

func (q *Requests) serveState(w http.ResponseWriter, r *http.Request) {
	q.serveStream(w, r, func(server LogServer, out io.Writer) error { return server.ServeState(caller(r), out) })
}

// serveStream answers a request with what serve writes.
func (q *Requests) serveStream(w http.ResponseWriter, r *http.Request, serve func(LogServer, io.Writer) error) {
	server, ok := q.backend.(LogServer)
	if !ok {
		http.NotFound(w, r)
		return
	}
	out := &logWriter{w: w, isMember: func() bool { return q.transport.IsMember(caller(r)) }}
	err := serve(server, out)
	if err == nil {
		return
	}
	if out.started {
		panic(http.ErrAbortHandler)
	}
	http.Error(w, err.Error(), http.StatusConflict)
}

// logWriter writes a response for as long as its reader makes progress and remains a member.
type logWriter struct {
	w        http.ResponseWriter
	isMember func() bool
	started  bool
}

// Write implements io.Writer.
func (l *logWriter) Write(b []byte) (int, error) {
	l.started = true
	if !l.isMember() {
		return 0, http.ErrAbortHandler
	}
	_ = http.NewResponseController(l.w).SetWriteDeadline(time.Now().Add(writeTimeout))
	return l.w.Write(b)
}
