package summary

import (
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// CompleteStatus fills in the fields of st that are derived from its other fields.
func CompleteStatus(st *api.Status, now time.Time) {
	for i := range st.Folders {
		completeFolder(st, &st.Folders[i], now)
	}
	CompleteTotals(st, now)
}

// CompleteTotals is like CompleteStatus, for a status whose folders are already complete.
func CompleteTotals(st *api.Status, now time.Time) {
	st.Cluster.Tolerance = Tolerance(st.Cluster)
	setText(&st.Node.Notice, st.Node.Reasons...)
	st.Cluster.Reasons = allTitled(st, st.Cluster.Reasons)
	st.Cluster.Upgrade = titled(st, st.Cluster.Upgrade)
	setText(&st.Cluster.Notice, st.Cluster.Reasons...)
	for i := range st.Alerts {
		a := &st.Alerts[i]
		a.Cause = titled(st, a.Cause)
		a.Message = render.Message(a.Cause)
		a.Hint = render.Hint(a.Cause)
		a.Actions = render.Actions(a.Cause)
	}
	st.NoticeReasons = allTitled(st, st.NoticeReasons)
	st.Notices = nil
	for _, r := range st.NoticeReasons {
		st.Notices = append(st.Notices, render.Text(r))
	}
	st.SetProblems(AllProblems(*st, now))
}

func completeFolder(st *api.Status, f *api.FolderStatus, now time.Time) {
	f.Reasons = allTitled(st, Folder(*f, st.Cluster, now))
	f.Summary = render.Text(f.Reasons...)
	f.InSync = IsInSync(f.Reasons[0])
	setText(&f.Error, f.Cause)
	completeNodes(f.Nodes, f.HeadRevision)
	completePaths(f.Blocked)
	if f.Tentative != nil {
		f.Tentative.SyncedWith = SyncedWith(*f)
		completePaths(f.Tentative.Waiting)
	}
	if f.Replication != nil {
		f.Replication.Reasons = allTitled(st, f.Replication.Reasons)
	}
	completeReplication(f.Replication)
	// The summary already has the hints for these.
	for i, p := range f.LocalOnly {
		if p.Cause != nil {
			f.LocalOnly[i].Reason = render.Message(PathCause(*f, p.Cause))
		}
	}
	for i, h := range f.Held {
		if h.Cause != nil {
			f.Held[i].Reason = render.Message(h.Cause)
		}
	}
}

// CompleteWait fills in the fields of w that are derived from its other fields.
func CompleteWait(w *api.WaitResult) {
	completePaths(w.Warnings)
	for i := range w.Folders {
		f := &w.Folders[i]
		isLatest := f.Caveat == nil && len(f.Unsettled) == 0
		f.InSync = isLatest && IsInSync(SyncVerdict(f.Revision, f.Nodes, f.Unreported))
		completePaths(f.Unsettled)
		completeNodes(f.Nodes, f.Revision)
		completeReplication(f.Replication)
	}
}

// CompleteWhy fills in the fields of w that are derived from its other fields.
func CompleteWhy(w *api.WhyResult, now time.Time) {
	setText(&w.Summary, w.Reasons...)
	completeWhyPath(&w.WhyPath, now)
	for i := range w.WaitingPaths {
		completeWhyPath(&w.WaitingPaths[i], now)
	}
}

// CompleteRemaining fills in the fields of r that are derived from its other fields.
func CompleteRemaining(r *api.Remaining) {
	var delaying []string
	inBackup := false
	for i, h := range r.Holders {
		r.Holders[i].Summary = render.Message(h.Cause)
		if h.State == api.HolderErasing {
			continue
		}
		if !slices.Contains(delaying, h.Machine) {
			delaying = append(delaying, h.Machine)
		}
		inBackup = inBackup || h.Backup
	}
	if len(delaying) == 0 {
		return
	}
	r.Advice = "until then, you can get the content back"
	r.Actions = []action.Action{action.ShowCheckpoints().On(delaying...).If("if this was not intended")}
	if inBackup {
		r.Actions = append(r.Actions, action.TerminalAdvice("or get it from a backup with `lockstep backup recover --before`"))
	}
	for _, machine := range delaying {
		r.Actions = append(r.Actions, action.FreeSpaceNow().On(machine).If("to erase it without the delay"))
	}
}

func completeWhyPath(w *api.WhyPath, now time.Time) {
	w.Explanation = Path(*w, now)
	setText(&w.Reason, w.Cause)
}

func completeNodes(nodes []api.FolderNode, rev uint64) {
	for i := range nodes {
		nodes[i].State = StateAt(nodes[i], rev)
	}
}

func completePaths(paths []api.BlockedPath) {
	for i := range paths {
		setText(&paths[i].Reason, paths[i].Cause)
	}
}

func completeReplication(r *api.Replication) {
	if r != nil {
		setText(&r.Summary, Copies(r)...)
	}
}

// Copies returns those reasons of r that users are told.
func Copies(r *api.Replication) []*reason.Reason {
	if !isSavingFirstCopy(r) {
		return r.Reasons
	}
	shown := []*reason.Reason{reason.Saying("saving history…")}
	for _, cause := range r.Reasons {
		if isAboutAbsentKeepers(cause) {
			shown = append(shown, cause)
		}
	}
	return shown
}

func isAboutAbsentKeepers(cause *reason.Reason) bool {
	return cause.Is(reason.KeepersOffline, reason.KeepersPaused, reason.KeepersHalted)
}

// isSavingFirstCopy reports whether the first copy of the latest history is on its way, and no
// keeper has a problem other than being absent. Whether there are enough keepers is said once that copy exists.
func isSavingFirstCopy(r *api.Replication) bool {
	copying := false
	for _, cause := range r.Reasons {
		switch {
		case cause.Code == reason.KeepersCopying.Code():
			copying = true
		case cause.Code == reason.UnderReplicated.Code(), cause.Code == reason.TooFewKeepers.Code(), isAboutAbsentKeepers(cause):
		default:
			return false
		}
	}
	return copying && r.CompleteCopies == 0
}

// setText stores the text of reasons in dst. If there are none, dst keeps its free text.
func setText(dst *string, reasons ...*reason.Reason) {
	if text := render.Text(reasons...); text != "" {
		*dst = text
	}
}
