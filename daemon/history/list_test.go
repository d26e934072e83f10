package history

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// list returns the paths on all pages, or the error, and the number of pages.
func (fx *fixture) list(r api.ListRequest) (string, int) {
	var paths []string
	for pages := 1; ; pages++ {
		page, err := fx.List(fx.T.Context(), r)
		if err != nil {
			return api.ErrorText(err), pages
		}
		if r.Limit > 0 && len(page.List) > r.Limit {
			fx.T.Errorf("%d entries exceed the limit of %d", len(page.List), r.Limit)
		}
		for _, e := range page.List {
			paths = append(paths, e.Path)
		}
		if r.Cursor = page.Next; r.Cursor == "" {
			return strings.Join(paths, " "), pages
		}
	}
}

func TestList(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	if got, _ := fx.list(api.ListRequest{Target: docs("")}); got != "" {
		t.Errorf("folder without commits: %q", got)
	}
	// "a-b" sorts between the directory "a" and its contents, and "a0" directly after them.
	fx.Commit("put a/x 1", "put a/s/Tax 1", "put a-b 1", "put a0 1", "put m 1", "put z\xff 1")
	fx.Commit("del a/s", "del a-b", "mv m n", "put b 1")
	type req = api.ListRequest
	for _, c := range []struct {
		path string
		r    req
		want string
	}{
		{"", req{}, `a a0 b n z\xff`},
		{"", req{Rev: number(1)}, `a a-b a0 m z\xff`},
		{"", req{Prefix: "a"}, "a a0"},
		{"", req{After: "a0"}, `b n z\xff`},
		{"", req{After: "a-b", Rev: number(1), Recursive: true}, `a/s a/s/Tax a/x a0 m z\xff`},
		{"a", req{}, "a/x"},
		{"a/x", req{}, "a/x"},
		{"a", req{Rev: number(1), Recursive: true}, "a/s a/s/Tax a/x"},
		{"", req{Rev: number(1), Recursive: true, Search: "tA"}, "a/s/Tax"},
		{"", req{Deleted: true}, "a-b"},
		{"", req{Deleted: true, Recursive: true}, "a-b a/s a/s/Tax"},
		{"", req{Deleted: true, Rev: number(1)}, ""},
		{"a/s", req{Deleted: true}, "a/s/Tax"},
		{"a-b", req{Deleted: true}, "a-b"},
	} {
		c.r.Target = docs(c.path)
		for c.r.Limit = range 3 {
			if got, _ := fx.list(c.r); got != c.want {
				t.Errorf("%+v: %q, want %q", c.r, got, c.want)
			}
		}
	}
	for want, r := range map[string]req{
		"deleted in revision 2": {Target: docs("a/s")},
		"no history":            {Target: docs("typo"), Deleted: true},
		"invalid cursor":        {Target: docs(""), Cursor: "x"},
		"negative":              {Target: docs(""), Limit: -1},
	} {
		if got, _ := fx.list(r); !strings.Contains(got, want) {
			t.Errorf("%+v: %q, want %q", r, got, want)
		}
	}

	first, err := fx.List(t.Context(), req{Target: docs(""), Limit: 2})
	if err != nil {
		t.Fatal(err)
	}
	fx.Commit("del b", "put c 1")
	if got, _ := fx.list(req{Target: docs(""), Cursor: first.Next}); got != `b n z\xff` {
		t.Errorf("the cursor did not keep its revision: %q", got)
	}
	fx.Prune(1, 1)
	if got, _ := fx.list(req{Target: docs(""), Deleted: true, Recursive: true}); got != "b" {
		t.Errorf("deleted after pruning: %q", got)
	}
}

func largeDirectory(t testing.TB, files int) *fixture {
	fx := newFixture(t)
	var lines []string
	for i := range files {
		if lines = append(lines, fmt.Sprintf("put big/%06d x", i)); len(lines) == 1000 || i == files-1 {
			fx.Commit(lines...)
			lines = nil
		}
	}
	return fx
}

func TestListLimitsWork(t *testing.T) {
	t.Parallel()
	fx := largeDirectory(t, maxListScan+1)
	if got, pages := fx.list(api.ListRequest{Target: docs("")}); got != "big" || pages != 1 {
		t.Errorf("parent: %q in %d pages", got, pages)
	}
	last := fmt.Sprintf("%06d", maxListScan)
	if got, pages := fx.list(api.ListRequest{Target: docs("big"), Search: last}); got != "big/"+last || pages != 2 {
		t.Errorf("search: %q in %d pages", got, pages)
	}
}

func FuzzCursor(f *testing.F) {
	f.Add(formatCursor(3, "a/\xff"))
	f.Fuzz(func(t *testing.T, s string) {
		r, p, err := parseCursor(s)
		if err != nil {
			return
		}
		if r2, p2, err := parseCursor(formatCursor(r.Number, p)); err != nil || r2.Number != r.Number || p2 != p {
			t.Fatalf("%q does not survive a round trip: %v", s, err)
		}
	})
}

func TestUndeleteSelection(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put d/old/f 1", "put d/a 1", "put d/s/b 1", "put d/moved 1", "put k/f 1", "put x/f 1")
	fx.Commit("del d/old", "del k", "del x")
	fx.Commit("put k 2", "put x 2")
	fx.Commit("del d/a", "mv d/moved moved", "del x")
	fx.Commit("del d")
	type req = api.UndeleteRequest
	for _, c := range []struct {
		r               req
		want            string
		older, occupied uint64
	}{
		{req{Target: docs("d")}, "d d/a d/s d/s/b", 2, 0},
		{req{Target: docs("d"), All: true}, "d d/a d/old d/old/f d/s d/s/b", 0, 0},
		{req{Target: docs("d"), Since: fx.Now}, "d d/s d/s/b", 3, 0},
		{req{Target: docs("d/old/f")}, "d d/old d/old/f", 0, 0},
		{req{Target: docs("")}, "d d/a d/s d/s/b x", 2, 2},
	} {
		var got []string
		c.r.DryRun = true
		res, err := fx.Undelete(t.Context(), c.r, func(x api.RollbackChange) error {
			got = append(got, x.Path)
			return nil
		})
		if err != nil || strings.Join(got, " ") != c.want || res.Changes != uint64(len(got)) || res.Older != c.older || res.Occupied != c.occupied {
			t.Errorf("%+v: %q, %+v, %v", c, got, res, err)
		}
	}
	fx.Prune(1, 1)
	for path, want := range map[string]string{"k": "not deleted", "d/moved": "renamed to", "typo": "no history", "d/old": "pruned"} {
		if _, err := fx.Undelete(t.Context(), req{Target: docs(path), DryRun: true}, nil); err == nil || !strings.Contains(api.ErrorText(err), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}

func TestUndeleteCommands(t *testing.T) {
	t.Parallel()
	existed := func(p id.Path, from, until id.Revision) deletion {
		return deletion{last: meta.Version{Path: p, Revision: from}, until: until}
	}
	var got []string
	for _, c := range undeleteCommands([]deletion{existed("a", 5, 8), existed("b", 1, 2), existed("c", 2, 3), existed("d", 3, 6)}) {
		got = append(got, fmt.Sprint(uint64(c.Target), c.Undelete))
	}
	if want := "2 [b c], 6 [d a]"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
