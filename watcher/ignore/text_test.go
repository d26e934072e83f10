package ignore

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func inUTF16(t *testing.T, order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
	t.Helper()
	encoded, err := unicode.UTF16(order, mark).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func TestLoadReadsRulesAsEditorsSaveThem(t *testing.T) {
	t.Parallel()
	const plain = "Schlüssel.txt\n*.bak\nlabel\r\r\n" // Git's way to match a name that ends in a carriage return
	const windows = "Schlüssel.txt\r\n*.bak\r\nlabel\r\r\n"
	for form, text := range map[string]string{
		"plain":     plain,
		"CRLF":      windows,
		"mark":      "\ufeff" + windows,
		"UTF-16 LE": inUTF16(t, unicode.LittleEndian, unicode.UseBOM, windows),
		"UTF-16 BE": inUTF16(t, unicode.BigEndian, unicode.UseBOM, plain),
	} {
		var s Set
		s.Put("", Load([]byte(text)))
		for p, want := range map[id.Path]bool{"Schlüssel.txt": true, "a.bak": true, "label\r": true, "label": false, "a.txt": false} {
			if got := s.Match(p, false).Ignored(); got != want {
				t.Errorf("%s: ignored(%q) = %v", form, p, got)
			}
		}
	}
}

func TestLoadRefusesWhatIsNotText(t *testing.T) {
	t.Parallel()
	for form, text := range map[string]string{
		"appended UTF-16": "a\r\n" + inUTF16(t, unicode.LittleEndian, unicode.IgnoreBOM, "*.bak\r\n"),
		"ANSI":            "a\r\nSchl\xfcssel.txt\r\n",
	} {
		if why := Load([]byte(text)).Reason(); !strings.Contains(why, "line 2 is not text") {
			t.Errorf("%s: the reason is %q", form, why)
		}
	}
}

// The whole file would be one rule, which matches nothing.
func TestLoadRefusesCarriageReturnsAsLineEnds(t *testing.T) {
	t.Parallel()
	if why := Load([]byte("*.key\r.env\r")).Reason(); !strings.Contains(why, "carriage returns") {
		t.Errorf("the reason is %q", why)
	}
}

func TestLitterInAnyCase(t *testing.T) {
	t.Parallel()
	var s Set
	for _, p := range []id.Path{"Desktop.ini", "d/thumbs.db", "$Recycle.Bin/f", ".ds_store", "ICON\r", "system volume information/f", ".trashes/f"} {
		if !s.Match(p, false).Ignored() {
			t.Errorf("%q is not ignored", p)
		}
	}
	for _, p := range []id.Path{"Icon", "desktop.ini.txt", "$Recycle.Bin"} {
		if s.Match(p, false).Ignored() {
			t.Errorf("%q is ignored", p)
		}
	}
	if !IsCache("d/THUMBS.DB") || IsCache("d/Desktop.ini") {
		t.Error("IsCache is wrong")
	}
}

func TestLiteralMatchesAnyName(t *testing.T) {
	t.Parallel()
	for _, p := range []id.Path{"caf\xe9", "a\ufffd", "d/a\nb\r", `*?[a]\`, "two  spaces  ", "#é"} {
		var s Set
		s.Put("", Load([]byte("/"+Literal(p)+"\n")))
		if !s.Match(p, false).Ignored() || s.Match("cafe", false).Ignored() {
			t.Errorf("%q has the pattern %q", p, Literal(p))
		}
	}
}

func TestLastRuleWinsAmongPathsAndPatterns(t *testing.T) {
	t.Parallel()
	for text, wantLine := range map[string]int{
		"/d/f\n!f": 2, "f\n!/d/f": 2, "d/f\nf\n/d/f\n/d/g": 3, "/d/f\n/d/f/": 1, "/d/f\n*.o": 1, "d/*\n/d/f/": 1,
	} {
		var s Set
		s.Put("", Load([]byte(text)))
		if m := s.Match("d/f", false); m.Rule == nil || m.Rule.Line != wantLine {
			t.Errorf("%q: got %+v, want line %d", text, m.Rule, wantLine)
		}
	}
}
