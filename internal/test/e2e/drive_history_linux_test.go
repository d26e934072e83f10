package e2e

import (
	"os"
	"strconv"
	"testing"
)

// The laptop does not sync the folder. $1 is a copy of the first state, and $2 its revision.
func TestHistoryMountWithPrograms(t *testing.T) {
	m := newMountTest(t, map[string]string{"dir/plan": "old plan", "dir/same": "same", "film": string(randomBytes(1, 2<<20))})
	must(t, os.Symlink("dir/plan", treePath(m.desktop, "link")))
	lockstep(t, m.ctx, m.desktop, 0, "wait")
	tagged := lockstep(t, m.ctx, m.desktop, 0, "history", "tag", "draft", folderName, "--json")
	revision := decode[struct{ Revision int }](t, tagged.Stdout).Revision
	first := t.TempDir()
	mustRun(t, "cp", "-a", treePath(m.desktop, "dir"), treePath(m.desktop, "film"), treePath(m.desktop, "link"), first)
	writeFile(t, m.desktop, "dir/plan", []byte("new plan"))
	lockstep(t, m.ctx, m.desktop, 0, "wait")
	m.run(0, "status", "--linearizable")
	m.mount("--history")

	for _, script := range []string{
		`test "$(echo *)" = "revisions tags times"; test "$(ls tags)" = draft`,
		`test "$(ls revisions | sort -n)" = "$(seq "$(ls revisions | wc -l)")"`,
		`diff -r --no-dereference "$1" tags/draft; diff -r "revisions/$2" tags/draft`,
		`diff -rq --no-dereference tags/draft times/now | grep dir/plan`,
		`test "$(cat "times/$(ls times | tail -1)/dir/plan")" = "new plan"`,
		`grep -rl "old plan" . | grep -x ./tags/draft/dir/plan`,
		`cp -a . "$3/copy"; chmod -R u+w "$3"; diff -r --no-dereference "$1" "$3/copy/tags/draft"`,
		`test -z "$(find . -printf '%i\n' | sort | uniq -d)"`,
		`for name in tags/none revisions/0 revisions/999 revisions/x "times/9 years ago" times/never; do test ! -e "$name"; done`,
		`if touch tags/draft/new || rm tags/draft/film || mkdir tags/new; then exit 1; fi`,
	} {
		if _, err := runProgram(m.ctx, m.point, "sh", "-ec", script, "sh", first, strconv.Itoa(revision), t.TempDir()); err != nil {
			t.Errorf("%s: %v", script, err)
		}
	}
	m.run(0, "status", "--check")
}
