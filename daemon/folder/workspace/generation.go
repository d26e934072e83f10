package workspace

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// A generation is durable in the directory before the local store gets it. A crash can therefore leave
// the directory ahead, which is harmless, but never behind. Only this file touches generationPath.
const (
	generationPath id.Path = id.ReservedName + "/generation"
	// generationSize is the length of the file. It is constant and within one sector, so the file can be
	// overwritten in place. That needs no free space, and no rename, which is not atomic on FAT.
	generationSize = 51
)

// RestoredError means that a folder's directory is older than its synced tree.
type RestoredError struct {
	// Found is the directory's generation. It is zero if the backup had none.
	Found local.Generation
}

// Error implements error.
func (*RestoredError) Error() string { return "the folder was restored from an older copy" }

// CheckGeneration returns a *RestoredError if the open root f has gone back to an earlier generation.
func (w *Workspace) CheckGeneration(f vfs.FS) error {
	stored, err := w.Local.Generation(w.ID) // first, because the directory gets a new one first
	if err != nil {
		return err
	}
	if stored.Time == 0 {
		return nil
	}
	found, err := readGeneration(f)
	switch {
	case errors.Is(err, errTornGeneration):
		return nil
	case err != nil:
		return fmt.Errorf("read the folder's generation: %w", err)
	case found.Time < stored.Time:
		return &RestoredError{Found: found}
	case w.isMarkerRestored(f, stored.PlainMarker):
		return &RestoredError{}
	}
	return nil
}

// AdvanceGeneration starts a generation in which the directory has the given revision. It returns a
// *RestoredError instead if CheckGeneration does. Calls must not be concurrent.
func (w *Workspace) AdvanceGeneration(onDisk id.Revision) error {
	return w.startGeneration(onDisk, false)
}

// ResetGeneration is like AdvanceGeneration, but accepts a directory that was restored.
func (w *Workspace) ResetGeneration(onDisk id.Revision) error {
	return w.startGeneration(onDisk, true)
}

func (w *Workspace) startGeneration(onDisk id.Revision, acceptRestored bool) error {
	f, err := w.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	// The file is opened before the check, so that one which a restore renames over it is not overwritten.
	current, openErr := f.Reopen(generationPath)
	if openErr == nil {
		defer current.Close()
	}
	if !acceptRestored {
		if err := w.CheckGeneration(f); err != nil {
			return err
		}
	}
	stored, err := w.Local.Generation(w.ID)
	if err != nil {
		return err
	}
	next := local.Generation{Time: max(time.Now().UnixNano(), stored.Time+1), Revision: onDisk, PlainMarker: stored.PlainMarker}
	if stored.PlainMarker == 0 {
		if original, err := w.stampMarker(f); err == nil {
			next.PlainMarker = original
		} else {
			w.Log.Debug("cannot stamp the folder's marker", "error", err)
		}
	} else if acceptRestored {
		if _, err := w.stampMarker(f); err != nil {
			return fmt.Errorf("write the folder's marker: %w", err)
		}
	}
	nameIsDurable := stored.Time != 0 // Otherwise an earlier call may have been interrupted.
	if openErr == nil && nameIsDurable && canOverwrite(current) {
		err = overwrite(current, formatGeneration(next))
	} else {
		err = ReplaceFile(f, generationPath, formatGeneration(next))
	}
	if err != nil {
		return fmt.Errorf("write the folder's generation: %w", err)
	}
	b := w.Local.NewBatch()
	b.SetGeneration(w.ID, next)
	return b.Commit(false)
}

// canOverwrite is false for a file that is shared with a snapshot made of hard links.
func canOverwrite(h vfs.Handle) bool {
	st, err := h.Stat()
	return err == nil && st.Nlink <= 1
}

func overwrite(h vfs.Handle, text string) error {
	if _, err := h.WriteAt([]byte(text), 0); err != nil {
		return err
	}
	return h.Sync()
}

// ReplaceFile atomically and durably writes a file in the folder's reserved directory.
func ReplaceFile(f vfs.FS, p id.Path, text string) error {
	temporary := p + ".tmp"
	_ = f.Unlink(temporary) // Create reports one that is in the way.
	h, err := f.Create(temporary, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(overwrite(h, text), h.Close()); err != nil {
		return err
	}
	if err := f.Rename(temporary, p, vfs.Replace); err != nil {
		return err
	}
	return f.SyncDir(p.Dir())
}

func formatGeneration(g local.Generation) string {
	text := fmt.Sprintf("%20d %20d ", g.Time, uint64(g.Revision))
	return fmt.Sprintf("%s%08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// errTornGeneration means that the file is being written or is damaged, so it proves nothing.
var errTornGeneration = errors.New("the generation is incomplete")

// readGeneration returns zero if there is no file, as in a backup from before the first generation.
// It waits up to a second for an incomplete file, because a restore empties it before writing it, and
// the files that were restored by then would otherwise pass for the user's changes.
func readGeneration(f vfs.FS) (local.Generation, error) {
	const retries, delay = 50, 20 * time.Millisecond
	for range retries {
		g, err := readGenerationOnce(f)
		if !errors.Is(err, errTornGeneration) {
			return g, err
		}
		time.Sleep(delay)
	}
	return readGenerationOnce(f)
}

func readGenerationOnce(f vfs.FS) (g local.Generation, err error) {
	h, err := f.Open(generationPath)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err != nil {
		return g, err
	}
	defer h.Close()
	data, err := io.ReadAll(io.LimitReader(h, generationSize))
	if err != nil {
		return g, err
	}
	if _, err := fmt.Sscan(string(data), &g.Time, &g.Revision); err != nil || formatGeneration(g) != string(data) {
		return local.Generation{}, errTornGeneration
	}
	return g, nil
}
