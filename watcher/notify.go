package watcher

import (
	"errors"
	"fmt"
	"sync"
	"syscall"

	"github.com/fsnotify/fsnotify"
)

// notifier is a source of filesystem events. Its watches are not recursive.
type notifier interface {
	// Add watches dir and is idempotent. It returns errWatchLimit if no more watches are
	// available.
	Add(dir string) error
	Remove(dir string) error
	// List returns the directories that are still watched.
	List() []string
	// Read delivers events to the sink until Close is called.
	Read(to sink)
	Close() error
}

// sink receives events. Its methods must not block.
type sink interface {
	event(event)
	overflow()
}

var errWatchLimit = errors.New("the limit on watched directories was reached (on Linux, raise fs.inotify.max_user_watches)")

// eventBuffer is how many events fsnotify may read ahead of Read.
const eventBuffer = 1024

// fsNotify implements notifier with fsnotify.
//
// If a renamed directory is added before its rename event is read, fsnotify keeps both paths as
// aliases of one watch. Removing both then panics, and a new directory at the old path silently
// steals the watch. To prevent this, fsNotify tracks inodes and removes the old path first.
type fsNotify struct {
	w *fsnotify.Watcher

	mu     sync.Mutex
	paths  map[inode]string // guarded by mu
	inodes map[string]inode // guarded by mu
}

// inode identifies a directory across renames.
type inode struct{ dev, ino uint64 }

func newFSNotify() (notifier, error) {
	w, err := fsnotify.NewBufferedWatcher(eventBuffer)
	if err != nil {
		if errors.Is(err, syscall.EMFILE) {
			err = fmt.Errorf("the limit on file watchers was reached (on Linux, raise fs.inotify.max_user_instances): %w", err)
		}
		return nil, err
	}
	return &fsNotify{w: w, paths: make(map[inode]string), inodes: make(map[string]inode)}, nil
}

func (n *fsNotify) Add(dir string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if i, ok := inodeOf(dir); ok && n.paths[i] != dir {
		// Events may have removed these watches already.
		if old, ok := n.paths[i]; ok {
			_ = n.remove(old)
		}
		if _, ok := n.inodes[dir]; ok {
			_ = n.remove(dir)
		}
		n.paths[i] = dir
		n.inodes[dir] = i
	}
	err := n.w.Add(dir)
	if errors.Is(err, syscall.ENOSPC) {
		return errWatchLimit
	}
	if err == nil {
		watchCloses(n.w, dir)
	}
	return err
}

func (n *fsNotify) Remove(dir string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.remove(dir)
}

func (n *fsNotify) remove(dir string) (err error) {
	if i, ok := n.inodes[dir]; ok {
		delete(n.inodes, dir)
		delete(n.paths, i)
	}
	defer func() {
		if r := recover(); r != nil { // An alias slipped through. fsnotify holds no lock at this point.
			err = fmt.Errorf("remove the watch of %q: %v", dir, r)
		}
	}()
	return n.w.Remove(dir)
}

func (n *fsNotify) List() []string { return n.w.WatchList() }

func (n *fsNotify) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.w.Close()
}

func (n *fsNotify) Read(to sink) {
	events, errs := n.w.Events, n.w.Errors
	for events != nil || errs != nil {
		select {
		case e, ok := <-events:
			if !ok {
				events = nil
				continue
			}
			forwardEvent(e, to)
		case err, ok := <-errs:
			if !ok {
				errs = nil
				continue
			}
			// EINVAL means that fsnotify removed a watch that the kernel had already dropped.
			// Any other error may mean lost events.
			if err != nil && !errors.Is(err, syscall.EINVAL) {
				to.overflow()
			}
		}
	}
}

func forwardEvent(e fsnotify.Event, to sink) {
	// One fsnotify event can combine several operations.
	if e.Has(fsnotify.Remove) || e.Has(fsnotify.Rename) {
		to.event(event{e.Name, opRemove})
	}
	if e.Has(fsnotify.Create) {
		to.event(event{e.Name, opCreate})
	}
	if e.Op&^(fsnotify.Remove|fsnotify.Rename|fsnotify.Create) != 0 { // write, chmod or close
		to.event(event{e.Name, opWrite})
	}
}
