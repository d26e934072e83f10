package summary

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// backupPatience is how long after its last save a backup that is out of reach merely waits. Without a limit, nobody
// would be notified of a backup whose server is gone for good.
const backupPatience = 7 * 24 * time.Hour

// AllProblems derives the one list of problems from the facts in st, the most severe first. Each cause appears once.
//
// Work in progress is not a problem. Neither is an offline member while there is a quorum, nor a folder that is paused
// on another member, which reports that itself.
func AllProblems(st api.Status, now time.Time) api.Problems {
	c := collector{st: &st, now: now, all: api.Problems{}}
	c.addCluster()
	c.addPause()
	c.addMachine()
	c.addNotices()
	c.addBackups()
	for _, f := range st.Folders {
		c.addFolder(f)
	}
	for _, r := range mountProblems(st.Mounts) {
		c.add(c.failure(r))
	}
	for _, a := range st.Alerts {
		c.add(c.alert(a))
	}
	slices.SortStableFunc(c.all, func(a, b api.Problem) int { return b.Severity.Compare(a.Severity) })
	return c.all
}

// Stops returns those of AllProblems that keep a whole folder, or the whole machine, from syncing.
func Stops(st api.Status, now time.Time) api.Problems {
	c := collector{st: &st, now: now, all: api.Problems{}}
	c.addCluster()
	c.addPause()
	for _, f := range st.Folders {
		c.addFolderStops(f)
	}
	return c.all.Failing()
}

// collector gathers the problems of one status.
type collector struct {
	st  *api.Status
	now time.Time
	all api.Problems
}

// add records p. A serious problem always offers something to do, as an alert does by its dismissal.
func (c *collector) add(p api.Problem) {
	if p.Severity.AtLeast(reason.SeverityError) && len(p.Actions) == 0 && p.AlertID == 0 {
		p.Actions = []action.Action{action.Diagnose()}
	}
	c.all = append(c.all, p)
}

// problem puts r into words, with the severity that is declared for it. A reason.FolderProblem only gives the subject.
func (c *collector) problem(r *reason.Reason) api.Problem {
	specific := r
	if r.Code == reason.FolderProblem.Code() {
		specific = r.Cause.InFolder(r.Folder)
	}
	p := api.NewProblem(titled(c.st, specific), specific.Severity(), api.Subject{Folder: r.Folder})
	p.Subject.Topic = topicOf(specific)
	p.Reason = titled(c.st, r)
	return p
}

func topicOf(r *reason.Reason) api.Topic {
	switch {
	case r.Is(reason.NoBackup, reason.OwnFolderNotBackedUp, reason.OwnFolderAwaitsBackup):
		return api.TopicBackups
	case r.Is(reason.DeviceSuspended, reason.SharesSuspended):
		return api.TopicSuspension
	case r.Is(reason.PeopleLockedOut, reason.PeopleSuspended, reason.DevicesUnserved):
		return api.TopicPeople
	case r.Is(reason.BackupWriterLost):
		return api.TopicLostBackup
	}
	return ""
}

// failure is like problem for a condition that fails the check, whatever is declared for r.
func (c *collector) failure(r *reason.Reason) api.Problem {
	p := c.problem(r)
	if !p.Severity.FailsCheck() {
		p.Severity = reason.SeverityError
	}
	return p
}

func (c *collector) addPause() {
	if c.isAllPaused() {
		c.add(c.failure(c.st.Node.Pause.Reason("")))
	}
}

func (c *collector) addMachine() {
	node := c.st.Node
	if r := node.Relay.Problem(); r != nil {
		c.add(c.failure(r))
	}
	if node.Public != nil && node.Public.Problem != nil {
		p := c.failure(node.Public.Problem)
		p.Subject.Topic = api.TopicSite
		c.add(p)
	}
	if c.st.Scrub.Problems > 0 {
		c.add(c.failure(reason.Corruption(c.st.Scrub.Problems)))
	}
	if len(node.Reasons) > 0 { // Together they tell of one sleep or crash, which is over.
		p := api.NewProblem(node.Reasons[0], reason.SeverityInfo, api.Subject{})
		p.Message = render.Text(node.Reasons...)
		p.Hint = ""
		c.add(p)
	}
}

