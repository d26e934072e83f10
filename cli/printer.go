package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// printer writes a command's results to stdout, and its messages and progress to stderr.
type printer struct {
	stdout, stderr io.Writer
	stdin          *os.File // only examined to detect a pipeline; may be nil
	getenv         func(string) string
	json           bool // --json
	line           statusLine
}

// results returns stdout in a form that is safe to use while progress is displayed.
func (p *printer) results() io.Writer { return p.line.above(p.stdout) }

// messages returns stderr in a form that is safe to use while progress is displayed.
func (p *printer) messages() io.Writer { return p.line.above(p.stderr) }

// notice prints each non-empty message to stderr.
func (p *printer) notice(list ...string) {
	for _, s := range list {
		if s != "" {
			fmt.Fprintln(p.messages(), printable(s))
		}
	}
}

// paragraph prints a long message to stderr. It wraps only on a terminal, so that logs can be searched.
func (p *printer) paragraph(text string) {
	if !p.terminal(p.stderr) {
		p.notice(text)
		return
	}
	var sb strings.Builder
	wrap(&sb, "", 2, printable(text))
	fmt.Fprint(p.messages(), sb.String())
}

// warnIfPartial turns the error of a list that only lacks some shares into a notice. It returns other errors.
func (p *printer) warnIfPartial(err error) error {
	if !api.IsPartial(err) {
		return err
	}
	p.notice(api.ErrorText(err))
	return nil
}

// colour reports whether output to w should be coloured.
func (p *printer) colour(w io.Writer) bool { return p.getenv("NO_COLOR") == "" && p.terminal(w) }

// terminal reports whether w is a terminal that supports escape sequences.
func (p *printer) terminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && p.getenv("TERM") != "dumb" && term.IsTerminal(int(f.Fd()))
}
