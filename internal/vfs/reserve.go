package vfs

// Reserve is the number of bytes to leave free on each disk, or AutoReserve.
type Reserve int64

// AutoReserve is 20% of a disk, and at most 1 GiB.
const AutoReserve Reserve = -1

// Of returns the reserve in bytes for a disk of total bytes.
func (r Reserve) Of(total uint64) uint64 {
	if r < 0 {
		return min(total/5, 1<<30)
	}
	return uint64(r)
}
