package api

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// Code is the class of an error. The CLI maps it to an exit code.
type Code string

// Error classes.
const (
	// CodeFailed is any error that has no more specific class.
	CodeFailed Code = "failed"
	// CodeUsage means that the request is invalid regardless of the node's state.
	CodeUsage Code = "usage"
	// CodeNotRunning is returned by the Client if the daemon is not running.
	CodeNotRunning Code = "not_running"
	// CodeTimeout means that a deadline expired.
	CodeTimeout Code = "timeout"
	// CodeNoQuorum means that too few voters are online to commit.
	CodeNoQuorum Code = "no_quorum"
	// CodeProblems means that a check completed and found problems.
	CodeProblems Code = "problems"
)

// Error is an API error. Message describes the failure, and Hint says what the user can do
// next.
type Error struct {
	Code    Code   `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
	// Cause is the specific reason, for errors that have one. Message is then its text.
	Cause *reason.Reason `json:"cause,omitempty"`
	// Paths lists the affected paths, such as those that block a wait.
	Paths []BlockedPath `json:"paths,omitempty"`
	// wrapped is not sent to the client.
	wrapped error
}

// Error returns the message and the hint as one line.
func (e *Error) Error() string {
	if e.Hint == "" {
		return e.Message
	}
	return e.Message + "; " + e.Hint
}

// Unwrap returns the wrapped error. It is nil for an error received from the daemon.
func (e *Error) Unwrap() error { return e.wrapped }

// Errorf returns an Error of the given class. The format may wrap one error with %w.
func Errorf(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Code: code, Message: err.Error(), wrapped: errors.Unwrap(err)}
}

// NewError returns an Error of the given class whose message and hint describe cause.
func NewError(code Code, cause *reason.Reason) *Error {
	return &Error{Code: code, Cause: cause, Message: render.Message(cause), Hint: render.Hint(cause)}
}

// WithHint returns a copy of e with the given hint.
func (e *Error) WithHint(format string, args ...any) *Error {
	c := *e
	c.Hint = fmt.Sprintf(format, args...)
	return &c
}

// WithPaths returns a copy of e that lists paths.
func (e *Error) WithPaths(paths []BlockedPath) *Error {
	c := *e
	c.Paths = paths
	renderPaths(c.Paths)
	return &c
}

// CodeOf returns the code of the first *Error in err's chain, or CodeFailed if there is none.
// It returns "" for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return CodeFailed
}

// asError converts err into an *Error for sending to the client.
func asError(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		if e.Error() == err.Error() {
			return e
		}
		c := *e // keep the class, but include the wrapping context in the message
		c.Message = err.Error()
		c.Hint = ""
		c.Cause = nil
		return &c
	}
	return &Error{Code: CodeFailed, Message: err.Error(), wrapped: err}
}

// HTTPStatus returns the status code of a response that carries an error of class c.
func HTTPStatus(c Code) int {
	switch c {
	case CodeUsage:
		return http.StatusBadRequest
	case CodeTimeout:
		return http.StatusGatewayTimeout
	case CodeNoQuorum, CodeNotRunning:
		return http.StatusServiceUnavailable
	}
	return http.StatusUnprocessableEntity
}
