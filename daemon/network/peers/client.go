package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Endpoints of the peer protocol.
const (
	objectsPath   = "/v1/objects"
	proposePath   = "/v1/propose"
	heartbeatPath = "/v1/heartbeat"
	deltaPath     = "/v1/delta"
	hasPath       = "/v1/has"
	readsPath     = "/v1/reads"
	catchUpPath   = "/v1/catchup"
)

// ErrStatus means that a peer responded with an HTTP error status.
var ErrStatus = errors.New("peer returned an error")

// ErrOldVersion accompanies ErrStatus if the peer does not implement the endpoint.
var ErrOldVersion = errors.New("its version of lockstep does not support this request")

// Requests sends and answers the requests other than heartbeats and pulls: proposals, the log, queued saves
// and questions about what a peer stores. It is safe for concurrent use.
type Requests struct {
	transport  identities
	client     *http.Transport
	backend    Proposer // and the optional interfaces of a Backend
	traffic    *trafficTable
	log        *slog.Logger
	stallAfter time.Duration
	saveSlots  func(id.Node) *semaphore.Weighted // see Presence.saveSlots
}

// post sends a request. All requests are idempotent and the body is rewindable, so net/http
// retries if a pooled connection turns out to be dead.
func post(ctx context.Context, t *http.Transport, node id.Node, path string, body *bytes.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+node.String()+path, body)
	if err != nil {
		return nil, err
	}
	// An empty value marks the request as retryable without sending the header.
	req.Header["Idempotency-Key"] = []string{}
	req.Header["User-Agent"] = nil
	return t.RoundTrip(req)
}

// call sends a request and returns the response body, which must not exceed limit bytes. The caller
// adds to an error what it asked for, and whom.
func call(
	ctx context.Context, t *http.Transport, node id.Node, path string, body *bytes.Reader, limit int64,
) ([]byte, error) {
	resp, err := post(ctx, t, node, path, body)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return nil, fmt.Errorf("%w: %w", ErrStatus, ErrOldVersion)
	default:
		return nil, statusError(resp)
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("the response to %s exceeds %d bytes", path, limit)
	}
	return data, nil
}

func statusError(resp *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 200))
	return fmt.Errorf("%w: %d %q", ErrStatus, resp.StatusCode, strings.TrimSpace(string(text)))
}

// newClient returns an HTTP transport that treats host names as node IDs. The underlying
// connections are already encrypted and authenticated.
func newClient(dial func(context.Context, id.Node) (net.Conn, error), maxIdle int) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			host, _, err := net.SplitHostPort(addr)
			if err != nil {
				return nil, err
			}
			node, err := id.ParseNode(host)
			if err != nil {
				return nil, err
			}
			return dial(ctx, node)
		},
		DisableCompression:     true,
		MaxIdleConnsPerHost:    maxIdle,
		MaxConnsPerHost:        servingPerMember,
		IdleConnTimeout:        idleConn,
		MaxResponseHeaderBytes: 8 << 10,
		Protocols:              http1(),
	}
}

func http1() *http.Protocols {
	var p http.Protocols
	p.SetHTTP1(true)
	return &p
}
