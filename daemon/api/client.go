package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"
)

// requestTimeout is the default value of Client.Timeout.
const requestTimeout = 30 * time.Second

// scanTimeout limits requests that may scan a whole folder, such as FolderAdd.
const scanTimeout = 10 * time.Minute

// storeTimeout limits requests that may copy or rewrite a whole folder, such as NodeRemove and
// Rollback.
const storeTimeout = 24 * time.Hour

// Client implements Service by calling a daemon. It is safe for concurrent use.
type Client struct {
	home string
	http *http.Client
	// Timeout limits ordinary requests. It does not apply to streams and long-running
	// operations.
	Timeout time.Duration
}

// NewClient returns a client for the daemon of the given home directory. Each request opens a
// new connection.
func NewClient(home string) *Client {
	tr := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dial(ctx, home)
		},
		DisableKeepAlives: true,
		// Uploads wait for "100 Continue", so that a rejection arrives as an error response
		// rather than a broken pipe.
		ExpectContinueTimeout: time.Minute,
	}
	return &Client{home: home, http: &http.Client{Transport: tr}, Timeout: requestTimeout}
}

// Home returns the daemon's home directory.
func (c *Client) Home() string { return c.home }

// call sends a request and decodes a single JSON response into resp.
func (c *Client) call(ctx context.Context, method, path string, req, resp any, limit time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, timeoutError(limit))
	defer cancel()
	r, err := c.send(ctx, method, path, req)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(r.Body, maxLine+1))
	if err != nil {
		return c.transportError(ctx, err)
	}
	if len(raw) > maxLine {
		return fmt.Errorf("daemon response exceeds %d bytes", maxLine)
	}
	if err := json.Unmarshal(raw, resp); err != nil {
		return fmt.Errorf("decode daemon response: %w", err)
	}
	if v, ok := resp.(renderable); ok {
		v.renderText()
	}
	return nil
}

// list sends a request, passes each streamed item to emit, and decodes the final result into
// end. A limit of zero means no timeout.
func list[Item any](ctx context.Context, c *Client, path string, req any, emit func(Item) error, end any, limit time.Duration) error {
	if limit > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeoutCause(ctx, limit, timeoutError(limit))
		defer cancel()
	}
	r, err := c.send(ctx, "POST", path, req)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	return readStream(r.Body, func(raw json.RawMessage) error {
		var it Item
		if err := json.Unmarshal(raw, &it); err != nil {
			return fmt.Errorf("decode daemon response: %w", err)
		}
		return emit(it)
	}, end)
}

// send encodes req as JSON and sends it with do.
func (c *Client) send(ctx context.Context, method, path string, req any) (*http.Response, error) {
	var body io.Reader
	if req != nil {
		raw, err := json.Marshal(req)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(raw)
	}
	hr, err := http.NewRequestWithContext(ctx, method, "http://lockstep"+path, body)
	if err != nil {
		return nil, err
	}
	hr.Header.Set("Content-Type", typeJSON)
	return c.do(ctx, hr)
}

// do sends hr. It converts any response other than 200 OK into an error.
func (c *Client) do(ctx context.Context, hr *http.Request) (*http.Response, error) {
	resp, err := c.http.Do(hr)
	if err != nil {
		return nil, c.transportError(ctx, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxLine))
	if err != nil {
		return nil, c.transportError(ctx, err)
	}
	e := new(Error)
	if json.Unmarshal(raw, e) != nil || e.Message == "" {
		return nil, fmt.Errorf("unexpected response from the daemon: %s", resp.Status)
	}
	e.renderText()
	return nil, e
}

// transportError converts a connection error into one that is useful to the user.
func (c *Client) transportError(ctx context.Context, err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if cause, ok := errors.AsType[*Error](context.Cause(ctx)); ok {
		return cause
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if ue, ok := errors.AsType[*url.Error](err); ok {
		err = ue.Err
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		return Errorf(CodeFailed, "the daemon for home directory %q closed the connection without responding", c.home)
	}
	return fmt.Errorf("contact the daemon for home directory %q: %w", c.home, err)
}

func timeoutError(limit time.Duration) *Error {
	return Errorf(CodeTimeout, "the daemon did not respond within %s", limit).
		WithHint("run `lockstep status` to check that the cluster has a quorum")
}

var _ Service = (*Client)(nil)
