package output

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"
)

// DefaultWidth is the line width for output that does not go to a terminal.
const DefaultWidth = 80

// TerminalWidth returns the number of columns of w, or DefaultWidth if it is unknown.
func TerminalWidth(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return DefaultWidth
}

// widths treats characters of ambiguous width as narrow, so that the layout does not
// depend on the locale.
var widths = &runewidth.Condition{StrictEmojiNeutral: true}

// DisplayWidth returns the number of terminal columns that s occupies.
func DisplayWidth(s string) int { return widths.StringWidth(s) }

// truncateLeft shortens s to at most n columns by replacing its start with an ellipsis.
func truncateLeft(s string, n int) string {
	if excess := DisplayWidth(s) - n; excess > 0 {
		return widths.TruncateLeft(s, excess+1, "…")
	}
	return s
}

// Truncate shortens s to at most n columns by replacing its end with an ellipsis.
func Truncate(s string, n int) string { return widths.Truncate(s, n, "…") }

// ANSI colour sequences.
const (
	Green       = "\x1b[32m"
	Yellow      = "\x1b[33m"
	Red         = "\x1b[31m"
	ResetColour = "\x1b[0m"
)

// Printable escapes control characters and invalid UTF-8, so that s is safe to print on a
// terminal.
func Printable(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) && utf8.ValidString(s) {
		return s
	}
	var sb strings.Builder
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&sb, `\x%02x`, s[i])
		case r == '\n':
			sb.WriteString(`\n`)
		case r == '\t':
			sb.WriteString(`\t`)
		case !unicode.IsPrint(r):
			fmt.Fprintf(&sb, `\u%04x`, r)
		default:
			sb.WriteRune(r)
		}
		i += n
	}
	return sb.String()
}

// OneLine joins the lines of a message, and makes it safe to print.
func OneLine(s string) string {
	lines := strings.FieldsFunc(s, func(r rune) bool { return r == '\n' || r == '\r' })
	return Printable(strings.Join(lines, "; "))
}

// columns is the width at which text is wrapped.
const columns = 80

// Wrap writes head followed by text, breaking lines between words but not within `commands`. It escapes control
// characters in text. Continuation lines are indented by indent, which is also taken as the width of head.
func Wrap(sb *strings.Builder, head string, indent int, text string) {
	sb.WriteString(head)
	at := indent
	for i, word := range unbreakable(text) {
		word = Printable(word)
		n := len([]rune(word))
		switch {
		case i == 0:
		case at+1+n > columns:
			sb.WriteString("\n" + strings.Repeat(" ", indent))
			at = indent
		default:
			sb.WriteByte(' ')
			at++
		}
		sb.WriteString(word)
		at += n
	}
	sb.WriteByte('\n')
}

// unbreakable splits text into words, except that it keeps each `command` whole, so that it can be copied.
func unbreakable(text string) []string {
	if strings.Count(text, "`")%2 == 1 { // One of them is part of a name.
		return strings.Fields(text)
	}
	inCommand := false
	var words []string
	var word strings.Builder
	for _, r := range text + " " {
		if r == '`' {
			inCommand = !inCommand
		}
		if inCommand || !unicode.IsSpace(r) {
			word.WriteRune(r)
		} else if word.Len() > 0 {
			words = append(words, word.String())
			word.Reset()
		}
	}
	return words
}
