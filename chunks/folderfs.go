package chunks

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// FolderPacks is the directory for packs inside a folder.
const FolderPacks id.Path = id.ReservedName + "/packs"

// errDetached means that a pack's folder is unmounted, moved or no longer synced. The pack may
// return, so its objects stay in the index and do not count as lost.
var errDetached = errors.New("the folder that holds the pack is not available")

// ErrAbandoned is returned by Options.OpenFolder for a folder that is not expected to return. An
// exhaustive collection does not wait for its packs, and they are forgotten once they are wholly dead.
var ErrAbandoned = errors.New("the folder is no longer synced, and its packs were not found")

// HasFolderPacks reports whether the directory root contains packs of folder f.
func HasFolderPacks(root string, f id.Folder) bool {
	entries, _ := os.ReadDir(filepath.Join(root, string(FolderPacks)))
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		_, l, ok := linkNamed(e.Name())
		return ok && l.folder == f
	})
}

// A link is an empty file in the main directory that stands for a pack of the same name in a
// folder. It reserves the pack's number even if the index is lost. The name is PACK.FOLDER.RANDOM,
// so the packs in a folder that was copied from another node are never mistaken for this store's.
type link struct {
	folder id.Folder
	name   string
}

func (l link) target() id.Path { return FolderPacks.Join(l.name) }

// A folderFS makes the packs in folders appear to be in the main directory.
type folderFS struct {
	packFS
	dir      string
	openRoot func(id.Folder) (vfs.FS, error) // may be nil

	used  atomic.Bool // false only if there are no links
	links sync.Map    // pack number to link
	seen  sync.Map    // id.Folder to the time.Time at which it was last opened
}

// load reads the links.
func (d *folderFS) load() error {
	names, err := d.packFS.Names(d.dir)
	for _, name := range names {
		if n, l, ok := linkNamed(name); ok {
			d.used.Store(true)
			d.links.Store(n, l)
			_ = d.packFS.Remove(filepath.Join(d.dir, packName(n))) // left by an interrupted moveToMain
		}
	}
	return err
}

func linkNamed(name string) (n uint32, l link, ok bool) {
	parts := strings.Split(name, ".")
	if len(parts) != 4 {
		return 0, l, false
	}
	folder, err := hex.DecodeString(parts[2])
	if n, ok = parsePackName(parts[0] + "." + parts[1]); !ok || err != nil || len(folder) != len(l.folder) {
		return 0, l, false
	}
	return n, link{id.Folder(folder), name}, true
}

// link returns the link of pack n. Its folder is mainDir if there is none.
func (d *folderFS) link(n uint32) link {
	v, _ := d.links.Load(n)
	l, _ := v.(link)
	return l
}

// resolve is like link for the path of a pack.
func (d *folderFS) resolve(path string) (uint32, link) {
	n, _ := parsePackName(filepath.Base(path))
	return n, d.link(n)
}

// packsIn lists the packs in folder f.
func (d *folderFS) packsIn(f id.Folder) (numbers []uint32) {
	for n, l := range d.links.Range {
		if l.(link).folder == f {
			numbers = append(numbers, n.(uint32))
		}
	}
	return numbers
}

func (d *folderFS) withRoot(f id.Folder, fn func(vfs.FS) error) error {
	if d.openRoot == nil {
		return errDetached
	}
	root, err := d.openRoot(f)
	if err != nil {
		d.seen.Delete(f)
		return fmt.Errorf("%w: %v", errDetached, err) // A missing root must not look like a missing pack.
	}
	defer root.Close()
	d.seen.Store(f, time.Now())
	return fn(root)
}

// detached reports whether pack n is in a folder that is not available.
func (d *folderFS) detached(n uint32) bool {
	f := d.link(n).folder
	if f == mainDir {
		return false
	}
	if at, ok := d.seen.Load(f); ok && time.Since(at.(time.Time)) < measureAge {
		return false
	}
	return d.withRoot(f, func(vfs.FS) error { return nil }) != nil
}

// abandoned reports whether pack n is in a folder that is not expected to return.
func (d *folderFS) abandoned(n uint32) bool {
	f := d.link(n).folder
	if f == mainDir || d.openRoot == nil {
		return false
	}
	root, err := d.openRoot(f)
	if err == nil {
		err = root.Close()
	}
	return errors.Is(err, ErrAbandoned)
}

// createIn creates pack n in a folder or in mainDir. The caller must sync the main directory.
func (d *folderFS) createIn(f id.Folder, n uint32) (packFile, error) {
	path := filepath.Join(d.dir, packName(n))
	if f == mainDir {
		return d.Create(path)
	}
	l := link{f, fmt.Sprintf("%s.%x.%s", packName(n), f[:], rand.Text())}
	empty, err := d.Create(filepath.Join(d.dir, l.name))
	if err != nil {
		return nil, err
	}
	err = errors.Join(empty.Close(), d.withRoot(f, func(root vfs.FS) error {
		if err := vfs.Mkdirs(root, FolderPacks); err != nil {
			return err
		}
		h, err := root.Create(l.target(), 0o600)
		if err != nil {
			return err
		}
		return errors.Join(h.Close(), root.SyncDir(FolderPacks), root.SyncDir(FolderPacks.Dir()))
	}))
	if err != nil {
		return nil, errors.Join(err, d.unlink(n, l))
	}
	d.used.Store(true)
	d.links.Store(n, l)
	return d.lazy(l, vfs.FS.Reopen), nil
}

