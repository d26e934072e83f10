package materialize

import (
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/reflink"
)

// cloneOld seeds a staged big file with a reflink of the file it replaces, so that unchanged
// blocks need not be written, and updates req to match. If it returns the old file, the caller
// closes that after the request is filled.
func cloneOld(fsys vfs.FS, it *Item, req *FillRequest) vfs.Handle {
	if it.Want.Size < bigFile || it.Expect.Kind != vfs.File || it.Expect.Size < bigFile {
		return nil
	}
	old, err := fsys.Open(it.Path)
	if err != nil {
		return nil
	}
	stat, err := old.Stat()
	if err == nil {
		err = vfs.Clone(req.Handle, old)
	}
	if err != nil {
		_ = old.Close() // It was only read.
		req.Resume = req.Handle.Truncate(0) != nil
		return nil
	}
	req.Resume = true
	req.Original = reflink.Reader{Clone: req.Handle, Original: old, Stat: stat}
	return old
}
