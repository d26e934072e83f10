//go:build unix

package scenario

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// configure restarts the node with other options.
func (n *node) configure(change func(*folder.Options)) {
	n.stop()
	change(&n.options)
	n.cluster.run(n.name + ": start")
}

// gate returns a function that blocks for up to limit, until open is called or the test ends.
func (c *cluster) gate(limit time.Duration) (pass, open func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	return func() {
		select {
		case <-ctx.Done():
		case <-time.After(limit):
		}
	}, cancel
}

// stallReads delays each read of the files with a path prefix, until resume is called.
func (n *node) stallReads(prefix string, delay time.Duration) (resume func()) {
	pass, open := n.cluster.gate(delay)
	n.wrapFS(func(f vfs.FS) vfs.FS { return hookedFS{FS: f, prefix: prefix, afterRead: pass} })
	return open
}

// stallDownloads blocks the downloads of more than a few bytes until resume is called.
func (n *node) stallDownloads() (resume func()) {
	pass, open := n.cluster.gate(time.Hour)
	n.configure(func(o *folder.Options) { o.Peers = stalledPeers{n, pass} })
	return open
}

type stalledPeers struct {
	*node
	pass func()
}

func (p stalledPeers) Pull(ctx context.Context, f id.Folder, prefer []id.Node, want []fetch.Want, got func(int, []byte) error) ([]int, error) {
	if slices.ContainsFunc(want, func(w fetch.Want) bool { data, _ := p.fetch(ctx, w); return len(data) > 50 }) {
		p.pass()
	}
	return p.node.Pull(ctx, f, prefer, want, got)
}

func (n *node) wrapFS(wrap func(vfs.FS) vfs.FS) {
	n.configure(func(o *folder.Options) {
		o.FS = func(root string) (vfs.FS, error) {
			f, err := vfs.OpenReal(root)
			if err != nil {
				return nil, err
			}
			return wrap(f), nil
		}
	})
}

// hookedFS calls afterRead after each read of the files with a path prefix.
type hookedFS struct {
	vfs.FS
	prefix    string
	afterRead func()
}

func (f hookedFS) Open(p id.Path) (vfs.Handle, error) {
	h, err := f.FS.Open(p)
	if err == nil && strings.HasPrefix(string(p), f.prefix) {
		h = hookedFile{h, f.afterRead}
	}
	return h, err
}

type hookedFile struct {
	vfs.Handle
	afterRead func()
}

func (h hookedFile) ReadAt(b []byte, off int64) (int, error) {
	defer h.afterRead()
	return h.Handle.ReadAt(b, off)
}
