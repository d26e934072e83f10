package output

import (
	"io"
	"slices"
	"strings"
)

// Table prints aligned columns. It escapes control characters in cells. The zero value is a table without a heading.
type Table struct {
	// Right has the indexes of the columns that are aligned to the right.
	Right map[int]bool
	// Paint, if it is set, adds colour to a cell after the widths are measured.
	Paint func(col int, s string) string
	// MaxWidth, unless it is 0, is the number of terminal columns that a row should fit into. The last cell
	// of a longer row loses its start, which suits a path.
	MaxWidth int

	rows  [][]string
	width []int
}

// NewTable returns a table with the given heading.
func NewTable(head ...string) *Table { return &Table{rows: [][]string{head}} }

// Add adds a row, which the next Print prints.
func (t *Table) Add(cells ...string) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = Printable(cell)
	}
	t.rows = append(t.rows, row)
}

// blockRows is how many rows are aligned together: a longer table is printed in
// blocks, so that memory stays bounded.
const blockRows = 1000

// AddTo adds a row, and prints the block when it is full.
func (t *Table) AddTo(w io.Writer, cells ...string) error {
	t.Add(cells...)
	if len(t.rows) < blockRows {
		return nil
	}
	return t.Print(w)
}

// Print prints the rows added since the last Print. Columns never get narrower.
func (t *Table) Print(w io.Writer) error {
	if t.MaxWidth > 0 {
		t.fitLastColumn()
	}
	width := t.width
	for _, r := range t.rows {
		for i, c := range r {
			if i == len(width) {
				width = append(width, 0)
			}
			width[i] = max(width[i], DisplayWidth(c))
		}
	}
	var sb strings.Builder
	for _, r := range t.rows {
		for i, c := range r {
			pad := strings.Repeat(" ", width[i]-DisplayWidth(c))
			shown := c
			if t.Paint != nil {
				shown = t.Paint(i, c)
			}
			switch {
			case t.Right[i]:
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

// minLastWidth is the width that the last column keeps even if the rows then exceed MaxWidth.
const minLastWidth = 12

// fitLastColumn truncates the last cell of each row to the room that the other columns leave.
func (t *Table) fitLastColumn() {
	last := 0
	wide := slices.Clone(t.width)
	for _, r := range t.rows {
		last = len(r) - 1
		for i, c := range r[:last] {
			if i >= len(wide) {
				wide = append(wide, 0)
			}
			wide[i] = max(wide[i], DisplayWidth(c))
		}
	}
	left := t.MaxWidth
	for _, n := range wide[:last] {
		left -= n + 2
	}
	for _, r := range t.rows {
		r[last] = truncateLeft(r[last], max(left, minLastWidth))
	}
}
