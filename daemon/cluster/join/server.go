package join

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// readTimeout limits reading the request, and writeTimeout writing the response.
	readTimeout  = 10 * time.Second
	writeTimeout = 10 * time.Second
	// admitTimeout limits an admission, including the wait for its commit.
	admitTimeout = 20 * time.Second
	// maxConcurrent limits concurrent Admit calls, each of which may append a log entry.
	maxConcurrent = 4
	// The rate limit on Admit calls.
	rateBurst     = 20
	ratePerSecond = 10
	// Anyone can cause a refusal, so the log gets refusalBurst of them and then one per refusalInterval.
	refusalBurst    = 10
	refusalInterval = 10 * time.Minute
	// lingerTime is how long the server waits for the client to close first, so that a TCP
	// reset does not discard the response.
	lingerTime = time.Second
)

// Admitter decides whether a node may join.
type Admitter interface {
	// Admit adds the authenticated node from to the cluster and returns once the admission is
	// applied locally. A refusal should match one of this package's errors. Only the text of an
	// ErrBadRequest is sent to the client.
	//
	// Admit must be safe for concurrent use. It must also be idempotent for the same node and
	// secret, because a response can be lost.
	Admit(ctx context.Context, from id.Node, r AdmitRequest) (Response, error)
}

// Prechecker is an optional interface of an Admitter that checks the caller's credential without
// writing to the log. Requests it rejects never reach Admit and do not count against the rate
// limit, so strangers can neither cause a proposal nor lock out invited nodes.
type Prechecker interface {
	Precheck(node id.Node, r AdmitRequest) error
}

// ServerOptions configures a Server. Listener, Cluster and Admit are required.
type ServerOptions struct {
	// Listener is the transport's JoinListener.
	Listener net.Listener
	Cluster  id.Cluster
	Admit    Admitter
	Log      *slog.Logger // nil disables logging
	// Compare, if set, is told how a caller regards this node, and returns how this node regards it.
	Compare func(from id.Node, theirs MemberStatus) (MemberStatus, error)
	// Voters, if set, explains ErrUnavailable and ErrUndecided to a caller that has passed the Prechecker.
	Voters func() Voters
}

// Server answers join requests.
type Server struct {
	opts    ServerOptions
	log     *slog.Logger
	slots   chan struct{}
	limiter *rate.Limiter

	warnings *rate.Limiter
	unlogged atomic.Int64 // warnings that were left out since the last one
}

// NewServer returns a Server. Call Run to serve requests.
func NewServer(o ServerOptions) *Server {
	s := &Server{opts: o, log: o.Log, slots: make(chan struct{}, maxConcurrent), limiter: rate.NewLimiter(ratePerSecond, rateBurst)}
	s.warnings = rate.NewLimiter(rate.Every(refusalInterval), refusalBurst)
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.log = s.log.With("component", "join")
	return s
}

// Run serves until ctx is done or the listener is closed, and returns nil in both cases. It
// cancels active requests and waits for them before returning.
func (s *Server) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(ctx, func() { _ = s.opts.Listener.Close() })
	var wg sync.WaitGroup
	// Requests are canceled before they are waited for.
	defer wg.Wait()
	defer cancel()
	defer stop()
	for {
		c, err := s.opts.Listener.Accept()
		if errors.Is(err, net.ErrClosed) || ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accept join requests: %w", err)
		}
		wg.Go(func() {
			defer c.Close()
			defer context.AfterFunc(ctx, func() { _ = c.Close() })()
			s.serve(ctx, c)
		})
	}
}

// serve handles the single request on c. The transport limits the number of connections.
func (s *Server) serve(ctx context.Context, c net.Conn) {
	node, ok := transport.NodeOf(c)
	if !ok {
		return
	}
	_ = c.SetReadDeadline(time.Now().Add(readTimeout))
	var w wireRequest
	var resp wireResponse
	err := readFrame(c, &w, MaxRequest)
	if err != nil && !errors.Is(err, ErrBadRequest) {
		return // the client disconnected or timed out
	}
	if err == nil {
		resp, err = s.decide(ctx, node, w)
	}
	if err != nil {
		resp = wireResponse{Code: codeOf(err), Voters: resp.Voters}
		if errors.Is(err, ErrBadRequest) {
			resp.Message = printable(err.Error())
		}
		if errors.Is(err, ErrUndecided) {
			s.log.Warn("join timed out; the node may still be admitted later", "node", node, "name", w.Name, "from", c.RemoteAddr())
		} else {
			s.warn("join refused", "node", node, "from", c.RemoteAddr(), "err", err)
		}
	} else if !w.Ask && !w.Confirm {
		s.log.Info("node admitted", "node", node, "name", resp.Name, "from", c.RemoteAddr())
	}
	_ = c.SetDeadline(time.Now().Add(writeTimeout))
	if err := writeFrame(c, resp, MaxResponse); err != nil {
		s.warn("failed to send join response", "node", node, "err", err)
		return
	}
	_ = c.SetReadDeadline(time.Now().Add(lingerTime))
	_, _ = c.Read(make([]byte, 1))
}

// warn logs an event that a stranger can cause, unless there have been too many.
func (s *Server) warn(message string, args ...any) {
	if !s.warnings.Allow() {
		s.unlogged.Add(1)
		return
	}
	if n := s.unlogged.Swap(0); n > 0 {
		args = append(args, "similar_not_logged", n)
	}
	s.log.Warn(message, args...)
}

func (s *Server) decide(ctx context.Context, node id.Node, w wireRequest) (wireResponse, error) {
	r, err := w.decode()
	if err != nil {
		return wireResponse{}, err
	}
	if w.Cluster != s.opts.Cluster {
		return wireResponse{}, ErrWrongCluster
	}
	if w.Standing != (MemberStatus{}) && s.opts.Compare != nil {
		return s.compare(node, w.Standing)
	}
	if w.Ask {
		return s.memberStatus(node, w)
	}
	if err := w.checkProof(node); err != nil {
		return wireResponse{}, err
	}
	if p, ok := s.opts.Admit.(Prechecker); ok {
		if err := p.Precheck(node, r); err != nil {
			return wireResponse{}, err
		}
	}
	if !s.limiter.Allow() {
		return wireResponse{}, ErrBusy
	}
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return wireResponse{}, ErrBusy
	}
	a, err := s.opts.Admit.Admit(ctx, node, r)
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) && codeOf(err) == "failed" {
			err = fmt.Errorf("%w: %w", ErrUndecided, err)
		}
		lacksQuorum := errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUndecided)
		if lacksQuorum && s.opts.Voters != nil {
			return wireResponse{Voters: s.opts.Voters()}, err
		}
		return wireResponse{}, err
	}
	return wireResponse{
		Code: codeOK, Name: a.Name, Nodes: encodeNodes(a.Nodes), Addresses: a.Addresses,
		Index: a.Index, Recoveries: a.Recoveries,
	}, nil
}