func (d *folderFS) lazy(l link, open func(vfs.FS, id.Path) (vfs.Handle, error)) *lazyFile {
	return &lazyFile{open: func() (f packFile, err error) {
		err = d.withRoot(l.folder, func(root vfs.FS) (err error) {
			f, err = wrapHandle(open(root, l.target()))
			return err
		})
		return f, err
	}}
}

func (d *folderFS) Open(path string) (packFile, error) {
	if _, l := d.resolve(path); l.folder != mainDir {
		return d.lazy(l, vfs.FS.Reopen).opened(true)
	}
	return d.packFS.Open(path)
}

func (d *folderFS) OpenRead(path string) (packFile, error) {
	if _, l := d.resolve(path); l.folder != mainDir {
		return d.lazy(l, vfs.FS.Open).opened(false)
	}
	return d.packFS.OpenRead(path)
}

func (d *folderFS) Names(dir string) ([]string, error) {
	names, err := d.packFS.Names(dir)
	for i, name := range names {
		if n, _, ok := linkNamed(name); ok {
			names[i] = packName(n)
		}
	}
	return names, err
}

func (d *folderFS) Remove(path string) error {
	n, l := d.resolve(path)
	if l.folder == mainDir {
		return d.packFS.Remove(path)
	}
	if err := d.removeTarget(l); err != nil && !errors.Is(err, fs.ErrNotExist) && !d.abandoned(n) {
		return err
	}
	return d.unlink(n, l)
}

func (d *folderFS) removeTarget(l link) error {
	return d.withRoot(l.folder, func(root vfs.FS) error {
		if err := root.Unlink(l.target()); err != nil {
			return err
		}
		return root.SyncDir(FolderPacks)
	})
}

func (d *folderFS) unlink(n uint32, l link) error {
	err := d.packFS.Remove(filepath.Join(d.dir, l.name))
	if err == nil {
		d.links.Delete(n)
	}
	return err
}

// moveToMain moves a sealed pack out of its folder. Removing the link commits the move.
func (s *packSet) moveToMain(n uint32) error {
	l := s.fs.link(n)
	to, err := s.fs.Create(s.path(n))
	if err != nil {
		return err
	}
	from := s.fs.lazy(l, vfs.FS.Open)
	_, err = io.Copy(io.NewOffsetWriter(to, 0), io.NewSectionReader(from, 0, packEnd))
	if err = errors.Join(err, from.Close(), to.Sync(), to.Close(), s.syncDir()); err == nil {
		err = s.fs.unlink(n, l)
	}
	if err != nil {
		return errors.Join(err, s.fs.packFS.Remove(s.path(n)))
	}
	if err := s.syncDir(); err != nil {
		return err
	}
	s.handles.closeWhenIdle(n)
	return s.fs.removeTarget(l)
}

// UsesFolder reports whether any packs are in folder f, even if it is not available.
func (s *Store) UsesFolder(f id.Folder) bool { return len(s.packs.fs.packsIn(f)) > 0 }

// Vacate moves the packs in folder f to Options.Dir. If they do not all fit, it moves none and
// returns ErrNoSpace. It waits for a running collection.
func (s *Store) Vacate(ctx context.Context, f id.Folder) error {
	if !s.UsesFolder(f) {
		return nil
	}
	s.collector.maintenance.Lock()
	defer s.collector.maintenance.Unlock()
	numbers, room := s.packs.fs.packsIn(f), s.writer.space.measure(mainDir).room()
	for _, n := range numbers {
		s.writer.appender.sealIfActive(n)
	}
	if err := s.Sync(ctx); err != nil {
		return err
	}
	for _, n := range numbers {
		size, err := s.index.watermark(n)
		if err != nil {
			return err
		}
		if room -= size; room < 0 {
			return ErrNoSpace
		}
	}
	for _, n := range numbers {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := s.packs.moveToMain(n); err != nil {
			return fmt.Errorf("move pack %q: %w", packName(n), err)
		}
	}
	return nil
}

// CheckFolder returns an error unless all the packs that were written to folder f are there, at
// their full length. It reads no content. If the folder itself is available, it signals Damaged.
func (vf *Verifier) CheckFolder(f id.Folder) error {
	numbers := vf.packs.fs.packsIn(f)
	if len(numbers) == 0 {
		return nil
	}
	return vf.packs.fs.withRoot(f, func(root vfs.FS) (missing error) {
		for _, n := range numbers {
			l := vf.packs.fs.link(n)
			before, err1 := vf.index.watermark(n)
			st, err2 := root.Lstat(l.target())
			after, err3 := vf.index.watermark(n) // The pack may grow or be collected meanwhile.
			if vf.packs.fs.link(n).folder != f {
				continue
			}
			if err := errors.Join(err1, err2, err3); err != nil {
				return err
			}
			if st.Size < min(before, after) {
				vf.writer.appender.sealIfActive(n)
				vf.damage.suspect(packRange{n, 0, packEnd})
				missing = fmt.Errorf("pack %q is missing or truncated", string(l.target()))
			}
		}
		return missing
	})
}
