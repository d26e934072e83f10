package vfs

import "runtime"

// cacheDropper is implemented by handles that can evict their file from the page cache.
type cacheDropper interface{ dropCache() }

// DropCache evicts the clean pages of h from the page cache where supported, so that the next
// read verifies what is on disk.
func DropCache(h Handle) {
	if r, ok := unadapted(h).(cacheDropper); ok {
		r.dropCache()
	}
}

// WithLowIOPriority runs f on a dedicated thread with low I/O priority, where supported, and
// waits for it. CPU priority is unchanged, because a starved thread could stall the whole Go
// runtime.
func WithLowIOPriority(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // Never unlock, so that the thread exits with the goroutine.
		lowerIOPriority()
		f()
	}()
	<-done
}
