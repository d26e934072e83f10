//go:build linux || darwin

package mount

import (
	"context"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
)

// Mkdir implements fs.NodeMkdirer.
func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(ctx, name, api.DriveEntry{Kind: api.DriveDirectory, Mode: mode & permissionBits}, out)
}

// Symlink implements fs.NodeSymlinker.
func (n *node) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.add(ctx, name, api.DriveEntry{Kind: api.DriveSymlink, Target: api.RawPath(target)}, out)
}

// Link implements fs.NodeLinker. EPERM is what programs expect of a file system without hard links.
func (n *node) Link(context.Context, fs.InodeEmbedder, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

// add makes a directory or a symlink in n.
func (n *node) add(ctx context.Context, name string, entry api.DriveEntry, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	v := n.volume
	if v.readOnly {
		return nil, syscall.EROFS
	}
	entry.ModTime = time.Now()
	v.mu.Lock()
	child := n.newChild(name, entry)
	v.mu.Unlock()
	err := child.await(ctx, func() error {
		defer child.setAside()
		return child.saveAs(n, name, nil)
	})
	if err != nil {
		return nil, toErrno(err)
	}
	return child.describe(out), 0
}

// child returns the node that the kernel means by a name in the directory n.
func (n *node) child(ctx context.Context, name string) (*node, error) {
	n.volume.mu.Lock()
	child := n.knownChild(name)
	n.volume.mu.Unlock()
	if child != nil {
		return child, nil
	}
	return n.lookup(ctx, name)
}

// Rmdir implements fs.NodeRmdirer. The kernel has checked the type.
func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno { return n.Unlink(ctx, name) }

// Unlink implements fs.NodeUnlinker.
func (n *node) Unlink(ctx context.Context, name string) syscall.Errno {
	if n.volume.readOnly {
		return syscall.EROFS
	}
	child, err := n.child(ctx, name)
	if err != nil {
		return toErrno(err)
	}
	if err := child.await(ctx, child.remove); err != nil {
		return toErrno(err)
	}
	if !strings.HasSuffix(name, sqlite.JournalSuffix) { // Without its WAL, a database may lack commits.
		return 0
	}
	return toErrno(child.saveDatabase(ctx)) // Deleting the journal is what commits a transaction.
}

// remove deletes the locked n.
func (n *node) remove() error {
	if len(n.heldChildren()) > 0 {
		return syscall.ENOTEMPTY
	}
	if err := n.removeFromFolder(); err != nil {
		return err
	}
	n.drop()
	return nil
}

// removeFromFolder deletes the daemon's entry for the locked n, if it has one.
func (n *node) removeFromFolder() error {
	s := n.snapshot()
	if s.entry.ID == "" {
		return nil
	}
	_, err := n.volume.change(api.DriveChange{Action: api.DriveRemove, Path: api.RawPath(s.path), Base: &s.entry}, nil)
	if api.DriveCode(err) == reason.DriveNotFound {
		return nil
	}
	return err
}

// drop records that the locked n has lost its name.
func (n *node) drop() {
	v := n.volume
	defer clearPlace(n.placeInTrash())
	v.mu.Lock()
	n.setState(removed)
	if v.directories[n.entry.ID] == n {
		delete(v.directories, n.entry.ID)
	}
	if v.numbers.get(n.entry.ID) == n.StableAttr().Ino {
		v.numbers.remove(n.entry.ID)
	}
	v.mu.Unlock()
	n.tidy()
}

// renaming is a rename in progress.
type renaming struct {
	source *node
	parent *node
	name   string
	// target is what the new name has, or nil.
	target    *node
	exclusive bool
	// caller is only set if there is a target.
	caller process
}

// Rename implements fs.NodeRenamer.
func (n *node) Rename(ctx context.Context, name string, newParent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	if n.volume.readOnly {
		return syscall.EROFS
	}
	if flags&^renameNoReplace != 0 {
		return syscall.EINVAL
	}
	source, err := n.child(ctx, name)
	if err != nil {
		return toErrno(err)
	}
	r := renaming{source: source, parent: asNode(newParent), name: newName, exclusive: flags != 0}
	n.volume.mu.Lock()
	r.target = r.parent.knownChild(newName)
	n.volume.mu.Unlock()
	if r.target == source {
		return 0
	}
	if r.target != nil && r.exclusive {
		return syscall.EEXIST
	}
	if r.target != nil {
		r.caller = callerOf(ctx)
	}
	if source.isDatabaseInUse() {
		return syscall.EBUSY
	}
	defer source.settleDatabase()
	return toErrno(detach(ctx, r.run))
}

func (r renaming) run() error {
	// Renames are the only work that locks two unrelated nodes. The order avoids a deadlock between them.
	first, second := r.source, r.target
	if second != nil && second.StableAttr().Gen < first.StableAttr().Gen {
		first, second = second, first
	}
	first.lockPatiently()
	defer first.unlock()
	if second != nil {
		second.lockPatiently()
		defer second.unlock()
	}
	if r.target != nil && len(r.target.heldChildren()) > 0 {
		return syscall.ENOTEMPTY
	}
	move := r.moveSaved
	if r.source.snapshot().entry.ID == "" {
		move = r.moveHeld
	}
	oldPlace := r.source.placeInTrash()
	if err := move(); err != nil {
		return err
	}
	if r.target != nil {
		r.target.drop()
	}
	r.source.tidy()
	if r.source.snapshot().state == saved {
		r.source.saveHeld()
	}
	r.source.setAsideBelow()
	clearPlace(oldPlace)
	return nil
}

// base returns the version that the source replaces.
func (r renaming) base() *api.DriveEntry {
	if r.target == nil {
		return &api.DriveEntry{}
	}
	v := r.source.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	if r.target.entry.ID == "" {
		return &api.DriveEntry{}
	}
	base := v.seen.baseFor(r.caller, r.target.entry)
	return &base
}

// moveHeld renames what the daemon does not have, by saving it under the new name.
func (r renaming) moveHeld() error {
	if r.source.snapshot().state == abandoned {
		return syscall.ENOENT
	}
	base := r.base()
	bothFiles := r.source.Mode() == syscall.S_IFREG && base.Kind == api.DriveFile
	if base.ID != "" && !bothFiles {
		if err := r.target.removeFromFolder(); err != nil {
			return err
		}
		base = &api.DriveEntry{}
	}
	return r.source.saveAs(r.parent, r.name, base)
}

// moveSaved renames what the daemon has.
func (r renaming) moveSaved() error {
	n := r.source
	v := n.volume
	if err := n.save(); err != nil {
		return err
	}
	s := n.snapshot()
	if s.state == ignored {
		return r.moveHeld()
	}
	if s.state != saved {
		return syscall.ENOENT
	}
	if r.parent.snapshot().state == ignored {
		return r.moveOutOfFolder()
	}
	to := r.parent.pathOf(r.name)
	change := api.DriveChange{Action: api.DriveRename, From: api.RawPath(s.path), Path: api.RawPath(to), Base: r.base(), Exclusive: r.exclusive}
	entry, err := v.change(change, nil)
	switch api.DriveCode(err) {
	case reason.DriveIgnored:
		return r.moveOutOfFolder()
	case reason.DriveNotFound, reason.DriveExists: // An earlier attempt may have worked.
		if found, ok := r.hasArrived(s, to); ok {
			entry = found
			err = nil
		}
	}
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	n.moveTo(r.parent, r.name, saved)
	if !sameContent(n.entry, entry) {
		return nil
	}
	if entry.ID != n.entry.ID {
		n.passNumberTo(entry)
		v.seen.saved(entry)
	}
	n.adopt(entry)
	return nil
}

// hasArrived reports whether the source is gone and its content is at the new path.
func (r renaming) hasArrived(source snapshot, to string) (api.DriveEntry, bool) {
	v := r.source.volume
	if _, err := v.stat(context.Background(), v.tree, source.path); api.DriveCode(err) != reason.DriveNotFound {
		return api.DriveEntry{}, false
	}
	found, err := v.stat(context.Background(), v.tree, to)
	return found, err == nil && sameContent(found, source.entry)
}

// moveOutOfFolder renames what the daemon has to a path that the folder ignores, as editors do for a backup.
func (r renaming) moveOutOfFolder() error {
	n := r.source
	v := n.volume
	if dir := r.parent.placeInTrash(); dir != "" {
		return r.moveToTrash(filepath.Join(dir, r.name))
	}
	if n.IsDir() {
		return syscall.EXDEV // mv then copies it.
	}
	if n.Mode() == syscall.S_IFREG {
		if _, err := n.ensureDraft(wholeFile); err != nil {
			return err
		}
	}
	if err := n.removeFromFolder(); err != nil {
		n.tidy()
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	n.entry.ID = ""
	n.moveTo(r.parent, r.name, ignored)
	return nil
}
