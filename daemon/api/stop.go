package api

import (
	"context"
	"os"
)

// StopResult identifies a daemon that has begun to shut down.
type StopResult struct {
	PID int `json:"pid"`
}

// WithStop makes s call stop when a client asks the daemon to exit, and returns s. It must be
// called before Run. stop must not block, and may be called concurrently. If it is nil, such
// requests fail.
func (s *Server) WithStop(stop func()) *Server {
	if stop != nil {
		s.mux.HandleFunc("POST /v1/stop", unary(s, func(context.Context, struct{}) (StopResult, error) {
			stop()
			return StopResult{PID: os.Getpid()}, nil
		}))
	}
	return s
}

// Stop asks the daemon to exit, and returns without waiting for that. It is not part of Service,
// because it concerns the process rather than the node.
func (c *Client) Stop(ctx context.Context) (v StopResult, err error) {
	err = c.call(ctx, "POST", "/v1/stop", struct{}{}, &v, c.Timeout)
	return v, err
}
