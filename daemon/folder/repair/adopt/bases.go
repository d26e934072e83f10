package adopt

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/fileops"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Bases says which content each file and symlink of a directory had when it stopped syncing, and so
// what later edits are based on. It maps a hash of the path and the content to the mode.
//
// A revision could not say that, because a directory may lack some of its changes.
type Bases map[id.Digest]uint32

// baseSize is the length of an encoded base: the key, and then the mode in big-endian order.
const baseSize = len(id.Digest{}) + 4

func baseKey(p id.Path, c entry.Content) id.Digest {
	return id.Sum(fmt.Appendf(nil, "%s\x00%s\x00%s", string(p), c.Target, c.Hash[:]))
}

// basesFile is in the directory and not in the home, so that no other directory is mistaken for it.
func basesFile(root string) string { return filepath.Join(root, id.ReservedName, "bases") }

// SaveBases durably records the Bases of a stopped folder whose directory is writable. A file that no
// longer matches its row is left out, because it may be damaged or restored from a backup.
func SaveBases(ws *workspace.Workspace) error {
	f, err := ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	var data []byte
	err = ws.Local.Below(ws.ID, "", func(p id.Path, r local.Row) error {
		if r.Kind == entry.Dir || r.OffDisk() {
			return nil
		}
		if st, err := f.Lstat(p); err == nil && st.SameIgnoringCTime(r.Stat) {
			key := baseKey(p, r.Content)
			data = append(data, key[:]...)
			data = binary.BigEndian.AppendUint32(data, r.Mode)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return atomicfile.Write(basesFile(ws.Root), data, 0o600)
}

// LoadBases returns what SaveBases recorded in root, or nil if there is no record.
func LoadBases(root string) (Bases, error) {
	f, err := fileops.OpenRegular(basesFile(root))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(f)
	if err != nil {
		return nil, err
	}
	return decodeBases(data), nil
}

// decodeBases needs no checksum, because a damaged key matches nothing.
func decodeBases(data []byte) Bases {
	bases := make(Bases, len(data)/baseSize)
	for ; len(data) >= baseSize; data = data[baseSize:] {
		key := id.Digest(data)
		bases[key] = binary.BigEndian.Uint32(data[len(key):]) & 0o7777
	}
	return bases
}

// RemoveBases deletes the record in root, if there is one. Call it once the directory syncs again.
func RemoveBases(root string) error {
	err := fileops.Remove(basesFile(root))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// findBase returns the newest version of an item's entry that Options.Bases has, or zero. Content that
// history lacks is never a base, because a file that still has it would be replaced as an old version.
func (a *Adopter) findBase(it *item) (base entry.Version, err error) {
	if len(a.o.Bases) == 0 || it.head.Kind != it.row.Kind {
		return base, nil
	}
	err = a.folder.History(it.path, func(v meta.Version) error {
		if base.Exists() || v.Purged || v.ID != it.head.ID {
			return nil
		}
		if mode, ok := a.o.Bases[baseKey(it.path, v.Entry.Content)]; ok {
			base = entry.Version{ID: v.ID, Version: v.VersionID, Entry: v.Entry.At(it.row.Location)}
			base.Mode = mode
		}
		return nil
	})
	return base, err
}
