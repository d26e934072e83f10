package chunks

import (
	"io"
	"os"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// packFile and packFS abstract the filesystem so that tests can inject failures.
type packFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Sync() error
	Truncate(size int64) error
	Size() (int64, error)
}

type packFS interface {
	Create(name string) (packFile, error) // fails if the file exists
	Open(name string) (packFile, error)   // opens for reading and writing
	OpenRead(name string) (packFile, error)
	Remove(name string) error
	SyncDir(dir string) error
	Names(dir string) ([]string, error)
}

type osFS struct{}

type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) {
	fi, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return fi.Size(), nil
}

// dropPageCache evicts the clean pages of f, so that later reads show what is really on the
// disk.
func fresh(f packFile) {
	if x, ok := f.(osFile); ok {
		vfs.Fresh(x.File)
	}
}

func wrap(f *os.File, err error) (packFile, error) {
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (osFS) Create(name string) (packFile, error) {
	return wrap(os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600))
}

func (osFS) Open(name string) (packFile, error) { return wrap(os.OpenFile(name, os.O_RDWR, 0)) }

func (osFS) OpenRead(name string) (packFile, error) { return wrap(os.Open(name)) }

func (osFS) Remove(name string) error { return os.Remove(name) }

func (osFS) SyncDir(dir string) error { return syncDir(dir) }

func (osFS) Names(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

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

func (f inFS) Open(name string) (packFile, error) { return inHandle(f.fs.Reopen(id.Path(name))) }

func (f inFS) OpenRead(name string) (packFile, error) { return inHandle(f.fs.Open(id.Path(name))) }

func (f inFS) Remove(name string) error { return f.fs.Unlink(id.Path(name)) }

func (f inFS) Names(string) ([]string, error) { return f.fs.ReadDir("") }

func (f inFS) SyncDir(string) error { return f.fs.SyncDir("") }
