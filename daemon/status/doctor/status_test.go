package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func TestProblemsOfTheStatusAreFindings(t *testing.T) {
	t.Parallel()
	const (
		note    = api.LevelNote
		problem = api.LevelProblem
	)
	backup := func(cause *reason.Reason) func(*api.Status) {
		return func(st *api.Status) { st.Backups = []api.Backup{{Name: "usb", Writer: "nas", Cause: cause}} }
	}
	withError := func(r *reason.Reason) *reason.Reason {
		r.Detail = "input/output error"
		return r
	}
	withoutQuorum := func(cause *reason.Reason) func(*api.Status) {
		return func(st *api.Status) {
			st.Cluster.HasQuorum = false
			st.Cluster.Nodes = []api.ClusterMember{{Name: "nas", Role: "voter", Connection: &api.Connection{Cause: cause}}}
		}
	}
	alert := func(a api.Alert) func(*api.Status) {
		a.ID = 1
		a.Cause = reason.HistoryPurged("taxes", 1).InFolder("docs")
		return func(st *api.Status) { st.Alerts = []api.Alert{a} }
	}
	for name, c := range map[string]struct {
		change func(*api.Status)
		level  api.Level
		want   string // a part of the message or of the advice
	}{
		"healthy":       {func(*api.Status) {}, api.LevelOK, "no problems"},
		"backup behind": {backup(reason.BackupOverdue("nas", time.Unix(1e9, 0))), problem, "lacks changes"},
		"backup denied": {backup(reason.BackupDenied()), problem, "AWS_ACCESS_KEY_ID"},
		"backup failed": {backup(withError(reason.BackupFailed())), problem, "input/output error"},
		"writer lost":   {func(st *api.Status) { st.LostBackups = []api.LostBackup{{Name: "usb", Writer: "nas"}} }, problem, "usb"},
		"corruption":    {func(st *api.Status) { st.Scrub.Problems = 2 }, problem, "verify"},
		"no quorum":     {withoutQuorum(reason.Saying("nothing answers at its address")), problem, `"nas"`},
		"too old":       {withoutQuorum(reason.New(reason.OlderVersion.Code())), problem, `upgrade Lockstep on "nas"`},
		"too new":       {withoutQuorum(reason.New(reason.NewerVersion.Code())), problem, "upgrade Lockstep on this machine"},
		"removed":       {func(st *api.Status) { st.Cluster = api.ClusterStatus{Removed: true} }, problem, "lockstep machine join"},
		"relay":         {func(st *api.Status) { st.Node.Relay = &api.RelayStatus{Cause: reason.RelayWrongSecret("")} }, problem, "relay token"},
		"site":          {func(st *api.Status) { st.Node.Public = &api.PublicStatus{Problem: reason.WebDAVCannotListen(nil)} }, problem, "public on"},
		"halted": {func(st *api.Status) {
			st.Folders[0].State = api.StateHalted
			st.Folders[0].Cause = reason.RootUnusable("/docs is missing")
		}, problem, "/docs"},
		"paused": {func(st *api.Status) {
			st.Folders[0].State = api.StatePaused
			st.Folders[0].PausedBy = api.PausedByFolder
		}, note, "resume docs"},
		"conflict":     {func(st *api.Status) { st.Folders[0].ConflictsOpen = 1 }, note, "conflict"},
		"urgent alert": {alert(api.Alert{Urgent: true}), problem, "purged"},
		"other alert":  {alert(api.Alert{}), note, "purged"},
		"activity":     {alert(api.Alert{Activity: true}), api.LevelOK, "no problems"},
	} {
		st := api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Folders: []api.FolderStatus{{Name: "docs"}}}
		st.Backups = []api.Backup{{Name: "usb", Writer: "nas", State: api.BackupCurrent}}
		c.change(&st)
		found := diagnose(api.DoctorReport{}, st)
		got := found[0]
		if got.Level != c.level || !strings.Contains(got.Message+adviceOf(got), c.want) {
			t.Errorf("%s: got %+v, want a %s with %q", name, found, c.level, c.want)
		}
		if got.Level == problem && adviceOf(got) == "" {
			t.Errorf("%s: the problem has no fix: %+v", name, got)
		}
	}
}

