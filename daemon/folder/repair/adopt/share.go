package adopt

import (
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
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A new share has nothing from before its grant. So a guest that is invited again learns from the Bases of
// its earlier share which files it has changed, and which ones the owner has.

// entryKey is a key of Bases that proves which folder they are from, since others cannot guess its IDs.
func entryKey(e entry.ID) id.Digest { return id.Sum(append([]byte("\x00entry"), e[:]...)) }

// SaveShareBases durably records in root what the owner of a stopped share has confirmed of the folder f.
// queued has the changes that it has not confirmed, oldest first. Unlike SaveBases, it includes directories
// and edited files. It keeps an earlier record if the share has not used that yet.
func SaveShareBases(db *local.DB, f id.Folder, root string, queued []entry.Change) error {
	m, ok, err := db.Folder(f)
	if err != nil || !ok || m.NeedsReindex {
		return err
	}
	confirmed := map[entry.ID]entry.Entry{}
	for _, c := range slices.Backward(queued) {
		confirmed[c.ID] = c.Old
	}
	var data []byte
	add := func(key id.Digest, mode uint32) {
		data = append(data, key[:]...)
		data = binary.BigEndian.AppendUint32(data, mode)
	}
	unsent := map[entry.ID]bool{} // the entries that the owner lacks, or has at another path
	err = db.Below(f, "", func(p id.Path, r local.Row) error {
		base, isQueued := confirmed[r.ID]
		if !isQueued {
			base = r.Entry
		}
		switch {
		case unsent[r.Parent], base.Kind != r.Kind, base.Location != r.Location:
			unsent[r.ID] = true
		case !r.OffDisk():
			add(baseKey(p, base.Content), base.Mode)
			add(entryKey(r.ID), 0)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return atomicfile.Write(basesFile(root), data, 0o600)
}

// continueShare makes Compare use the Bases in the directory, if they are from a share of the same folder.
func (a *Adopter) continueShare() error {
	bases, err := LoadBases(a.ws.Root)
	if err != nil || len(bases) == 0 {
		return err
	}
	head, err := a.view.Head(a.ws.ID)
	if err != nil {
		return err
	}
	return a.view.Tree(a.ws.ID, "", head.Revision, func(v meta.Version) error {
		if _, ok := bases[entryKey(v.ID)]; ok {
			a.o.Bases = bases
			a.continues = true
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
