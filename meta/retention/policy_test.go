package retention

import (
	"errors"
	"testing"

	"pgregory.net/rapid"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, want string }{
		{"all", "all"},
		{" all ", "all"},
		{"all=all", "all"},
		{"all=all,daily=1y", "all"},
		{"all=30d", "all=30d"},
		{"last=100, yearly=all ,all=30d", "all=30d,yearly=all,last=100"},
		{"weekly=52w,hourly=2d,daily=30d,monthly=24m", "hourly=2d,daily=30d,weekly=52w,monthly=24m"},
		{"all=036h", "all=36h"},
		{"yearly=99y", "yearly=99y"},
	} {
		p, err := Parse(c.text)
		if err != nil || p.String() != c.want {
			t.Errorf("Parse(%q) = %q, %v; want %q", c.text, p, err, c.want)
		}
	}
}

func TestParseErrors(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", " ", ",", "none", "all=", "=30d", "all=30", "all=30s", "all=d", "all=0d", "all=-1d", "all=+1d", "all=1.5d", "all=1d12h", "all=30D",
		"daily=101y", "daily=99999999999999999999d", "last=0", "last=all", "last=-1", "last=10d", "last",
		"all=30d,", "all=30d,all=40d", "all=30d daily=1y", "minutely=1d", "All=30d", "all=30d,all",
	} {
		p, err := Parse(text)
		if bad, ok := errors.AsType[*SyntaxError](err); !ok || bad.Hint == "" || !p.Everything() {
			t.Errorf("Parse(%q) = %q, %v", text, p, err)
		}
	}
}

// drawPolicy generates a policy with a random subset of the rules.
func drawPolicy(t *rapid.T) Policy {
	var p Policy
	for r := range numRules {
		switch rapid.IntRange(0, 4).Draw(t, r.String()) {
		case 0, 1:
		case 2:
			if r != All {
				p.spans[r] = span{unit: forever}
			}
		default:
			p.spans[r] = span{rapid.Int64Range(1, 40).Draw(t, "n"), rapid.SampledFrom([]byte("hhddwmy")).Draw(t, "unit")}
		}
	}
	if rapid.Bool().Draw(t, "last") {
		p.last = rapid.IntRange(1, 20).Draw(t, "n")
	}
	return p
}

func TestRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p := drawPolicy(t)
		if got, err := Parse(p.String()); err != nil || got != p {
			t.Fatalf("Parse(%q) = %q, %v", p, got, err)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add("all=30d,hourly=2d,last=3")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(p.String()); err != nil || again != p {
			t.Errorf("%q formats as %q, which parses as %q, %v", text, p, again, err)
		}
	})
}
