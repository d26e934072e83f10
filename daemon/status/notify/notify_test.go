package notify

import (
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

// awayFromHome has lost its quorum, which is routine and must cause no notification.
var awayFromHome = api.ClusterStatus{Nodes: []api.ClusterMember{{Name: "nas", Role: "voter"}}}

func TestConflictsAreReportedOnce(t *testing.T) {
	at := func(number string, second int64) api.Conflict {
		return api.Conflict{ID: "docs#" + number, Folder: "docs", Time: time.Unix(second, 0)}
	}
	var mark conflictMark
	for _, step := range []struct {
		name string
		open []api.Conflict
		want int
	}{
		{"new", []api.Conflict{at("2", 20), at("1", 10)}, 2},
		{"replaying the log", []api.Conflict{at("1", 10)}, 0},
		{"replayed", []api.Conflict{at("2", 20), at("1", 10)}, 0},
		{"clock set back", []api.Conflict{at("3", 5), at("2", 20)}, 1},
		{"unchanged", []api.Conflict{at("3", 5), at("2", 20)}, 0},
		{"number reused", []api.Conflict{at("2", 30)}, 1},
	} {
		var got []event
		if got, mark = mark.advance("docs", step.open); len(got) != step.want {
			t.Errorf("%s: got %d events, want %d", step.name, len(got), step.want)
		}
	}
}

func TestAlertsAreReportedOnce(t *testing.T) {
	dir := home.Dir(t.TempDir())
	args := shell(t, `echo "$LOCKSTEP_EVENT $LOCKSTEP_COUNT" >>out`, time.Minute).args
	for _, ids := range [][]uint64{{1, 2}, {1, 2}, nil, {2}, {2, 3}} {
		st := api.Status{Cluster: awayFromHome}
		for _, id := range ids {
			st.Alerts = append(st.Alerts, api.Alert{ID: id, Cause: reason.HistoryPurged("", 0)})
		}
		st.SetProblems(summary.AllProblems(st, time.Now()))
		restarted := New(dir, args, time.Minute, slog.New(slog.DiscardHandler))
		restarted.check(t.Context(), st)
	}
	if got, _ := os.ReadFile(dir.Path("out")); string(got) != "alert 2\nalert 1\n" {
		t.Errorf("got notifications %q", got)
	}
}

func TestErrorsAreReportedOncePerCause(t *testing.T) {
	var tr tracker
	now := time.Now()
	for _, step := range []struct {
		name    string
		blocked []reason.Code
		want    int
	}{
		{"brief error", []reason.Code{reason.Other.Code(), reason.NeverSynced.Code()}, 0},
		{"special file", []reason.Code{reason.NeverSynced.Code()}, 0},
		{"new error", []reason.Code{reason.Other.Code()}, 0},
		{"lasting error", []reason.Code{reason.Other.Code(), reason.Other.Code()}, 2},
		{"another cause", []reason.Code{reason.Other.Code(), reason.DiskFull.Code()}, 0},
		{"it lasts", []reason.Code{reason.Other.Code(), reason.DiskFull.Code()}, 1},
		{"cleared", nil, 0},
		{"returned", []reason.Code{reason.Other.Code()}, 0},
		{"it lasts again", []reason.Code{reason.Other.Code()}, 1},
	} {
		f := api.FolderStatus{Name: "docs", State: api.StatePaused}
		for _, code := range step.blocked {
			f.Blocked = append(f.Blocked, api.BlockedPath{Cause: reason.New(code)})
		}
		st := api.Status{Cluster: awayFromHome, Folders: []api.FolderStatus{f}} // neither the pause nor the lost quorum is an error
		st.SetProblems(summary.AllProblems(st, now))
		now = now.Add(errorDelay)
		if got := tr.update(st, now)[kindError]; len(got) != step.want {
			t.Errorf("%s: got %+v, want %d events", step.name, got, step.want)
		}
	}
}

func shell(t *testing.T, script string, timeout time.Duration) command {
	t.Helper()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("sh is not installed")
	}
	return command{args: []string{"sh", "-c", script}, timeout: timeout, home: t.TempDir()}
}

func TestHostileNamesAreData(t *testing.T) {
	const name = "\"'; $(touch x) `touch y`\ntouch z"
	c := shell(t, `printf '%s|' "$LOCKSTEP_EVENT" "$LOCKSTEP_COUNT" "$LOCKSTEP_FOLDER" "$LOCKSTEP_PATH" "$LOCKSTEP_MESSAGE" >out`, time.Minute)
	if err := c.run(t.Context(), newNotification(kindConflict, []event{{Folder: "docs", Path: name, Message: "a\x00b\nc"}, {}})); err != nil {
		t.Fatal(err)
	}
	got, _ := os.ReadFile(filepath.Join(c.home, "out"))
	if want := "conflict|2|docs|" + name + "|a b c (and 1 more)|"; string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if files, _ := os.ReadDir(c.home); len(files) != 1 {
		t.Errorf("the name was executed and created files: %v", files)
	}
}

func TestCommandFailures(t *testing.T) {
	for want, c := range map[string]command{
		"exit status 3: no display": shell(t, "echo no display >&2; exit 3", time.Minute),
		"notify_timeout":            shell(t, "trap '' TERM; sleep 600", 100*time.Millisecond),
		"not found":                 {args: []string{"lockstep-no-such-program"}, timeout: time.Minute},
	} {
		if err := c.run(t.Context(), newNotification(kindError, []event{{}})); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", c.args, err, want)
		}
	}
}

