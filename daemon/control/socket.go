package control

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control/render"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

const (
	// maxSocketPath is the longest socket path, in bytes. It is slightly below the limits of
	// macOS (103) and Linux (107).
	maxSocketPath = 100
	socketName    = "control.sock"
	// pointerName is a file in the home directory that holds the socket's path if that is not
	// the default. Clients cannot compute the path, because their environment may differ from
	// the daemon's.
	pointerName = "control.path"
	// bindName is a private directory in which the socket is created, so that it is unreachable
	// until its mode is 0600.
	bindName = ".ctl"
)

// ErrInUse is returned by Listen if a daemon is already listening.
var ErrInUse = errors.New("another daemon is running in this home directory")

// SocketPath returns the socket path that the most recent daemon chose. It is
// HOME/control.sock, or a path in a runtime directory if that would be too long.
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

// Listen opens the control socket of a home directory with mode 0600, replacing a stale one.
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
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
		c.Close()
		return nil, fmt.Errorf("open control socket %q: %w", path, ErrInUse)
	}
	l, err := bind(path)
	if err != nil {
		return nil, fmt.Errorf("open control socket %q: %w", path, err)
	}
	return l, nil
}

// choosePath returns the socket's path and updates the pointer file.
func choosePath(home string) (string, error) {
	pointer := filepath.Join(home, pointerName)
	direct := filepath.Join(home, socketName)
	if len(direct) <= maxSocketPath {
		if err := os.Remove(pointer); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		return direct, nil
	}
	dir, err := runDir()
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(home))
	path := filepath.Join(dir, hex.EncodeToString(sum[:8])+".sock")
	if len(path) > maxSocketPath {
		return "", fmt.Errorf("path %q is longer than %d bytes: set XDG_RUNTIME_DIR to a shorter directory", path, maxSocketPath)
	}
	return path, atomicfile.Write(pointer, []byte(path+"\n"), 0o600)
}

// runDir creates and validates this user's private runtime directory.
func runDir() (string, error) {
	base := os.Getenv("XDG_RUNTIME_DIR")
	name := "lockstep"
	if base == "" || len(base) > maxSocketPath-32 {
		base = os.TempDir()
		if len(base) > maxSocketPath-48 && runtime.GOOS != "windows" {
			base = "/tmp"
		}
		name = fmt.Sprintf("lockstep-%d", os.Getuid())
	}
	dir := filepath.Join(base, name)
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	st, err := os.Lstat(dir)
	if err != nil {
		return "", err
	}
	// Another user may have created the directory in a shared /tmp.
	if !st.IsDir() || !ownedByCurrentUser(st) || (runtime.GOOS != "windows" && st.Mode().Perm()&0o077 != 0) {
		return "", fmt.Errorf("runtime directory %q is not private to this user: remove it or set XDG_RUNTIME_DIR", dir)
	}
	return dir, nil
}

// bind creates the socket in a private directory, sets its mode, and renames it to path. The
// rename also replaces a stale socket.
func bind(path string) (net.Listener, error) {
	if runtime.GOOS == "windows" { // sockets cannot be renamed; the directory's ACL protects them
		os.Remove(path)
		return net.Listen("unix", path)
	}
	dir := filepath.Join(filepath.Dir(path), bindName)
	if name := filepath.Base(path); name != socketName {
		// Several nodes may be starting in the same runtime directory, so each needs its own
		// name. The temporary path must not be longer than the final one.
		dir = filepath.Join(filepath.Dir(path), "."+strings.TrimSuffix(name, ".sock"))
	}
	tmp := filepath.Join(dir, "s")
	os.Remove(tmp)
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	defer os.Remove(dir)
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: tmp, Net: "unix"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	err = os.Chmod(tmp, 0o600)
	if err == nil {
		err = os.Rename(tmp, path)
	}
	if err != nil {
		l.Close()
		os.Remove(tmp)
		return nil, err
	}
	return &listener{l, path}, nil
}

// listener removes its socket when it is closed.
type listener struct {
	*net.UnixListener
	path string
}

func (l *listener) Close() error {
	err := l.UnixListener.Close()
	os.Remove(l.path)
	return err
}

// dial connects to the daemon. The error has CodeNotRunning if none is listening.
func dial(ctx context.Context, home string) (net.Conn, error) {
	var d net.Dialer
	path := SocketPath(home)
	c, err := d.DialContext(ctx, "unix", path)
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
