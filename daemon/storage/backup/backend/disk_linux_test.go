package backend

import (
	"context"
	"os"
	"syscall"
	"testing"
)

func TestListingFIFOFails(t *testing.T) {
	dir := t.TempDir()
	f := newFixture(t, Options{Location: Location{URL: dir}}, dir)
	fifo := dir + "/fifo"
	f.must(syscall.Mkfifo(fifo, 0o600))
	_, err := disk{root: dir}.ReadDir(fifo)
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
	f.store.(*fileStore).volume = &failingDisk{disk: disk{root: dir}, failures: 3}
	_, err := f.get("a", 0, 0)
	f.is(err, ErrCorrupt)
	f.checkObject("a", data)
}

func TestLinksDoNotLeadOutside(t *testing.T) {
	for _, below := range []string{"", "/packs"} {
		dir := t.TempDir()
		f := newFixture(t, Options{Location: Location{URL: dir}}, dir)
		data := f.put("packs/a", 10)
		link := dir + "/" + storePrefix + firstID + below
		f.must(os.Rename(link, dir+"/outside"))
		f.must(os.Symlink(dir+"/outside", link))
		_, listErr := f.store.List(t.Context(), "packs/")
		_, getErr := f.get("packs/a", 0, 0)
		putErr := f.store.Put(t.Context(), "packs/b", nil)
		for i, err := range []error{listErr, getErr, putErr, f.store.Delete(t.Context(), "packs/a")} {
			if err == nil {
				t.Errorf("operation %d followed %s", i, link)
			}
		}
		f.must(os.Remove(link))
		f.must(os.Rename(dir+"/outside", link))
		f.checkList(map[string]int64{"packs/a": 10})
		f.checkObject("packs/a", data)
	}
}
