package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
	"github.com/mattn/go-runewidth"
	"golang.org/x/term"
)

// printJSON prints one document on one line.
func printJSON(w io.Writer, v any) error {
	var doc bytes.Buffer
	enc := json.NewEncoder(&doc)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(w, upperControls.Replace(doc.String()))
	return err
}

// upperControls escapes the control characters that JSON allows as they are, and that terminals obey.
var upperControls = func() *strings.Replacer {
	var pairs []string
	for r := '\u007f'; r <= '\u009f'; r++ {
		pairs = append(pairs, string(r), fmt.Sprintf(`\u%04x`, r))
	}
	return strings.NewReplacer(pairs...)
}()

// jsonObject is a JSON object whose members keep their order.
type jsonObject []jsonMember

type jsonMember struct {
	key   string
	value any
}

// MarshalJSON implements json.Marshaler. Its caller removes the newlines that printJSON adds.
func (o jsonObject) MarshalJSON() ([]byte, error) {
	out := bytes.NewBufferString("{")
	for i, member := range o {
		if i > 0 {
			out.WriteByte(',')
		}
		if err := printJSON(out, member.key); err != nil {
			return nil, err
		}
		out.WriteByte(':')
		if err := printJSON(out, member.value); err != nil {
			return nil, err
		}
	}
	out.WriteByte('}')
	return out.Bytes(), nil
}

// jsonArray streams a JSON array with one element per line.
type jsonArray struct {
	w io.Writer
	n int
}

func (j *jsonArray) add(v any) error {
	sep := ",\n"
	if j.n == 0 {
		sep = "[\n"
	}
	j.n++
	var sb strings.Builder
	if err := printJSON(&sb, v); err != nil {
		return err
	}
	_, err := io.WriteString(j.w, sep+strings.TrimSuffix(sb.String(), "\n"))
	return err
}

func (j *jsonArray) close() error {
	end := "\n]\n"
	if j.n == 0 {
		end = "[]\n"
	}
	_, err := io.WriteString(j.w, end)
	return err
}

// printArray prints a short list as jsonArray does.
func printArray[T any](w io.Writer, list []T) error {
	j := jsonArray{w: w}
	for _, v := range list {
		if err := j.add(v); err != nil {
			return err
		}
	}
	return j.close()
}

// table prints aligned columns. It escapes control characters in cells; paint adds colour
// after the widths are measured.
type table struct {
	rows  [][]string
	width []int
	right map[int]bool // right-aligned columns
	paint func(col int, s string) string
}

func newTable(head ...string) *table { return &table{rows: [][]string{head}} }

func (t *table) add(cells ...string) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = printable(cell)
	}
	t.rows = append(t.rows, row)
}

// blockRows is how many rows are aligned together: a longer table is printed in
// blocks, so that memory stays bounded.
const blockRows = 1000

// addTo adds a row, and prints the block when it is full.
func (t *table) addTo(w io.Writer, cells ...string) error {
	t.add(cells...)
	if len(t.rows) < blockRows {
		return nil
	}
	return t.print(w)
}

// print prints the rows added since the last print. Columns never get narrower.
func (t *table) print(w io.Writer) error {
	width := t.width
	for _, r := range t.rows {
		for i, c := range r {
			if i == len(width) {
				width = append(width, 0)
			}
			width[i] = max(width[i], displayWidth(c))
		}
	}
	var sb strings.Builder
	for _, r := range t.rows {
		for i, c := range r {
			pad := strings.Repeat(" ", width[i]-displayWidth(c))
			shown := c
			if t.paint != nil {
				shown = t.paint(i, c)
			}
			switch {
			case t.right[i]:
				shown = pad + shown
			case i < len(r)-1:
				shown += pad
			}
			if i > 0 {
				sb.WriteString("  ")
			}
			sb.WriteString(shown)
		}
		sb.WriteByte('\n')
	}
	t.width = width
	t.rows = nil
	_, err := io.WriteString(w, sb.String())
	return err
}

// defaultWidth is the line width for output that does not go to a terminal.
const defaultWidth = 80

// terminalWidth returns the number of columns of w, or defaultWidth if it is unknown.
func terminalWidth(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return defaultWidth
}

// widths treats characters of ambiguous width as narrow, so that the layout does not
// depend on the locale.
var widths = &runewidth.Condition{StrictEmojiNeutral: true}

// displayWidth returns the number of terminal columns that s occupies.
func displayWidth(s string) int { return widths.StringWidth(s) }

// truncateLeft shortens s to at most n columns by replacing its start with an ellipsis.
func truncateLeft(s string, n int) string {
	if excess := displayWidth(s) - n; excess > 0 {
		return widths.TruncateLeft(s, excess+1, "…")
	}
	return s
}

// truncateRight shortens s to at most n columns by replacing its end with an ellipsis.
func truncateRight(s string, n int) string { return widths.Truncate(s, n, "…") }

// ANSI colour sequences.
const (
	green       = "\x1b[32m"
	yellow      = "\x1b[33m"
	red         = "\x1b[31m"
	resetColour = "\x1b[0m"
)

// printable escapes control characters and invalid UTF-8, so that s is safe to print on a
// terminal.
func printable(s string) string {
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

func size(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

func count(n uint64) string { return humanize.Comma(int64(n)) }

func plural(n uint64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return count(n) + " " + many
}

func formatTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format("2006-01-02 15:04:05")
}

func seconds(s float64) string {
	d := time.Duration(s * float64(time.Second))
	switch {
	case d < 10*time.Second:
		return d.Round(10 * time.Millisecond).String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	}
	return d.Round(time.Minute).String()
}
