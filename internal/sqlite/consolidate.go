package sqlite

import (
	"cmp"
	"errors"
	"io/fs"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Inspect reports whether p is a database, and whether a program is known to be using it.
func Inspect(f vfs.FS, p id.Path) (isDatabase, inUse bool) {
	h, err := f.Open(p)
	if err != nil {
		return false, false
	}
	defer h.Close()
	if !IsDatabase(h) {
		return false, false
	}
	locked, _, _ := probeLocks(h)
	return true, locked || errors.Is(probeWriters(h), vfs.ErrBusy)
}

// Consolidate durably applies a database's WAL or hot journal to its main file and removes its
// sidecars, as SQLite would on opening and closing it. The committed content stays the same, even
// if it is interrupted. It returns ErrBusy if the database is in use, and leaves other files alone.
func Consolidate(f vfs.FS, p id.Path) (isDatabase bool, err error) {
	isDatabase, inUse := Inspect(f, p)
	if inUse {
		return true, ErrBusy
	}
	if !isDatabase || len(Sidecars(f, p)) == 0 {
		return isDatabase, nil
	}
	db, err := f.Reopen(p)
	if errors.Is(err, fs.ErrPermission) && StampOf(f, p) == (Stamp{}) {
		db, err = f.Open(p) // Reading a read-only database leaves empty sidecars.
	}
	if err != nil {
		return true, err
	}
	defer db.Close()
	if err := exclude(db); err != nil {
		return true, err
	}
	if err := applySidecars(f, p, db); err != nil {
		return true, err
	}
	for _, suffix := range suffixes { // Sidecars would have to open the main file, which is excluded.
		if stat(f, p+suffix).Kind == vfs.File {
			err = errors.Join(err, f.Unlink(p+suffix))
		}
	}
	return true, cmp.Or(err, f.SyncDir(p.Dir()))
}

func applySidecars(f vfs.FS, path id.Path, db vfs.Handle) error {
	apply := func(p patch, err error) error {
		if err != nil || p.pageSize == 0 {
			return err
		}
		_ = p.source.Sync() // See capture.apply.
		return cmp.Or(p.apply(db), db.Sync())
	}
	if err := withSidecar(f, path+journalSuffix, func(h vfs.Handle) error { return apply(readJournal(h)) }); err != nil {
		return err
	}
	return withSidecar(f, path+walSuffix, func(h vfs.Handle) error {
		header, err := readWALHeader(h)
		if header == (walHeader{}) {
			return err
		}
		r := newWALReader(h, header, h)
		err = r.readCommits()
		return apply(r.patch, err)
	})
}

// Rename renames any entry to an unused path, along with its sidecars if it is a database. It is
// not atomic, so it is meant for setting files aside.
func Rename(f vfs.FS, from, to id.Path) error {
	sidecars := Sidecars(f, from)
	if err := f.Rename(from, to, vfs.NoReplace); err != nil {
		return err
	}
	for _, p := range sidecars {
		if err := f.Rename(p, to+p[len(from):], vfs.NoReplace); err != nil {
			return err
		}
	}
	return nil
}