// isAllPaused reports whether this machine is paused, and no folder has been resumed since. A machine without folders
// may still store the history of all the others.
func (c *collector) isAllPaused() bool {
	runs := func(f api.FolderStatus) bool { return f.State != api.StatePaused && f.State != api.StateHalted }
	return c.st.Node.PausedBy != "" && !slices.ContainsFunc(c.st.Folders, runs)
}

func (c *collector) addNotices() {
	needsServer := func(r *reason.Reason) bool { return r.Is(reason.OwnFolderNeedsServer) }
	notices := c.st.NoticeReasons
	if others := slices.DeleteFunc(slices.Clone(notices), needsServer); len(notices)-len(others) > 1 {
		p := c.problem(notices[slices.IndexFunc(notices, needsServer)]) // One server helps them all.
		p.Message = fmt.Sprintf("the own folders of %d people need a server to store them", len(notices)-len(others))
		p.Subject.Folder = ""
		c.add(p)
		notices = others
	}
	for _, r := range notices {
		p := c.problem(r)
		for cause := r.Cause; cause != nil; cause = cause.Cause {
			// A notice that only reports a consequence of lost data is as serious as the loss.
			if cause.Severity().AtLeast(reason.SeverityError) && !p.Severity.FailsCheck() {
				p.Severity = cause.Severity()
			}
		}
		c.add(p)
	}
}

func (c *collector) addBackups() {
	for _, b := range c.st.LostBackups {
		p := c.failure(reason.BackupWriterLost(b.Writer, b.Name))
		p.Subject.Backup = b.Name
		c.add(p)
	}
	for _, b := range c.st.Backups {
		if b.Cause == nil {
			continue
		}
		p := c.failure(reason.BackupProblem(b.Writer, b.Name, b.Cause))
		p.Code = b.Cause.Code
		if declared := b.Cause.Severity(); declared.FailsCheck() {
			p.Severity = declared
		}
		isStale := b.Behind > 0 && c.now.Sub(b.Saved) >= backupPatience
		if p.Severity == reason.SeverityWaiting && isStale {
			p.Severity = reason.SeverityError
		}
		if b.Cause.Is(reason.BackupFull) {
			p.Actions = append(c.findLargeFiles(), p.Actions...)
		}
		p.Subject.Backup = b.Name
		if b.Writer != c.st.Node.Name {
			p.Subject.Machine = b.Writer
		}
		c.add(p)
	}
	hasOwnFolder := slices.ContainsFunc(c.st.Folders, func(f api.FolderStatus) bool { return f.Share == nil })
	hasBackup := len(c.st.Backups)+len(c.st.LostBackups) > 0
	saysSo := slices.ContainsFunc(c.st.NoticeReasons, func(r *reason.Reason) bool { return r.Is(reason.OwnFolderNotBackedUp) })
	if hasOwnFolder && !hasBackup && !saysSo && !c.st.Cluster.Halted { // A halted machine does not list its backups.
		c.add(c.problem(reason.NoBackup()))
	}
}

// findLargeFiles leads to the current and the deleted files of the largest folder that backups cover, if this machine has one.
func (c *collector) findLargeFiles() []action.Action {
	own := slices.DeleteFunc(slices.Clone(c.st.Folders), func(f api.FolderStatus) bool { return f.Share != nil })
	if len(own) == 0 {
		return nil
	}
	largest := slices.MaxFunc(own, func(a, b api.FolderStatus) int { return cmp.Compare(a.Bytes, b.Bytes) })
	return []action.Action{
		action.ShowSizes(largest.Name).If("to find what is large"),
		action.ShowDeleted(largest.Name).Called("Choose what to purge").If("once it is deleted"),
	}
}

func (c *collector) alert(a api.Alert) api.Problem {
	p := c.problem(a.Cause)
	p.AlertID = a.ID
	switch {
	case a.Urgent:
		p.Severity = reason.SeverityDanger
		p.Reason = titled(c.st, reason.UrgentAlert(a.Cause.Folder, a.Cause))
	case a.Activity:
		p.Severity = reason.SeverityInfo
	default:
		p.Severity = reason.SeverityNotice
	}
	return p
}

// ProblemsOf returns all problems of a status that a client has received. A daemon that has not been restarted since an
// upgrade may send no such list, and that must not pass for health.
func ProblemsOf(st api.Status, now time.Time) api.Problems {
	if st.AllProblems == nil {
		return AllProblems(st, now)
	}
	return st.AllProblems
}
