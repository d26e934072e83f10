package adopt

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// A new share has nothing from before its grant. So a guest that is invited again learns from the Bases of
// its earlier share which files it has changed, and which ones the owner has. A file that the new share lacks
// was deleted by the owner only if the owner's history includes the earlier share's. After a recovery it may
// not, and the guest may have the only copy.

// cursorPrefix begins the key of Bases that is no hash, but has the earlier share's cursor in its other half.
const cursorPrefix = "\x00owner's cursor\x00"

func cursorKey(cursor command.Base) id.Digest {
	key := binary.BigEndian.AppendUint64([]byte(cursorPrefix), uint64(cursor.Revision))
	return id.Digest(append(key, cursor.Hash[:]...))
}

// Cursor returns the last of the owner's revisions that the earlier share had received, if that is recorded.
func (b Bases) Cursor() (command.Base, bool) {
	for key := range b {
		if rest, ok := bytes.CutPrefix(key[:], []byte(cursorPrefix)); ok {
			return command.Base{Revision: id.Revision(binary.BigEndian.Uint64(rest)), Hash: [8]byte(rest[8:])}, true
		}
	}
	return command.Base{}, false
}

// confirmedKey is the key of Bases that Confirm adds.
func confirmedKey(f id.Folder) id.Digest { return id.Sum(append([]byte("\x00confirmed"), f[:]...)) }

// Confirm durably records in root that the owner of the new share's folder f still has the revision Cursor.
func (b Bases) Confirm(f id.Folder, root string) error {
	b[confirmedKey(f)] = 0
	return b.save(root)
}

func (b Bases) save(root string) error {
	data := make([]byte, 0, len(b)*baseSize)
	for key, mode := range b {
		data = append(data, key[:]...)
		data = binary.BigEndian.AppendUint32(data, mode)
	}
	return atomicfile.Write(basesFile(root), data, 0o600)
}

// entryKey is a key of Bases that proves which folder they are from, since others cannot guess its IDs.
func entryKey(e entry.ID) id.Digest { return id.Sum(append([]byte("\x00entry"), e[:]...)) }

// SaveShareBases durably records in root what the owner of a stopped share has confirmed of the folder f.
// queued has the changes that it has not confirmed, oldest first. Unlike SaveBases, it includes directories
// and edited files. It keeps an earlier record if the share has not used that yet.
func SaveShareBases(db *local.DB, folder *meta.FolderView, root string, queued []entry.Change) error {
	m, ok, err := db.Folder(folder.ID())
	if err != nil || !ok || m.NeedsReindex {
		return err
	}
	confirmed := map[entry.ID]entry.Entry{}
	for _, c := range slices.Backward(queued) {
		confirmed[c.ID] = c.Old
	}
	cursor, err := folder.MirrorCursor()
	if err != nil {
		return err
	}
	bases := Bases{cursorKey(cursor): 0}
	received := folder.Entries()
	unsent := map[entry.ID]bool{} // the entries that the owner lacks, or has at another path
	err = db.Below(folder.ID(), "", func(p id.Path, r local.Row) error {
		base, isQueued := confirmed[r.ID]
		if !isQueued {
			base = r.Entry
		}
		switch {
		case unsent[r.Parent], base.Kind != r.Kind, base.Location != r.Location:
			unsent[r.ID] = true
		case !r.OffDisk() && hadContent(received, r.ID, base): // A mirror that has started over may lack it.
			bases[baseKey(p, base.Content)] = base.Mode
			bases[entryKey(r.ID)] = 0
		}
		return received.Err()
	})
	if err != nil {
		return err
	}
	return bases.save(root)
}

// hadContent reports whether any version of the entry e has the content of value.
func hadContent(t *history.Tree, e entry.ID, value entry.Entry) bool {
	for v := range t.Versions(e) {
		if v.SameContent(value) {
			return true
		}
	}
	return false
}

// continueShare makes Compare use the Bases in the directory, if they are from a share of the same folder.
func (a *Adopter) continueShare() error {
	bases, err := LoadBases(a.ws.Root)
	if err != nil || len(bases) == 0 {
		return err
	}
	head, err := a.folder.Head()
	if err != nil {
		return err
	}
	return a.folder.Tree("", head.Revision, func(v meta.Version) error {
		if _, ok := bases[entryKey(v.ID)]; ok {
			a.o.Bases = bases
			_, a.continues = bases[confirmedKey(a.ws.ID)]
		}
		return nil
	})
}

// mayBeOutdated reports whether an item is of a kind that setOutdatedAside moves. Ignore files stay,
// because they may protect other files.
func (a *Adopter) mayBeOutdated(it *item) bool {
	if !a.continues || it.ignored || !(meta.GuestPaths{}).MayChange(it.path, it.row.Kind) {
		return false
	}
	return !sqlite.HasLog(a.fs, it.path, it.row.Stat)
}

// isOutdated reports whether an item that matches no version is as the earlier share left it. The owner has
// then changed, moved or deleted it.
func (a *Adopter) isOutdated(it *item) bool {
	if !a.mayBeOutdated(it) {
		return false
	}
	_, ok := a.o.Bases[baseKey(it.path, it.row.Content)]
	return ok
}

// setOutdatedAside durably moves the outdated files to vfs.RevertedDir, since the new share's history lacks
// them. It removes the outdated directories that are then empty. What cannot be moved is proposed as new.
func (a *Adopter) setOutdatedAside() error {
	var dir id.Path
	moved := 0
	for _, it := range slices.Backward(a.outdated) {
		if it.row.Kind == entry.Dir {
			_ = a.fs.Rmdir(it.path) // It stays if it is not empty.
			continue
		}
		st, err := a.fs.Lstat(it.path)
		if err != nil || !st.SameIgnoringCTime(it.row.Stat) {
			continue
		}
		if dir == "" {
			if dir, err = vfs.NewRevertedDir(a.fs, ""); err != nil {
				return fmt.Errorf("set outdated files aside: %w", err)
			}
		}
		to := dir + "/" + it.path
		err = vfs.Mkdirs(a.fs, to.Dir())
		if err == nil {
			err = a.fs.Rename(it.path, to, vfs.NoReplace)
		}
		if err != nil {
			a.ws.Log.Warn("cannot set an outdated file aside", "path", it.path, "error", err)
			continue
		}
		moved++
	}
	if moved == 0 {
		return nil
	}
	a.ws.Log.Warn("files that the owner has changed, moved or deleted since the earlier share were set aside",
		"files", moved, "at", filepath.Join(a.ws.Root, string(dir)))
	return a.fs.SyncAll()
}
