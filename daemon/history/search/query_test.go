package search

import (
	"strings"
	"testing"
)

func TestMatches(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		query, name string
		want        bool
	}{
		{"tax 2025", "Tax return 2025.pdf", true},
		{" 2025  TAX", "Tax return 2025.pdf", true},
		{"tax 2024", "Tax return 2025.pdf", false},
		{"*.pdf tax", "Tax return 2025.PDF", true},
		{"*.pdf", "a.pdf.txt", false},
		{"*.pdf", "apdf", false},
		{"img_??.*", "IMG_12.jpg", true},
		{"img_?.*", "IMG_12.jpg", false},
		{"why?", "But why?.txt", true},
		{"[1](*", "[1](2)", true},
		{`a\*`, `a\b`, true},
		{"muller", "Müller", true},
		{"müller", "Mu\u0308ller", true},
		{"STRASSE", "Straße", true},
		{"lodz", "Łódź", true},
		{"οδοσ", "Οδός", true},
		{"anna’s", "Anna's", true},
		{"2025", "２０２５年", true},
		{"?.txt", "\u1112\u1161\u11ab.txt", true},
		{"か", "か\u3099", false},
		{"z*", "Z\xff\n", true},
		{strings.Repeat("a ", maxTerms), "a", true},
	} {
		q, err := Compile(c.query)
		if err != nil || q.Matches(c.name) != c.want {
			t.Errorf("%q matches %q: want %t; error %v", c.query, c.name, c.want, err)
		}
	}
}

func FuzzNameFindsItself(f *testing.F) {
	for _, name := range []string{"Tax return", "\xff*", `\?[`, "a\u0308 ℀", strings.Repeat("a ", 100)} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if q, err := Compile(name); err == nil && !q.Matches(name) {
			t.Errorf("%q does not find itself", name)
		}
	})
}
