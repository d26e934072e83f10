package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

const (
	socketName = "control.sock"
	// pointerName is a file in the home directory that holds the socket's path if that is not
	// the default. Clients cannot compute the path, because their environment may differ from
	// the daemon's.
	pointerName = "control.path"
)

// IsSocketFile reports whether Listen may create an entry of the given name in a home directory.
func IsSocketFile(name string) bool { return name == socketName || name == pointerName }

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

// Dial connects to the control socket of a home directory.
func Dial(ctx context.Context, home string) (net.Conn, error) {
	return connect(ctx, SocketPath(home))
}
