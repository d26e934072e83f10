package watcher

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/sys/windows"
)

// treeNotifier implements notifier with one recursive watch on the root. fsnotify keeps every
// directory open, which on Windows stops the user from renaming their parents.
type treeNotifier struct {
	root   string
	dir    windows.Handle
	parent windows.Handle // see watchParent
	closed context.Context
	cancel func()

	// The system writes to these while a request is pending.
	overlapped windows.Overlapped
	buf        [64 << 10]byte // the most that network drives allow

	mu   sync.Mutex
	dirs map[string]bool // guarded by mu
}

// newSystemNotifier starts watching root. The caller must call Read, which releases it.
func newSystemNotifier(root string) (notifier, error) {
	name, err := windows.UTF16PtrFromString(root)
	if err != nil {
		return nil, err
	}
	h, err := windows.CreateFile(name, windows.FILE_LIST_DIRECTORY, windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE|windows.FILE_SHARE_DELETE,
		nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS|windows.FILE_FLAG_OVERLAPPED, 0)
	if err != nil {
		return nil, fmt.Errorf("open %q for watching: %w", root, err)
	}
	n := &treeNotifier{root: root, dir: h, dirs: make(map[string]bool)}
	if n.overlapped.HEvent, err = windows.CreateEvent(nil, 1, 0, nil); err == nil {
		err = n.request()
	}
	if err != nil {
		n.release()
		return nil, fmt.Errorf("watch %q: %w", root, err)
	}
	n.closed, n.cancel = context.WithCancel(context.Background())
	n.parent = watchParent(root)
	return n, nil
}

// watchParent returns a handle that is signaled when a directory beside root, or root itself, is created, renamed or
// removed. The handle is invalid if root is a drive or its parent is closed to us. The next scan then notices a rename.
func watchParent(root string) windows.Handle {
	parent := filepath.Dir(root)
	if parent == root {
		return windows.InvalidHandle
	}
	h, err := windows.FindFirstChangeNotification(parent, false, windows.FILE_NOTIFY_CHANGE_DIR_NAME)
	if err != nil {
		return windows.InvalidHandle
	}
	return h
}

// readParent reports each change beside the root as a removal of the root, until Close is called. That makes the loop
// check whether the root is still there. The root's own watch reports nothing when the user renames or recycles it.
func (n *treeNotifier) readParent(to sink) {
	if n.parent == windows.InvalidHandle {
		return
	}
	defer func() { _ = windows.FindCloseChangeNotification(n.parent) }()
	closed, err := windows.CreateEvent(nil, 1, 0, nil)
	if err != nil {
		return
	}
	var waiter sync.WaitGroup
	waiter.Go(func() {
		for {
			first, err := windows.WaitForMultipleObjects([]windows.Handle{closed, n.parent}, false, windows.INFINITE)
			if err != nil || first == windows.WAIT_OBJECT_0 {
				return
			}
			// Ask for the next change before the loop looks, so that none falls between the two.
			err = windows.FindNextChangeNotification(n.parent)
			to.event(event{n.root, opRemove})
			if err != nil {
				return
			}
		}
	})
	<-n.closed.Done()
	_ = windows.SetEvent(closed)
	waiter.Wait()
	_ = windows.CloseHandle(closed)
}

func (n *treeNotifier) release() {
	_ = windows.CloseHandle(n.dir)
	_ = windows.CloseHandle(n.overlapped.HEvent)
}

// request asks for the next changes. The system queues those that happen between requests.
func (n *treeNotifier) request() error {
	const changes = windows.FILE_NOTIFY_CHANGE_FILE_NAME | windows.FILE_NOTIFY_CHANGE_DIR_NAME | windows.FILE_NOTIFY_CHANGE_SIZE |
		windows.FILE_NOTIFY_CHANGE_LAST_WRITE | windows.FILE_NOTIFY_CHANGE_ATTRIBUTES | windows.FILE_NOTIFY_CHANGE_SECURITY
	return windows.ReadDirectoryChanges(n.dir, &n.buf[0], uint32(len(n.buf)), true, changes, nil, &n.overlapped, 0)
}

func (n *treeNotifier) Read(to sink) {
	var parentReader sync.WaitGroup
	parentReader.Go(func() { n.readParent(to) })
	defer parentReader.Wait()
	defer n.release()
	for {
		var size uint32
		stop := context.AfterFunc(n.closed, func() { _ = windows.CancelIoEx(n.dir, &n.overlapped) })
		err := windows.GetOverlappedResult(n.dir, &n.overlapped, &size, true)
		if !stop() {
			return
		}
		if err != nil || size == 0 {
			to.overflow()
		} else {
			n.forward(to)
		}
		broken := err != nil && err != windows.ERROR_NOTIFY_ENUM_DIR
		if broken || n.request() != nil {
			to.overflow() // The loop replaces the notifier.
			return
		}
	}
}

// forward delivers the buffered events of the directories that were added.
func (n *treeNotifier) forward(to sink) {
	for offset, more := uint32(0), true; more; {
		info := (*windows.FileNotifyInformation)(unsafe.Pointer(&n.buf[offset]))
		offset += info.NextEntryOffset
		more = info.NextEntryOffset != 0
		e := event{n.longPath(windows.UTF16ToString(unsafe.Slice(&info.FileName, info.FileNameLength/2))), opWrite}
		switch info.Action {
		case windows.FILE_ACTION_ADDED, windows.FILE_ACTION_RENAMED_NEW_NAME:
			e.op = opCreate
		case windows.FILE_ACTION_REMOVED, windows.FILE_ACTION_RENAMED_OLD_NAME:
			e.op = opRemove
		}
		n.mu.Lock()
		added := n.dirs[filepath.Dir(e.name)]
		n.mu.Unlock()
		if !added {
			continue
		}
		isNewFile := e.op == opCreate && isFile(e.name)
		to.event(e)
		if isNewFile {
			// Without a write after it, the loop would open the new entry at once to see if it is a directory.
			// A program that saves twice in a row, by moving a new file over the old one, would be denied access.
			to.event(event{e.name, opWrite})
		}
	}
}

// isFile reports whether path exists and is not a directory. It does not open the file.
func isFile(path string) bool {
	attributes, err := windows.GetFileAttributes(windows.StringToUTF16Ptr(path))
	return err == nil && attributes&windows.FILE_ATTRIBUTE_DIRECTORY == 0
}

// longPath returns the absolute path of an event, which may use 8.3 names.
func (n *treeNotifier) longPath(rel string) string {
	path := filepath.Join(n.root, rel)
	if !strings.Contains(rel, "~") {
		return path
	}
	name := filepath.Base(rel)
	var found windows.Win32finddata
	if h, err := windows.FindFirstFile(windows.StringToUTF16Ptr(path), &found); err == nil {
		_ = windows.FindClose(h)
		if strings.EqualFold(name, windows.UTF16ToString(found.AlternateFileName[:])) {
			name = windows.UTF16ToString(found.FileName[:])
		}
	}
	return filepath.Join(n.longPath(filepath.Dir(rel)), name)
}

func (n *treeNotifier) Add(dir string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dirs[dir] = true
	return nil
}

func (n *treeNotifier) Remove(dir string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.dirs, dir)
	return nil
}

func (n *treeNotifier) List() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.dirs))
}

func (n *treeNotifier) Close() error {
	n.cancel()
	return nil
}
