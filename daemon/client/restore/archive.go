package restore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// archive preserves the files that a restore displaces in one synced folder. They may hold edits
// that the daemon has not committed yet.
//
// Whenever the restore is interrupted, a displaced file is intact either at its original path
// or under dir.
type archive struct {
	root   string // absolute path of the synced folder
	fs     vfs.FS // rooted at the folder or the destination, whichever contains the other
	folder id.Path
	dest   id.Path // like folder, relative to fs
	dir    id.Path // a subdirectory of .lockstep/reverted, created on first use
	count  int     // number of entries moved to dir
}

// archiveFor returns the archive for the synced folder that contains p, or nil if there is none.
func (w *restorer) archiveFor(p id.Path) (*archive, error) {
	if w.scratch != nil {
		return nil, nil
	}
	dir := filepath.Join(w.root, filepath.FromSlash(string(p.Dir())))
	for {
		st, err := os.Lstat(filepath.Join(dir, id.ReservedName))
		if err == nil && st.IsDir() {
			return w.openArchive(dir)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		up := filepath.Dir(dir)
		if up == dir {
			return nil, nil
		}
		dir = up
	}
}

func (w *restorer) openArchive(folder string) (*archive, error) {
	if a, ok := w.archives[folder]; ok {
		return a, nil
	}
	a := &archive{root: folder}
	top, below, in := folder, w.root, &a.dest
	if rel, err := filepath.Rel(folder, w.root); err != nil || !filepath.IsLocal(rel) {
		top, below, in = w.root, folder, &a.folder
	}
	rel, err := filepath.Rel(top, below)
	if err != nil {
		return nil, err
	}
	if rel != "." {
		*in = id.Path(filepath.ToSlash(rel))
	}
	if a.fs, err = vfs.OpenReal(top); err != nil {
		return nil, err
	}
	if _, err := a.fs.Lstat(a.dest); errors.Is(err, vfs.ErrMount) { // mounts inside a folder are not synced
		err = a.fs.Close()
		a = nil
		if err != nil {
			return nil, err
		}
	}
	w.archives[folder] = a
	return a, nil
}

// closeArchives closes the archives and records where displaced files were moved.
func (w *restorer) closeArchives() (err error) {
	for _, a := range w.archives {
		if a == nil {
			continue
		}
		if a.count > 0 {
			dir := filepath.Join(a.root, filepath.FromSlash(string(a.dir.Rebase(a.folder, ""))))
			w.res.DisplacedDirs = append(w.res.DisplacedDirs, dir)
		}
		err = errors.Join(err, a.fs.Close())
	}
	return err
}

// replace renames temp over the existing entry at p.
func (w *restorer) replace(temp, p id.Path) error {
	existing, err := w.fs.Lstat(p)
	if err != nil {
		return err
	}
	if err := w.mayReplace(existing); err != nil { // it may have become a directory
		return err
	}
	a, err := w.archiveFor(p)
	if err != nil {
		return err
	}
	if a == nil {
		if err := failpoint.Hit("cli/before-replace"); err != nil {
			return err
		}
		return w.fs.Rename(temp, p, vfs.Replace)
	}
	return a.exchange(temp.Rebase("", a.dest), p.Rebase("", a.dest))
}

// displace removes the entry at p, archiving it if it is in a synced folder. undo moves an archived
// entry back.
func (w *restorer) displace(p id.Path) (undo func(), err error) {
	a, err := w.archiveFor(p)
	if err != nil {
		return nil, err
	}
	if a == nil {
		if err := failpoint.Hit("cli/before-unlink"); err != nil {
			return nil, err
		}
		return func() {}, w.fs.Unlink(p)
	}
	return a.displace(p.Rebase("", a.dest))
}

// stage moves temp to the archive location for p.
func (a *archive) stage(temp, p id.Path) (to id.Path, err error) {
	if to, err = a.pathFor(p); err != nil {
		return "", err
	}
	return to, a.fs.Rename(temp, to, vfs.NoReplace)
}

// exchange installs temp at p and archives the old entry. It first moves temp into the archive,
// so that one atomic exchange does both. A crash before the exchange leaves only a spare copy
// of the restored version. Filesystems without atomic exchange fall back to two renames.
func (a *archive) exchange(temp, p id.Path) error {
	to, err := a.stage(temp, p)
	if err != nil {
		return err
	}
	if err = failpoint.Hit("cli/before-exchange"); err == nil {
		err = a.fs.Rename(to, p, vfs.Exchange)
	}
	if err == nil || errors.Is(err, vfs.ErrEscape) { // after ErrEscape the archive may hold either file
		a.count++
		return err
	}
	if berr := a.fs.Rename(to, temp, vfs.NoReplace); berr != nil {
		return errors.Join(err, berr)
	}
	if !errors.Is(err, vfs.ErrNotSupported) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	undo, err := a.displace(p)
	if err != nil {
		return err
	}
	if err := a.fs.Rename(temp, p, vfs.NoReplace); err != nil {
		undo()
		return err
	}
	return nil
}

// displace moves the entry at p, if any, into the archive. undo moves it back unless p has been
// recreated.
func (a *archive) displace(p id.Path) (undo func(), err error) {
	to, err := a.pathFor(p)
	if err != nil {
		return nil, err
	}
	if err = failpoint.Hit("cli/before-away"); err == nil {
		err = a.fs.Rename(p, to, vfs.NoReplace)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}
	a.count++
	return func() {
		if a.fs.Rename(to, p, vfs.NoReplace) == nil {
			a.count--
		}
	}, nil
}

// pathFor returns the archive location for p and creates its parent directories.
func (a *archive) pathFor(p id.Path) (to id.Path, err error) {
	if a.dir == "" {
		if a.dir, err = vfs.NewRevertedDir(a.fs, a.folder); err != nil {
			a.dir = ""
			return "", err
		}
	}
	to = p.Rebase(a.folder, a.dir)
	return to, vfs.Mkdirs(a.fs, to.Dir())
}
