package wire

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/private"
)

// On Windows the control socket is a named pipe. All users share one namespace of pipes, so its name
// is random and clients check its owner.
const (
	pipePrefix = `\\.\pipe\lockstep-`
	pipeBuffer = 64 << 10 // bytes
)

// choosePath returns a new name for the pipe and updates the pointer file.
func choosePath(home string) (string, error) {
	path := pipePrefix + rand.Text()
	return path, atomicfile.Write(filepath.Join(home, pointerName), []byte(path+"\n"), 0o600)
}

func bind(path string) (net.Listener, error) {
	first, err := createPipe(path, windows.FILE_FLAG_FIRST_PIPE_INSTANCE)
	if err != nil {
		return nil, err
	}
	l := &pipeListener{path: path, next: first}
	l.closed, l.cancel = context.WithCancel(context.Background())
	return l, nil
}

// createPipe creates the instance of a pipe that serves one connection.
func createPipe(path string, flags uint32) (windows.Handle, error) {
	sd, err := private.Descriptor(false)
	if err != nil {
		return 0, err
	}
	attrs := windows.SecurityAttributes{SecurityDescriptor: sd}
	attrs.Length = uint32(unsafe.Sizeof(attrs))
	return windows.CreateNamedPipe(windows.StringToUTF16Ptr(path), flags|windows.PIPE_ACCESS_DUPLEX|windows.FILE_FLAG_OVERLAPPED,
		windows.PIPE_REJECT_REMOTE_CLIENTS, windows.PIPE_UNLIMITED_INSTANCES, pipeBuffer, pipeBuffer, 0, &attrs)
}

type pipeListener struct {
	path   string
	closed context.Context
	cancel func()

	mu         sync.Mutex     // guards the fields below
	next       windows.Handle // the instance for the next client; 0 once closed
	overlapped windows.Overlapped
}

func (l *pipeListener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed.Err() != nil {
		return nil, net.ErrClosed
	}
	h := l.next
	l.overlapped = windows.Overlapped{}
	err := windows.ConnectNamedPipe(h, &l.overlapped)
	if err == windows.ERROR_IO_PENDING {
		stop := context.AfterFunc(l.closed, func() { _ = windows.CancelIoEx(h, &l.overlapped) })
		err = windows.GetOverlappedResult(h, &l.overlapped, new(uint32), true)
		if !stop() {
			return nil, net.ErrClosed
		}
	}
	if err != nil && err != windows.ERROR_PIPE_CONNECTED && err != windows.ERROR_NO_DATA { // The client was early, or has left.
		return nil, err
	}
	next, err := createPipe(l.path, 0)
	if err != nil {
		return nil, err
	}
	l.next = next
	return pipeConn{os.NewFile(uintptr(h), l.path)}, nil
}

func (l *pipeListener) Close() error {
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.next
	if h == 0 {
		return net.ErrClosed
	}
	l.next = 0
	return windows.CloseHandle(h)
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe", Name: l.path} }

type pipeConn struct{ *os.File }

func (c pipeConn) LocalAddr() net.Addr  { return &net.UnixAddr{Net: "pipe", Name: c.Name()} }
func (c pipeConn) RemoteAddr() net.Addr { return c.LocalAddr() }

// Read reports a timeout as a net.Error, which package http relies on.
func (c pipeConn) Read(b []byte) (int, error) {
	n, err := c.File.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}

func connect(ctx context.Context, path string) (net.Conn, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil || !strings.HasPrefix(path, pipePrefix) {
		return nil, fs.ErrNotExist
	}
	for ctx.Err() == nil {
		// SECURITY_ANONYMOUS keeps the server from impersonating this user.
		h, err := windows.CreateFile(name, windows.GENERIC_READ|windows.GENERIC_WRITE, 0, nil, windows.OPEN_EXISTING,
			windows.FILE_FLAG_OVERLAPPED|windows.SECURITY_SQOS_PRESENT|windows.SECURITY_ANONYMOUS, 0)
		if err == windows.ERROR_PIPE_BUSY {
			time.Sleep(5 * time.Millisecond)
			continue
		} else if err != nil {
			return nil, err
		}
		if err := private.CheckOwner(h); err != nil {
			return nil, errors.Join(err, windows.CloseHandle(h))
		}
		return pipeConn{os.NewFile(uintptr(h), path)}, nil
	}
	return nil, ctx.Err()
}
