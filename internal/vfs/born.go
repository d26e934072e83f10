package vfs

import "github.com/lockstep-sync/lockstep/internal/id"

// borner is a Handle of a system that may know when a file was made.
type borner interface{ born() int64 }

// birth returns when h's inode was made, in nanoseconds since 1970 by the clock of its ctime; 0 where the
// system does not tell. Neither a rename nor a write changes that, and a new file that gets the number
// of a removed one has its own.
func birth(h Handle) int64 {
	if b, ok := h.(borner); ok {
		return b.born()
	}
	return 0
}

// StillIs reports whether the file at p is the one of which was is an earlier stat, whatever was done to
// it since: it has that inode number, and had it then. Where that cannot be told, known is false.
func StillIs(f FS, p id.Path, was Stat) (same, known bool) {
	h, err := f.Open(p)
	if err != nil {
		return false, false
	}
	defer h.Close()
	st, err := h.Stat()
	born := birth(h)
	if err != nil || born == 0 || was.CTime == 0 {
		return false, false
	}
	return st.Ino == was.Ino && born <= was.CTime, true // equal: made and written within one tick
}
