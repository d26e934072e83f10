//go:build linux || darwin

package mount

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// file serves the kernel's requests about a regular file or a symlink.
type file struct{ inode }

// handle is an open file. All handles of a node share its draft.
type handle struct {
	node     *node
	writable bool
	// written is set by the first write.
	written atomic.Bool
	ahead   readAhead
}

var (
	_ fs.NodeOpener     = (*file)(nil)
	_ fs.NodeReadlinker = (*file)(nil)
	_ fs.FileReader     = (*handle)(nil)
	_ fs.FileWriter     = (*handle)(nil)
	_ fs.FileFlusher    = (*handle)(nil)
	_ fs.FileReleaser   = (*handle)(nil)
)

// Readlink implements fs.NodeReadlinker.
func (f *file) Readlink(context.Context) ([]byte, syscall.Errno) {
	return []byte(f.node.snapshot().entry.Target), 0
}

// Open implements fs.NodeOpener.
func (f *file) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	n := f.node
	truncating := flags&syscall.O_TRUNC != 0
	writable := flags&syscall.O_ACCMODE != syscall.O_RDONLY || truncating
	if writable {
		if err := n.volume.checkWritable(ctx); err != nil {
			return nil, 0, toErrno(err)
		}
		if err := n.lock.acquire(ctx); err != nil {
			return nil, 0, toErrno(err)
		}
		defer n.lock.release()
	}
	if n.snapshot().state == abandoned {
		return nil, 0, syscall.ESTALE // The kernel looks up the name again.
	}
	if truncating {
		if err := f.startAfresh(callerOf(ctx)); err != nil {
			return nil, 0, toErrno(err)
		}
	} else if flags&syscall.O_ACCMODE != syscall.O_WRONLY {
		f.noteReader(ctx)
	}
	return n.newHandle(writable), fuse.FOPEN_KEEP_CACHE, 0
}

// noteReader records that the process behind a request has seen f.
func (f *file) noteReader(request context.Context) {
	n := f.node
	v := n.volume
	if v.readOnly {
		return
	}
	reader := callerOf(request)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.seen.opened(reader, n.entry)
}

