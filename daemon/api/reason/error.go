package reason

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
)

// Error is a failure that a program recognizes, or that a reason describes. Package api adds the exit status and the
// advice of its code when the error leaves the daemon.
//
// Any other failure is an ordinary error, or an api.Error if it needs advice or an exit status of its own.
type Error struct {
	// Reason holds the code, and the data for the advice. The results of Mention and Explain have only a Cause.
	Reason Reason
	// HasAdviceOfCause is true for a result of Explain.
	HasAdviceOfCause bool

	err error // nil if Reason.Cause says what went wrong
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

// Mention returns an Error that users see as the message of cause, without its advice.
func Mention(cause *Reason) *Error { return Because(&Reason{}, cause) }

// Explain is like Mention, and adds the advice of cause.
func Explain(cause *Reason) *Error {
	return &Error{Reason: Reason{Cause: cause}, HasAdviceOfCause: true}
}

// Error says what went wrong, without advice.
func (e *Error) Error() string {
	if e.err == nil {
		return e.Reason.Cause.String()
	}
	return e.err.Error()
}

// Unwrap returns the error that Errorf formatted, or nil if e has no text of its own.
func (e *Error) Unwrap() error { return e.err }

// WithVoters returns a copy of e, a result of Errorf, whose advice says which machines to switch on.
// voters is as in Reason.MissingVoters, and may be nil.
func (e *Error) WithVoters(voters *Reason) *Error {
	c := *e
	c.Reason.Cause = voters
	return &c
}

// WithActions returns a copy of e with actions that follow those of its code.
func (e *Error) WithActions(actions ...action.Action) *Error {
	c := *e
	c.Reason = *e.Reason.WithActions(actions...)
	return &c
}
