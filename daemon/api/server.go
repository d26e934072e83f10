package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// waitGrace gives a wait that has timed out time to report why before its context is
	// canceled.
	waitGrace = 5 * time.Second
	// shutdownGrace is how long active requests may continue during shutdown.
	shutdownGrace = 2 * time.Second
)

// Server exposes a Service over HTTP.
type Server struct {
	svc Service
	log *slog.Logger
	mux *http.ServeMux
}

// NewServer returns a server for svc. Call Run to start it.
func NewServer(svc Service, log *slog.Logger) *Server {
	s := &Server{svc: svc, log: log, mux: http.NewServeMux()}
	s.routes()
	return s
}

// Run serves l until ctx is done. It then closes l, gives active requests a short time to
// finish, and closes the remaining connections.
func (s *Server) Run(ctx context.Context, l net.Listener) error {
	srv := &http.Server{
		Handler:           s,
		ReadHeaderTimeout: 10 * time.Second,
		MaxHeaderBytes:    64 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	var g errgroup.Group
	stop := make(chan struct{})
	g.Go(func() error {
		select {
		case <-ctx.Done():
		case <-stop:
		}
		grace, cancel := context.WithTimeout(context.Background(), shutdownGrace)
		defer cancel()
		if srv.Shutdown(grace) != nil {
			srv.Close()
		}
		return nil
	})
	err := srv.Serve(l)
	close(stop)
	_ = g.Wait()
	if errors.Is(err, http.ErrServerClosed) && ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("serve the control socket: %w", err)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.mux.ServeHTTP(w, r) }

func (s *Server) routes() {
	s.mux.HandleFunc("POST /v1/status", unary(s, s.svc.Status))
	s.mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, r *http.Request) {
		v, err := s.svc.Status(r.Context(), StatusRequest{})
		s.reply(w, v, err)
	})
	s.mux.HandleFunc("POST /v1/folder/add", unary(s, s.svc.FolderAdd))
	s.mux.HandleFunc("POST /v1/folder/rm", unary(s, s.svc.FolderRemove))
	s.mux.HandleFunc("POST /v1/transaction/begin", unary(s, s.svc.BeginTransaction))
	s.mux.HandleFunc("POST /v1/transaction/end", unary(s, s.svc.EndTransaction))
	s.mux.HandleFunc("POST /v1/folder/forget", unary(s, s.svc.FolderForget))
	s.mux.HandleFunc("POST /v1/folder/set", unary(s, s.svc.FolderSet))
	s.mux.HandleFunc("POST /v1/folder/pause", unary(s, s.svc.FolderPause))
	s.mux.HandleFunc("POST /v1/folder/move", unary(s, s.svc.FolderMove))
	s.mux.HandleFunc("POST /v1/folder/allow", unary(s, s.svc.FolderAllow))
	s.mux.HandleFunc("POST /v1/folder/revert", unary(s, s.svc.FolderRevert))
	s.mux.HandleFunc("GET /v1/folder", func(w http.ResponseWriter, r *http.Request) {
		v, err := s.svc.Folders(r.Context())
		s.reply(w, nonNil(v), err)
	})
	s.mux.HandleFunc("GET /v1/node", func(w http.ResponseWriter, r *http.Request) {
		v, err := s.svc.Nodes(r.Context())
		s.reply(w, nonNil(v), err)
	})
	s.mux.HandleFunc("POST /v1/node/rm", unary(s, func(ctx context.Context, r NodeRemoveRequest) (NodeRemoveResult, error) {
		v, err := s.svc.NodeRemove(ctx, r)
		v.FilesAtRisk, v.HistoryAtRisk = nonNil(v.FilesAtRisk), nonNil(v.HistoryAtRisk)
		return v, err
	}))
	s.mux.HandleFunc("POST /v1/node/set", unary(s, func(ctx context.Context, r NodeSetRequest) (NodeSetResult, error) {
		v, err := s.svc.NodeSet(ctx, r)
		v.Addresses, v.Voters = nonNil(v.Addresses), nonNil(v.Voters)
		return v, err
	}))
	s.mux.HandleFunc("POST /v1/node/lead", unary(s, s.svc.NodeLead))
	s.mux.HandleFunc("POST /v1/remote/add", unary(s, s.svc.RemoteAdd))
	s.mux.HandleFunc("POST /v1/remote/rm", unary(s, s.svc.RemoteRemove))
	s.mux.HandleFunc("POST /v1/recover", unary(s, s.svc.Recover))
	s.mux.HandleFunc("POST /v1/backup", s.backup)
	s.mux.HandleFunc("POST /v1/invite", unary(s, s.svc.Invite))
	s.mux.HandleFunc("POST /v1/join", unary(s, s.svc.Join))
	s.mux.HandleFunc("POST /v1/wait", unary(s, s.wait))
	s.mux.HandleFunc("POST /v1/log", stream(s, s.svc.Log))
	s.mux.HandleFunc("POST /v1/rollback", stream(s, s.svc.Rollback))
	s.mux.HandleFunc("POST /v1/conflicts", stream(s,
		func(ctx context.Context, r ConflictsRequest, emit func(Conflict) error) (struct{}, error) {
			return struct{}{}, s.svc.Conflicts(ctx, r, emit)
		}))
	s.mux.HandleFunc("POST /v1/conflicts/show", unary(s, s.svc.ConflictShow))
	s.mux.HandleFunc("POST /v1/conflicts/resolve", s.resolve)
	s.mux.HandleFunc("POST /v1/ignored", s.ignored())
	s.mux.HandleFunc("POST /v1/ignore/get", unary(s, s.svc.IgnoreRules))
	s.mux.HandleFunc("POST /v1/ignore/set", unary(s, s.svc.SetIgnoreRules))
	s.mux.HandleFunc("POST /v1/gc", stream(s, s.gc))
	s.mux.HandleFunc("POST /v1/space", unary(s, s.space))
	s.mux.HandleFunc("POST /v1/cat", s.cat)
	s.mux.HandleFunc("POST /v1/why", unary(s, s.why))
	s.mux.HandleFunc("POST /v1/events", s.events)
	s.mux.HandleFunc("POST /v1/doctor", unary(s, s.doctor))
	s.mux.HandleFunc("POST /v1/verify", s.verify())
	s.historyRoutes()
	s.purgeRoutes()

	s.mux.HandleFunc("GET /v1/debug/trace", s.trace)
	s.profileRoutes()

	s.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		s.fail(w, Errorf(CodeUsage, "the daemon does not support %s %s", r.Method, r.URL.Path).
			WithHint("restart the daemon if you have upgraded lockstep"))
	})
}