func TestWorkInFreedPlaceIsReported(t *testing.T) {
	now := time.Now()
	st := api.Status{Cluster: awayFromHome, Folders: []api.FolderStatus{{Name: "docs", Stranded: &api.Stranded{Files: 1, Path: "videos", Unsent: true}}}}
	st.SetProblems(summary.AllProblems(st, now))
	var conditions tracker
	conditions.update(st, now)
	due := conditions.update(st, now.Add(errorDelay))[kindError]
	if len(due) != 1 || !due[0].Cause.Is(reason.FilesStranded) {
		t.Errorf("got %+v, want an error about the file", due)
	}
}

// A laptop that changes its network loses the leader before it notices that the other machines are out of reach.
func TestLostLeaderIsNotReported(t *testing.T) {
	st := api.Status{Cluster: api.ClusterStatus{Nodes: []api.ClusterMember{{Name: "nas", Role: "voter", Online: true}}}}
	st.SetProblems(summary.AllProblems(st, time.Now()))
	if !st.AllProblems.Has(reason.SeverityError) {
		t.Errorf("the status has only %+v", st.AllProblems)
	}
	if got := conditions(st); len(got) > 0 {
		t.Errorf("got %+v, want no notification", got)
	}
}

func TestOnlyErrorsOfThisMachineAreReported(t *testing.T) {
	backup := func(writer string, cause *reason.Reason) api.Status {
		return api.Status{Backups: []api.Backup{{Name: "usb", Writer: writer, Cause: cause}}}
	}
	notice := func(r *reason.Reason) api.Status { return api.Status{NoticeReasons: []*reason.Reason{r}} }
	folder := func(f api.FolderStatus) api.Status {
		f.Name = "docs"
		return api.Status{Folders: []api.FolderStatus{f}}
	}
	for name, tt := range map[string]struct {
		st   api.Status
		want kind
	}{
		"own backup":       {backup("laptop", reason.BackupDenied()), kindError},
		"another's backup": {backup("nas", reason.BackupDenied()), ""},
		"no network":       {backup("laptop", reason.BackupUnreachable()), ""},
		"disk error":       {notice(reason.DiskError("EIO", time.Now())), kindError},
		"notice":           {notice(reason.GitRefsSaved("docs", "src")), ""},
		"conflict":         {folder(api.FolderStatus{ConflictsOpen: 1}), ""},
		"halt elsewhere":   {folder(api.FolderStatus{Nodes: []api.FolderNode{{Name: "nas", Online: true, Halted: true}}}), ""},
		"halt":             {folder(api.FolderStatus{State: api.StateHalted, Cause: reason.RootUnusable("/docs is missing")}), kindError},
		"restored":         {folder(api.FolderStatus{State: api.StateHalted, Cause: reason.RootRestored("/docs")}), kindHeld},
		"mass deletion":    {folder(api.FolderStatus{Held: []api.Held{{Deletes: 60}}}), kindHeld},
	} {
		now := time.Now()
		tt.st.Node.Name = "laptop"
		tt.st.Cluster = awayFromHome
		tt.st.SetProblems(summary.AllProblems(tt.st, now))
		var conditions tracker
		due := conditions.update(tt.st, now)
		maps.Copy(due, conditions.update(tt.st, now.Add(errorDelay)))
		var got kind
		for k := range due {
			got += k
		}
		if got != tt.want {
			t.Errorf("%s: got %+v, want only the kind %q", name, due, tt.want)
		}
	}
}

// dueAfterDelay returns the errors that tr reports once st has lasted long enough.
func dueAfterDelay(tr *tracker, st api.Status) []event {
	now := time.Now()
	st.SetProblems(summary.AllProblems(st, now))
	tr.update(st, now)
	return tr.update(st, now.Add(errorDelay))[kindError]
}

func TestBeingTurnedAwayIsReported(t *testing.T) {
	for cause, want := range map[reason.Code]int{reason.NotRecognized.Code(): 1, reason.WrongNode.Code(): 1, reason.Other.Code(): 0} {
		nas := api.ClusterMember{Name: "nas", Role: "voter", Connection: &api.Connection{Cause: reason.New(cause)}}
		st := api.Status{Cluster: api.ClusterStatus{Nodes: []api.ClusterMember{nas}}}
		if got := dueAfterDelay(&tracker{}, st); len(got) != want {
			t.Errorf("%s: got %+v, want %d events", cause, got, want)
		}
	}
}

func TestErrorsWithoutACodeDoNotHideEachOther(t *testing.T) {
	var tr tracker
	docs := api.FolderStatus{Name: "docs"}
	for _, step := range []struct {
		cause *reason.Reason
		want  int
	}{
		{reason.Saying(`cannot store the name "a"`), 1},
		{reason.Saying(`cannot store the name "b"`), 0},
		{reason.Saying("cannot store symlinks"), 1},
		{reason.Rejected("it is too large"), 1},
	} {
		docs.Blocked = append(docs.Blocked, api.BlockedPath{Cause: step.cause})
		if got := dueAfterDelay(&tr, api.Status{Cluster: awayFromHome, Folders: []api.FolderStatus{docs}}); len(got) != step.want {
			t.Errorf("%s: got %+v, want %d events", step.cause, got, step.want)
		}
	}
}
