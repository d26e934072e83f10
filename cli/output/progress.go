package output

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
	// ProgressDelay is how long an operation runs before its progress appears.
	ProgressDelay = 500 * time.Millisecond
	// rateWindow is the period over which the rate is averaged.
	rateWindow = 10 * time.Second
	// fileWeight is the cost of one file in bytes, so that the bar also moves for small files.
	fileWeight = 64 << 10
)

// Position describes how far an operation has come. Totals are 0 if they are unknown.
type Position struct {
	Bytes, TotalBytes int64
	Files, TotalFiles uint64
	Detail            string
}

// work combines bytes and files into one measure.
func (p Position) work() (done, total int64) {
	return p.Bytes + int64(p.Files)*fileWeight, p.TotalBytes + int64(p.TotalFiles)*fileWeight
}

type progressSample struct {
	Position
	elapsed time.Duration
}

// Progress shows an operation's progress on stderr: a bar if the total is known, and a spinner
// otherwise. It is safe for concurrent use. Only one may run at a time, and until it is stopped,
// all other output must go through Printer.Results or Printer.Messages.
type Progress struct {
	label        string
	bar, spinner mpb.BarFiller
	stop         func()

	mu      sync.Mutex
	at      Position
	samples []progressSample // one per frame, covering rateWindow
}

func newProgress(label string) *Progress {
	return &Progress{label: label, bar: mpb.BarStyle().Build(), spinner: mpb.SpinnerStyle("|", "/", "-", `\`).Build(), stop: func() {}}
}

// ShowsProgress reports whether progress is displayed. In a pipeline, another program such as a
// pager or ssh may be using the terminal.
func (p *Printer) ShowsProgress() bool {
	out, _ := p.Stdout.(*os.File)
	return !p.JSON && p.IsTerminal(p.Stderr) && !isPipe(out) && !isPipe(p.Stdin)
}

// isPipe reports whether f, which may be nil, is a pipe or a socket.
func isPipe(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

// StartProgress starts reporting the progress of an operation. The caller must call Stop.
func (p *Printer) StartProgress(label string) *Progress {
	bar := newProgress(label)
	if !p.ShowsProgress() {
		return bar
	}
	start, delay := time.Now(), make(chan any)
	time.AfterFunc(ProgressDelay, func() { close(delay) })
	display := mpb.New(mpb.WithConsoleWriter(&console{tty: p.Stderr.(*os.File), line: &p.line}), mpb.WithRenderDelay(delay))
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

// Stop erases the display. It may be called more than once.
func (p *Progress) Stop() { p.stop() }

// Set records how far the operation has come.
func (p *Progress) Set(at Position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at = at
}

// Write counts b as completed bytes.
func (p *Progress) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at.Bytes += int64(len(b))
	return len(b), nil
}

// sample returns the current position and the one at the start of the rate window.
func (p *Progress) sample(elapsed time.Duration) (now, then progressSample) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now = progressSample{p.at, elapsed}
	done, _ := now.work()
	restarted := len(p.samples) > 0 && now.Bytes < p.samples[len(p.samples)-1].Bytes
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
func (p *Progress) frame(elapsed time.Duration, width int) string {
	now, then := p.sample(elapsed)
	done, total := now.work()
	before, _ := then.work()
	var line, left, rate, amount string
	if span := (elapsed - then.elapsed).Seconds(); span >= 1 && done > before {
		rate = Size(int64(float64(now.Bytes-then.Bytes)/span)) + "/s"
		if s := span * float64(total-done) / float64(done-before); s > 0 && s < 1e8 { // must fit a Duration
			left = Seconds(float64(int64(s)+1)) + " left"
		}
	}
	if done < total {
		line = fmt.Sprintf("%s %2d%%", p.label, 100*done/total)
		const textWidth, minBar, maxBar = 50, 7, 22
		if n := min(width-len(line)-textWidth, maxBar); n >= minBar {
			line += " " + fill(p.bar, decor.Statistics{AvailableWidth: n, Current: done, Total: total})
		}
		amount = Size(now.Bytes) + " of " + Size(now.TotalBytes)
	} else { // the total is unknown or was underestimated, or the operation is finishing
		line = fmt.Sprintf("%s %s %s", p.label, fill(p.spinner, decor.Statistics{AvailableWidth: 1}), elapsed.Truncate(time.Second))
		if now.Bytes > 0 {
			amount = Size(now.Bytes)
		}
	}
	for _, part := range []string{left, rate, amount} {
		if part != "" && len(line)+2+len(part) <= width {
			line += "  " + part
		}
	}
	const minDetail = 14
	if now.Detail != "" && len(line)+minDetail <= width {
		line += "  " + Printable(now.Detail)
	}
	return Truncate(line, width)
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
	return max(TerminalWidth(c.tty)-3, 1), 1, nil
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
	if !InBackground(tty) {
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

// Advance returns the position of a download that has left bytes to go. The daemon reports no
// total, so the largest amount seen so far stands in for it.
func (p Position) Advance(detail string, left int64) Position {
	total := max(p.TotalBytes, left)
	return Position{Bytes: total - left, TotalBytes: total, Detail: detail}
}
