package api

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// Problem is something that a user should know of. Status.AllProblems is the one list of them, and all that shows or
// checks problems is a filter of that.
type Problem struct {
	Code     reason.Code     `json:"code"`
	Severity reason.Severity `json:"severity"`
	Subject  Subject         `json:"subject"`
	// Message says what is the case, and Hint what to expect or to do by hand. Neither names a command.
	Message string          `json:"message"`
	Hint    string          `json:"hint,omitempty"`
	Actions []action.Action `json:"actions,omitempty"`
	// Paths is a sample of those that the problem concerns.
	Paths []BlockedPath `json:"paths,omitempty"`
	// AlertID is set if the problem is stored until it is dismissed. See Alert.
	AlertID uint64 `json:"alert_id,omitempty"`
	// Reason has the data, as in Status.Problems.
	Reason *reason.Reason `json:"reason"`
}

// Subject is what a problem is about. All its fields are empty for this machine as a whole.
type Subject struct {
	Folder string `json:"folder,omitempty"`
	// Machine is set if the problem is on another one.
	Machine string `json:"machine,omitempty"`
	Backup  string `json:"backup,omitempty"`
	// Topic is set for the problems that a page has a place for.
	Topic Topic `json:"topic,omitempty"`
}

// Topic groups problems that have the same remedy.
type Topic string

// The topics. Their values are part of the API.
const (
	// TopicBackups is about files that are in no backup.
	TopicBackups Topic = "backups"
	// TopicLostBackup is about a backup that has stopped, because the machine that made it is lost.
	TopicLostBackup Topic = "lost_backup"
	// TopicSuspension is about shares and devices that a recovery or a removal has suspended, apart from people's.
	TopicSuspension Topic = "suspension"
	// TopicPeople is about what keeps people from their files.
	TopicPeople Topic = "people"
	// TopicSite is about how this machine serves links and WebDAV.
	TopicSite Topic = "site"
)

// NewProblem puts a reason into words.
func NewProblem(r *reason.Reason, severity reason.Severity, subject Subject) Problem {
	return Problem{
		Code: r.Code, Severity: severity, Subject: subject,
		Message: render.Message(r), Hint: render.Hint(r), Actions: render.Actions(r), Reason: r,
	}
}

// Headline is the Message, after the name of the folder unless it has that already.
func (p Problem) Headline() string {
	if p.Reason.Code != reason.FolderProblem.Code() {
		return p.Message
	}
	return cmp.Or(p.Reason.Title, p.Subject.Folder) + ": " + p.Message
}

// SetProblems sets AllProblems, and derives Problems from it.
func (st *Status) SetProblems(all Problems) {
	st.AllProblems = all
	st.Problems = all.Failing().Reasons()
}

// Problems is a list of problems.
type Problems []Problem

// Where returns the problems for which keep is true.
func (l Problems) Where(keep func(Problem) bool) Problems {
	return slices.DeleteFunc(slices.Clone(l), func(p Problem) bool { return !keep(p) })
}

// AtLeast returns the problems that have a severity, or a higher one.
func (l Problems) AtLeast(severity reason.Severity) Problems {
	return l.Where(func(p Problem) bool { return p.Severity.AtLeast(severity) })
}

// Failing returns the problems that fail the check of the status.
func (l Problems) Failing() Problems {
	return l.Where(func(p Problem) bool { return p.Severity.FailsCheck() })
}

// NeedingUser returns the failing problems that are neither a pause nor end by themselves.
func (l Problems) NeedingUser() Problems {
	return l.Where(func(p Problem) bool { return p.Severity.NeedsUser() })
}

// About returns the problems of a folder, and those of the whole machine.
func (l Problems) About(folder string) Problems {
	return l.Where(func(p Problem) bool { return p.Subject.Folder == folder || p.Subject.Folder == "" })
}

// Has reports whether a problem has exactly this severity.
func (l Problems) Has(severity reason.Severity) bool {
	return slices.ContainsFunc(l, func(p Problem) bool { return p.Severity == severity })
}

// Reasons returns the Reason of each problem.
func (l Problems) Reasons() []*reason.Reason {
	reasons := []*reason.Reason{}
	for _, p := range l {
		reasons = append(reasons, p.Reason)
	}
	return reasons
}
