package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// recordMerge makes the fake daemon accept a merge, and returns where it stores the text.
func recordMerge(t *testing.T, w *fixture) *string {
	saved := new(string)
	api.OpConflictResolve.Handle(w.fake, func(_ context.Context, r api.ResolveRequest, with io.Reader) (api.ResolveResult, error) {
		if !r.Strict || r.IfUnchangedSince != 3 {
			t.Errorf("the merge could overwrite later changes: %+v", r)
		}
		text, err := io.ReadAll(with)
		*saved = string(text)
		return api.ResolveResult{Conflict: sampleConflict(), Revision: 4, OnDisk: true}, err
	})
	return saved
}

func TestConflictsMerge(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		base, current, other, want string
		exit                       int
	}{
		"separate edits":  {"1\n2\n3\n", "a\n2\n3\n", "1\n2\nb\n", "a\n2\nb\n", 0},
		"overlap":         {"1\n", "a\n", "b\n", "", 1},
		"no base":         {"", "a\n", "a\nb\n", "", 1},
		"unreadable base": {"unreadable", "a\n", "a\nb\n", "", 1},
		"binary base":     {"\x00", "a\n", "a\nb\n", "", 1},
		"binary side":     {"1\n", "1\n", "\x00", "", 1},
		"deleted side":    {"1\n", "", "b\n", "", 1},
	} {
		w := newFixture(t)
		serveConflict(w, tc.base, tc.current, tc.other)
		saved := recordMerge(t, w)
		w.run(t, tc.exit, "conflicts", "resolve", "docs#1", "--merge")
		if *saved != tc.want {
			t.Errorf("%s: saved %q", name, *saved)
		}
	}
}

func TestConflictsTool(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the tools are shell scripts")
	}
	for name, tc := range map[string]struct {
		script, want string
		exit, kept   int
	}{
		"three versions": {`cat "$1" "$2" "$3" >"$4"`, "1\na\nb\n", 0, 0},
		"fails":          {`echo half >"$4"; exit 7`, "", 1, 1},
		"saves nothing":  {`true`, "", 1, 0},
		"saves a side":   {`echo work >"$2"`, "", 1, 1},
		"leaves markers": {`echo more >>"$4"`, "", 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			serveConflict(w, "1\n", "a\n", "b\n")
			saved := recordMerge(t, w)
			dir := t.TempDir()
			t.Setenv("TMPDIR", dir)
			script := filepath.Join(dir, "tool")
			if err := os.WriteFile(script, []byte(tc.script), 0o600); err != nil {
				t.Fatal(err)
			}
			w.run(t, tc.exit, "conflicts", "resolve", "docs#1", "--tool", "sh "+script+" {base} {current} {other}")
			kept, err := filepath.Glob(filepath.Join(dir, "*", "merged.txt"))
			if err != nil || *saved != tc.want || len(kept) != tc.kept {
				t.Errorf("saved %q and kept %v (error %v)", *saved, kept, err)
			}
		})
	}
}

func TestMergeCommandFromEnvironment(t *testing.T) {
	t.Parallel()
	for want, variables := range map[string]map[string]string{
		"ed -s {merged}": {"EDITOR": "ed -s"},
		"kdiff3 {base} {current} {other} -o {merged}": {"EDITOR": "ed", "LOCKSTEP_MERGE_TOOL": "kdiff3"},
	} {
		got, err := mergeCommand(&environment{getenv: func(name string) string { return variables[name] }}, autoTool)
		if err != nil || !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%v: got %q, %v", variables, got, err)
		}
	}
}
