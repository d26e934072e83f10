package sqlite

import (
	"errors"
	"fmt"
	"io"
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
//
// Other hard links to the main file keep their bytes. That takes a copy, which is made at the unused path temp.
func Consolidate(f vfs.FS, p, temp id.Path) (isDatabase bool, err error) {
	isDatabase, inUse := Inspect(f, p)
	if inUse {
		return true, ErrBusy
	}
	if !isDatabase || len(Sidecars(f, p)) == 0 {
		return isDatabase, nil
	}
	if st := stat(f, p); st.Nlink > 1 && StampOf(f, p) != (Stamp{}) {
		if err := unshare(f, p, temp, st); err != nil {
			return true, fmt.Errorf("separate the database from its other hard links: %w", err)
		}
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
	return true, removeSidecars(f, p)
}

// removeSidecars does not call Sidecars, because opening the main file would break the caller's lease on it.
func removeSidecars(f vfs.FS, db id.Path) error {
	for _, suffix := range suffixes {
		c, err := classifyFile(f, db+suffix)
		if err == nil && c != foreign && stat(f, db+suffix).Kind == vfs.File {
			err = f.Unlink(db + suffix)
		}
		if err != nil {
			return err
		}
	}
	return f.SyncDir(db.Dir())
}

// unshare durably replaces a closed database, which has the stat st, with an identical copy.
func unshare(f vfs.FS, p, temp id.Path, st vfs.Stat) error {
	defer func() { _ = f.Unlink(temp) }() // It remains only after a failure.
	if err := copyFile(f, p, temp, st); err != nil {
		return err
	}
	if _, inUse := Inspect(f, p); inUse || !stat(f, p).Same(st) {
		return ErrBusy
	}
	if err := f.Rename(temp, p, vfs.Replace); err != nil {
		return err
	}
	return f.SyncDir(p.Dir())
}

func copyFile(f vfs.FS, from, to id.Path, st vfs.Stat) (err error) {
	src, err := f.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := f.Create(to, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		closeErr := dst.Close()
		if err == nil {
			err = closeErr
		}
	}()
	if _, err := io.Copy(dst, src); err != nil {
		return err
	}
	if err := copyOwnerAndXattrs(f, from, to, st); err != nil {
		return err
	}
	if err := dst.Chmod(st.Mode); err != nil {
		return err
	}
	if err := dst.SetMTime(st.MTime); err != nil {
		return err
	}
	return dst.Sync()
}

func copyOwnerAndXattrs(f vfs.FS, from, to id.Path, st vfs.Stat) error {
	src, err := f.OpenInode(from)
	if errors.Is(err, vfs.ErrNotSupported) {
		return nil
	} else if err != nil {
		return err
	}
	defer src.Close()
	dst, err := f.OpenInode(to)
	if err != nil {
		return err
	}
	defer dst.Close()
	want, err := src.Xattrs()
	if err != nil {
		return fmt.Errorf("read extended attributes of %q: %w", from, err)
	}
	have, err := dst.Xattrs()
	if err != nil {
		return fmt.Errorf("read extended attributes of %q: %w", to, err)
	}
	if now := stat(f, to); now.UID != st.UID || now.GID != st.GID {
		if err := dst.Chown(int(st.UID), int(st.GID)); err != nil {
			return fmt.Errorf("set the owner of %q: %w", to, err)
		}
	}
	for name, value := range want {
		if old, ok := have[name]; !ok || old != value {
			if err := dst.SetXattr(name, value); err != nil {
				return fmt.Errorf("set extended attribute %q of %q: %w", name, to, err)
			}
		}
		delete(have, name)
	}
	for name := range have { // The copy may have inherited an ACL.
		if err := dst.RemoveXattr(name); err != nil {
			return fmt.Errorf("remove extended attribute %q of %q: %w", name, to, err)
		}
	}
	return nil
}

func applySidecars(f vfs.FS, path id.Path, db vfs.Handle) error {
	apply := func(p patch, err error) error {
		if err != nil {
			return err
		}
		if p.pageSize == 0 {
			return nil
		}
		_ = p.source.Sync() // See capture.apply.
		applyErr := p.apply(db)
		syncErr := db.Sync() // Some pages may have been written, even after an error.
		if applyErr != nil {
			return applyErr
		}
		return syncErr
	}
	if err := withSidecar(f, path+JournalSuffix, func(h vfs.Handle) error { return apply(readJournal(h)) }); err != nil {
		return err
	}
	return withSidecar(f, path+WALSuffix, func(h vfs.Handle) error { return apply(readWAL(h)) })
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
