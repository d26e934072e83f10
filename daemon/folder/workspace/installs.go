package workspace

import "sync/atomic"

// Installs counts the operations that can write or retire an install journal. It is safe for concurrent use.
type Installs struct{ begun, ended atomic.Uint64 }

// Begin announces an operation, which lasts until end is called.
func (i *Installs) Begin() (end func()) {
	i.begun.Add(1)
	return func() { i.ended.Add(1) }
}

// Mark returns the present moment, for ActiveSince.
func (i *Installs) Mark() uint64 { return i.ended.Load() }

// ActiveSince reports whether an operation was running at mark, or has begun since.
func (i *Installs) ActiveSince(mark uint64) bool { return i.begun.Load() > mark }
