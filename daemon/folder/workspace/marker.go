package workspace

import (
	"errors"
	"io"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// A backup from before the first generation leaves the generation in place if it is copied over the
// folder. It does bring back its marker, though. So the first generation stamps the marker, by replacing
// its newline with a space, which every reader ignores.
const markerPath id.Path = id.ReservedName + "/folder"

// IsPreservedTime reports whether a restore could have given the modification time have to a file that
// had the time original. Both are in Unix nanoseconds. Some archives keep only whole seconds.
func IsPreservedTime(have, original int64) bool {
	return have == original || have == original-original%int64(time.Second)
}

// plainMarkerTime returns the modification time of the marker in Unix nanoseconds, or 0 if it is stamped.
func (w *Workspace) plainMarkerTime(f vfs.FS) (int64, error) {
	h, err := f.Open(markerPath)
	if err != nil {
		return 0, err
	}
	defer h.Close()
	plain := w.ID.String() + "\n"
	data, err := io.ReadAll(io.LimitReader(h, int64(len(plain))+1))
	if err != nil || string(data) != plain {
		return 0, err
	}
	st, err := h.Stat()
	return st.MTime.UnixNano(), err
}

// isMarkerRestored reports whether the marker is again the plain one that had the given time. One that
// somebody has written anew has another time, and one that cannot be read proves nothing.
func (w *Workspace) isMarkerRestored(f vfs.FS, original int64) bool {
	if original == 0 {
		return false
	}
	have, err := w.plainMarkerTime(f)
	return err == nil && have != 0 && IsPreservedTime(have, original)
}

// stampMarker durably stamps a plain marker, and returns what plainMarkerTime did before.
func (w *Workspace) stampMarker(f vfs.FS) (int64, error) {
	original, err := w.plainMarkerTime(f)
	if err != nil || original == 0 {
		return 0, err
	}
	stamped := w.ID.String() + " "
	if h, err := f.Reopen(markerPath); err == nil {
		if canOverwrite(h) {
			return original, errors.Join(overwrite(h, stamped), h.Close())
		}
		_ = h.Close() // Nothing was written.
	}
	return original, ReplaceFile(f, markerPath, stamped)
}
