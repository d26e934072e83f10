package shareadmin

import (
	"regexp"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Only its 60 random bits protect a code, so every position must be able to hold each of 32 characters.
func TestCodesUseTheWholeAlphabet(t *testing.T) {
	type placed struct {
		position  int
		character rune
	}
	shape := regexp.MustCompile(`^\w{4}-\w{4}-\w{4}$`)
	seen := map[placed]bool{}
	for range 2000 {
		code := newCode()
		if !shape.MatchString(code) {
			t.Fatalf("%q does not have three groups of four", code)
		}
		for i, character := range code {
			if character != '-' {
				seen[placed{i, character}] = true
			}
		}
	}
	if len(seen) != 12*32 {
		t.Errorf("saw %d pairs of a position and a character, want %d", len(seen), 12*32)
	}
}

func TestCodeMayBeTypedCarelessly(t *testing.T) {
	// Another machine may have made the code with another release, so the hash must never change.
	want := id.Sum([]byte("lockstep pairing code v1\x007K2M9XQ1HB0T"))
	for typed, matches := range map[string]bool{
		"7K2M-9XQ1-HB0T": true, "7k2m 9xql hbot\n": true, "7K2M–9XQI–HBOT": true,
		"7K2M-9XQ1-HB0V": false, "7K2M-9XQ1-HB0": false, "": false,
	} {
		if got := hashCode(typed) == want; got != matches {
			t.Errorf("%q matches: %v, want %v", typed, got, matches)
		}
	}
}
