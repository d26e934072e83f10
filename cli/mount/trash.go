//go:build linux || darwin

package mount

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
)

// The trash is an ignored directory like any other, so its nodes are held. It differs in that Options.TrashDir
// has the same tree at all times, with the spool files in their places, so that the next mount can load it.

// trashName matches a user's trash at the top of a file system, in the freedesktop.org trash specification.
var trashName = regexp.MustCompile(`^\.Trash-[0-9]+$`)

// placeInTrash returns where the disk has n, or "" if n is not in the trash or the trash itself.
func (n *node) placeInTrash() string {
	v := n.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	var place string
	for at := n; at.parent != nil && at.state == ignored; at = at.parent.node {
		place = path.Join(at.name, place)
		if at.parent == v.root && v.trashDir != "" && trashName.MatchString(at.name) {
			return filepath.Join(v.trashDir, place)
		}
	}
	return ""
}

// storeAt makes the disk have the node at a place in the trash, without what is below it. It must be locked.
func (s snapshot) storeAt(place string) error {
	if err := os.MkdirAll(filepath.Dir(place), 0o700); err != nil {
		return err
	}
	var err error
	mode := fs.FileMode(s.shown.Mode).Perm() // The mount adds the permissions that it needs itself.
	switch {
	case s.entry.Kind == api.DriveSymlink:
		if err := os.Symlink(string(s.entry.Target), place); !errors.Is(err, fs.ErrExist) {
			return err
		}
		return nil
	case s.entry.Kind == api.DriveDirectory:
		mode |= 0o700
		err = os.MkdirAll(place, 0o700)
	case s.draft == nil:
		return fs.ErrNotExist
	default:
		mode |= 0o600
		if s.draft.spool != place {
			err = s.draft.moveTo(place)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(os.Chmod(place, mode), os.Chtimes(place, time.Time{}, s.shown.ModTime))
}

// clearPlace deletes the directories and symlinks that a node has left at its former place in the trash, if it
// had one. It never deletes a file: those move with their drafts.
func clearPlace(place string) {
	if place == "" {
		return
	}
	var left []string
	_ = filepath.WalkDir(place, func(name string, e fs.DirEntry, err error) error { // The function never fails.
		if err == nil && !e.Type().IsRegular() {
			left = append(left, name)
		}
		return nil
	})
	for _, name := range slices.Backward(left) {
		_ = os.Remove(name) // What remains is in the trash of the next mount.
	}
}

// setAsideBelow calls setAside for all that is held below d, after d has moved.
func (d *directory) setAsideBelow() {
	for _, child := range d.heldChildren() {
		child.lock.acquirePatiently()
		child.setAside()
		child.lock.release()
		if child.dir != nil {
			child.dir.setAsideBelow()
		}
	}
}

// loadTrash holds what earlier mounts have left in the trash. It skips what it cannot read, which stays on the disk.
func (v *volume) loadTrash() {
	if v.trashDir == "" {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	directories := map[string]*directory{filepath.Clean(v.trashDir): v.root}
	_ = filepath.WalkDir(v.trashDir, func(place string, e fs.DirEntry, err error) error { // The function never fails.
		parent := directories[filepath.Dir(place)]
		if parent == nil {
			return nil
		}
		var child *node
		if err == nil {
			child, err = parent.loadChild(place, e)
		}
		if err != nil {
			v.log.Warn("cannot read a part of the trash", "error", err)
		} else if e.IsDir() {
			directories[place] = child.dir
		}
		return nil
	})
}

// loadChild holds a node for an entry of the trash on the disk. volume.mu must be held.
func (d *directory) loadChild(place string, e fs.DirEntry) (*node, error) {
	info, err := e.Info()
	if err != nil {
		return nil, err
	}
	entry := api.DriveEntry{Mode: uint32(info.Mode().Perm()), ModTime: info.ModTime()}
	switch e.Type() {
	case fs.ModeDir:
		entry.Kind = api.DriveDirectory
	case fs.ModeSymlink:
		target, err := os.Readlink(place)
		if err != nil {
			return nil, err
		}
		entry.Kind = api.DriveSymlink
		entry.Target = api.RawPath(target)
	case 0:
		entry.Kind = api.DriveFile
		entry.Size = info.Size()
	default:
		return nil, fmt.Errorf("%q is a special file", place)
	}
	child := d.newChild(e.Name(), entry)
	if entry.Kind == api.DriveFile {
		name := "trash" + strconv.FormatUint(child.inode.StableAttr().Gen, 10) + "-" + spoolSuffix(place)
		child.draft = &draft{shown: entry, name: name, spool: place, size: entry.Size}
		d.node.volume.drafts[child] = struct{}{}
	}
	child.setState(ignored)
	if database := sqlite.DatabaseOf(id.Path(e.Name())); database != "" {
		// The name of a database sorts before those of its sidecars, so it has been loaded.
		return child, errors.Join(child.loadStart(), d.held[string(database)].loadStart())
	}
	return child, nil
}

// loadStart reads the first bytes of n, if that is a file, so that a database and its sidecars are recognized.
// volume.mu must be held.
func (n *node) loadStart() error {
	if n == nil || n.draft == nil {
		return nil
	}
	start := make([]byte, min(n.draft.size, sqlite.StartSize))
	err := n.draft.read(start, 0)
	n.draft.noteStart(start, 0)
	return errors.Join(err, n.draft.close())
}
