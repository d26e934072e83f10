package api

import (
	"cmp"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
)

// OpDoctor can take several seconds.
var OpDoctor = unary[DoctorRequest, DoctorReport](Operation{
	Name: "doctor", Timeout: quickTimeout,
	Summary: "Check this machine and its connections",
	Web:     true, Guest: GuestAllowed,
})

// DoctorRequest asks for a check of this machine and its connections to other nodes.
type DoctorRequest struct{}

// Level is the severity of a Finding.
type Level string

// Severity levels. Only LevelProblem makes `lockstep doctor` fail.
const (
	LevelOK      Level = "ok"
	LevelNote    Level = "note"    // worth knowing; nothing is broken
	LevelProblem Level = "problem" // something is broken or about to break
	LevelSkipped Level = "skipped" // the check could not be run
)

// CheckProxy is the check that has a finding only if the daemon has a proxy.
const CheckProxy = "proxy"

// Finding is one result of a check.
type Finding struct {
	Check string `json:"check"`
	Level Level  `json:"level"`
	// Waiting marks a problem that can end by itself. It is shown as "waiting", as in the status.
	Waiting bool `json:"waiting,omitempty"`
	// Subject names the folder or node concerned, if any.
	Subject string `json:"subject,omitempty"`
	Message string `json:"message"`
	// Fix is advice for the user, and Actions follow it. Command is that of the first one that is to be done here,
	// and without a condition.
	Fix     string          `json:"fix,omitempty"`
	Actions []action.Action `json:"actions,omitempty"`
	Command string          `json:"command,omitempty"`
	// Connection is set by the reachability check.
	Connection *Connection `json:"connection,omitempty"`
}

// WithFix returns f with advice, which may be empty, and with actions.
func (f Finding) WithFix(fix string, actions ...action.Action) Finding {
	f.Fix = fix
	f.Actions = actions
	f.Command = ""
	for _, a := range actions {
		isHere := len(a.Machines) == 0 && a.Place == ""
		if isHere && a.Lead == "" {
			f.Command = cmp.Or(f.Command, a.Command)
		}
	}
	return f
}

// DoctorReport holds the results of all checks.
type DoctorReport struct {
	// Running is false if the daemon was not running, in which case some checks were skipped.
	Running  bool      `json:"running"`
	Findings []Finding `json:"findings"`
}

// Problems counts the findings that are problems.
func (r DoctorReport) Problems() int {
	n := 0
	for _, f := range r.Findings {
		if f.Level == LevelProblem {
			n++
		}
	}
	return n
}
