package ignore_test

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

func TestOnlyWithAndWithout(t *testing.T) {
	for _, c := range []struct{ before, path, without, with string }{
		{"", "videos", "*,!/videos", ""},
		{"*,!/videos", "videos", "*,!/videos", ""},
		{"*,!/videos", "videos/2026", "*,!/videos", "*,!/videos,/videos/2026"},
		{"*,!/videos,/videos/2026", "videos", "*,!/videos", ""},
		{"/a,!/a/b,/c", "a", "/c", "/c,/a"},
		{"/a,!*.iso", "a", "/.lockstepignore", "/a"},
		{"/.lockstepignore", "a", "/.lockstepignore", "/a"},
		{"*,!*.iso", "a", "*,!*.iso,!/a", "*,!*.iso,/a"},
		{"/a", "", "/.lockstepignore", ""},
		{`*,!/a\,b`, `[x], *\ `, `*,!/a\,b,!/\[x]\, \*\\\ `, `*,!/a\,b`},
	} {
		only, err := ignore.ParseOnly(c.before)
		if err != nil {
			t.Fatal(err)
		}
		p := id.Path(c.path)
		without, err := only.Without(p)
		if err != nil || without.String() != c.without || without.Includes(p.Join("file"), false) {
			t.Errorf("%q without %q: got %q, %v; want %q", c.before, p, without, err, c.without)
		}
		with, err := only.With(p)
		if err != nil || with.String() != c.with || !with.Includes(p.Join("file.iso"), false) {
			t.Errorf("%q with %q: got %q, %v; want %q", c.before, p, with, err, c.with)
		}
	}
}

func TestOnlyCannotExclude(t *testing.T) {
	var all *ignore.Only
	for _, p := range []id.Path{"caf\xe9", "a/.lockstepignore"} {
		if got, err := all.Without(p); err == nil {
			t.Errorf("without %q: got %q, want an error", p, got)
		}
	}
}

func TestOnlyUnmatched(t *testing.T) {
	only, err := ignore.ParseOnly("*,!/Videos,!*.iso,/docs")
	if err != nil {
		t.Fatal(err)
	}
	search := only.Unmatched()
	for _, p := range []id.Path{"videos", "videos/a.iso", "docs"} {
		search.See(p)
	}
	if got := search.Patterns(); !slices.Equal(got, []string{"!/Videos"}) {
		t.Errorf("got %q", got)
	}
}
