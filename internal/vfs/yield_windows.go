package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// On Windows, a program cannot open a file exclusively, or move another over it, while someone has it open.
// Many editors save in one of these ways. So one of the user's files is open only during each read. Where
// the filesystem grants an opportunistic lock, such a program waits for that read instead of failing.
// See "Opportunistic Locks" and "Breaking Oplocks" in Microsoft's documentation.

// borrow calls f with a second, asynchronous handle to the file h. f must use no other handle to the
// file, because that might wait for the lock.
func (h ntHandle) borrow(access uint32, f func(ntHandle) error) error {
	file, err := h.openAsync(access)
	if err != nil {
		return err
	}
	return useAndClose(file, f)
}

// openAsync opens the file h again, for useAndClose.
func (h ntHandle) openAsync(access uint32) (ntHandle, error) {
	const requiringOplock = 0x10000 // FILE_OPEN_REQUIRING_OPLOCK leaves no gap before the lock.
	file, err := h.createAsync("", access, shareAll, windows.FILE_OPEN, windows.FILE_NON_DIRECTORY_FILE|requiringOplock)
	if err != nil {
		return h.createAsync("", access, shareAll, windows.FILE_OPEN, windows.FILE_NON_DIRECTORY_FILE)
	}
	return file, nil
}

// useAndClose calls f under an opportunistic lock on file, if that is granted.
func useAndClose(file ntHandle, f func(ntHandle) error) error {
	lock := requestOplock(file)
	defer lock.release()
	defer file.close() // This lets a waiting program continue.
	return portableError(f(file))
}

// oplock is a request for an opportunistic lock, which stays pending while the lock is held.
type oplock struct {
	// The system writes to these until the request ends.
	overlapped windows.Overlapped
	output     [6]uint32 // REQUEST_OPLOCK_OUTPUT_BUFFER

	pinner  runtime.Pinner
	pending bool
}

// requestOplock asks for a Read-Handle lock on file, which lasts until file is closed. Network drives and
// Wine refuse it. The caller must release the result in either case.
func requestOplock(file ntHandle) *oplock {
	const requestOplock, cacheRead, cacheHandle, flagRequest = 0x90240, 1, 2, 1
	input := struct { // REQUEST_OPLOCK_INPUT_BUFFER
		Version, Length uint16
		Level, Flags    uint32
	}{1, 12, cacheRead | cacheHandle, flagRequest}
	l := new(oplock)
	event, err := windows.CreateEvent(nil, 1, 0, nil)
	if err != nil {
		return l
	}
	l.overlapped.HEvent = event
	l.pinner.Pin(l)
	err = windows.DeviceIoControl(windows.Handle(file), requestOplock, (*byte)(unsafe.Pointer(&input)), uint32(input.Length),
		(*byte)(unsafe.Pointer(&l.output)), uint32(unsafe.Sizeof(l.output)), new(uint32), &l.overlapped)
	l.pending = errors.Is(err, windows.ERROR_IO_PENDING)
	return l
}

// release frees the request. Its file must have been closed, which ends it.
func (l *oplock) release() {
	if l.pending {
		_, _ = windows.WaitForSingleObject(l.overlapped.HEvent, windows.INFINITE)
	}
	if l.overlapped.HEvent != 0 {
		_ = windows.CloseHandle(l.overlapped.HEvent)
	}
	l.pinner.Unpin()
}

// readAt implements io.ReaderAt for an asynchronous handle.
func (h ntHandle) readAt(b []byte, off int64) (n int, err error) {
	event, err := windows.CreateEvent(nil, 1, 0, nil)
	if err != nil {
		return 0, err
	}
	defer ntHandle(event).close()
	// The system writes to both after ReadFile has returned, so they must not be on a stack, which can move.
	request := new(windows.Overlapped)
	var pinner runtime.Pinner
	defer pinner.Unpin()
	pinner.Pin(request)
	pinner.Pin(unsafe.SliceData(b))
	const maxRead = 1 << 30
	for n < len(b) {
		at := off + int64(n)
		*request = windows.Overlapped{Offset: uint32(at), OffsetHigh: uint32(at >> 32), HEvent: event}
		var done uint32
		err := windows.ReadFile(windows.Handle(h), b[n:n+min(len(b)-n, maxRead)], &done, request)
		if errors.Is(err, windows.ERROR_IO_PENDING) {
			err = windows.GetOverlappedResult(windows.Handle(h), request, &done, true)
		}
		if err != nil && !errors.Is(err, windows.ERROR_HANDLE_EOF) {
			return n, err
		}
		if done == 0 {
			return n, io.EOF
		}
		n += int(done)
	}
	return n, nil
}

// yieldingHandle is a file that was opened for reading. It holds only the directory, and opens the file by its
// name for each operation. That fails with ErrChanged if the name no longer belongs to the same file.
//
// Lease, KeepOpen and Fd pin the file. From then on it is followed through renames, and no program can replace it.
type yieldingHandle struct {
	dir    *os.File
	path   id.Path
	opened Stat

	mu     sync.Mutex
	offset int64 // of the next Read
	// pinned has no access to the content, so other programs can still open the file exclusively.
	pinned atomic.Pointer[windowsHandle]
	// kept is an ordinary handle for reading, once keepOpen has been called.
	kept atomic.Pointer[os.File]
}

// openYielding opens the file p, whose directory is dir. It fails if the file cannot be read at present.
func openYielding(dir, entry ntHandle, p id.Path, st Stat) (Handle, error) {
	if err := entry.borrow(windows.FILE_GENERIC_READ, func(ntHandle) error { return nil }); err != nil {
		return nil, err
	}
	held, err := dir.open("", 0)
	if err != nil {
		return nil, err
	}
	return &yieldingHandle{dir: os.NewFile(uintptr(held), string(p.Dir())), path: p, opened: st}, nil
}