// unary serves a method with one request and one response.
func unary[Req, Resp any](s *Server, do func(context.Context, Req) (Resp, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		req, ok := decode[Req](s, w, r)
		if !ok {
			return
		}
		v, err := do(r.Context(), req)
		s.reply(w, v, err)
	}
}

// stream serves a method that emits a list and ends with a result.
func stream[Req, Item, Resp any](s *Server, do func(context.Context, Req, func(Item) error) (Resp, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		req, ok := decode[Req](s, w, r)
		if !ok {
			return
		}
		out := newStreamWriter(w)
		// Items are buffered only while they arrive quickly, so that progress reports are not delayed.
		const flushInterval = 100 * time.Millisecond
		var flushed time.Time
		res, err := do(r.Context(), req, func(it Item) error {
			if err := out.item(it); err != nil || time.Since(flushed) < flushInterval {
				return err
			}
			flushed = time.Now()
			return out.flush()
		})
		if err != nil && out.n == 0 {
			s.fail(w, err) // nothing was sent yet, so the status code can still be set
			return
		}
		out.finish(res, err)
	}
}

func (s *Server) reply(w http.ResponseWriter, v any, err error) {
	if err != nil {
		s.fail(w, err)
		return
	}
	if st, ok := v.(Status); ok {
		v = completeStatus(st)
	}
	raw, err := json.Marshal(v)
	if err != nil {
		s.fail(w, err)
		return
	}
	w.Header().Set("Content-Type", typeJSON)
	_, _ = w.Write(raw) // fails only if the client has disconnected
}

func (s *Server) fail(w http.ResponseWriter, err error) {
	e := AsError(err)
	raw, _ := json.Marshal(e)
	w.Header().Set("Content-Type", typeJSON)
	w.WriteHeader(HTTPStatus(e.Code))
	_, _ = w.Write(raw)
}

// decode reads a request body, or responds with an error. It rejects unknown fields so that an
// old daemon does not silently ignore an option from a newer client.
func decode[Req any](s *Server, w http.ResponseWriter, r *http.Request) (req Req, ok bool) {
	dec := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&req); err != nil {
		s.fail(w, Errorf(CodeUsage, "decode request %s: %w", r.URL.Path, err).
			WithHint("restart the daemon if you have upgraded lockstep"))
		return req, false
	}
	return req, true
}

type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}

func nonNil[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

// asciiJSON escapes the non-ASCII characters in a JSON document for use in an HTTP header.
func asciiJSON(raw []byte) string {
	out := make([]byte, 0, len(raw))
	for _, r := range string(raw) {
		switch {
		case r < 0x80:
			out = append(out, byte(r))
		case r < 0x10000:
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			r -= 0x10000
			out = fmt.Appendf(out, `\u%04x\u%04x`, 0xd800+r>>10, 0xdc00+r&0x3ff)
		}
	}
	return string(out)
}

// Halted is the part of the API that a halted node serves. Its methods are called concurrently.
type Halted interface {
	Status() Status
	// Why returns the error with which all other requests fail.
	Why() error
	Recover(ctx context.Context, r RecoverRequest) (RecoverResult, error)
	Join(ctx context.Context, r JoinRequest) (JoinResult, error)
	NodeSet(ctx context.Context, r NodeSetRequest) (NodeSetResult, error)
}

// NewHalted returns a server for a halted node. Call Run to start it.
func NewHalted(h Halted, log *slog.Logger) *Server {
	s := &Server{log: log, mux: http.NewServeMux()}
	s.mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) { s.reply(w, h.Status(), nil) })
	s.mux.HandleFunc("POST /v1/status", func(w http.ResponseWriter, _ *http.Request) { s.reply(w, h.Status(), nil) })
	s.mux.HandleFunc("POST /v1/recover", unary(s, h.Recover))
	s.mux.HandleFunc("POST /v1/join", unary(s, h.Join))
	s.mux.HandleFunc("POST /v1/node/set", unary(s, h.NodeSet))
	s.mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { s.fail(w, h.Why()) })
	return s
}
