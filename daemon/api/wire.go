package api

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

const (
	// maxRequest is the maximum size of a JSON request, in bytes.
	maxRequest = 1 << 20
	// maxLine is the maximum size of a single response or one line of a stream, in bytes. It
	// allows a status with 100,000 blocked paths.
	maxLine = 64 << 20

	typeJSON   = "application/json"
	typeStream = "application/x-ndjson"
	typeBytes  = "application/octet-stream"

	// catInfoHeader carries a CatInfo. catResultTrailer carries "ok" or an Error.
	catInfoHeader    = "Lockstep-Info"
	catResultTrailer = "Lockstep-Result"
)

// line is one line of a streamed list. A complete stream ends with a line that has End or Error
// set.
type line struct {
	Item  json.RawMessage `json:"item,omitempty"`
	End   json.RawMessage `json:"end,omitempty"`
	Error *Error          `json:"error,omitempty"`
}

var errTruncated = errors.New("the connection to the daemon closed before the response was complete")

// streamWriter writes a streamed list.
type streamWriter struct {
	w   http.ResponseWriter
	bw  *bufio.Writer
	n   int
	err error
}

func newStreamWriter(w http.ResponseWriter) *streamWriter {
	w.Header().Set("Content-Type", typeStream)
	return &streamWriter{w: w, bw: bufio.NewWriterSize(w, 64<<10)}
}

func (s *streamWriter) item(v any) error {
	raw, err := json.Marshal(v)
	if err != nil {
		return err
	}
	s.n++
	if s.err == nil { // equivalent to line{Item: raw}, but avoids validating raw again
		_, _ = s.bw.WriteString(`{"item":`)
		_, _ = s.bw.Write(raw)
		_, s.err = s.bw.WriteString("}\n") // bufio.Writer errors are sticky
	}
	return s.err
}

// flush sends what was written so far.
func (s *streamWriter) flush() error {
	if err := s.bw.Flush(); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}

// finish writes the last line: the error if there is one, else the result.
func (s *streamWriter) finish(result any, err error) {
	if err != nil {
		_ = s.write(line{Error: AsError(err)})
	} else if raw, err := json.Marshal(result); err != nil {
		_ = s.write(line{Error: AsError(err)})
	} else {
		_ = s.write(line{End: raw})
	}
	s.bw.Flush()
}

func (s *streamWriter) write(l line) error {
	if s.err != nil {
		return s.err
	}
	raw, err := json.Marshal(l)
	if err == nil {
		_, err = s.bw.Write(append(raw, '\n'))
	}
	s.err = err
	return err
}

// readStream calls item for each element of a streamed list and decodes the final result into
// end.
func readStream(r io.Reader, item func(json.RawMessage) error, end any) error {
	sc := bufio.NewScanner(r)
	sc.Buffer(make([]byte, 64<<10), maxLine)
	for sc.Scan() {
		var l line
		if err := json.Unmarshal(sc.Bytes(), &l); err != nil {
			return fmt.Errorf("decode daemon response: %w", err)
		}
		switch {
		case l.Error != nil:
			return l.Error
		case l.End != nil:
			if err := json.Unmarshal(l.End, end); err != nil {
				return fmt.Errorf("decode daemon response: %w", err)
			}
			return nil
		case l.Item != nil:
			if err := item(l.Item); err != nil {
				return err
			}
		default:
			return errors.New("decode daemon response: empty line")
		}
	}
	if err := sc.Err(); err != nil {
		return fmt.Errorf("%w: %w", errTruncated, err)
	}
	return errTruncated
}