// startAfresh empties f, whose node must be locked. What the writer puts there replaces the version that it
// has read.
func (f *file) startAfresh(writer process) error {
	n := f.node
	v := n.volume
	return n.edit(0, func(d *draft) error {
		if err := d.truncate(0); err != nil {
			return err
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		if read := v.seen.readBy(writer, n.entry.ID); read != nil && !sameContent(*read, n.entry) {
			d.replaces = read
		}
		return nil
	})
}

func (n *node) newHandle(writable bool) *handle {
	v := n.volume
	v.mu.Lock()
	defer v.mu.Unlock()
	n.handles++
	if writable {
		n.writers++
		v.writing[n] = struct{}{}
	}
	return &handle{node: n, writable: writable}
}

// wholeFile is the length to keep for a change that does not shorten a file.
const wholeFile = math.MaxInt64

// ensureDraft returns the draft of the locked file n. If there is none, it starts one by downloading up to
// keep bytes, and the caller must then truncate the file to keep, unless that is wholeFile.
func (n *node) ensureDraft(keep int64) (*draft, error) {
	v := n.volume
	s := n.snapshot()
	if s.draft != nil {
		return s.draft, nil
	}
	if s.state == abandoned {
		return nil, syscall.ESTALE
	}
	d, err := newDraft(v.client, s.path, s.entry, min(keep, s.entry.Size))
	if err != nil {
		v.report(failureReason(s.path, err))
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	n.draft = d
	v.drafts[n] = struct{}{}
	return d, nil
}

// edit changes the content of the locked file n. keep is as for ensureDraft.
func (n *node) edit(keep int64, change func(*draft) error) error {
	v := n.volume
	d, err := n.ensureDraft(keep)
	if err != nil {
		return err
	}
	err = n.markUnsaved()
	if err == nil {
		err = change(d)
	}
	if err != nil {
		v.report(failureReason(n.snapshot().path, err))
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	d.shown.Size = d.size
	d.shown.ModTime = time.Now()
	if n.state == saved {
		n.setState(edited)
	}
	return nil
}

// Read implements fs.FileReader.
func (h *handle) Read(ctx context.Context, dest []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	n := h.node
	s := n.snapshot()
	if s.draft != nil {
		if err := n.lock.acquire(ctx); err != nil {
			return nil, toErrno(err)
		}
		defer n.lock.release()
		s = n.snapshot()
	}
	if offset >= s.shown.Size || len(dest) == 0 {
		return fuse.ReadResultData(nil), 0
	}
	dest = dest[:min(int64(len(dest)), s.shown.Size-offset)]
	var err error
	if s.draft != nil {
		err = s.draft.fill(ctx, n.volume.client, s.path, span{offset, offset + int64(len(dest))})
		if err == nil {
			err = s.draft.read(dest, offset)
		}
	} else {
		err = h.ahead.read(ctx, n.volume.client, s.entry, s.path, dest, offset)
	}
	if err != nil {
		return nil, toErrno(err)
	}
	return fuse.ReadResultData(dest), 0
}

// Write implements fs.FileWriter.
func (h *handle) Write(ctx context.Context, data []byte, offset int64) (uint32, syscall.Errno) {
	count, err := h.write(ctx, data, offset)
	if count < len(data) && isWriteback(ctx) {
		// The kernel does not write the rest of a page, as a program would.
		err = cmp.Or[error](err, syscall.ENOSPC)
		h.node.volume.reportLost(h.node.snapshot().path, err)
	}
	return uint32(count), toErrno(err)
}

// write downloads the file if this is the first write. A program's write fails if that does, because many
// programs ignore an error from close.
func (h *handle) write(ctx context.Context, data []byte, offset int64) (int, error) {
	n := h.node
	if err := n.holdDatabase(ctx); err != nil {
		return 0, err
	}
	defer n.sidecarWritten(ctx, offset)
	mustKeep := isWriteback(ctx)
	if n.snapshot().draft == nil {
		// The download may outlast the request, which data must not.
		err := n.await(ctx, func() error {
			_, err := n.ensureDraft(wholeFile)
			if err != nil && mustKeep {
				return n.startIncomplete(err)
			}
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	if err := n.lock.acquire(ctx); err != nil {
		return 0, err
	}
	defer n.lock.release()
	h.written.Store(true)
	var count int
	err := n.edit(wholeFile, func(d *draft) (err error) {
		count, err = d.write(data, offset)
		if count > 0 {
			return nil // The program gets the error when it writes the rest.
		}
		return err
	})
	return count, err
}

// Flush implements fs.FileFlusher. The kernel calls it whenever a descriptor is closed.
func (h *handle) Flush(ctx context.Context) syscall.Errno {
	n := h.node
	if !h.writable {
		return 0
	}
	// A shell opens a file, duplicates the descriptor and closes the first one, all before anything is
	// written. Closing the duplicate will save the file.
	if !h.written.Load() && n.snapshot().state == edited && callerStillWrites(ctx, n.inode.StableAttr().Ino) {
		return 0
	}
	return toErrno(n.await(ctx, n.save))
}

// Release implements fs.FileReleaser. Writes to mapped memory can arrive after the last Flush.
func (h *handle) Release(context.Context) syscall.Errno {
	n := h.node
	h.ahead.reset()
	defer n.settleDatabase()
	n.lock.acquirePatiently()
	defer n.lock.release()
	n.volume.mu.Lock()
	n.handles--
	if h.writable {
		n.writers--
	}
	if n.writers == 0 {
		delete(n.volume.writing, n)
	}
	n.volume.mu.Unlock()
	return toErrno(n.settle())
}

// setAttributes changes the locked n. A file that is being written is saved when it is closed.
func (n *node) setAttributes(in *fuse.SetAttrIn) error {
	v := n.volume
	if size, ok := in.GetSize(); ok {
		if err := n.edit(int64(size), func(d *draft) error { return d.truncate(int64(size)) }); err != nil {
			return err
		}
	}
	s := n.snapshot()
	wanted := s.shown
	if mode, ok := in.GetMode(); ok {
		wanted.Mode = mode & permissionBits
	}
	if modTime, ok := in.GetMTime(); ok {
		wanted.ModTime = modTime
	}
	if s.state == saved && n != v.root.node {
		return n.saveAttributes(s, wanted)
	}
	v.mu.Lock()
	if s.draft != nil {
		s.draft.shown = wanted
	} else {
		n.entry = wanted
	}
	v.mu.Unlock()
	return n.settle()
}
