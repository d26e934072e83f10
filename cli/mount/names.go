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

// Create implements fs.NodeCreater. The daemon learns of the file when it is first closed or synced.
func (d *directory) Create(
	ctx context.Context, name string, _, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	v := d.node.volume
	if err := v.checkWritable(ctx); err != nil {
		return nil, nil, 0, toErrno(err)
	}
	v.mu.Lock()
	child := d.newChild(name, api.DriveEntry{Kind: api.DriveFile, Mode: mode & permissionBits})
	v.mu.Unlock()
	if err := child.holdDatabase(ctx); err != nil {
		return nil, nil, 0, toErrno(err)
	}
	child.lock.acquirePatiently()
	defer child.lock.release()
	if err := child.edit(0, func(*draft) error { return nil }); err != nil {
		return nil, nil, 0, toErrno(err)
	}
	return child.describe(out), child.newHandle(true), fuse.FOPEN_KEEP_CACHE, 0
}

// Mkdir implements fs.NodeMkdirer.
func (d *directory) Mkdir(
	ctx context.Context, name string, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, syscall.Errno) {
	return d.add(ctx, name, api.DriveEntry{Kind: api.DriveDirectory, Mode: mode & permissionBits}, out)
}

// Symlink implements fs.NodeSymlinker.
func (d *directory) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return d.add(ctx, name, api.DriveEntry{Kind: api.DriveSymlink, Target: api.RawPath(target)}, out)
}

// Link implements fs.NodeLinker. EPERM is what programs expect of a file system without hard links.
func (d *directory) Link(context.Context, fs.InodeEmbedder, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

// add makes a directory or a symlink in d.
func (d *directory) add(
	ctx context.Context, name string, entry api.DriveEntry, out *fuse.EntryOut,
) (*fs.Inode, syscall.Errno) {
	v := d.node.volume
	if v.readOnly {
		return nil, syscall.EROFS
	}
	entry.ModTime = time.Now()
	v.mu.Lock()
	child := d.newChild(name, entry)
	v.mu.Unlock()
	err := child.await(ctx, func() error {
		defer child.setAside()
		return child.saveAs(d, name, nil)
	})
	if err != nil {
		return nil, toErrno(err)
	}
	return child.describe(out), 0
}

// child returns the node that the kernel means by a name in d.
func (d *directory) child(ctx context.Context, name string) (*node, error) {
	d.node.volume.mu.Lock()
	child := d.knownChild(name)
	d.node.volume.mu.Unlock()
	if child != nil {
		return child, nil
	}
	return d.lookup(ctx, name)
}

// Rmdir implements fs.NodeRmdirer. The kernel has checked the type.
func (d *directory) Rmdir(ctx context.Context, name string) syscall.Errno { return d.Unlink(ctx, name) }

// Unlink implements fs.NodeUnlinker.
func (d *directory) Unlink(ctx context.Context, name string) syscall.Errno {
	if d.node.volume.readOnly {
		return syscall.EROFS
	}
	child, err := d.child(ctx, name)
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
	if len(n.dir.heldChildren()) > 0 {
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
	if api.DriveCode(err) == reason.DriveNotFound.Code() {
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
	if v.numbers.get(n.entry.ID) == n.inode.StableAttr().Ino {
		v.numbers.remove(n.entry.ID)
	}
	v.mu.Unlock()
	n.tidy()
}

// renaming is a rename in progress.
type renaming struct {
	source *node
	parent *directory
	name   string
	// target is what the new name has, or nil.
	target    *node
	exclusive bool
	// caller is only set if there is a target.
	caller process
}

// Rename implements fs.NodeRenamer.
func (d *directory) Rename(
	ctx context.Context, name string, newParent fs.InodeEmbedder, newName string, flags uint32,
) syscall.Errno {
	if d.node.volume.readOnly {
		return syscall.EROFS
	}
	if flags&^renameNoReplace != 0 {
		return syscall.EINVAL
	}
	source, err := d.child(ctx, name)
	if err != nil {
		return toErrno(err)
	}
	r := renaming{source: source, parent: nodeOf(newParent).dir, name: newName, exclusive: flags != 0}
	d.node.volume.mu.Lock()
	r.target = r.parent.knownChild(newName)
	d.node.volume.mu.Unlock()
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
	if second != nil && second.inode.StableAttr().Gen < first.inode.StableAttr().Gen {
		first, second = second, first
	}
	first.lock.acquirePatiently()
	defer first.lock.release()
	if second != nil {
		second.lock.acquirePatiently()
		defer second.lock.release()
	}
	if r.target != nil && len(r.target.dir.heldChildren()) > 0 {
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
	if dir := r.source.dir; dir != nil {
		if r.source.snapshot().state == saved {
			dir.saveHeld()
		}
		dir.setAsideBelow()
	}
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
	bothFiles := r.source.inode.Mode() == syscall.S_IFREG && base.Kind == api.DriveFile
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
	if r.parent.node.snapshot().state == ignored {
		return r.moveOutOfFolder()
	}
	to := r.parent.pathOf(r.name)
	change := api.DriveChange{Action: api.DriveRename, From: api.RawPath(s.path), Path: api.RawPath(to), Base: r.base(), Exclusive: r.exclusive}
	entry, err := v.change(change, nil)
	switch api.DriveCode(err) {
	case reason.DriveIgnored.Code():
		return r.moveOutOfFolder()
	case reason.DriveNotFound.Code(), reason.DriveExists.Code(): // An earlier attempt may have worked.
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
	if _, err := v.stat(context.Background(), v.tree, source.path); api.DriveCode(err) != reason.DriveNotFound.Code() {
		return api.DriveEntry{}, false
	}
	found, err := v.stat(context.Background(), v.tree, to)
	return found, err == nil && sameContent(found, source.entry)
}

// moveOutOfFolder renames what the daemon has to a path that the folder ignores, as editors do for a backup.
func (r renaming) moveOutOfFolder() error {
	n := r.source
	v := n.volume
	if dir := r.parent.node.placeInTrash(); dir != "" {
		return r.moveToTrash(filepath.Join(dir, r.name))
	}
	if n.inode.IsDir() {
		return syscall.EXDEV // mv then copies it.
	}
	if n.inode.Mode() == syscall.S_IFREG {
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
