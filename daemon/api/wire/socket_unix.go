//go:build unix

package wire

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
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/diskfull"
)

const (
	// maxSocketPath is the longest socket path, in bytes. It is slightly below the limits of
	// macOS (103) and Linux (107).
	maxSocketPath = 100
	// bindName is a private directory in which the socket is created, so that it is unreachable
	// until its mode is 0600.
	bindName = ".ctl"
)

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
	if SocketPath(home) == path {
		return path, nil // Writing would fail on a full disk.
	}
	return path, atomicfile.Write(pointer, []byte(path+"\n"), 0o600)
}

// runDir creates and validates this user's private runtime directory.
func runDir() (string, error) {
	base := os.Getenv("XDG_RUNTIME_DIR")
	name := "lockstep"
	if base == "" || len(base) > maxSocketPath-32 {
		base = os.TempDir()
		if len(base) > maxSocketPath-48 {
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
	if !st.IsDir() || int(st.Sys().(*syscall.Stat_t).Uid) != os.Getuid() || st.Mode().Perm()&0o077 != 0 {
		return "", fmt.Errorf("runtime directory %q is not private to this user: remove it or set XDG_RUNTIME_DIR", dir)
	}
	return dir, nil
}

// bind creates the socket in a private directory, sets its mode, and renames it to path. The
// rename also replaces a stale socket.
func bind(path string) (net.Listener, error) {
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
		c.Close()
		return nil, ErrInUse
	}
	dir := filepath.Join(filepath.Dir(path), bindName)
	if name := filepath.Base(path); name != socketName {
		// Several nodes may be starting in the same runtime directory, so each needs its own
		// name. The temporary path must not be longer than the final one.
		dir = filepath.Join(filepath.Dir(path), "."+strings.TrimSuffix(name, ".sock"))
	}
	tmp := filepath.Join(dir, "s")
	os.Remove(tmp)
	switch err := os.Mkdir(dir, 0o700); {
	case diskfull.Is(err) && isPrivate(filepath.Dir(path)): // Unlike a directory, a socket takes no space.
		tmp = path
		os.Remove(tmp)
	case err != nil && !errors.Is(err, fs.ErrExist):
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

// isPrivate reports whether only its owner can enter dir.
func isPrivate(dir string) bool {
	st, err := os.Stat(dir)
	return err == nil && st.Mode().Perm()&0o077 == 0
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

func connect(ctx context.Context, path string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", path)
}
