package manager

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// maxWalk limits the directory entries searched for nested markers, which keeps the search to a
// few seconds.
const maxWalk = 1 << 20

// claimRoot validates a new root and reserves it until release is called. Of two concurrent
// commands with overlapping roots, the second fails before it changes anything. When a folder
// is being moved, pass it as own to ignore its current root.
func (m *Manager) claimRoot(ctx context.Context, root string, own ...id.Folder) (release func(), err error) {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if err := m.checkRoot(root, own...); err != nil {
		return nil, err
	}
	for other := range m.claimed {
		if other == root {
			return nil, fmt.Errorf("%s is being added by another command", root)
		}
		if Overlap(root, other) {
			return nil, fmt.Errorf("%s is being added by another command and overlaps %s; folders cannot be nested", other, root)
		}
	}
	m.claimed[root] = struct{}{}
	release = func() {
		m.changeMu.Lock()
		defer m.changeMu.Unlock()
		delete(m.claimed, root)
	}
	m.changeMu.Unlock() // the walk is slow, and the claim protects the root
	marked, err := findMarkerBelow(ctx, root, maxWalk)
	m.changeMu.Lock()
	// A marker of the folder that is being moved means that the user has named a parent of its new root.
	if err == nil && marked != "" && len(own) > 0 && folder.CheckRoot(marked, own[0]) == nil {
		err = fmt.Errorf("the folder's root is %s, not %s; use that path", marked, root)
	}
	if err == nil && marked != "" {
		err = nestedError(marked, root)
	}
	if err != nil {
		delete(m.claimed, root)
		return nil, err
	}
	return release, nil
}

func nestedError(marked, root string) error {
	return fmt.Errorf("%s is inside %s and is marked as a synced folder; folders cannot be nested; if it is no longer synced, remove %s",
		marked, root, folder.MarkerPath(marked))
}

// claimID reserves a folder until release is called, so that concurrent adds do not mix the
// index records they write.
func (m *Manager) claimID(f id.Folder, name string) (release func(), err error) {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if e := m.folders.Engine(f); e != nil {
		return nil, alreadyAddedError(name, e.Root())
	}
	if _, busy := m.joining[f]; busy {
		return nil, fmt.Errorf("add folder: %q is being added by another command", name)
	}
	m.joining[f] = struct{}{}
	return func() {
		m.changeMu.Lock()
		defer m.changeMu.Unlock()
		delete(m.joining, f)
	}, nil
}

// CheckRoot fails if root, which must have no symlinks, cannot become a folder because of where it is. It does not
// look below root, so it is quick. It is safe for concurrent use.
func (m *Manager) CheckRoot(root string) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	return m.checkRoot(root)
}

// checkRoot verifies that root is a directory that overlaps neither the home directory nor
// another folder, and has no marked ancestor. The caller must hold changeMu.
func (m *Manager) checkRoot(root string, own ...id.Folder) error {
	synced, err := m.local.Folders()
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(synced, func(f local.Folder) bool { return slices.Contains(own, f.ID) })
	return checkPlace(m.home, root, others)
}

// checkPlace is checkRoot for a node with the home directory h and the given other folders.
func checkPlace(h home.Dir, root string, others []local.Folder) error {
	if err := mounts.CheckApart(string(h), root); err != nil { // first, because a mount would call this daemon
		return err
	}
	st, err := os.Stat(root)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s does not exist; create the directory first", root)
	}
	if err != nil {
		return err
	}
	if !st.IsDir() {
		return fmt.Errorf("%s is not a directory", root)
	}
	homeDir, err := filepath.EvalSymlinks(string(h))
	if err != nil {
		return err
	}
	if Overlap(root, homeDir) {
		return fmt.Errorf("%s overlaps Lockstep's home directory %s; choose a separate directory", root, homeDir)
	}
	for _, mapping := range others {
		in, around := inside(root, mapping.Root), inside(mapping.Root, root)
		switch {
		case in && around && root == mapping.Root:
			return fmt.Errorf("%s is already a synced folder", root)
		case in && around:
			return fmt.Errorf("%s is the same directory as the synced folder %s", root, mapping.Root)
		case in:
			return fmt.Errorf("%s is inside the synced folder %s; folders cannot be nested", root, mapping.Root)
		case around:
			return fmt.Errorf("the synced folder %s is inside %s; folders cannot be nested", mapping.Root, root)
		}
	}
	if inUse := mappings.InUse(h, root); inUse != nil {
		return reason.Because(inUse, inUse)
	}
	if err := checkNoBackupIn(h, root); err != nil {
		return err
	}
	return checkNoMarkerAbove(root)
}

// checkNoMarkerAbove fails if an ancestor of root is marked. Another node on this machine may sync it.
func checkNoMarkerAbove(root string) error {
	for dir := root; dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		if _, err := os.Lstat(folder.MarkerPath(dir)); err == nil {
			return fmt.Errorf("%s is inside %s, which is marked as a synced folder; folders cannot be nested", root, dir)
		}
	}
	return nil
}

// checkNoBackupIn fails if root contains a backup, which would then store its own files without end.
func checkNoBackupIn(h home.Dir, root string) error {
	var backups []struct{ Name, URL string }
	if err := home.ReadJSON(h.Path(home.BackupsFile), &backups); err != nil {
		return err
	}
	for _, r := range backups {
		if filepath.IsAbs(r.URL) && inside(resolveExisting(r.URL), root) {
			return fmt.Errorf("%s contains the backup %s (%s); choose a separate directory", root, r.Name, r.URL)
		}
	}
	return nil
}

