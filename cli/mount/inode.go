//go:build linux || darwin

package mount

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// inode serves the requests that the kernel sends for a file and a directory alike.
type inode struct {
	fs.Inode
	node *node
}

var (
	_ fs.NodeGetattrer = (*inode)(nil)
	_ fs.NodeSetattrer = (*inode)(nil)
	_ fs.NodeFsyncer   = (*inode)(nil)
	_ fs.NodeStatfser  = (*inode)(nil)
)

// nodeOf returns the node of a file, a directory or a folderRoot.
func nodeOf(operations fs.InodeEmbedder) *node {
	switch o := operations.(type) {
	case *folderRoot:
		return o.node
	case *directory:
		return o.node
	default:
		return o.(*file).node
	}
}

// Getattr implements fs.NodeGetattrer. It need not ask the daemon, because lookups keep nodes current.
func (i *inode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	s := i.node.snapshot()
	fillAttr(&out.Attr, s.shown)
	if s.state == removed {
		out.Nlink = 0
	}
	return 0
}

// Setattr implements fs.NodeSetattrer. Access times are not recorded.
func (i *inode) Setattr(ctx context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	n := i.node
	if err := n.volume.checkWritable(ctx); err != nil {
		return toErrno(err)
	}
	if uid, ok := in.GetUID(); ok && uid != owner.Uid {
		return syscall.EPERM
	}
	if gid, ok := in.GetGID(); ok && gid != owner.Gid {
		return syscall.EPERM
	}
	request := *in // The work may outlast the request.
	if err := n.await(ctx, func() error { return n.setAttributes(&request) }); err != nil {
		return toErrno(err)
	}
	if _, truncates := in.GetSize(); truncates {
		n.sidecarWritten(ctx, 0)
	}
	return i.Getattr(ctx, nil, out)
}

// Fsync implements fs.NodeFsyncer. The entries of a directory are durable as soon as they are saved.
func (i *inode) Fsync(ctx context.Context, _ fs.FileHandle, _ uint32) syscall.Errno {
	n := i.node
	err := n.await(ctx, func() error {
		if err := n.save(); err != nil {
			return err
		}
		if s := n.snapshot(); s.state != saved && s.draft != nil {
			return s.draft.sync()
		}
		return nil
	})
	if err != nil {
		return toErrno(err)
	}
	return toErrno(n.saveDatabase(ctx))
}

// Statfs implements fs.NodeStatfser.
func (i *inode) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	return i.node.volume.statfs(out)
}
