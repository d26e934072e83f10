package doctor

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

// WithStatus returns the report of the checks with a finding for each of the status's problems. Like the status, it
// leaves out the alerts that need no decision.
func WithStatus(report api.DoctorReport, st api.Status) api.DoctorReport {
	checked := slices.Clone(report.Findings)
	var listed []api.Finding
	for _, p := range st.AllProblems {
		if isActivity := p.AlertID != 0 && p.Severity == reason.SeverityInfo; isActivity {
			continue
		}
		found := findingOf(p)
		if awaited := summary.QuorumAdvice(st.Cluster); awaited != nil && p.Code == reason.NoQuorum.Code() {
			found = absorbUnreachable(found, checked, awaited.Nodes)
		}
		listed = append(listed, found)
	}
	listed = orDefault(listed, ok("there are no problems"))
	for i := range listed {
		listed[i].Check = "status"
	}
	report.Findings = slices.Concat(checked, otherVersions(st), listed)
	return report
}

// absorbUnreachable returns outOfReach, which says to switch on some machines, with the further advice that the checks
// have for them. It marks those findings in checked as skipped, so that the report tells of each machine once.
func absorbUnreachable(outOfReach api.Finding, checked []api.Finding, machines []string) api.Finding {
	for i, x := range checked {
		isUnreachable := x.Connection != nil && x.Connection.Route == api.RouteUnreachable
		if !isUnreachable || !slices.Contains(machines, x.Subject) {
			continue
		}
		if further := strings.TrimPrefix(x.Fix, switchOn); !strings.Contains(outOfReach.Fix, further) {
			outOfReach.Fix += "; " + strings.TrimPrefix(further, "; ")
		}
		outOfReach.Actions = append(outOfReach.Actions, x.Actions...)
		checked[i] = about(x.Subject, skipped("the status check covers it"))
		checked[i].Check = x.Check
		checked[i].Connection = x.Connection
	}
	return outOfReach
}

// otherVersions notes the machines that run another version than this one, unless a problem asks for an upgrade already.
func otherVersions(st api.Status) (out []api.Finding) {
	if st.Cluster.Upgrade.Is(reason.UpgradeAwaitsOlder) || summary.UpgradeNeeded(st.Cluster) != nil {
		return nil
	}
	for _, m := range st.Cluster.Nodes {
		if m.Name == st.Node.Name || m.Version == "" || m.Version == st.Node.Version {
			continue
		}
		x := note("it runs version %s, but this machine runs version %s", m.Version, st.Node.Version)
		x.Check = "version"
		out = append(out, about(m.Name, x.WithFix("upgrade the older one when it suits you")))
	}
	return out
}

func levelOf(s reason.Severity) api.Level {
	if s.AtLeast(reason.SeverityWaiting) {
		return api.LevelProblem
	}
	return api.LevelNote
}

func findingOf(p api.Problem) api.Finding {
	found := about(cmp.Or(p.Subject.Backup, p.Subject.Folder, p.Subject.Machine), note("%s", p.Message))
	found.Level = levelOf(p.Severity)
	found.Waiting = p.Severity == reason.SeverityWaiting
	detail := backupError(p)
	if !strings.Contains(found.Message, detail) {
		found.Message += ": " + detail
	}
	actions := slices.DeleteFunc(slices.Clone(p.Actions), func(a action.Action) bool {
		leadsHere := a.Place == "" || detail != ""
		return a.Op == api.OpDoctor.Name && leadsHere
	})
	if found.Level == api.LevelProblem && p.Hint == "" && len(actions) == 0 {
		return found.WithFix("put that right, and check again") // The status leads here, so do not lead back to it.
	}
	return found.WithFix(p.Hint, actions...)
}

// backupError returns the system's own words for a backup's failure, which the status leaves out. Only the machine
// that makes the backup has them.
func backupError(p api.Problem) string {
	if p.Subject.Backup == "" || p.Reason.Cause == nil {
		return ""
	}
	if p.Reason.Is(reason.BackupFull, reason.BackupTakenOver) { // The error only repeats the message.
		return ""
	}
	return p.Reason.Cause.Detail
}
