package historytest

import "runtime"

// Work returns the number of allocations that fn makes. Reading a name or a commit allocates, so that tells how much of
// history fn has read, on any machine. The test must not be parallel.
func Work(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs
}
