package thumbnail

import "github.com/lockstep-sync/lockstep/internal/sysmem"

// budget returns the bytes that decoding one image may need on this machine.
func budget() int64 { return budgetOf(sysmem.Total()) }

// budgetOf grants at most a quarter of the total memory, because two images are decoded at a time. A tiny file
// could otherwise get the daemon of a small server killed.
func budgetOf(total int64) int64 { return min(maxMemory, total/4) }
