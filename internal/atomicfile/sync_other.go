//go:build !windows

package atomicfile

import (
	"errors"
	"os"
	"syscall"
)

// syncDir succeeds on filesystems that have no such operation, as some network mounts do.
func syncDir(f *os.File) error {
	if err := f.Sync(); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}
