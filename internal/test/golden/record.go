package golden

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/lockstep-sync/lockstep/internal/level"
)

// FirstLevel is the lowest level that has been recorded.
const FirstLevel level.Level = 18

// LevelToRecord returns the level that LOCKSTEP_RECORD_LEVEL names, or 0.
func LevelToRecord() int {
	n, _ := strconv.Atoi(os.Getenv("LOCKSTEP_RECORD_LEVEL"))
	return n
}

// Record creates a file that defines a level. It never replaces one, even with -update.
func Record(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return fmt.Errorf("record a level, which is done only once: %w", err)
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}
