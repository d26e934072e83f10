package ignore

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func mustOnly(t testing.TB, text string) *Only {
	t.Helper()
	o, err := ParseOnly(text)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return o
}

func TestIncludes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		only       string
		kept, left string // a trailing slash is a directory
	}{
		{"", "a a/ a/b", ""},
		{"*", "a a/b", ""},
		{"**", "a a/b", ""},
		{"docs", "docs docs/ docs/a x/ x/docs x/docs/b .lockstepignore x/.lockstepignore", "a x/a docsx"},
		{"/docs", "docs docs/a .lockstepignore", "a x/ x/docs x/.lockstepignore"},
		{"docs/", "docs docs/a", "a"},
		{"docs/**", "docs/ docs/a docs/a/b", "a a/ x/docs"},
		{"photos/2026", "photos/ photos/2026 photos/2026/a photos/.lockstepignore", "photos photos/2025/ photos/2025 x/"},
		{"*.go", "a.go x/ x/y/ x/a.go", "a x/a"},
		{"/*.go", "a.go", "x/ x/a.go a"},
		{"*,!/big", "a a/big a/b", "big big/ big/a big/.lockstepignore"},
		{"*,!big", "a a/b", "big/ a/big/ a/big/c"},
		{"*,!/big,/big/small", "big/ big/small big/small/a big/.lockstepignore a", "big/x big/x/ big"},
		{"/docs,!/docs/a", "docs/b docs/", "docs/a docs/a/ b"},
		{"!x,*", "", ""}, // refused below
		{`a\,b,c`, "a,b c", "a b"},
		{` a , \ b `, "a", "b"},
		{"a/*/c", "a/ a/x/ a/x/c a/x/c/d", "a/x/d a/x/y/ b/"},
		{"a/**/c", "a/ a/x/ a/x/y/ a/c a/x/y/c", "b/ a/x"},
		{"**/c", "a/ a/c a/b/c c", "a/d"},
		{"a/[bc]/d", "a/b/ a/c/d", "a/d/ a/b"},
		{"a*/b", "ax/ ax/b", "ax b x/"},
	} {
		o, err := ParseOnly(tt.only)
		if err != nil {
			if tt.kept+tt.left != "" {
				t.Errorf("%q: %v", tt.only, err)
			}
			continue
		}
		for i, list := range []string{tt.kept, tt.left} {
			for _, p := range strings.Fields(list) {
				name, dir := strings.CutSuffix(p, "/")
				if got := o.Includes(id.Path(name), dir); got != (i == 0) {
					t.Errorf("%q: Includes(%q) = %v", tt.only, p, got)
				}
			}
		}
	}
}

