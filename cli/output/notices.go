package output

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"

	"golang.org/x/term"
)

// EncodeNotices replaces Stderr with a writer that prints each message as {"notice": TEXT}, so that a program can
// parse the stream. It does so only under --json, and leaves a terminal alone, where a person reads previews and
// answers questions.
func (p *Printer) EncodeNotices() {
	file, isFile := p.Stderr.(*os.File)
	isTerminal := isFile && term.IsTerminal(int(file.Fd()))
	if p.JSON && !isTerminal {
		p.notices = &noticeWriter{w: p.Stderr}
		p.Stderr = p.notices
	}
}

// FlushNotices prints a last message that lacks its line break, which EncodeNotices would hold back.
func (p *Printer) FlushNotices() {
	if p.notices != nil {
		_, _ = io.WriteString(p.notices, "\n") // There is nowhere to report a failure of stderr.
	}
}

// Records is like Messages, for lines that are JSON already.
func (p *Printer) Records() io.Writer {
	if p.notices != nil {
		return p.line.above(p.notices.w)
	}
	return p.Messages()
}

// Logger returns a logger for stderr, whose records are JSON under --json. opts may be nil.
func (p *Printer) Logger(opts *slog.HandlerOptions) *slog.Logger {
	if p.JSON {
		return slog.New(slog.NewJSONHandler(p.Records(), opts))
	}
	return slog.New(slog.NewTextHandler(p.Messages(), opts))
}

// noticeWriter turns text into JSON objects. The complete lines of one write make one object, so a message of
// several lines stays together. It is safe for concurrent use.
type noticeWriter struct {
	w io.Writer

	mu      sync.Mutex
	partial []byte // the text after the last line break
}

// Write implements io.Writer.
func (n *noticeWriter) Write(b []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	end := bytes.LastIndexByte(b, '\n')
	if end < 0 {
		n.partial = append(n.partial, b...)
		return len(b), nil
	}
	text := strings.Trim(string(n.partial)+string(b[:end]), "\n")
	n.partial = bytes.Clone(b[end+1:])
	if text == "" {
		return len(b), nil
	}
	return len(b), PrintJSON(n.w, JSONObject{{Key: "notice", Value: text}})
}
