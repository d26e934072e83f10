package usertext_test

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/test/textforms"
	"github.com/lockstep-sync/lockstep/internal/usertext"
)

func TestEveryFormGivesTheSameText(t *testing.T) {
	for _, want := range []string{"", "a", "résumé\n写真/😀\n", "no last\nline break"} {
		for form, data := range textforms.Readable(want) {
			got, err := usertext.Decode(data)
			if got != want || err != nil {
				t.Errorf("%s: got %q, %v; want %q", form, got, err, want)
			}
		}
	}
}

func TestWhatIsNotTextIsRefusedWithItsCause(t *testing.T) {
	forms := textforms.Readable("one\n")
	for name, test := range map[string]struct{ data, cause string }{
		"UTF-16 after UTF-8":        {string(textforms.Mixed("one\n", "two")), "zero bytes"},
		"ANSI":                      {"one\nr\xe9sum\xe9\n", "ANSI"},
		"ANSI after a mark":         {string(forms["UTF-8 BOM"]) + "r\xe9sum\xe9\n", "ANSI"},
		"even UTF-8 after UTF-16LE": {string(forms["UTF-16LE"]) + "two\n", "added in UTF-8"},
		"even UTF-8 after UTF-16BE": {string(forms["UTF-16BE"]) + "two\n", "added in UTF-8"},
		"odd UTF-8 after UTF-16":    {string(forms["UTF-16LE"]) + "four\n", "another encoding"},
	} {
		_, err := usertext.Decode([]byte(test.data))
		if !errors.Is(err, usertext.ErrNotText) {
			t.Errorf("%s: got %v", name, err)
			continue
		}
		if !strings.Contains(err.Error(), "line 2") || !strings.Contains(err.Error(), test.cause) {
			t.Errorf("%s: %q does not name line 2 and %q", name, err, test.cause)
		}
	}
}

// What is accepted is text, and means the same in UTF-16.
func FuzzDecode(f *testing.F) {
	for _, data := range textforms.Readable("résumé\n") {
		f.Add(data)
	}
	f.Add(textforms.Mixed("one\n", "two"))
	f.Fuzz(func(t *testing.T, data []byte) {
		text, err := usertext.Decode(data)
		if err != nil {
			return
		}
		if !utf8.ValidString(text) || strings.Contains(text, "\x00") {
			t.Fatalf("%q gives %q", data, text)
		}
		again, err := usertext.Decode(textforms.Readable(text)["UTF-16LE"])
		if err == nil && again != text {
			t.Errorf("%q becomes %q", text, again)
		}
	})
}
