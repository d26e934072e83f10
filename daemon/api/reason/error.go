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

// Errorf returns an Error with the given code. It formats like fmt.Errorf.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Reason: Reason{Code: code}, err: fmt.Errorf(format, args...)}
}

// Because returns an Error with the given code that has no text of its own. Users see the message
// of cause, even if the error has been wrapped.
func Because(code Code, cause *Reason) *Error {
	return &Error{Reason: Reason{Code: code, Cause: cause}}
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

// WithFolder returns a copy of e whose advice names the given folder.
func (e *Error) WithFolder(name string) *Error {
	c := *e
	c.Reason.Folder = name
	return &c
}

// WithPath returns a copy of e whose advice names the given path.
func (e *Error) WithPath(path string) *Error {
	c := *e
	c.Reason.Path = path
	return &c
}

// WithNodes returns a copy of e whose advice names the given nodes.
func (e *Error) WithNodes(names ...string) *Error {
	c := *e
	c.Reason.Nodes = names
	return &c
}

// WithCount returns a copy of e whose advice includes the given number.
func (e *Error) WithCount(n int) *Error {
	c := *e
	c.Reason.Count = n
	return &c
}

// WithDetail returns a copy of e whose advice includes the given text.
func (e *Error) WithDetail(detail string) *Error {
	c := *e
	c.Reason.Detail = detail
	return &c
}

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
