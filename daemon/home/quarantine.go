package home

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// The parts of a home directory that can be quarantined and rebuilt.
const (
	PartLocal    = "local"
	PartMeta     = "meta"
	PartMappings = "folders" // folders.json
)

// CorruptError reports that a part of the home directory is corrupt. The daemon quarantines the
// part and restarts the node.
type CorruptError struct {
	Part string
	Err  error
}

func (d *CorruptError) Error() string { return fmt.Sprintf("%s store is corrupt: %v", d.Part, d.Err) }

func (d *CorruptError) Unwrap() error { return d.Err }

// IsCorrupt reports whether err was caused by corrupt data in a store.
func IsCorrupt(err error) bool {
	return errors.Is(err, kv.ErrCorrupt) || errors.Is(err, store.ErrCorrupt)
}

// QuarantineIfCorrupt quarantines the affected part if err is a *CorruptError, and reports
// whether it did.
func (h Dir) QuarantineIfCorrupt(err error, log *slog.Logger) (bool, error) {
	d, ok := errors.AsType[*CorruptError](err)
	if !ok {
		return false, nil
	}
	to, err := h.Quarantine(d.Part)
	if err != nil {
		return false, err
	}
	log.Error("quarantined a corrupt store; rebuilding it", "part", d.Part, "path", to, "error", d.Err)
	return true, nil
}

// QuarantineTimeFormat is the layout of the timestamp that starts each name in QuarantineDir.
const QuarantineTimeFormat = "20060102T150405Z"

// Quarantine moves a part into QuarantineDir and returns its new path. Only the user deletes
// quarantined parts.
func (h Dir) Quarantine(part string) (string, error) {
	if err := os.MkdirAll(h.QuarantineDir(), 0o700); err != nil {
		return "", fmt.Errorf("quarantine corrupt data: %w", err)
	}
	name := time.Now().UTC().Format(QuarantineTimeFormat) + "-" + part
	for n := 2; ; n++ {
		to := filepath.Join(h.QuarantineDir(), name)
		if _, err := os.Lstat(to); errors.Is(err, fs.ErrNotExist) {
			if err := os.Rename(h.Path(part), to); err != nil {
				return "", fmt.Errorf("quarantine corrupt data: %w", err)
			}
			return to, errors.Join(atomicfile.SyncDir(h.QuarantineDir()), atomicfile.SyncDir(string(h)))
		}
		name = fmt.Sprintf("%s-%s.%d", time.Now().UTC().Format(QuarantineTimeFormat), part, n)
	}
}
