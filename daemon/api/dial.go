package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/wire"
)

// dial connects to the daemon. The error has CodeNotRunning if none is listening.
func dial(ctx context.Context, home string) (net.Conn, error) {
	c, err := wire.Dial(ctx, home)
	if err == nil {
		return c, nil
	}
	if ctx.Err() != nil {
		return nil, err
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, Errorf(CodeFailed, "connect to the daemon for home directory %s: the control socket belongs to another user: %w", render.Quoted(home), fs.ErrPermission).
			WithHint("run the command as the user who runs the daemon")
	}
	return nil, notRunning(home, err)
}

func notRunning(home string, cause error) *Error {
	e := &Error{Code: CodeNotRunning, wrapped: cause}
	if _, err := os.Stat(home); errors.Is(err, fs.ErrNotExist) {
		e.Message = fmt.Sprintf("Lockstep is not set up in home directory %s", render.Quoted(home))
		return e.WithActions(action.TerminalAdvice("set it up with `lockstep up PATH`; if it was set up before, put that directory back if you can"))
	}
	e.Message = fmt.Sprintf("the daemon for home directory %s is not running", render.Quoted(home))
	if r, ok := ReadLastRun(home); ok {
		e.Message += fmt.Sprintf("; %s (it started at %s)", render.Message(r.Reason("")), render.Date(r.Started))
	}
	return e.WithActions(action.TerminalAdvice("start it with `lockstep up --detach`, or as a service with `lockstep service install`"))
}
