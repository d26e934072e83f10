package summary_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/internal/test/statustest"
)

func TestProblemsAreOrderedAndOfferSomething(t *testing.T) {
	t.Parallel()
	for _, c := range statustest.Cases() {
		all := c.Status.AllProblems
		if !slices.IsSortedFunc(all, func(a, b api.Problem) int { return b.Severity.Compare(a.Severity) }) {
			t.Errorf("%s: the most severe is not first: %+v", c.Name, all)
		}
		if len(c.Status.Problems) != c.Failing {
			t.Errorf("%s: got the problems %v, want %d", c.Name, c.Status.Problems, c.Failing)
		}
		for _, p := range all {
			if strings.Contains(p.Message+p.Hint, "`lockstep") {
				t.Errorf("%s: a sentence names a command: %+v", c.Name, p)
			}
			if p.Severity.AtLeast(reason.SeverityError) && p.AlertID == 0 && len(p.Actions) == 0 {
				t.Errorf("%s: nothing can be done about %+v", c.Name, p)
			}
			offersRecovery := slices.ContainsFunc(p.Actions, func(a action.Action) bool { return a.Command == "lockstep recover" })
			if want := c.Name == "away for long" && p.Code == reason.NoQuorum.Code(); offersRecovery != want {
				t.Errorf("%s: the offer to recover should be %t in %+v", c.Name, want, p)
			}
		}
	}
}

func TestProblemsHaveTheCodeOfTheirCause(t *testing.T) {
	t.Parallel()
	want := map[string]api.Problem{
		"machine halted": {Code: "stopped_history_lost"},
		"backup full":    {Code: "remote_full", Subject: api.Subject{Backup: "usb", Machine: "nas"}},
		"blocked":        {Code: "paths_blocked", Subject: api.Subject{Folder: "docs"}},
	}
	for _, c := range statustest.Cases() {
		w, ok := want[c.Name]
		if !ok {
			continue
		}
		if got := c.Status.AllProblems[0]; got.Code != w.Code || got.Subject != w.Subject {
			t.Errorf("%s: got %+v", c.Name, got)
		}
	}
}

func TestUnreachableBackupBecomesAnError(t *testing.T) {
	saved := time.Unix(1e9, 0)
	st := api.Status{
		Cluster: api.ClusterStatus{HasQuorum: true},
		Backups: []api.Backup{{Name: "offsite", Behind: 1, Saved: saved, Cause: reason.BackupUnreachable()}},
	}
	for age, want := range map[time.Duration]reason.Severity{time.Hour: reason.SeverityWaiting, 7 * 24 * time.Hour: reason.SeverityError} {
		if got := summary.AllProblems(st, saved.Add(age)); len(got) != 1 || got[0].Severity != want {
			t.Errorf("after %s: got %+v, want %s", age, got, want)
		}
	}
}

func TestBlockedPathsOfferWhatCuresThem(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cause       *reason.Reason
		label, want string
	}{
		{reason.SpecialFileInWay(), "Show in Files", "lockstep why docs:pipe.txt"},
		{reason.Inaccessible(), "Show in Files", "lockstep why docs:pipe.txt"},
		{reason.IgnoredPathInWay(), "Stop syncing ignored files…", "lockstep folder forget docs --ignored"},
		{reason.NeverSynced(), "Edit ignore rules", "add its name to the folder's .lockstepignore"},
	} {
		docs := api.FolderStatus{Name: "docs", Path: "/docs", Blocked: []api.BlockedPath{{Path: "pipe.txt", Cause: c.cause}}}
		p := summary.AllProblems(api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Folders: []api.FolderStatus{docs}}, time.Now())[0]
		if len(p.Actions) != 1 || p.Actions[0].Label != c.label || !strings.Contains(p.Actions[0].String(), c.want) {
			t.Errorf("%s: got %+v, want %q", c.cause.Code, p.Actions, c.want)
		}
		if strings.Contains(p.Hint, "ignore") || c.cause.Is(reason.SpecialFileInWay) && !strings.Contains(p.Hint, "/docs") {
			t.Errorf("%s: got the advice %q", c.cause.Code, p.Hint)
		}
	}
}

func TestFullBackupLeadsToLargeFilesAndALargerPlace(t *testing.T) {
	t.Parallel()
	st := api.Status{
		Cluster: api.ClusterStatus{HasQuorum: true},
		Folders: []api.FolderStatus{{Name: "docs", Bytes: 1}, {Name: "films", Bytes: 9 << 20}},
		Backups: []api.Backup{{Name: "usb", Cause: reason.BackupFull("nas", time.Time{})}},
	}
	got := summary.AllProblems(st, time.Now())[0].Actions
	if len(got) < 3 || got[0].Command != "lockstep ls films -R" || !strings.Contains(got[1].Label, "purge") || got[2].Op != api.OpBackupAdd.Name {
		t.Errorf("got %+v", got)
	}
}
