package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestFolderLogNamesChanges(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	file := fileState(1, "0644", 1)
	hash := strings.Repeat("ab", 32)
	api.OpLog.Handle(w.fake, func(_ context.Context, r api.LogRequest, emit func(api.LogEntry) error) (api.Freshness, error) {
		var imported []api.PathChange
		for i := range r.Sample {
			imported = append(imported, api.PathChange{Action: "create", Path: fmt.Sprint(i), New: file})
		}
		for _, c := range []api.LogCommit{
			{Revision: 7, Origin: "undo", Target: 4, Changes: 1, Sample: []api.PathChange{{Action: "modify", Path: "new", Old: file, New: file}}},
			{Revision: 6, Origin: "forget", Changes: 1, Sample: []api.PathChange{{Action: "delete", Path: "build", Old: dirState()}}},
			{Revision: 5, Origin: "rollback", Target: 1, Message: "oops\x1b", Changes: 2, Sample: []api.PathChange{
				{Action: "modify", Path: "a\nb", Old: file, New: file},
				{Action: "delete", Path: "gone", Old: file},
			}},
			{Revision: 4, Origin: "edit", Changes: 2, PrunedBefore: 2, Sample: []api.PathChange{
				{Action: "rename", Path: "new", From: "old", Edited: true, Old: file, New: file},
				{Action: "attributes", Path: "run.sh", Old: file, New: fileState(1, "0755", 4)},
			}},
			{Revision: 1, Origin: "import", Changes: 20000, Tally: &api.Tally{Files: 19000}, Sample: imported},
		} {
			c.Time = commitTime
			c.Node = "laptop"
			c.Hash = hash
			if err := emit(api.LogEntry{Commit: &c}); err != nil {
				return api.Freshness{}, err
			}
		}
		return api.Freshness{}, nil
	})
	want := strings.ReplaceAll(`revision 7  TIME  on laptop (undo of revision 4)
  edited    new
revision 6  TIME  on laptop (folder forget)
  forgot    build/
revision 5  TIME  on laptop (rollback to revision 1)
  message   oops\u001b
  edited    a\nb
  deleted   gone
revision 4  TIME  on laptop
  renamed   old -> new (edited)
  changed   run.sh (0644 -> 0755)
revisions 2-3  pruned by the retention policy
revision 1  TIME  on laptop (import)
  added     0
  added     1
  added     2
  added     3
  added     4
  and more: 19,000 files in this revision
`, "TIME", output.Time(commitTime))
	if out := w.run(t, 0, "log", "docs"); out != want {
		t.Errorf("got\n%swant\n%s", out, want)
	}
	if !strings.Contains(w.err.String(), "lockstep history show") {
		t.Errorf("stderr does not say how to see the rest: %q", w.err.String())
	}
	if out := w.run(t, 0, "log", "docs", "--hashes"); !strings.Contains(out, "  hash      "+hash+"\n") {
		t.Errorf("with --hashes:\n%s", out)
	}
}