// openEntry returns a handle without access to the content. The caller must close it.
func (h *yieldingHandle) openEntry() (entry ntHandle, err error) {
	err = onHandle(h.dir, func(dir ntHandle) error {
		entry, err = dir.open(h.path.Base(), 0)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return 0, ErrChanged
	}
	if err != nil {
		return 0, err
	}
	now, err := entry.stat()
	if err == nil && !h.isOpenedFile(now) {
		err = ErrChanged
	}
	if err != nil {
		entry.close()
		return 0, err
	}
	return entry, nil
}

// isOpenedFile reports whether st is a stat of the file that was opened.
func (h *yieldingHandle) isOpenedFile(st Stat) bool {
	if st.Kind != File || st.Dev != h.opened.Dev {
		return false
	}
	if st.Ino == h.opened.Ino {
		return true
	}
	// Some network drives give a file a new number whenever it is opened.
	st.Ino = h.opened.Ino
	return st.Same(h.opened)
}

// onEntry calls f with a handle to the file, which has no access to its content.
func (h *yieldingHandle) onEntry(f func(ntHandle) error) error {
	if pinned := h.pinned.Load(); pinned != nil {
		return onHandle(pinned.file, f)
	}
	entry, err := h.openEntry()
	if err != nil {
		return err
	}
	defer entry.close()
	return f(entry)
}

// pin keeps a handle to the file until Close. The caller must hold h.mu.
func (h *yieldingHandle) pin() (*windowsHandle, error) {
	if h.pinned.Load() == nil {
		entry, err := h.openEntry()
		if err != nil {
			return nil, rootError("open", h.path, err)
		}
		h.pinned.Store(newHandle(entry, h.path, false))
	}
	return h.pinned.Load(), nil
}

func (h *yieldingHandle) Read(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.ReadAt(b, h.offset)
	h.offset += int64(n)
	if n > 0 && errors.Is(err, io.EOF) {
		return n, nil
	}
	return n, err
}

func (h *yieldingHandle) ReadAt(b []byte, off int64) (n int, err error) {
	if kept := h.kept.Load(); kept != nil {
		return ioResult(kept.ReadAt(b, off))
	}
	if off < 0 {
		return 0, rootError("read", h.path, fs.ErrInvalid)
	}
	// The entry is closed before the read, because only the handle with the lock makes other programs wait.
	var file ntHandle
	err = h.onEntry(func(entry ntHandle) error {
		if err := entry.checkLocal(); err != nil {
			return err
		}
		file, err = entry.openAsync(windows.FILE_GENERIC_READ)
		return err
	})
	if errors.Is(err, ErrBusy) || errors.Is(err, fs.ErrNotExist) {
		// The file is being saved, or has been deleted. Open found neither.
		return 0, rootError("read", h.path, ErrChanged)
	}
	if err != nil {
		return 0, rootError("read", h.path, err)
	}
	err = useAndClose(file, func(file ntHandle) error {
		n, err = file.readAt(b, off)
		return err
	})
	if errors.Is(err, io.EOF) {
		return n, io.EOF
	}
	return n, rootError("read", h.path, err)
}

func (h *yieldingHandle) Write([]byte) (int, error) { return 0, h.notWritable() }

func (h *yieldingHandle) WriteAt([]byte, int64) (int, error) { return 0, h.notWritable() }

func (h *yieldingHandle) Truncate(int64) error { return h.notWritable() }

func (h *yieldingHandle) notWritable() error { return rootError("write", h.path, fs.ErrPermission) }

func (h *yieldingHandle) Stat() (st Stat, err error) {
	err = h.onEntry(func(entry ntHandle) error {
		st, err = entry.stat()
		return err
	})
	return st, rootError("stat", h.path, err)
}

func (h *yieldingHandle) Chmod(uint32) error { return nil }

func (h *yieldingHandle) SetMTime(t filetime.Time) error {
	return rootError("setmtime", h.path, h.onEntry(func(entry ntHandle) error { return entry.setMTime(t) }))
}

func (h *yieldingHandle) Sync() error {
	if pinned := h.pinned.Load(); pinned != nil {
		return pinned.Sync()
	}
	var file ntHandle
	err := h.onEntry(func(entry ntHandle) (err error) {
		file, err = entry.openAsync(windows.FILE_APPEND_DATA)
		return err
	})
	if err == nil {
		err = useAndClose(file, flushBuffers)
	}
	return rootError("sync", h.path, unlessRefused(err))
}

func (h *yieldingHandle) Lease() (Lease, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	pinned, err := h.pin()
	if err != nil {
		return nil, err
	}
	return pinned.Lease()
}

func (h *yieldingHandle) keepOpen() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.kept.Load() != nil {
		return nil
	}
	pinned, err := h.pin()
	if err != nil {
		return err
	}
	return pinned.do("open", func(entry ntHandle) error {
		if err := entry.checkLocal(); err != nil {
			return err
		}
		file, err := entry.openContent(windows.FILE_GENERIC_READ)
		if err == nil {
			h.kept.Store(os.NewFile(uintptr(file), string(h.path)))
		}
		return err
	})
}

// Fd returns a handle for reading, which is valid until Close. It is invalid if the file is locked or has been replaced.
func (h *yieldingHandle) Fd() uintptr {
	_ = h.keepOpen()
	return h.kept.Load().Fd()
}

func (h *yieldingHandle) Close() error {
	// Nothing was written through these, so closing them loses nothing.
	if kept := h.kept.Load(); kept != nil {
		_ = kept.Close()
	}
	if pinned := h.pinned.Load(); pinned != nil {
		_ = pinned.Close()
	}
	return h.dir.Close()
}
