package main

import (
	"bytes"
	"fmt"
	"html"
	"slices"
)

// The chart's layout, in pixels. Panels are arranged in rows from left to right.
const (
	chartColumns = 2
	chartMargin  = 24
	chartHeader  = 84
	panelWidth   = 420
	panelTitle   = 12 // from the baseline of a title to the first bar
	panelGap     = 32
	labelWidth   = 72
	barLength    = 250 // of the largest value in a panel
	barHeight    = 13
	barPitch     = 19
)

const (
	colorText     = "#1f2328"
	colorMuted    = "#59636e"
	colorFailure  = "#b42318"
	colorLockstep = "#0969da"
	colorFloor    = "#c8d1da"
	colorOther    = "#8c959f"
)

// svg accumulates the elements of an image.
type svg struct{ bytes.Buffer }

func (s *svg) text(x, y, size int, color string, bold bool, text string) {
	weight := "normal"
	if bold {
		weight = "bold"
	}
	fmt.Fprintf(s, `<text x="%d" y="%d" font-size="%d" font-weight="%s" fill="%s">%s</text>`+"\n", x, y, size, weight, color, html.EscapeString(text))
}

// drawChart returns an SVG image with a panel of bars for each row. It has an opaque background,
// so that it is legible on both light and dark pages.
func drawChart(rows []comparison, env environment) []byte {
	var body svg
	body.text(chartMargin, 34, 18, colorText, true, "Lockstep compared with other tools")
	body.text(chartMargin, 54, 12, colorMuted, false, "Shorter is better. Each workload has its own linear scale.")
	y := chartHeader
	for line := range slices.Chunk(rows, chartColumns) {
		bars := 0
		for i, row := range line {
			body.panel(chartMargin+i*panelWidth, y, row)
			bars = max(bars, len(row.byTool))
		}
		y += panelTitle + bars*barPitch + panelGap
	}
	notes := []string{"Floor is a minimal program that does only the unavoidable work. For the append, it is the time to hash the file once."}
	if env.CPUs > 0 {
		notes = append(notes, env.machine(), env.tools())
	}
	for _, note := range notes {
		body.text(chartMargin, y, 11, colorMuted, false, note)
		y += 16
	}
	width, height := 2*chartMargin+chartColumns*panelWidth, y+4
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img" font-family="Helvetica, Arial, sans-serif">
<title>Benchmark results for Lockstep and other tools</title>
<rect width="%[1]d" height="%[2]d" rx="8" fill="#ffffff"/>
%[3]s</svg>
`, width, height, body.Bytes())
}

// panel draws one row of the report with the baseline of its title at y.
func (s *svg) panel(x, y int, row comparison) {
	s.text(x, y, 13, colorText, true, fmt.Sprintf("%s (%s)", row.title, row.workload))
	var largest float64
	for _, sum := range row.byTool {
		largest = max(largest, sum.Median)
	}
	y += panelTitle
	for _, t := range reportTools {
		sum, ok := row.byTool[t.name]
		if !ok {
			continue
		}
		fill, ink, highlight := colorOther, colorText, t.name == "lockstep"
		if highlight {
			fill, ink = colorLockstep, colorLockstep
		} else if t.name == "floor" {
			fill = colorFloor
		}
		baseline, end := y+barHeight-2, x+labelWidth
		s.text(x, baseline, 12, ink, highlight, t.label)
		if sum.Runs > 0 {
			length := 1
			if largest > 0 {
				length = max(int(barLength*sum.Median/largest+0.5), 1)
			}
			fmt.Fprintf(s, `<rect x="%d" y="%d" width="%d" height="%d" fill="%s"/>`+"\n", end, y, length, barHeight, fill)
			end += length + 6
		}
		size := 12
		if sum.Missed > 0 {
			ink = colorFailure
			if sum.Runs > 0 {
				size = 9 // the longer text must fit after the longest bar
			}
		}
		s.text(end, baseline, size, ink, highlight, sum.text())
		y += barPitch
	}
}
