package chunks

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// virtualFS stores packs at the root of a vfs.FS.
type inFS struct{ fs vfs.FS }

type fileInFS struct{ vfs.Handle }

func (f fileInFS) Size() (int64, error) {
	st, err := f.Stat()
	return st.Size, err
}

func inHandle(h vfs.Handle, err error) (packFile, error) {
	if err != nil {
		return nil, err
	}
	return fileInFS{h}, nil
}

func (f inFS) Create(name string) (packFile, error) {
	return inHandle(f.fs.Create(id.Path(name), 0o600))
}
func (f inFS) Open(name string) (packFile, error)     { return inHandle(f.fs.Reopen(id.Path(name))) }
func (f inFS) OpenRead(name string) (packFile, error) { return inHandle(f.fs.Open(id.Path(name))) }
func (f inFS) Remove(name string) error               { return f.fs.Unlink(id.Path(name)) }
func (f inFS) Names(string) ([]string, error)         { return f.fs.ReadDir("") }
func (f inFS) SyncDir(string) error                   { return f.fs.SyncDir("") }
