package sharename

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestPlain(t *testing.T) {
	for written, want := range map[string]string{
		"a.b_c-": "a.b_c-", "NAS": "nas", "ｎａｓ": "nas", "Sam Müller": "sam-muller", "Sam Mu\u0308ller": "sam-muller",
		" Søren’s iPad (2) ": "sorens-ipad-2", "../a:b`c`": "a-b-c",
	} {
		if got := Plain(written); got != want {
			t.Errorf("%q: got %q, want %q", written, got, want)
		}
	}
}

func TestOtherAlphabetsStayApart(t *testing.T) {
	seen := map[string]bool{"nas": true}
	for _, written := range []string{"李雷", "韩梅梅", "n\u0430s", "nas 李", "📱", "-", strings.Repeat("ß", id.MaxName)} {
		got := Plain(written)
		if Check(written) != nil || id.CheckName(got) != nil || seen[got] {
			t.Errorf("%q is refused, or %q is invalid or taken", written, got)
		}
		seen[got] = true
	}
}

func TestUnsafeNamesAreRefused(t *testing.T) {
	for _, written := range []string{"", " ", "a\x1b[2J", "a\nb", "a\u202eb", "\xff", strings.Repeat("a", 64)} {
		if Check(written) == nil {
			t.Errorf("%q is accepted", written)
		}
	}
}
