//go:build linux || darwin

package mount

import (
	"context"
	"path"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// historyDirectory has what the root of a history mount and its three directories have in common.
type historyDirectory struct {
	fs.Inode
	client  *client
	mounted time.Time
}

// historyRoot is the root of a history mount.
type historyRoot struct{ historyDirectory }

// catalog is a directory that has a tree for each name of one kind.
type catalog struct {
	historyDirectory
	name string
	// parse returns the revision that a name means, and false if the name has the wrong form.
	parse func(name string) (api.Rev, bool)
	// list returns the names for the revisions that follow after, and whether there are more.
	list func(ctx context.Context, after uint64) (page []namedRevision, more bool, err error)
}

// namedRevision is an entry of a catalog.
type namedRevision struct {
	name   string
	number uint64
}

var (
	_ fs.NodeOnAdder        = (*historyRoot)(nil)
	_ fs.NodeGetattrer      = (*historyDirectory)(nil)
	_ fs.NodeStatfser       = (*historyDirectory)(nil)
	_ fs.NodeLookuper       = (*catalog)(nil)
	_ fs.NodeOpendirHandler = (*catalog)(nil)
	_ fs.FileReaddirenter   = (*catalogListing)(nil)
	_ fs.FileSeekdirer      = (*catalogListing)(nil)
)

// NewHistoryRoot returns the root of a file system that has the earlier states of a folder in tags/NAME,
// revisions/N and times/TIME. It must be mounted read-only.
func NewHistoryRoot(_ context.Context, o Options) fs.InodeEmbedder {
	return &historyRoot{historyDirectory{client: newClient(o), mounted: time.Now()}}
}

// OnAdd implements fs.NodeOnAdder.
func (r *historyRoot) OnAdd(ctx context.Context) {
	for _, c := range []*catalog{
		{name: revisionsName, parse: parseRevision, list: r.client.listRevisions},
		{name: tagsName, parse: parseTag, list: r.client.listTags},
		{name: timesName, parse: parseTime, list: r.client.listDays},
	} {
		c.client = r.client
		c.mounted = r.mounted
		r.AddChild(c.name, r.NewPersistentInode(ctx, c, fs.StableAttr{Mode: syscall.S_IFDIR, Ino: inodeNumber(c.name)}), false)
	}
}

// Getattr implements fs.NodeGetattrer.
func (d *historyDirectory) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	fillAttr(&out.Attr, api.DriveEntry{Kind: api.DriveDirectory, Mode: 0o555, ModTime: d.mounted})
	return 0
}

// Statfs implements fs.NodeStatfser.
func (d *historyDirectory) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	return d.client.statfs(out)
}

// Lookup implements fs.NodeLookuper. The tree stays on the revision that the name means now.
func (c *catalog) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	rev, ok := c.parse(name)
	if !ok {
		return nil, syscall.ENOENT
	}
	root, err := c.client.stat(ctx, api.DriveTree{Folder: c.client.folder, Rev: rev}, "")
	if err != nil {
		return nil, toErrno(err)
	}
	salt := c.saltOf(namedRevision{name: name, number: root.Revision})
	tree := newReadOnlyTree(c.client, api.DriveTree{Folder: c.client.folder, Rev: numbered(root.Revision)}, salt, root.ModTime)
	// If the kernel still has a tree with this number, go-fuse keeps that one.
	c.NewInode(ctx, tree, fs.StableAttr{Mode: syscall.S_IFDIR, Ino: inodeNumber(salt)})
	return tree.node.describe(out), 0
}

// saltOf returns what the inode numbers of a tree derive from. Two names for one revision get different
// numbers, because the kernel allows a directory only one place.
func (c *catalog) saltOf(r namedRevision) string {
	return path.Join(c.name, r.name, strconv.FormatUint(r.number, 10))
}

func (c *client) listTags(request context.Context, _ uint64) (page []namedRevision, more bool, err error) {
	var tags []api.Tag
	err = c.call(request, "", func(ctx context.Context) error {
		tags, err = api.OpTags.Call(ctx, c.service, api.TagsRequest{Folder: c.folder})
		return err
	})
	for _, tag := range tags {
		page = append(page, namedRevision{name: tag.Name, number: tag.Revision})
	}
	return page, false, err
}

func (c *client) listRevisions(request context.Context, after uint64) (page []namedRevision, more bool, err error) {
	index, err := c.index(request, "", after)
	for _, r := range index.Revisions {
		page = append(page, namedRevision{name: api.FormatRevision(r.Number), number: r.Number})
	}
	return page, index.More, err
}

// listDays names each day by its end, because a date alone means its start, before that day's changes.
func (c *client) listDays(request context.Context, after uint64) (page []namedRevision, more bool, err error) {
	zone := time.Local.String()
	if filepath.IsAbs(zone) { // TZ names a file.
		zone = "Local"
	}
	index, err := c.index(request, zone, after)
	for _, r := range index.Revisions {
		name := r.Time.Local().Format(time.DateOnly) + "T23:59:59"
		if len(page) > 0 && page[len(page)-1].name == name { // The daemon's local zone is another one.
			page = page[:len(page)-1]
		}
		page = append(page, namedRevision{name: name, number: r.Number})
	}
	return page, index.More, err
}

func (c *client) index(request context.Context, zone string, after uint64) (index api.DriveIndex, err error) {
	err = c.call(request, "", func(ctx context.Context) error {
		index, err = api.OpDriveIndex.Call(ctx, c.service, api.DriveIndexRequest{Folder: c.folder, Zone: zone, After: after})
		return err
	})
	return index, err
}

// catalogListing is an open catalog. go-fuse does not call its methods concurrently.
type catalogListing struct {
	catalog *catalog
	// offset counts the entries that have been returned, including "." and "..".
	offset uint64
	// page has the entries that have been fetched but not returned. after is the last revision that was returned.
	page     []namedRevision
	after    uint64
	lastPage bool
}

// OpendirHandle implements fs.NodeOpendirHandler.
func (c *catalog) OpendirHandle(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return &catalogListing{catalog: c}, 0, 0
}

// Readdirent implements fs.FileReaddirenter.
func (l *catalogListing) Readdirent(ctx context.Context) (*fuse.DirEntry, syscall.Errno) {
	next, err := l.next(ctx)
	if next == nil {
		return nil, toErrno(err)
	}
	l.offset++
	next.Off = l.offset
	next.Mode = syscall.S_IFDIR
	return next, 0
}

// next returns nil at the end.
func (l *catalogListing) next(ctx context.Context) (*fuse.DirEntry, error) {
	switch l.offset {
	case 0:
		return &fuse.DirEntry{Name: ".", Ino: l.catalog.StableAttr().Ino}, nil
	case 1:
		return &fuse.DirEntry{Name: "..", Ino: fuse.FUSE_ROOT_ID}, nil
	}
	if len(l.page) == 0 && !l.lastPage {
		page, more, err := l.catalog.list(ctx, l.after)
		if err != nil {
			return nil, err
		}
		l.page = page
		l.lastPage = !more
	}
	if len(l.page) == 0 {
		return nil, nil
	}
	r := l.page[0]
	l.page = l.page[1:]
	l.after = r.number
	return &fuse.DirEntry{Name: r.name, Ino: inodeNumber(l.catalog.saltOf(r))}, nil
}

// Seekdir implements fs.FileSeekdirer by counting entries from the start.
func (l *catalogListing) Seekdir(ctx context.Context, offset uint64) syscall.Errno {
	*l = catalogListing{catalog: l.catalog}
	for l.offset < offset {
		if next, errno := l.Readdirent(ctx); next == nil {
			return errno
		}
	}
	return 0
}
