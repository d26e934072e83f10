package diff3

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestMerge(t *testing.T) {
	t.Parallel()
	const letter = "Dear all,\n\nthe ship is late.\n\nWe wait.\n\nYours\n"
	edit := func(from, to string) string { return strings.Replace(letter, from, to, 1) }
	for name, c := range map[string]struct {
		base, ours, theirs, want string
		conflict                 bool
	}{
		"two paragraphs":             {letter, edit("late", "here"), edit("Yours", "Mine"), edit("late.\n\nWe wait.\n\nYours", "here.\n\nWe wait.\n\nMine"), false},
		"one line":                   {letter, edit("late", "here"), edit("late", "lost"), "", true},
		"the same change":            {letter, edit("late", "here"), edit("late", "here"), edit("late", "here"), false},
		"the same change and others": {letter, edit("late", "here") + "PS\n", strings.Replace(edit("late", "here"), "Dear", "To", 1), strings.Replace(edit("late", "here"), "Dear", "To", 1) + "PS\n", false},
		"adjacent lines":             {"a\nb\nc\n", "A\nb\nc\n", "a\nB\nc\n", "", true},
		"one line between":           {"a\nb\nc\n", "A\nb\nc\n", "a\nb\nC\n", "A\nb\nC\n", false},
		"a deletion and an edit":     {"a\nb\nc\n", "a\nc\n", "a\nB\nc\n", "", true},
		"both add at the end":        {"a\n", "a\nb\n", "a\nc\n", "", true},
		"only one side":              {"a\n", "a\n", "b\n", "b\n", false},
		"nothing":                    {"", "", "", "", false},
		"emptied by one":             {"a\nb\n", "", "a\nb\n", "", false},
		"emptied by one, edited":     {"a\nb\n", "", "a\nB\n", "", true},
		"emptied by both":            {"a\nb\n", "", "", "", false},
		"CRLF":                       {"a\r\nb\r\nc\r\n", "A\r\nb\r\nc\r\n", "a\r\nb\r\nC\r\n", "A\r\nb\r\nC\r\n", false},
		"CRLF on one side":           {"a\nb\nc\n", "a\r\nb\r\nc\r\n", "a\nb\nC\n", "", true},
		"no newline at the end":      {"a\nb\nc", "A\nb\nc", "a\nb\nC", "A\nb\nC", false},
		"newline added by one":       {"a\nb\nc", "a\nb\nc\n", "A\nb\nc", "A\nb\nc\n", false},
		"newline added, line edited": {"a\nb\nc", "a\nb\nc\n", "a\nb\nC", "", true},
		"a NUL byte":                 {"a\nb\nc\n", "A\nb\nc\n", "a\nb\nC\x00\n", "", true},
		"ambiguous deletion":         {"x\nx\ny\n", "x\ny\n", "X\nx\ny\n", "", true},
	} {
		for _, swap := range []bool{false, true} {
			ours, theirs := c.ours, c.theirs
			if swap {
				ours, theirs = theirs, ours
			}
			got, clean := Merge([]byte(c.base), []byte(ours), []byte(theirs))
			if clean == c.conflict || string(got) != c.want {
				t.Errorf("%s (swapped %v): got %q, clean %v", name, swap, got, clean)
			}
		}
	}
}

// Inputs beyond the limits are rejected, and inputs at the limits are merged.
func TestMergeBounds(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	start := time.Now()
	long := bytes.Repeat([]byte("a\n"), maxLines)
	for name, c := range map[string][3][]byte{
		"size":  {make([]byte, 0), bytes.Repeat([]byte{'a'}, MaxSize+1), nil},
		"lines": {long, append(bytes.Clone(long), 'b'), long},
		"edits": {long[:len(long)/2], bytes.Repeat([]byte("a\nb\n"), maxLines/4), long[:2]},
	} {
		if _, clean := Merge(c[0], c[1], c[2]); clean {
			t.Errorf("%s: clean", name)
		}
	}
	var text []byte
	for i := range maxLines {
		text = fmt.Appendln(text, i)
	}
	head, tail := append([]byte("a\n"), text[2:]...), append(bytes.Clone(text), "b\n"...)[2:]
	if got, clean := Merge(text, head, append([]byte("0\n"), tail...)); clean {
		t.Errorf("more than %d lines: %d bytes", maxLines, len(got))
	}
	text, head = text[:len(text)-7], head[:len(head)-7]
	if got, clean := Merge(text, head, append(bytes.Clone(text), "b\n"...)); !clean || !bytes.Equal(got, append(bytes.Clone(head), "b\n"...)) {
		t.Errorf("two edits of %d lines: clean %v, %d bytes", maxLines-1, clean, len(got))
	}
	if d := time.Since(start); d > 30*time.Second {
		t.Errorf("it took %v", d)
	}
}

// FuzzMerge checks that Merge is symmetric and preserves one-sided and identical changes.
func FuzzMerge(f *testing.F) {
	f.Add("a\nb\nc\n", "A\nb\nc\n", "a\nb\nC")
	f.Add("a\na\na\n", "a\na\n", "a\n\na\n")
	f.Add("", "a", "\r\n")
	f.Fuzz(func(t *testing.T, base, ours, theirs string) {
		if len(base)+len(ours)+len(theirs) > 600 {
			return // Large inputs can time out the fuzzer on slow machines.
		}
		got, clean := Merge([]byte(base), []byte(ours), []byte(theirs))
		back, same := Merge([]byte(base), []byte(theirs), []byte(ours))
		if clean != same || !bytes.Equal(got, back) {
			t.Fatalf("got %q, clean %v; with sides swapped %q, clean %v", got, clean, back, same)
		}
		if clean && ours == theirs && string(got) != ours {
			t.Fatalf("both made %q, merged %q", ours, got)
		}
		if one, clean := Merge([]byte(base), []byte(ours), []byte(base)); clean && string(one) != ours {
			t.Fatalf("ours %q, base %q: merged to %q", ours, base, one)
		}
	})
}
