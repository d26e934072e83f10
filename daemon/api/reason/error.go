package reason

import "fmt"

// Error is a failure that a component reports to the user. Its text says what went wrong, like
// that of any Go error. Its code selects the exit status and the advice, which the component does
// not know: package api adds them when the error leaves the daemon.
//
// A failure that needs neither advice nor a special exit status is an ordinary error.
type Error struct {
	// Reason holds the code, and the data for the advice.
	Reason Reason
	// Items lists what the failure concerns, such as the files that differ.
	Items []Item

	err error // nil if Reason.Cause says what went wrong
}

// Item is one of the things that an Error concerns.
type Item struct {
	Path    string
	PathB64 string // the exact bytes of a path that is not valid UTF-8
	Note    string
}

// Errorf returns an Error whose class and advice are those of r. It formats its text like fmt.Errorf.
func Errorf(r *Reason, format string, args ...any) *Error {
	return &Error{Reason: *r, err: fmt.Errorf(format, args...)}
}

// Because is like Errorf, but the Error has no text of its own. Users see the message of cause, even
// if the error has been wrapped.
func Because(r, cause *Reason) *Error {
	e := &Error{Reason: *r}
	e.Reason.Cause = cause
	return e
}

// Error says what went wrong, without advice.
func (e *Error) Error() string {
	if e.err == nil {
		return e.Reason.Cause.String()
	}
	return e.err.Error()
}

// Unwrap returns the error that Errorf formatted, or nil for the result of Because.
func (e *Error) Unwrap() error { return e.err }

// WithVoters returns a copy of e, a result of Errorf, whose advice says which machines to switch on.
// voters is as in Reason.MissingVoters, and may be nil.
func (e *Error) WithVoters(voters *Reason) *Error {
	c := *e
	c.Reason.Cause = voters
	return &c
}

// WithItems returns a copy of e that lists items.
func (e *Error) WithItems(items []Item) *Error {
	c := *e
	c.Items = items
	return &c
}
