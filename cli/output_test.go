package cli

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestPrintable(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"plain é 日": "plain é 日", "a\nb": `a\nb`, "a\xffb": `a\xffb`, "\x1b[31m": `\u001b[31m`, "a\tb": `a\tb`,
	} {
		if got := printable(in); got != want {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}

func TestTableAligns(t *testing.T) {
	t.Parallel()
	var buf bytes.Buffer
	tab := newTable("A", "N", "LAST")
	tab.right = map[int]bool{1: true}
	tab.paint = func(_ int, s string) string { return green + s + resetColour }
	for range blockRows {
		if err := tab.addTo(&buf, "é", "1", "x"); err != nil {
			t.Fatal(err)
		}
	}
	if err := tab.print(&buf); err != nil {
		t.Fatal(err)
	}
	text := strings.NewReplacer(green, "", resetColour, "").Replace(buf.String())
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if len(lines) != blockRows+1 || lines[0] != "A  N  LAST" || lines[1] != "é  1  x" {
		t.Errorf("%d lines, %q, %q", len(lines), lines[0], lines[1])
	}
}

func TestWideCharacters(t *testing.T) {
	t.Parallel()
	tab := newTable("PATH", "KIND")
	tab.add("日本語", "file")
	var out strings.Builder
	if err := tab.print(&out); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ got, want string }{
		{out.String(), "PATH    KIND\n日本語  file\n"},
		{truncateLeft("日本語", 6), "日本語"},
		{truncateLeft("日本語", 5), "…本語"},
		{truncateRight("日本語", 5), "日本…"},
	} {
		if tc.got != tc.want {
			t.Errorf("got %q, want %q", tc.got, tc.want)
		}
	}
}

// A folder summary wraps at 80 columns, but never inside a quoted command.
func TestStatusWraps(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpStatus.Handle(w.fake, func(context.Context, api.StatusRequest) (api.Status, error) {
		return api.Status{Folders: []api.FolderStatus{{
			Name: "docs", State: api.StateIdle, Path: "/d",
			Summary: "in sync at revision 7 on 2 of 2 machines; 12 deletions are held: `lockstep folder allow docs` or `revert docs`",
		}}}, nil
	})
	const want = "docs  in sync at revision 7 on 2 of 2 machines; 12 deletions are held:\n      `lockstep folder allow docs` or `revert docs`\n      0 files"
	if out := w.run(t, 0, "status"); !strings.Contains(out, want) {
		t.Errorf("got\n%s", out)
	}
}