// Malformed and ineffective patterns are rejected with a hint.
func TestParseOnlyErrors(t *testing.T) {
	t.Parallel()
	for text, why := range map[string]string{
		"!big":                              "it excludes paths that no earlier pattern includes",
		"!big,*":                            "no earlier pattern includes",
		"a,,b":                              "it is empty",
		"a,":                                "it is empty",
		"a,!":                               "it is empty",
		"/":                                 "it matches nothing",
		"//":                                "it matches nothing",
		"a//b":                              "empty name",
		"./a":                               "empty name, . or ..",
		"../a":                              "empty name, . or ..",
		"[a":                                "unclosed or invalid [...]",
		"a/[[:nope:]]":                      "unclosed or invalid [...]",
		`a\`:                                "it ends with a backslash",
		".lockstep/kept":                    "reserved for Lockstep",
		"docs,!docs":                        "excludes everything it matches",
		"docs/a,!docs":                      "excludes everything it matches",
		"docs,!*":                           "excludes everything it matches",
		"*.go,!*.go":                        "excludes everything it matches",
		strings.Repeat("a,", MaxOnly) + "a": "is longer than",
	} {
		o, err := ParseOnly(text)
		var bad *OnlyError
		if !errors.As(err, &bad) || !strings.Contains(bad.Why, why) || bad.Hint == "" || o != nil {
			t.Errorf("%.40q: %v, want %q", text, err, why)
		}
	}
}

// Exclusion by Only takes precedence. Included paths are still subject to ignore rules.
func TestOnlyInSet(t *testing.T) {
	t.Parallel()
	var s Set
	if s.SetOnly(mustOnly(t, "/docs,!/docs/old")); s.Empty() {
		t.Error("Empty() = true after SetOnly")
	}
	s.Put("", Parse([]byte("*.o\n")))
	for p, want := range map[id.Path]string{"docs/a": "", "docs/a.o": "*.o", "docs/old/a.o": "only=", "b.o": "only=", "b/c/d": "only=", "docs": ""} {
		m := s.Match(p, p == "docs")
		got := ""
		if m.Ignored() {
			got = m.Rule.Text
		}
		if want == "" && got != "" || !strings.HasPrefix(got, want) || (m.Ignored() && m.Rule.Only() != (want == "only=")) {
			t.Errorf("%s is ignored by %q, want %q", p, got, want)
		}
	}
}

// modelIncludes is a reference implementation that evaluates each pattern as a separate rule
// file.
func modelIncludes(text string, p id.Path) bool {
	kept := false
	for _, pattern := range splitPatterns(text) {
		pattern, not := strings.CutPrefix(strings.TrimSpace(pattern), "!")
		pattern = strings.TrimSuffix(pattern, "/")
		if d, all := strings.CutSuffix(pattern, "/**"); all && !not && d != "" {
			pattern = "/" + strings.TrimPrefix(d, "/")
		}
		var s Set
		s.Put("", Parse([]byte(pattern)))
		if s.Match(p, true).Ignored() {
			kept = !not
		}
	}
	return kept
}

var (
	onlyNames = []string{"a", "b", "c", "ab"}
	onlyParts = []string{"a", "b", "c", "ab", "*", "a*", "?", "[ab]", "**", "*b"}
)

func randomOnly(rng *rand.Rand) string {
	var list []string
	for n := 1 + rng.IntN(4); n > 0; n-- {
		var parts []string
		for k := 1 + rng.IntN(3); k > 0; k-- {
			parts = append(parts, onlyParts[rng.IntN(len(onlyParts))])
		}
		s := strings.Join(parts, "/")
		if rng.IntN(3) == 0 {
			s = "/" + s
		}
		if rng.IntN(6) == 0 {
			s += "/"
		}
		if rng.IntN(3) == 0 {
			s = "!" + s
		}
		list = append(list, s)
	}
	return strings.Join(list, ",")
}

// allPaths returns every path of up to four components from onlyNames.
func allPaths() (out []id.Path) {
	level := []id.Path{""}
	for range 4 {
		var next []id.Path
		for _, d := range level {
			for _, n := range onlyNames {
				next = append(next, d.Join(n))
			}
		}
		out = append(out, next...)
		level = next
	}
	return out
}

// TestOnlyAgainstModel compares Includes with the model. It also checks that ancestors are
// included.
func TestOnlyAgainstModel(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(18, 1))
	all := allPaths()
	parsed := 0
	for range testutil.Scale(150, 1500) {
		text := randomOnly(rng)
		o, err := ParseOnly(text)
		if err != nil {
			continue
		}
		parsed++
		for _, p := range all {
			keeps := o.Includes(p, false)
			if want := modelIncludes(text, p); keeps != want {
				t.Fatalf("%q: Includes(%q) = %v, want %v", text, p, keeps, want)
			}
			dir := o.Includes(p, true)
			if keeps && !dir {
				t.Fatalf("%q includes %q as a file but not as a directory", text, p)
			}
			if dir && !o.Includes(p.Dir(), true) {
				t.Fatalf("%q includes %q but not its parent", text, p)
			}
		}
	}
	if parsed < testutil.Scale(30, 300) {
		t.Errorf("only %d pattern lists were valid", parsed)
	}
}

// TestOnlyShortPatterns checks the invariants of Only exhaustively for short patterns.
func TestOnlyShortPatterns(t *testing.T) {
	t.Parallel()
	paths := []id.Path{"a/a", "a/b", "aa/a", "b/a", "a/a/a", "a/b/a", "aa/b/a", "b/a/a", "a/b/b/a"}
	level := []string{""}
	for range testutil.Scale(5, 6) {
		var next []string
		for _, before := range level {
			for _, c := range `a*/\[]?` {
				next = append(next, before+string(c))
			}
		}
		level = next
		for _, text := range level {
			keep, err := ParseOnly(text)
			if err != nil {
				continue
			}
			for _, p := range paths {
				if keep.Includes(p, true) && !keep.Includes(p.Dir(), true) {
					t.Fatalf("%q includes %q but not its parent", text, p)
				}
			}
		}
	}
}

// FuzzParseOnly checks that any input is either rejected with a hint or satisfies the
// invariants of Only.
func FuzzParseOnly(f *testing.F) {
	f.Add("*,!/big,/big/small", "big/small/x")
	f.Add(`a\,b,[[:alpha:]-z]*\ ,**/x`, "a,b/x")
	f.Add("docs/**,!docs/[", "docs/a")
	f.Add("b**/0", "b/1/0")
	f.Add("0", "._")
	f.Add("a", "a/.git/index.lock")
	f.Fuzz(func(t *testing.T, text, path string) {
		o, err := ParseOnly(text)
		if err != nil {
			var bad *OnlyError
			if !errors.As(err, &bad) || bad.Hint == "" || o != nil {
				t.Fatalf("%q: %v", text, err)
			}
			return
		}
		p := id.Path(path)
		if p.Check() != nil {
			return
		}
		if again, err := ParseOnly(o.String()); err != nil || again.Includes(p, false) != o.Includes(p, false) {
			t.Errorf("%q does not round-trip: %v", text, err)
		}
		if o.Includes(p, false) && !o.Includes(p, true) || o.Includes(p, true) && !o.Includes(p.Dir(), true) {
			t.Errorf("%q includes %q but not its parent", text, path)
		}
		var s, builtInOnly Set
		s.SetOnly(o)
		scope := s.In(p.Dir())
		for _, dir := range []bool{false, true} {
			// A selection does not override the built-in rules.
			want := !o.Includes(p, dir) || builtInOnly.Match(p, dir).Ignored()
			if scope.Match(p, dir).Ignored() != want || s.Match(p, dir).Ignored() != want {
				t.Errorf("%q: the set differs on %q", text, path)
			}
		}
	})
}
