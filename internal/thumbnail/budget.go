package thumbnail

import "github.com/lockstep-sync/lockstep/internal/sysmem"

// budget returns the bytes that decoding one image may need on this machine.
func budget() int64 { return budgetOf(sysmem.Total()) }

// budgetOf grants at most a quarter of the total memory, because two images are decoded at a time. A tiny file
// could otherwise get the daemon of a small server killed.
func budgetOf(total int64) int64 { return min(maxMemory, total/4) }

// programBudget returns the bytes that a program and its input may take. A progressive JPEG of 200 megapixels needs 600 MB.
// If the machine runs out of memory nevertheless, the kernel kills the program and not the daemon.
func programBudget() int64 { return min(1<<30, sysmem.Total()/4) }
