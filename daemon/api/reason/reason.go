// Package reason defines the machine-readable explanations that the control API
// returns: what a folder is doing, why a path is blocked, why a wait failed.
//
// Each kind of reason is declared once, in the file for its topic, with its code, its parameters, its wording and
// its advice. The declaration gives a function that makes the reason from its data:
//
//	// In this package:
//	TagDeleted = define1("tag_deleted", text("tag"), Message{Text: "the tag {tag:quoted} was deleted"})
//
//	// Elsewhere:
//	r := reason.TagDeleted("v1")
//	if r.Is(reason.TagDeleted) { ... }
//
// Programs decide on a reason's code and data. Package render turns it into a sentence for people.
// A failed request is an [Error] only if a program has to recognize it.
package reason

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// Code identifies a kind of reason in JSON. A code that is stored, sent to peers or named in the
// reference must not change.
type Code string

// Reason is a code with the data needed to describe it, in the form that is stored and sent. Make one with the
// function for its kind. Reasons are shared between goroutines and must not be modified once they are published.
type Reason struct {
	Code Code `json:"code"`

	Folder     string    `json:"folder,omitempty"` // folder name
	Title      string    `json:"title,omitempty"`  // Folder as people write it, if that is known and differs
	Path       string    `json:"path,omitempty"`   // for display only: JSON does not preserve invalid UTF-8
	Nodes      []string  `json:"nodes,omitempty"`  // node names
	Device     string    `json:"device,omitempty"` // the name of a person's device
	Count      int       `json:"count,omitempty"`
	Total      int       `json:"total,omitempty"` // the whole of which Count is a part
	Revision   uint64    `json:"revision,omitempty"`
	Bytes      int64     `json:"bytes,omitempty"`
	TotalBytes int64     `json:"total_bytes,omitempty"`
	Rate       int64     `json:"rate,omitempty"` // bytes per second
	Seconds    int64     `json:"seconds,omitempty"`
	Time       time.Time `json:"time,omitzero"`
	// Detail holds the parameter that has no field of its own, such as an error or a URL. The declaration names it.
	Detail string `json:"detail,omitempty"`
	// Titles has the names in Nodes and Detail as people write them, if that is known and differs.
	Titles spelling.Titles `json:"titles,omitempty"`
	// Cause is the underlying reason.
	Cause *Reason `json:"cause,omitempty"`
	// Since is what has happened since the action that is reported. Its advice replaces that for the action.
	Since *Reason `json:"since,omitempty"`
	// Hint replaces the advice of the code, and Actions follow those of the code. Peers send only codes, so that none
	// of them can suggest a command.
	Hint    string          `json:"hint,omitempty"`
	Actions []action.Action `json:"actions,omitempty"`
}

// New returns a reason that has no data. It is for a code that was stored, or has come from a peer.
func New(code Code) *Reason { return &Reason{Code: code} }

// Other is a condition that has no code of its own.
var Other = define1("other", text("text"), Message{Text: "{text:worded}"})

// Saying returns a reason that has only words. It is for what no program has to recognize, and what is neither stored nor
// sent to peers.
func Saying(text string, actions ...action.Action) *Reason {
	return Other(text).WithActions(actions...)
}

// Sayingf is like Saying, and formats a text that quotes no command. Any backtick in it is a part of a name, and is escaped.
func Sayingf(format string, args ...any) *Reason {
	return Other(strings.ReplaceAll(fmt.Sprintf(format, args...), "`", `\x60`))
}

// Note is like Sayingf for something that only informs.
var Note = worded("note", SeverityInfo)

// WithHint returns a copy of r with the given Hint.
func (r *Reason) WithHint(hint string) *Reason {
	c := *r
	c.Hint = hint
	return &c
}

// WithActions returns a copy of r with more Actions. If the folder is not known yet, name it ThisFolder.
func (r *Reason) WithActions(actions ...action.Action) *Reason {
	c := *r
	c.Actions = slices.Concat(r.Actions, actions)
	return &c
}

// DueTo returns a copy of r with the given Cause, which adds no words. Its advice applies if r has none.
func (r *Reason) DueTo(cause *Reason) *Reason {
	c := *r
	c.Cause = cause
	return &c
}

// Introducing is like Saying for words that lead up to a cause. The cause keeps its code and its advice.
var Introducing = define2("introducing", text("lead"), cause, Message{Text: "{lead:worded} {cause}"})

// Is reports whether r or one of its causes is of any of the given kinds. r may be nil.
func (r *Reason) Is(kinds ...Kind) bool {
	if r == nil {
		return false
	}
	for _, kind := range kinds {
		if r.Code == kind.Code() {
			return true
		}
	}
	return r.Cause.Is(kinds...)
}

// String returns the code and the data for a developer, such as
// `root_denied {"path":"/docs"}`. r may be nil.
func (r *Reason) String() string {
	if r == nil {
		return ""
	}
	fields := *r
	fields.Code = ""
	data, err := json.Marshal(fields)
	rest, hasData := strings.CutPrefix(string(data), `{"code":"",`)
	if err != nil || !hasData {
		return string(r.Code)
	}
	return string(r.Code) + " {" + rest
}

// ThisFolder is a value in Reason.Actions that InFolder replaces.
const ThisFolder = "{folder}"

// InFolder returns a copy of r in which r and its causes name the given folder.
// It returns nil if r is nil.
func (r *Reason) InFolder(name string) *Reason {
	if r == nil {
		return nil
	}
	c := *r
	c.Folder = name
	c.Cause = r.Cause.InFolder(name)
	c.Actions = nil
	for _, a := range r.Actions {
		c.Actions = append(c.Actions, a.Fill(func(value string) string {
			if value == ThisFolder {
				return name
			}
			return value
		}))
	}
	return &c
}

// MissingVoters returns the advice about missing voters among r and its causes, or nil. That is a VotersAwaited,
// a FollowingRecovery if they are no longer needed, or the upgrade that they are waiting for.
func (r *Reason) MissingVoters() *Reason {
	for ; r != nil; r = r.Cause {
		switch r.Code {
		case VotersAwaited.Code(), FollowingRecovery.Code(), UpgradeThisNode.Code(), UpgradeOtherNodes.Code():
			return r
		}
	}
	return nil
}
