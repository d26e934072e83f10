package output

import (
	"bytes"
	"strings"
	"testing"
)

func TestPrintable(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"plain é 日": "plain é 日", "a\nb": `a\nb`, "a\xffb": `a\xffb`, "\x1b[31m": `\u001b[31m`, "a\tb": `a\tb`,
	} {
		if got := Printable(in); got != want {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}

func TestTableAligns(t *testing.T) {
	t.Parallel()
	var buf bytes.Buffer
	tab := NewTable("A", "N", "LAST")
	tab.Right = map[int]bool{1: true}
	tab.Paint = func(_ int, s string) string { return Green + s + ResetColour }
	for range blockRows {
		if err := tab.AddTo(&buf, "é", "1", "x"); err != nil {
			t.Fatal(err)
		}
	}
	if err := tab.Print(&buf); err != nil {
		t.Fatal(err)
	}
	text := strings.NewReplacer(Green, "", ResetColour, "").Replace(buf.String())
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if len(lines) != blockRows+1 || lines[0] != "A  N  LAST" || lines[1] != "é  1  x" {
		t.Errorf("%d lines, %q, %q", len(lines), lines[0], lines[1])
	}
}

func TestWideCharacters(t *testing.T) {
	t.Parallel()
	tab := NewTable("PATH", "KIND")
	tab.Add("日本語", "file")
	var out strings.Builder
	if err := tab.Print(&out); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ got, want string }{
		{out.String(), "PATH    KIND\n日本語  file\n"},
		{truncateLeft("日本語", 6), "日本語"},
		{truncateLeft("日本語", 5), "…本語"},
		{Truncate("日本語", 5), "日本…"},
	} {
		if tc.got != tc.want {
			t.Errorf("got %q, want %q", tc.got, tc.want)
		}
	}
}
