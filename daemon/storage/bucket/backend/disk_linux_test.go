package backend

import (
	"context"
	"syscall"
	"testing"
)

func TestListingFIFOFails(t *testing.T) {
	dir := t.TempDir()
	f := newFixture(t, Options{Location: Location{URL: dir}}, dir)
	fifo := dir + "/fifo"
	f.must(syscall.Mkfifo(fifo, 0o600))
	_, err := disk{}.ReadDir(fifo)
	f.is(err, syscall.ENOTDIR)
}

// failingDisk fails to open a file a number of times.
type failingDisk struct {
	disk
	failures int
}

func (d *failingDisk) use(_ context.Context, _ lane, fn func(fileSystem) error) error { return fn(d) }

func (d *failingDisk) open(name string) (file, error) {
	if d.failures > 0 {
		d.failures--
		return nil, syscall.EIO
	}
	return d.disk.open(name)
}

func TestRepeatedReadErrorIsCorruption(t *testing.T) {
	dir := t.TempDir()
	f := newFixture(t, Options{Location: Location{URL: dir}}, dir)
	data := f.put("a", 10)
	f.store.(*fileStore).volume = &failingDisk{failures: 3}
	_, err := f.get("a", 0, 0)
	f.is(err, ErrCorrupt)
	f.checkObject("a", data)
}
