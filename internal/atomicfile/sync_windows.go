package atomicfile

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// syncDir reopens dir with the write access that flushing needs. It ignores a refusal, because
// network drives cannot flush directories.
func syncDir(dir *os.File) error {
	f, err := os.OpenFile(dir.Name(), os.O_WRONLY|windows.O_FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	for _, refusal := range []error{fs.ErrPermission, errors.ErrUnsupported, windows.ERROR_INVALID_FUNCTION, windows.ERROR_SHARING_VIOLATION} {
		if errors.Is(err, refusal) {
			return nil
		}
	}
	return err
}
