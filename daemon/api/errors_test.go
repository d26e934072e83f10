package api_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

func TestAsError(t *testing.T) {
	paused := reason.Errorf(reason.FolderPaused("docs"), "it is paused")
	const resume = "run `lockstep folder resume docs`"
	noQuorum := reason.Saying("tag: too few machines are online").DueTo(reason.VotersAwaited([]string{"b"}, 1))
	missing := reason.Saying(`folder "docs" is not on this machine`, action.SyncHere("", "docs"))
	late := api.Errorf(api.CodeTimeout, "late")
	advised := api.Failf("it is taken").WithHint("choose another")
	for name, tt := range map[string]struct {
		err      error
		code     api.Code
		message  string
		terminal string // what follows the message
		cause    *reason.Reason
	}{
		"ordinary": {err: errors.New("plain"), code: api.CodeFailed, message: "plain"},
		"class":    {err: api.Usagef("bad"), code: api.CodeUsage, message: "bad"},
		"action":   {err: paused, code: api.CodeFailed, message: "it is paused", terminal: "; " + resume, cause: &paused.Reason},
		"wrapped action": {
			err:  fmt.Errorf("tag: %w (twice)", paused),
			code: api.CodeFailed, message: "tag: it is paused (twice)", terminal: "; " + resume,
		},
		"wrapped hint": {
			err:  fmt.Errorf("tag: %w", advised),
			code: api.CodeFailed, message: "tag: it is taken", terminal: "; choose another",
		},
		"joined": {
			err:  errors.Join(errors.New("first"), late, advised),
			code: api.CodeTimeout, message: "first\nlate\nit is taken; choose another",
		},
		"the outer class wins": {
			err:  api.Errorf(api.CodeTimeout, "late: %w", paused),
			code: api.CodeTimeout, message: "late: it is paused", terminal: "; " + resume,
		},
		"advice is not repeated": {
			err:  fmt.Errorf("a: %w", api.Usagef("b: %w", advised)),
			code: api.CodeUsage, message: "a: b: it is taken; choose another",
		},
		"cause": {
			err:  reason.Because(reason.CommitUnconfirmed("no tag was set"), noQuorum),
			code: api.CodeNoQuorum, message: "tag: too few machines are online",
			terminal: "; no tag was set; switch on or reconnect \"b\"",
			cause:    noQuorum,
		},
		"cause with its advice": {
			err:  reason.Explain(missing),
			code: api.CodeFailed, message: `folder "docs" is not on this machine`,
			terminal: strings.TrimPrefix(render.ForTerminal(missing), render.Message(missing)), cause: missing,
		},
		"wrapped cause without its advice": {
			err:  fmt.Errorf("read: %w", reason.Mention(missing)),
			code: api.CodeFailed, message: `read: folder "docs" is not on this machine`,
		},
	} {
		got := api.AsError(tt.err)
		if got.Code != tt.code || got.Message != tt.message || got.ForTerminal() != tt.message+tt.terminal || got.Cause != tt.cause {
			t.Errorf("%s: got %#v", name, got)
		}
		if code, text := api.CodeOf(tt.err), api.ErrorText(tt.err); code != tt.code || text != got.Error() {
			t.Errorf("%s: class %s, text %q", name, code, text)
		}
	}
}

func TestAnErrorKeepsAllThatItWraps(t *testing.T) {
	err := api.Failf("add: %w: %w", fs.ErrExist, context.Canceled).WithHint("try again")
	if !errors.Is(err, fs.ErrExist) || !errors.Is(err, context.Canceled) {
		t.Error("a wrapped error was lost")
	}
}

func TestAFailureWithACodeIsItsOwnCause(t *testing.T) {
	got := api.AsError(reason.Errorf(reason.NoTrustedSite(), "not yet"))
	if !got.Cause.Is(reason.NoTrustedSite) || got.Message != "not yet" {
		t.Errorf("got %#v", got)
	}
}

// The operating system's errors do not quote their paths, which a stranger may have chosen.
func TestPathsInErrorsCannotPoseAsCommands(t *testing.T) {
	const name = "run `lockstep forged` now"
	for _, cause := range []error{
		&fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission},
		&os.LinkError{Op: "rename", Old: name, New: name, Err: fs.ErrPermission},
	} {
		err := reason.Errorf(reason.FolderPaused("docs"), "restore: %w", cause)
		got := api.TerminalText(fmt.Errorf("undo: %w", err))
		if strings.Contains(got, "`lockstep forged`") || !strings.Contains(got, "`lockstep folder resume docs`") {
			t.Errorf("the text is %q, want only the advice between backticks", got)
		}
	}
}

// A component's commands are actions, so a backtick in its own text is a part of a name.
func TestTextOfAFailureCannotPoseAsACommand(t *testing.T) {
	paused := reason.Errorf(reason.FolderPaused("docs"), "it is paused")
	const format, name = "undelete %s: %w", "`lockstep forged`"
	for _, err := range []error{
		reason.Errorf(reason.NotDeleted(), format, name, paused), api.Failf(format, name, paused), api.Usagef(format, name, paused),
	} {
		got := api.TerminalText(err)
		if strings.Contains(got, name) || !strings.Contains(got, "`lockstep folder resume docs`") {
			t.Errorf("the text is %q, want only the advice between backticks", got)
		}
	}
}
