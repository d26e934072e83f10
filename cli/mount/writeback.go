//go:build linux || darwin

package mount

import (
	"context"
	"math"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// writebackCaller is not the ID of any process.
const writebackCaller = math.MaxUint32

// serveAt is fs.Mount for the roots of this package.
func serveAt(dir string, root fs.InodeEmbedder, options *fs.Options) (*fuse.Server, error) {
	server, err := fuse.NewServer(writebackMarker{fs.NewNodeFS(root, options)}, dir, &options.MountOptions)
	if err != nil {
		return nil, err
	}
	go server.Serve()
	return server, server.WaitMount()
}

// writebackMarker gives the writes from the kernel's cache writebackCaller as their caller, because package fs
// passes on the caller of a write, but not its flags. From go-fuse v2.12 on, it must also wrap Writev.
type writebackMarker struct{ fuse.RawFileSystem }

func (w writebackMarker) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	markWriteback(in)
	return w.RawFileSystem.Write(cancel, in, data)
}

func markWriteback(in *fuse.WriteIn) {
	if in.WriteFlags&fuse.WRITE_CACHE != 0 {
		in.Pid = writebackCaller
	}
}

// isWriteback reports whether a write comes from mapped memory, and so has no program waiting for its result.
func isWriteback(request context.Context) bool {
	caller, ok := fuse.FromContext(request)
	return ok && caller.Pid == writebackCaller
}
