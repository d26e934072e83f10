//go:build linux || darwin

package mount

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
)

// draft is a file's content in a spool file. That has the whole content, so it is of use to the user if
// it is never saved. The exception is in incomplete.go. Only the holder of the node's lock may use it.
type draft struct {
	// replaces, if set, is the base of the next save: the version that a program read before it truncated the file.
	replaces *api.DriveEntry
	// shown has the attributes that programs see. It is guarded by volume.mu.
	shown api.DriveEntry

	// gaps are the parts that have yet to be downloaded from origin.
	gaps   []span
	origin api.DriveEntry

	// name is that of the spool outside the trash. No other draft has it.
	name  string
	spool string
	// file is the open spool, or nil.
	file *os.File
	size int64
	// start has the first bytes of the content, which identify databases and their sidecars. It needs no lock.
	start atomic.Pointer[[]byte]
}

// newDraft returns a draft with the first size bytes of base, which it downloads. filePath is that in the folder.
func newDraft(c *client, filePath string, base api.DriveEntry, size int64) (*draft, error) {
	fetching := filepath.Join(c.spoolDir, mounts.FetchingName)
	writing := filepath.Join(c.spoolDir, mounts.WritingName)
	for _, dir := range []string{fetching, writing} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("create the spool: %w", err)
		}
	}
	file, err := os.CreateTemp(fetching, "")
	if err != nil {
		return nil, fmt.Errorf("create a spool file: %w", err)
	}
	d := &draft{shown: base, origin: base, spool: file.Name(), file: file}
	d.name = filepath.Base(d.spool) + "-" + spoolSuffix(filePath)
	err = d.download(c, filePath, base, size)
	if err == nil {
		err = d.moveTo(filepath.Join(writing, d.name))
	}
	if err != nil {
		if discardErr := d.discard(); discardErr != nil {
			c.log.Warn("cannot free a spool file", "error", discardErr)
		}
		return nil, err
	}
	return d, nil
}

// spoolSuffix returns the end of a spool file's name. It tells the user what the file was, if the mount is killed.
func spoolSuffix(filePath string) string {
	const maxLength = 200
	name := path.Base(filePath)
	return strings.ToValidUTF8(name[max(0, len(name)-maxLength):], "")
}

// download fills the empty d with the first size bytes of base.
func (d *draft) download(c *client, filePath string, base api.DriveEntry, size int64) error {
	buffer := make([]byte, min(blockSize, size))
	for d.size < size {
		data := buffer[:min(blockSize, size-d.size)]
		if err := c.read(context.Background(), base, filePath, data, d.size); err != nil {
			return err
		}
		if _, err := d.write(data, d.size); err != nil {
			return err
		}
	}
	return nil
}

// moveTo renames the spool, unless target exists.
func (d *draft) moveTo(target string) error {
	if _, err := os.Lstat(target); err == nil {
		return fs.ErrExist
	}
	if err := os.Rename(d.spool, target); err != nil {
		return err
	}
	d.spool = target
	return nil
}

// fileUnder moves the spool to dir, which is one of the directories in Options.SpoolDir, unless it is there.
func (d *draft) fileUnder(dir string) error {
	if filepath.Dir(d.spool) == dir {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if d.isIncomplete() {
		return d.moveTo(filepath.Join(dir, d.name+incompleteSuffix))
	}
	return d.moveTo(filepath.Join(dir, d.name))
}

// open opens the spool, unless it is open.
func (d *draft) open() (err error) {
	if d.file == nil {
		d.file, err = os.OpenFile(d.spool, os.O_RDWR, 0)
	}
	return err
}

// close frees the descriptor. The draft stays usable.
func (d *draft) close() error {
	if d.file == nil {
		return nil
	}
	file := d.file
	d.file = nil
	return file.Close()
}

// discard removes the spool.
func (d *draft) discard() error {
	return errors.Join(d.close(), os.Remove(d.spool))
}

func (d *draft) sync() error {
	if err := d.open(); err != nil {
		return err
	}
	return d.file.Sync()
}

// write returns the number of bytes written, which may be some even if it fails.
func (d *draft) write(data []byte, offset int64) (int, error) {
	if err := d.open(); err != nil {
		return 0, err
	}
	// os.File.WriteAt does not count what was written before the disk filled up.
	if _, err := d.file.Seek(offset, io.SeekStart); err != nil {
		return 0, err
	}
	n, err := d.file.Write(data)
	if n > 0 {
		d.size = max(d.size, offset+int64(n))
		d.gaps = without(d.gaps, span{offset, offset + int64(n)})
		d.noteStart(data[:n], offset)
	}
	return n, err
}

func (d *draft) truncate(size int64) error {
	if err := d.open(); err != nil {
		return err
	}
	if err := d.file.Truncate(size); err != nil {
		return err
	}
	d.size = size
	d.gaps = without(d.gaps, span{size, wholeFile})
	d.noteStart(nil, 0)
	return nil
}

// read fills dest, which must lie within the file.
func (d *draft) read(dest []byte, offset int64) error {
	if err := d.open(); err != nil {
		return err
	}
	_, err := d.file.ReadAt(dest, offset)
	return err
}
