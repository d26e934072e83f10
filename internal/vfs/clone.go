package vfs

// cloner is a Handle whose filesystem may share blocks between files.
type Cloner interface {
	CloneFrom(from Handle) error
}

// Clone makes the content of to, which is open for writing, that of from, without
// copying it: both share it on the disk until one is written. ErrNotSupported where the
// filesystem cannot; after any error to holds anything.
func Clone(to, from Handle) error {
	if c, ok := to.(Cloner); ok {
		return c.CloneFrom(from)
	}
	return ErrNotSupported
}
