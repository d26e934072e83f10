package diff3

import (
	"bytes"
	"regexp"
)

// Labels name the two sides in conflict markers.
type Labels struct {
	Ours, Theirs string
}

// Mark is like Merge, but always returns a text: changes that overlap appear between Git's
// conflict markers. If an input exceeds the limits, the result is that of MarkDifferences.
func Mark(base, ours, theirs []byte, labels Labels) (merged []byte, clean bool) {
	merged, clean = combine(base, ours, theirs, &marker{labels, LineEnding(ours)})
	if merged == nil {
		return MarkDifferences(ours, theirs, labels)
	}
	return merged, clean
}

// MarkDifferences combines two texts that have no base. Each difference appears between conflict
// markers, or the whole texts do if they exceed the limits. Only equal texts are clean.
func MarkDifferences(ours, theirs []byte, labels Labels) (merged []byte, clean bool) {
	if bytes.Equal(ours, theirs) {
		return ours, true
	}
	m := marker{labels, LineEnding(ours)}
	names := make(map[string]int32)
	a, splitA := split(ours, names)
	b, splitB := split(theirs, names)
	if !splitA || !splitB {
		return m.appendOverlap(nil, ours, theirs), false
	}
	differences, ok := changes(a.ids, b.ids)
	if !ok {
		return m.appendOverlap(nil, ours, theirs), false
	}
	at := 0
	for _, c := range differences {
		merged = append(merged, a.lines(at, c.from)...)
		merged = m.appendOverlap(merged, a.lines(c.from, c.to), b.lines(c.start, c.end))
		at = c.to
	}
	return append(merged, a.lines(at, len(a.ids))...), false
}

// LineEnding returns "\r\n" if most lines of text end that way, and otherwise "\n".
func LineEnding(text []byte) string {
	if 2*bytes.Count(text, []byte("\r\n")) > bytes.Count(text, []byte("\n")) {
		return "\r\n"
	}
	return "\n"
}

var markerLine = regexp.MustCompile(`(?m)^(?:(?:<{7}|>{7}|\|{7})(?: [^\r\n]*)?|={7})\r?$`)

// HasMarkers reports whether merged has a conflict marker. A line that also occurs in one of the
// sides, such as the underline of a heading, is not a marker.
func HasMarkers(merged []byte, sides ...[]byte) bool {
	content := map[string]bool{}
	for _, side := range sides {
		for _, line := range markerLine.FindAll(side, -1) {
			content[string(bytes.TrimSpace(line))] = true
		}
	}
	for _, line := range markerLine.FindAll(merged, -1) {
		if !content[string(bytes.TrimSpace(line))] {
			return true
		}
	}
	return false
}

// marker writes conflict markers.
type marker struct {
	labels Labels
	ending string
}

func (m marker) appendOverlap(out, ours, theirs []byte) []byte {
	out = append(out, "<<<<<<< "+m.labels.Ours+m.ending...)
	out = m.appendLines(out, ours)
	out = append(out, "======="+m.ending...)
	out = m.appendLines(out, theirs)
	return append(out, ">>>>>>> "+m.labels.Theirs+m.ending...)
}

// appendLines ends the last line if necessary, so that the next marker starts a line.
func (m marker) appendLines(out, lines []byte) []byte {
	out = append(out, lines...)
	if !bytes.HasSuffix(out, []byte("\n")) {
		out = append(out, m.ending...)
	}
	return out
}
