package vfs

import (
	"errors"
	"io/fs"
	"testing"
)

var badWindowsNames = []string{
	`..\outside`, `.lockstep\folder`, `\\host\share`, `C:`, `C:file`, "file:stream", ".lockstep::$INDEX_ALLOCATION",
	".lockstep.", ".lockstep ", ".. ", "a*", "a?", "a<", "a>", "a|", `a"`, "a\n", "caf\xe9",
	"NUL", "aux.c", "Con .tar.gz", "com1", "LPT².txt", "CONOUT$",
}

func TestWindowsNames(t *testing.T) {
	for _, name := range badWindowsNames {
		if err := checkWindowsName(name); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%q: got %v, want fs.ErrInvalid", name, err)
		}
	}
	for _, name := range []string{".git", " a b", "console", "com10", "a.nul", "PHOTO~1.JPG", "café"} {
		if err := checkWindowsName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
}
