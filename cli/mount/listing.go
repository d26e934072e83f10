//go:build linux || darwin

package mount

import (
	"context"
	"maps"
	"slices"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// pageSize is the number of entries that an open directory has in memory.
const pageSize = 1000

// listing is an open directory. It merges pages from the daemon with the held entries, in the order of
// their names. go-fuse does not call its methods concurrently.
type listing struct {
	dir *directory
	// offset counts the entries that have been returned, including "." and "..".
	offset uint64
	// held has the names that were held at the start, and have not been returned.
	held []string
	// page has the entries that have been fetched but not returned. after is the last name that was fetched.
	page     []api.DriveEntry
	after    api.RawPath
	lastPage bool
	// changes is that of the directory before the page was fetched.
	changes uint32
	// current is the last entry that was returned from a page.
	current api.DriveEntry
}

var (
	_ fs.FileReaddirenter = (*listing)(nil)
	_ fs.FileLookuper     = (*listing)(nil)
	_ fs.FileSeekdirer    = (*listing)(nil)
)

// OpendirHandle implements fs.NodeOpendirHandler.
func (d *directory) OpendirHandle(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return &listing{dir: d}, 0, 0
}

// Readdirent implements fs.FileReaddirenter.
func (l *listing) Readdirent(ctx context.Context) (*fuse.DirEntry, syscall.Errno) {
	next, err := l.next(ctx)
	if next == nil {
		return nil, toErrno(err)
	}
	l.offset++
	next.Off = l.offset
	return next, 0
}

// next returns nil at the end.
func (l *listing) next(ctx context.Context) (*fuse.DirEntry, error) {
	v := l.dir.node.volume
	switch l.offset {
	case 0:
		v.mu.Lock()
		l.held = slices.Sorted(maps.Keys(l.dir.held))
		l.lastPage = l.dir.node.state != saved
		v.mu.Unlock()
		return dirEntry(".", &l.dir.Inode), nil
	case 1:
		if parent := l.dir.node.snapshot().parent; parent != nil {
			return dirEntry("..", &parent.Inode), nil
		}
		return dirEntry("..", &l.dir.Inode), nil
	}
	for len(l.page) == 0 && !l.lastPage {
		if err := l.fetch(ctx); err != nil {
			return nil, err
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for l.heldIsNext() {
		name := l.held[0]
		l.held = l.held[1:]
		child := l.dir.knownChild(name)
		if child == nil {
			continue
		}
		if len(l.page) > 0 && string(l.page[0].Name) == name {
			l.page = l.page[1:]
		}
		return dirEntry(name, child.inode), nil
	}
	if len(l.page) == 0 {
		return nil, nil
	}
	l.current = l.page[0]
	l.page = l.page[1:]
	return &fuse.DirEntry{Name: string(l.current.Name), Mode: fileType(l.current.Kind), Ino: v.numberOf(l.current.ID)}, nil
}

func dirEntry(name string, of *fs.Inode) *fuse.DirEntry {
	return &fuse.DirEntry{Name: name, Mode: of.Mode(), Ino: of.StableAttr().Ino}
}

func (l *listing) heldIsNext() bool {
	if len(l.held) == 0 {
		return false
	}
	return len(l.page) == 0 || l.held[0] <= string(l.page[0].Name)
}

// fetch gets the next page.
func (l *listing) fetch(request context.Context) error {
	dir := l.dir.node.snapshot()
	page, err := l.dir.fetchPage(request, dir, l.after, pageSize)
	if err != nil {
		return err
	}
	l.page = page.Entries
	l.changes = dir.changes
	l.lastPage = !page.More || len(l.page) == 0
	if len(l.page) > 0 {
		l.after = l.page[len(l.page)-1].Name
	}
	return nil
}

// fetchPage gets a page of d, of which dir is a snapshot, and keeps it for lookups.
func (d *directory) fetchPage(
	request context.Context, dir snapshot, after api.RawPath, limit int,
) (page api.DrivePage, err error) {
	v := d.node.volume
	ask := api.DriveListRequest{DriveTree: v.tree, Path: api.RawPath(dir.path), After: after, Limit: limit}
	err = v.call(request, "", func(ctx context.Context) error {
		page, err = api.OpDriveList.Call(ctx, v.service, ask)
		return err
	})
	if err == nil {
		v.listed.add(d, dir.changes, page.Entries)
	}
	return page, err
}

// Lookup implements fs.FileLookuper from the page. If it fails, the kernel gets only the name, and looks
// that up when it needs to.
func (l *listing) Lookup(_ context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	v := l.dir.node.volume
	v.mu.Lock()
	if string(l.current.Name) != name || l.changes != l.dir.changes {
		v.mu.Unlock()
		return nil, syscall.ESTALE
	}
	child := l.dir.childFor(name, l.current)
	v.mu.Unlock()
	return child.describe(out), 0
}

// Seekdir implements fs.FileSeekdirer by counting entries from the start.
func (l *listing) Seekdir(ctx context.Context, offset uint64) syscall.Errno {
	*l = listing{dir: l.dir}
	for l.offset < offset {
		if next, errno := l.Readdirent(ctx); next == nil {
			return errno
		}
	}
	return 0
}
