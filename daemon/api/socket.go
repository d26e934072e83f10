package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

const (
	socketName = "control.sock"
	// pointerName is a file in the home directory that holds the socket's path if that is not
	// the default. Clients cannot compute the path, because their environment may differ from
	// the daemon's.
	pointerName = "control.path"
)

// ErrInUse is returned by Listen if a daemon is already listening.
var ErrInUse = errors.New("another daemon is running in this home directory")

// SocketPath returns the socket path that the most recent daemon chose. It is
// HOME/control.sock, or a path in a runtime directory if that would be too long. On Windows it is
// a named pipe.
func SocketPath(home string) string {
	direct := filepath.Join(home, socketName)
	b, err := atomicfile.ReadSmall(filepath.Join(home, pointerName))
	if err != nil {
		return direct
	}
	if p := strings.TrimSpace(string(b)); filepath.IsAbs(p) {
		return p
	}
	return direct
}

// Listen opens the control socket of a home directory for this user only, replacing a stale one.
// Closing the listener removes the socket. The caller must hold the home directory's lock.
func Listen(home string) (net.Listener, error) {
	home, err := filepath.Abs(home)
	if err != nil {
		return nil, fmt.Errorf("open control socket: %w", err)
	}
	path, err := choosePath(home)
	if err != nil {
		return nil, fmt.Errorf("open control socket: %w", err)
	}
	l, err := bind(path)
	if err != nil {
		return nil, fmt.Errorf("open control socket %q: %w", path, err)
	}
	return l, nil
}

// dial connects to the daemon. The error has CodeNotRunning if none is listening.
func dial(ctx context.Context, home string) (net.Conn, error) {
	c, err := connect(ctx, SocketPath(home))
	if err == nil {
		return c, nil
	}
	if ctx.Err() != nil {
		return nil, err
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, Errorf(CodeFailed, "connect to the daemon for home directory %q: the control socket belongs to another user: %w", home, fs.ErrPermission).
			WithHint("run the command as the user who runs the daemon")
	}
	return nil, notRunning(home, err)
}

func notRunning(home string, cause error) *Error {
	e := &Error{Code: CodeNotRunning, wrapped: cause}
	if _, err := os.Stat(home); errors.Is(err, fs.ErrNotExist) {
		e.Message = fmt.Sprintf("no node in home directory %q", home)
		e.Hint = "create one with `lockstep up PATH` or `lockstep init`"
		return e
	}
	e.Message = fmt.Sprintf("the daemon for home directory %q is not running", home)
	if r, ok := ReadLastRun(home); ok {
		e.Message += fmt.Sprintf("; %s (it started at %s)", render.Message(r.Reason("")), r.Started.Local().Format("2006-01-02 15:04"))
	}
	e.Hint = "start it with `lockstep up --detach`, or as a service with `lockstep service install`"
	return e
}
