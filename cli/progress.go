package cli

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
)

const (
	// progressDelay is how long an operation runs before its progress appears.
	progressDelay = 500 * time.Millisecond
	// rateWindow is the period over which the rate is averaged.
	rateWindow = 10 * time.Second
	// fileWeight is the cost of one file in bytes, so that the bar also moves for small files.
	fileWeight = 64 << 10
)

// position describes how far an operation has come. Totals are 0 if they are unknown.
type position struct {
	bytes, totalBytes int64
	files, totalFiles uint64
	detail            string
}

// work combines bytes and files into one measure.
func (p position) work() (done, total int64) {
	return p.bytes + int64(p.files)*fileWeight, p.totalBytes + int64(p.totalFiles)*fileWeight
}

type progressSample struct {
	position
	elapsed time.Duration
}

// progress shows an operation's progress on stderr: a bar if the total is known, and a spinner
// otherwise. It is safe for concurrent use. Only one may run at a time, and until it is stopped,
// all other output must go through statusLine.above.
type progress struct {
	label        string
	bar, spinner mpb.BarFiller
	stop         func() // erases the display; may be called more than once

	mu      sync.Mutex
	at      position
	samples []progressSample // one per frame, covering rateWindow
}

func newProgress(label string) *progress {
	return &progress{label: label, bar: mpb.BarStyle().Build(), spinner: mpb.SpinnerStyle("|", "/", "-", `\`).Build(), stop: func() {}}
}

// showsProgress reports whether progress is displayed. In a pipeline, another program such as a
// pager or ssh may be using the terminal.
func (p *printer) showsProgress() bool {
	out, _ := p.stdout.(*os.File)
	return !p.json && p.terminal(p.stderr) && !isPipe(out) && !isPipe(p.stdin)
}

// isPipe reports whether f, which may be nil, is a pipe or a socket.
func isPipe(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

// progress starts reporting the progress of an operation. The caller must call stop.
func (p *printer) progress(label string) *progress {
	bar := newProgress(label)
	if !p.showsProgress() {
		return bar
	}
	start, delay := time.Now(), make(chan any)
	time.AfterFunc(progressDelay, func() { close(delay) })
	display := mpb.New(mpb.WithConsoleWriter(&console{tty: p.stderr.(*os.File), line: &p.line}), mpb.WithRenderDelay(delay))
	_, _ = display.Add(0, mpb.BarFillerFunc(func(w io.Writer, s decor.Statistics) error { // fails only after Shutdown
		_, err := io.WriteString(w, bar.frame(time.Since(start), s.AvailableWidth))
		return err
	}), mpb.BarFillerTrim())
	bar.stop = func() {
		display.Shutdown()
		p.line.clear()
	}
	return bar
}

func (p *progress) set(at position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at = at
}

// Write counts b as completed bytes.
func (p *progress) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at.bytes += int64(len(b))
	return len(b), nil
}

// sample returns the current position and the one at the start of the rate window.
func (p *progress) sample(elapsed time.Duration) (now, then progressSample) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now = progressSample{p.at, elapsed}
	done, _ := now.work()
	restarted := len(p.samples) > 0 && now.bytes < p.samples[len(p.samples)-1].bytes
	if done == 0 || restarted {
		p.samples = nil
	}
	p.samples = append(p.samples, now)
	for len(p.samples) > 1 && elapsed-p.samples[1].elapsed >= rateWindow {
		p.samples = p.samples[1:]
	}
	return now, p.samples[0]
}

// frame renders the display in at most width columns. The least important parts come last, and
// are omitted if they do not fit.
func (p *progress) frame(elapsed time.Duration, width int) string {
	now, then := p.sample(elapsed)
	done, total := now.work()
	before, _ := then.work()
	var line, left, rate, amount string
	if span := (elapsed - then.elapsed).Seconds(); span >= 1 && done > before {
		rate = size(int64(float64(now.bytes-then.bytes)/span)) + "/s"
		if s := span * float64(total-done) / float64(done-before); s > 0 && s < 1e8 { // must fit a Duration
			left = seconds(float64(int64(s)+1)) + " left"
		}
	}
	if done < total {
		line = fmt.Sprintf("%s %2d%%", p.label, 100*done/total)
		const textWidth, minBar, maxBar = 50, 7, 22
		if n := min(width-len(line)-textWidth, maxBar); n >= minBar {
			line += " " + fill(p.bar, decor.Statistics{AvailableWidth: n, Current: done, Total: total})
		}
		amount = size(now.bytes) + " of " + size(now.totalBytes)
	} else { // the total is unknown or was underestimated, or the operation is finishing
		line = fmt.Sprintf("%s %s %s", p.label, fill(p.spinner, decor.Statistics{AvailableWidth: 1}), elapsed.Truncate(time.Second))
		if now.bytes > 0 {
			amount = size(now.bytes)
		}
	}
	for _, part := range []string{left, rate, amount} {
		if part != "" && len(line)+2+len(part) <= width {
			line += "  " + part
		}
	}
	const minDetail = 14
	if now.detail != "" && len(line)+minDetail <= width {
		line += "  " + printable(now.detail)
	}
	return truncateRight(line, width)
}

func fill(f mpb.BarFiller, s decor.Statistics) string {
	var b bytes.Buffer
	_ = f.Fill(&b, s) // a Buffer does not fail
	return b.String()
}

// console is an mpb.ConsoleWriter that draws on a statusLine. The default one moves the cursor up
// to redraw, which goes wrong once the terminal has echoed "^C" or other output has appeared.
type console struct {
	bytes.Buffer
	tty  *os.File
	line *statusLine
}

// IsTerminal implements mpb.ConsoleWriter.
func (*console) IsTerminal() bool { return true }

// GetTermSize implements mpb.ConsoleWriter. It leaves room for "^C", so that the line never wraps.
func (c *console) GetTermSize() (width, height int, err error) {
	return max(terminalWidth(c.tty)-3, 1), 1, nil
}

// Flush implements mpb.ConsoleWriter.
func (c *console) Flush(int) error {
	c.line.show(c.tty, bytes.TrimSpace(c.Bytes()))
	c.Reset()
	return nil
}

const eraseLine = "\r\x1b[K"

// statusLine is a temporary last line on a terminal. A background job neither draws nor erases it.
// It is safe for concurrent use, and the zero value is ready to use.
type statusLine struct {
	mu    sync.Mutex
	shown *os.File // the terminal that shows the line, or nil
}

func (l *statusLine) show(tty *os.File, text []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shown = nil
	if !backgroundJob(tty) {
		fmt.Fprintf(tty, "%s%s", eraseLine, text)
		l.shown = tty
	}
}

func (l *statusLine) clear() { _, _ = l.above(io.Discard).Write(nil) }

// above returns a writer that erases the line before it writes to w. Write whole lines to it.
func (l *statusLine) above(w io.Writer) io.Writer { return aboveWriter{l, w} }

type aboveWriter struct {
	line *statusLine
	w    io.Writer
}

// Write implements io.Writer.
func (w aboveWriter) Write(b []byte) (int, error) {
	w.line.mu.Lock()
	defer w.line.mu.Unlock()
	if w.line.shown != nil {
		fmt.Fprint(w.line.shown, eraseLine)
		w.line.shown = nil
	}
	return w.w.Write(b)
}
