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

// What of a home can be damaged and made anew, as its directory is called.
const (
	PartLocal    = "local"
	PartMeta     = "meta"
	PartMappings = "folders" // folders.json
)

// damage is why a node ends that is to begin again at once, without a part of its home.
type CorruptError struct {
	Part string
	Err  error
}

// Error implements error.
func (d *CorruptError) Error() string { return fmt.Sprintf("%s is damaged: %v", d.Part, d.Err) }

// Unwrap returns what was found.
func (d *CorruptError) Unwrap() error { return d.Err }

// isDamage reports whether a store could not be opened, or read, for what is on the disk.
func IsCorrupt(err error) bool {
	return errors.Is(err, kv.ErrDamaged) || errors.Is(err, store.ErrDamaged)
}

// without sets aside the part of the home whose damage has ended a run. False: it was not that.
func (h Dir) QuarantineIfCorrupt(err error, log *slog.Logger) (bool, error) {
	d, ok := errors.AsType[*CorruptError](err)
	if !ok {
		return false, nil
	}
	to, err := h.Quarantine(d.Part)
	if err != nil {
		return false, err
	}
	log.Error("a part of this node's home is damaged: it is set aside and made anew", "part", d.Part, "now", to, "error", d.Err)
	return true, nil
}

// asideTime is how the names in the directory of damaged parts begin.
const QuarantineTimeFormat = "20060102T150405Z"

// putAside moves a part of the home to where nothing but a person removes it.
func (h Dir) Quarantine(part string) (string, error) {
	if err := os.MkdirAll(h.QuarantineDir(), 0o700); err != nil {
		return "", fmt.Errorf("set aside what is damaged: %w", err)
	}
	name := time.Now().UTC().Format(QuarantineTimeFormat) + "-" + part
	for n := 2; ; n++ {
		to := filepath.Join(h.QuarantineDir(), name)
		if _, err := os.Lstat(to); errors.Is(err, fs.ErrNotExist) {
			if err := os.Rename(h.Path(part), to); err != nil {
				return "", fmt.Errorf("set aside what is damaged: %w", err)
			}
			return to, errors.Join(atomicfile.SyncDir(h.QuarantineDir()), atomicfile.SyncDir(string(h)))
		}
		name = fmt.Sprintf("%s-%s.%d", time.Now().UTC().Format(QuarantineTimeFormat), part, n)
	}
}
