package mounts

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/gofrs/flock"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// trashName is the directory, beside the records, that has the trashes of all folders.
const trashName = "trash"

// ClaimTrash returns the directory in which the mount keeps the file manager's trash. It outlasts the record, and
// is this mount's alone until Close. A folder that is mounted several times at once has as many, and a mount
// gets the first that is free.
func (c *Claim) ClaimTrash() (string, error) {
	records := filepath.Dir(c.dir)
	for number := 1; ; number++ {
		dir := filepath.Join(records, trashName, c.Folder, strconv.Itoa(number))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return "", fmt.Errorf("create the trash: %w", err)
		}
		lock := flock.New(dir + "." + lockName)
		isFree, err := lock.TryLock()
		if err != nil {
			return "", fmt.Errorf("lock the trash: %w", err)
		}
		if !isFree {
			continue
		}
		c.mu.Lock()
		c.trashLock = lock
		c.mu.Unlock()
		for _, parent := range []string{filepath.Dir(dir), filepath.Join(records, trashName), records} {
			if err := atomicfile.SyncDir(parent); err != nil {
				return "", fmt.Errorf("create the trash: %w", err)
			}
		}
		return dir, nil
	}
}
