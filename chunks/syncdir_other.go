//go:build !linux && !darwin && !freebsd

package chunks

// syncDir does nothing. This platform cannot fsync a directory and relies on the filesystem's
// journal.
func syncDir(string) error { return nil }
