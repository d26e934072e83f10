package reason

import (
	"maps"
	"slices"
)

// Class selects the exit status of a failure. Clients see it as an api.Code, which describes each class.
type Class string

// The classes. Their values are part of the API.
const (
	ClassFailed     Class = "failed"
	ClassUsage      Class = "usage"
	ClassNotRunning Class = "not_running"
	ClassTimeout    Class = "timeout"
	ClassNoQuorum   Class = "no_quorum"
	ClassProblems   Class = "problems"
)

// Failure declares one way in which a request can fail. In its texts, package render replaces a
// placeholder such as {folder} or {detail:plain} with that field of the Reason.
type Failure struct {
	Code  Code
	Class Class
	// Message says what went wrong. Only a code that is also reported as a plain Reason needs it, because
	// an Error has a text of its own.
	Message string
	// Advice says what the user can do next. It may be empty.
	Advice string
	// Retry makes the advice end with trying again once enough machines are online.
	Retry bool
}

// failures is filled while the package is initialized, and is only read afterwards.
var failures = map[Code]Failure{}

func declare(f Failure) Code {
	if _, taken := failures[f.Code]; taken {
		panic("reason: the failure " + f.Code + " is declared twice")
	}
	failures[f.Code] = f
	return f.Code
}

// failure is the short form of declare, for the usual case.
func failure(code Code, class Class, advice string) Code {
	return declare(Failure{Code: code, Class: class, Advice: advice})
}

// Failures returns all declared failures, in no particular order.
func Failures() []Failure { return slices.Collect(maps.Values(failures)) }

// Class returns the class of an error that has this code. It is ClassFailed unless the code is declared with another.
func (c Code) Class() Class {
	if f, ok := failures[c]; ok {
		return f.Class
	}
	return ClassFailed
}
