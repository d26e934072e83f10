// Package reason defines the machine-readable explanations that the control API
// returns: what a folder is doing, why a path is blocked, why a wait failed.
//
// Programs make decisions on a reason's code and data. Package render turns a
// reason into a sentence for people. To add a reason, declare its code here and
// give it a message there.
//
// A component reports a failed request as an [Error], whose code selects the
// advice and the exit status. Each such [Failure] is declared in failures.go.
package reason

import (
	"encoding/json"
	"strings"
	"time"
)

// Code identifies a kind of reason. Codes are part of the API, so their values
// must not change. The comment beside each code lists the fields that it uses.
type Code string

// Reason is a code with the data needed to describe it. Reasons are shared
// between goroutines and must not be modified once they are published.
type Reason struct {
	Code Code `json:"code"`

	Folder     string    `json:"folder,omitempty"` // folder name
	Title      string    `json:"title,omitempty"`  // Folder as people write it, if that is known and differs
	Path       string    `json:"path,omitempty"`   // for display only: JSON does not preserve invalid UTF-8
	Nodes      []string  `json:"nodes,omitempty"`  // node names
	Count      int       `json:"count,omitempty"`
	Total      int       `json:"total,omitempty"` // the whole of which Count is a part
	Revision   uint64    `json:"revision,omitempty"`
	Bytes      int64     `json:"bytes,omitempty"`
	TotalBytes int64     `json:"total_bytes,omitempty"`
	Rate       int64     `json:"rate,omitempty"` // bytes per second
	Seconds    int64     `json:"seconds,omitempty"`
	Time       time.Time `json:"time,omitzero"`
	// Detail is free text, such as an error from the operating system.
	Detail string `json:"detail,omitempty"`
	// Cause is the underlying reason.
	Cause *Reason `json:"cause,omitempty"`
	// Since is what has happened since the action that is reported. Its advice replaces that for the action.
	Since *Reason `json:"since,omitempty"`
}

// New returns a reason that has no data.
func New(code Code) *Reason { return &Reason{Code: code} }

// Is reports whether r or one of its causes has the given code. r may be nil.
func (r *Reason) Is(code Code) bool {
	if r == nil {
		return false
	}
	return r.Code == code || r.Cause.Is(code)
}

// String returns the code and the data for a developer, such as
// `root_missing {"path":"/docs"}`. r may be nil.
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

// InFolder returns a copy of r in which r and its causes name the given folder.
// It returns nil if r is nil.
func (r *Reason) InFolder(name string) *Reason {
	if r == nil {
		return nil
	}
	c := *r
	c.Folder = name
	c.Cause = r.Cause.InFolder(name)
	return &c
}

// MissingVoters returns the advice about missing voters among r and its causes, or nil. That is a StartVoters,
// a StartSomeVoters, or a FollowingRecovery if they are no longer needed.
func (r *Reason) MissingVoters() *Reason {
	for ; r != nil; r = r.Cause {
		if r.Code == StartVoters || r.Code == StartSomeVoters || r.Code == FollowingRecovery {
			return r
		}
	}
	return nil
}
