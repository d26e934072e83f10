package watcher

import (
	"reflect"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"
)

// watchCloses adds IN_CLOSE_WRITE to the watch that w has on dir. No other event reveals a write
// through a memory mapping. fsnotify forwards this event, but has no public way to request it, so
// this function borrows its inotify descriptor. If that fails, periodic scans find such writes.
//
// w must stay open during the call.
func watchCloses(w *fsnotify.Watcher, dir string) {
	if backend := reflect.ValueOf(w).Elem().FieldByName("b"); backend.Kind() == reflect.Interface {
		if fd := reflect.Indirect(backend.Elem()).FieldByName("fd"); fd.CanInt() {
			_, _ = unix.InotifyAddWatch(int(fd.Int()), dir, unix.IN_MASK_ADD|unix.IN_CLOSE_WRITE)
		}
	}
}