func diagnose(checked api.DoctorReport, st api.Status) []api.Finding {
	st.SetProblems(summary.AllProblems(st, time.Now()))
	return WithStatus(checked, st).Findings
}

// toBeRead leaves out the findings that are fine or skipped.
func toBeRead(found []api.Finding) []api.Finding {
	return slices.DeleteFunc(found, func(x api.Finding) bool { return x.Level == api.LevelOK || x.Level == api.LevelSkipped })
}

func TestStoppedServerIsReportedOnce(t *testing.T) {
	t.Parallel()
	f := healthyFacts()
	f.Members[0].Connection = api.Connection{Route: api.RouteUnreachable, Cause: reason.Saying("nothing is listening on its port")}
	st := api.Status{Cluster: api.ClusterStatus{Nodes: []api.ClusterMember{{Name: "b", Role: "voter", Server: true}}}}
	found := toBeRead(diagnose(Run(f), st))
	if len(found) != 1 || found[0].Message != `the server "b" is out of reach` || !found[0].Waiting {
		t.Fatalf("got %+v", found)
	}
	before, _, hasFirewall := strings.Cut(found[0].Fix, "firewall")
	if !hasFirewall || !strings.Contains(before, "switch on") {
		t.Errorf("the firewall should come after switching it on: %s", found[0].Fix)
	}
}

func TestOtherVersionIsReportedOnce(t *testing.T) {
	t.Parallel()
	for want, upgrade := range map[string]*reason.Reason{"it runs version 1": nil, "older version": reason.UpgradeAwaitsOlder([]string{"b"})} {
		st := api.Status{Node: api.NodeStatus{Name: "a", Version: "2"}}
		st.Cluster = api.ClusterStatus{HasQuorum: true, Upgrade: upgrade, Nodes: []api.ClusterMember{{Name: "b", Version: "1"}}}
		if found := toBeRead(diagnose(api.DoctorReport{}, st)); len(found) != 1 || !strings.Contains(found[0].Message, want) {
			t.Errorf("got %+v, want %q", found, want)
		}
	}
}

func TestBackupErrorIsNotRepeated(t *testing.T) {
	t.Parallel()
	for _, cause := range []*reason.Reason{reason.BackupFull("nas", time.Time{}), reason.BackupTakenOver()} {
		cause.Detail = "upload a pack"
		st := api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Backups: []api.Backup{{Name: "usb", Writer: "nas", Cause: cause}}}
		if got := diagnose(api.DoctorReport{}, st)[0]; strings.Contains(got.Message, cause.Detail) {
			t.Errorf("got %q", got.Message)
		}
	}
}

func TestSpecialFileElsewhereLeadsToItsMachine(t *testing.T) {
	t.Parallel()
	docs := api.FolderStatus{Name: "docs", Nodes: []api.FolderNode{{Name: "nas", Online: true, NeverSynced: 1}}}
	got := diagnose(api.DoctorReport{}, api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Folders: []api.FolderStatus{docs}})[0]
	if !strings.Contains(adviceOf(got), "`lockstep status` on \"nas\"") {
		t.Errorf("got %+v", got)
	}
}

func TestMissingServerIsReportedOnce(t *testing.T) {
	t.Parallel()
	st := api.Status{Cluster: api.ClusterStatus{HasQuorum: true}}
	st.NoticeReasons = []*reason.Reason{reason.OwnFolderNeedsServer("kim"), reason.OwnFolderNeedsServer("sam")}
	if found := diagnose(api.DoctorReport{}, st); len(found) != 1 || !strings.Contains(found[0].Message, "2 people") {
		t.Errorf("got %+v", found)
	}
}
