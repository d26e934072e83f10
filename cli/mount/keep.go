//go:build linux || darwin

package mount

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// setAside marks the draft of the locked n as saved or ignored, if it is, so that it does not count as
// unsaved work if the mount is killed. If n is in the trash, it gets its place there.
func (n *node) setAside() {
	if place := n.placeInTrash(); place != "" {
		if err := n.snapshot().storeAt(place); err != nil {
			n.volume.log.Warn("cannot store a part of the trash", "error", err)
		}
		return
	}
	s := n.snapshot()
	// A removed file is nobody's work either, and must leave the trash even if it is still open.
	kinds := map[nodeState]string{saved: mounts.SavedName, removed: mounts.SavedName, ignored: mounts.IgnoredName}
	kind, ok := kinds[s.state]
	if !ok || s.draft == nil {
		return
	}
	if err := s.draft.fileUnder(filepath.Join(n.volume.spoolDir, kind)); err != nil {
		n.volume.log.Warn("cannot move a spool file", "error", err)
	}
}

// markUnsaved undoes setAside before the draft of the locked n is changed, unless the folder ignores n.
func (n *node) markUnsaved() error {
	s := n.snapshot()
	if s.state == ignored {
		return nil
	}
	if s.draft.isIncomplete() {
		return s.draft.fileUnder(filepath.Join(n.volume.spoolDir, mounts.UnsavedName))
	}
	return s.draft.fileUnder(filepath.Join(n.volume.spoolDir, mounts.WritingName))
}

// stopIgnoring handles the locked and held n if it cannot be saved as it is, after a rename has taken it out of an
// ignored directory. Its files become ordinary unsaved ones, because no program hears of a failure.
func (n *node) stopIgnoring() {
	v := n.volume
	s := n.snapshot()
	if s.state != ignored {
		return
	}
	if s.draft != nil {
		v.mu.Lock()
		n.setState(edited)
		v.mu.Unlock()
		if err := n.markUnsaved(); err != nil {
			v.log.Warn("cannot move a spool file", "error", err)
		}
		n.tidy()
		return
	}
	n.drop()
	go s.parent.invalidate(s.name) // The kernel may hold a lock that this needs.
	for _, child := range n.dir.heldChildren() {
		child.lock.acquirePatiently()
		child.stopIgnoring()
		child.lock.release()
	}
}

// newKeptDir creates a directory for files that are kept now. kind is mounts.UnsavedName or mounts.IgnoredName.
func (v *volume) newKeptDir(kind string) (string, error) {
	parent := filepath.Join(v.spoolDir, kind)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, time.Now().Format("2006-01-02-150405-"))
}

// keep leaves the draft of the locked n to the user, because saving it has failed with cause. The name
// then shows what the daemon has.
func (n *node) keep(cause error) {
	v := n.volume
	s := n.snapshot()
	dir, err := v.newKeptDir(mounts.UnsavedName)
	kept := s.draft.spool
	if err == nil {
		kept, err = s.draft.moveInto(dir, s.path)
	}
	n.keepLog(kept)
	if err != nil { // A full disk may have no room for a directory.
		v.log.Warn("cannot move a spool file", "error", err)
	}
	n.abandonDraft()
	v.reportUnsaved(reason.MountNotSaved(s.path, kept, failureReason(s.path, cause)))
	go s.parent.invalidate(s.name) // The kernel may hold a lock that this needs.
}

// abandonDraft takes the locked n out of the tree, and leaves its spool file on disk.
func (n *node) abandonDraft() {
	v := n.volume
	if err := n.snapshot().draft.close(); err != nil {
		v.log.Warn("cannot close a spool file", "error", err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	n.draft = nil
	delete(v.drafts, n)
	n.setState(abandoned)
}

// moveInto moves the spool to path below dir. It returns where the data is, even if it fails.
func (d *draft) moveInto(dir, path string) (string, error) {
	target := filepath.Join(dir, filepath.FromSlash(path))
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return d.spool, err
	}
	err := d.moveTo(target)
	return d.spool, err
}

// Close ends the file system of which r is the root, once that is unmounted. It saves the files that were
// still open, and leaves those that the folder ignores in Options.SpoolDir.
func (r *folderRoot) Close() error {
	v := r.node.volume
	v.mu.Lock()
	nodes := slices.Collect(maps.Keys(v.drafts))
	for _, n := range nodes {
		n.handles = 0
		n.writers = 0
	}
	v.mu.Unlock()
	for _, n := range nodes {
		n.lock.acquirePatiently()
		n.tidy()
		n.lock.release()
	}
	// Saving a database also ends the draft of its log, so what is left is known only now.
	var left []*node
	for _, n := range nodes {
		n.lock.acquirePatiently()
		switch d := n.snapshot().draft; {
		case d == nil:
		case d.isIncomplete():
			n.abandonDraft() // It is filed as unsaved.
		case d.spool != n.placeInTrash():
			left = append(left, n)
		}
		n.lock.release()
	}
	if len(left) == 0 {
		return nil
	}
	return v.keepIgnored(left)
}

// keepIgnored gives the drafts of ignored files their own names.
func (v *volume) keepIgnored(nodes []*node) error {
	dir, err := v.newKeptDir(mounts.IgnoredName)
	if err != nil {
		return fmt.Errorf("name the ignored files in %q: %w", v.spoolDir, err)
	}
	var failures []error
	for _, n := range nodes {
		s := n.snapshot()
		if at, err := s.draft.moveInto(dir, s.path); err != nil {
			failures = append(failures, fmt.Errorf("keep %q, which remains at %q: %w", s.path, at, err))
		}
	}
	return errors.Join(failures...)
}
