package output

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// Printer writes a command's results to stdout, and its messages and progress to stderr.
type Printer struct {
	Stdout, Stderr io.Writer
	Stdin          *os.File // only examined to detect a pipeline; may be nil
	Getenv         func(string) string
	JSON           bool // --json

	line    statusLine
	notices *noticeWriter // nil unless EncodeNotices has replaced Stderr
}

// Results returns Stdout in a form that is safe to use while progress is displayed.
func (p *Printer) Results() io.Writer { return p.line.above(p.Stdout) }

// Messages returns Stderr in a form that is safe to use while progress is displayed.
func (p *Printer) Messages() io.Writer { return p.line.above(p.Stderr) }

// Notice prints each non-empty message to stderr.
func (p *Printer) Notice(list ...string) {
	for _, s := range list {
		if s != "" {
			fmt.Fprintln(p.Messages(), Printable(s))
		}
	}
}

// Paragraph prints a long message to stderr. It wraps only on a terminal, so that logs can be searched.
func (p *Printer) Paragraph(text string) {
	if !p.IsTerminal(p.Stderr) {
		p.Notice(text)
		return
	}
	var sb strings.Builder
	Wrap(&sb, "", 2, Printable(text))
	fmt.Fprint(p.Messages(), sb.String())
}

// UsesColour reports whether output to w should be coloured.
func (p *Printer) UsesColour(w io.Writer) bool { return p.Getenv("NO_COLOR") == "" && p.IsTerminal(w) }

// IsTerminal reports whether w is a terminal that supports escape sequences.
func (p *Printer) IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && p.Getenv("TERM") != "dumb" && term.IsTerminal(int(f.Fd()))
}
