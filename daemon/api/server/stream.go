package server

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/wire"
)

// flushInterval limits buffering to items that arrive quickly, so that progress reports are not
// delayed.
const flushInterval = 100 * time.Millisecond

// serveStream responds with one line per item, and a last line with the outcome.
func (s *Server) serveStream(ctx context.Context, w http.ResponseWriter, call *api.Call) {
	op := call.Op
	out := newStreamWriter(w)
	call.Emit = func(item any) error {
		if err := out.item(item); err != nil {
			return err
		}
		hold := op.HoldAfter != nil && op.HoldAfter(item)
		if hold || op.Live || time.Since(out.flushed) >= flushInterval {
			if err := out.flush(); err != nil {
				return err
			}
		}
		if hold {
			<-ctx.Done() // The client disconnects when it has processed the item.
		}
		return nil
	}
	if op.Live {
		if out.flush() != nil { // sends the headers without waiting for an item
			return
		}
	}
	err := s.do(ctx, call)
	if err != nil && !out.started {
		fail(w, err)
		return
	}
	out.finish(call.Result, err)
}

// streamWriter writes the lines of a stream. Once a write has failed, all later ones do.
type streamWriter struct {
	w       http.ResponseWriter
	buf     *bufio.Writer
	started bool // it is too late to set the status code
	flushed time.Time
}

func newStreamWriter(w http.ResponseWriter) *streamWriter {
	w.Header().Set("Content-Type", wire.TypeStream)
	return &streamWriter{w: w, buf: bufio.NewWriterSize(w, 64<<10)}
}

func (s *streamWriter) item(v any) error {
	raw, err := json.Marshal(v)
	if err != nil {
		return err
	}
	s.started = true
	// This is equivalent to encoding a wire.Line, but avoids validating raw again.
	_, _ = s.buf.WriteString(`{"item":`)
	_, _ = s.buf.Write(raw)
	_, err = s.buf.WriteString("}\n")
	return err
}

// flush sends what was written so far.
func (s *streamWriter) flush() error {
	s.started = true
	s.flushed = time.Now()
	if err := s.buf.Flush(); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}

// finish writes the last line: the error if there is one, else the result.
func (s *streamWriter) finish(result any, err error) {
	var last wire.Line[api.Error]
	if err == nil {
		last.End, err = json.Marshal(result)
	}
	if err != nil {
		last.Error = api.AsError(err)
	}
	// These fail only if the client has disconnected.
	_ = json.NewEncoder(s.buf).Encode(last)
	_ = s.buf.Flush()
}