// CheckOutside fails if dir, which need not exist, is in the home directory, a synced folder or a mounted one.
func CheckOutside(h home.Dir, dir string, folders []local.Folder) error {
	resolved := resolveExisting(dir)
	if err := mounts.CheckApart(string(h), resolved); err != nil {
		return err
	}
	if inside(resolved, string(h)) {
		return fmt.Errorf("%s is inside Lockstep's home directory %s", dir, h)
	}
	for _, f := range folders {
		if inside(resolved, f.Root) {
			return fmt.Errorf("%s is inside the synced folder %s", dir, f.Root)
		}
	}
	// An accepted share is synced by another node on this machine.
	for up := resolved; up != filepath.Dir(up); up = filepath.Dir(up) {
		if _, err := os.Lstat(folder.MarkerPath(up)); err == nil {
			return fmt.Errorf("%s is inside the synced folder %s", dir, up)
		}
	}
	return nil
}

// IsInside reports whether path is dir or lies below it. It follows symlinks, and neither has to exist.
func IsInside(path, dir string) bool {
	return inside(resolveExisting(path), resolveExisting(dir))
}

// resolveExisting resolves the symlinks in the part of p that exists.
func resolveExisting(p string) string {
	if resolved, err := filepath.EvalSymlinks(p); err == nil {
		return resolved
	}
	if p == filepath.Dir(p) {
		return p
	}
	return filepath.Join(resolveExisting(filepath.Dir(p)), filepath.Base(p))
}

// findMarkerBelow returns a directory strictly below root that has a folder marker, or "" if
// there is none in the first limit entries.
func findMarkerBelow(ctx context.Context, root string, limit int) (string, error) {
	next := []string{root}
	for len(next) > 0 && limit > 0 {
		dir := next[len(next)-1]
		next = next[:len(next)-1]
		d, err := os.Open(dir)
		if err != nil {
			continue // the engine will report it as blocked
		}
		for limit > 0 {
			names, err := d.ReadDir(min(limit, 1024))
			limit -= len(names)
			for _, e := range names {
				switch {
				case !e.IsDir():
				case e.Name() != id.ReservedName:
					next = append(next, filepath.Join(dir, e.Name()))
				case dir != root:
					if _, err := os.Lstat(folder.MarkerPath(dir)); err == nil {
						return dir, d.Close()
					}
				}
			}
			if errors.Is(err, io.EOF) || err != nil || len(names) == 0 {
				break
			}
			if err := ctx.Err(); err != nil {
				return "", errors.Join(err, d.Close())
			}
		}
		if err := d.Close(); err != nil {
			return "", err
		}
		if err := ctx.Err(); err != nil {
			return "", err
		}
	}
	return "", nil
}

// Overlap reports whether one of two absolute, clean paths is the other or is below it.
func Overlap(a, b string) bool { return inside(a, b) || inside(b, a) }

// inside reports whether p is dir or below it. Unlike within, it recognizes aliases such as
// bind mounts.
func inside(p, dir string) bool {
	if within(p, dir) {
		return true
	}
	want, err := os.Stat(dir)
	if err != nil {
		return false
	}
	for {
		if st, err := os.Stat(p); err == nil && os.SameFile(st, want) {
			return true
		}
		up := filepath.Dir(p)
		if up == p {
			return false
		}
		p = up
	}
}

// within reports whether the absolute clean path p is dir or below it.
func within(p, dir string) bool {
	rel, err := filepath.Rel(dir, p) // It ignores case on Windows.
	return err == nil && rel != ".." && !strings.HasPrefix(rel, ".."+string(filepath.Separator))
}

// errMarked means that a root belongs to another folder.
var errMarked = errors.New("is marked as another folder")

// checkMarker returns errMarked if root has the marker of a folder other than f.
func checkMarker(root string, f id.Folder) error {
	other, err := ReadMarker(root)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read folder marker: %w", err)
	}
	if other != f.String() {
		return reason.Errorf(reason.DirectoryMarked(folder.MarkerPath(root)), "%s %w (%s)", root, errMarked, other)
	}
	return nil
}

// writeMarker marks root as the root of folder f.
func writeMarker(root string, f id.Folder) error {
	if err := checkMarker(root, f); err != nil {
		return err
	}
	dir := filepath.Join(root, id.ReservedName)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("write folder marker: %w", err)
	}
	_ = vfs.Hide(dir) // Each start of the folder tries again, and logs a failure.
	return atomicfile.Write(folder.MarkerPath(root), []byte(f.String()+"\n"), 0o600)
}

// hideFromExplorer hides the .lockstep directory on Windows, also in a folder that an older release or a
// copy has left without the attribute.
func hideFromExplorer(root string, f id.Folder) error {
	if folder.CheckRoot(root, f) != nil {
		return nil // never write into an unmounted root
	}
	return vfs.Hide(filepath.Join(root, id.ReservedName))
}

// hideFromGit makes Git ignore the .lockstep directory. Otherwise a checkout, `git stash -u` or
// `git clean` could delete the marker and halt the folder.
func hideFromGit(root string, f id.Folder) error {
	name := filepath.Join(root, id.ReservedName, ".gitignore")
	if _, err := os.Lstat(name); err == nil || folder.CheckRoot(root, f) != nil {
		return nil // never write into an unmounted root
	}
	return atomicfile.Write(name, []byte("*\n"), 0o600)
}
