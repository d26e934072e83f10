package folder

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// photos is how many files of a slowDisk are slow.
const photos = 300

// slowDisk reads a file whose name begins with "photo" only when it is let. All on it was written long ago.
type slowDisk struct {
	vfs.FS
	*turnstile
}

type turnstile struct {
	let   chan struct{} // one for each read; closed: all may
	all   func()        // closes it
	begun atomic.Int64
}

func (d slowDisk) Open(p id.Path) (vfs.Handle, error) {
	h, err := d.FS.Open(p)
	if err != nil || !strings.HasPrefix(p.Base(), "photo") {
		return h, err
	}
	return &slowFile{Handle: h, turnstile: d.turnstile}, nil
}

type slowFile struct {
	vfs.Handle
	*turnstile
	once sync.Once
}

func (f *slowFile) ReadAt(b []byte, at int64) (int, error) {
	f.once.Do(func() { f.begun.Add(1); <-f.let })
	return f.Handle.ReadAt(b, at)
}

// startSlow starts a node on a slowDisk with photos of that mode, and returns when the first one is being read.
func startSlow(t *testing.T, mode os.FileMode) (*cluster, *turnstile) {
	t.Helper()
	c := newCluster(t, t.TempDir(), 1)
	t.Cleanup(c.close)
	s := &turnstile{let: make(chan struct{})}
	s.all = sync.OnceFunc(func() { close(s.let) })
	t.Cleanup(s.all)
	a := c.nodes[0]
	old := &reads{ctime: func(_ id.Path, ns int64) int64 { return ns - int64(time.Hour) }}
	a.openRoot = func(dir string) (vfs.FS, error) {
		f, err := old.open(dir)
		return slowDisk{f, s}, err
	}
	a.from, a.beside = chunks.LocateBytes, time.Nanosecond
	a.times.CloseAfter = patience // all photos are one batch, however slow the machine is
	for i := range photos {
		c.ok(os.WriteFile(a.path(fmt.Sprint("photo", i)), []byte(fmt.Sprint(i)), mode))
	}
	c.start()
	eventually(t, "a photo to be read", func() error {
		if s.begun.Load() == 0 {
			return errors.New("none is")
		}
		return nil
	})
	return c, s
}

// until lets photos be read one by one until history has so many bytes at p, and returns how many paths it has then.
func (s *turnstile) until(c *cluster, p string, size int) (paths int) {
	c.t.Helper()
	eventually(c.t, p+" to be committed", func() error {
		at := c.head().Revision
		v := c.leader.View()
		defer v.Close()
		if has, _, err := v.At(c.folder, id.Path(p), at); err == nil && has.Entry.Size == int64(size) {
			return nil
		}
		select {
		case s.let <- struct{}{}:
		default:
		}
		return errors.New("it is not")
	})
	return len(c.tree())
}

// While many files are read, what their user does beside them is in history as ever, though his file is the largest.
func TestEditedWhileManyFilesAreRead(t *testing.T) {
	t.Parallel()
	c, s := startSlow(t, 0o644)
	versions := []string{"the first version", "and the second version"}
	for _, text := range versions {
		c.nodes[0].write("note", text)
		if s.until(c, "note", len(text)) > photos {
			t.Fatalf("%q has waited for all photos", text)
		}
	}
	s.all()
	c.nodes[0].committed()
	if n := len(c.tree()); n != photos+1 {
		t.Errorf("after a flush history has %d paths, want %d", n, photos+1)
	}
	c.done()
	for _, text := range versions {
		c.inHistory(text)
	}
}

// New files that nobody may write are data: no branch comes before git's objects, however long these take.
func TestDataIsNotPutOff(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c, s := startSlow(t, 0o444)
	c.nodes[0].write("branch", "names them")
	if n := s.until(c, "branch", len("names them")); n <= photos {
		t.Errorf("the branch has come with %d of %d objects", n-1, photos)
	}
}

// What keeps nothing waiting is one commit, however long it takes to read.
func TestSlowBatchAloneIsOneCommit(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	c, s := startSlow(t, 0o644)
	if n := s.until(c, "photo0", 1); n != photos || c.head().Revision != 1 {
		t.Errorf("%d of %d photos in %d commits", n, photos, c.head().Revision)
	}
}

// Of a batch whose time is over, some files are read all the same.
func TestWhatIsNotPutOff(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	a.write("old", "text")
	c.settled()
	row, _, err := a.local.Get(c.folder, "old")
	c.ok(err)
	var all []*found
	add := func(fd found, ino uint64) {
		fd.told = vfs.Stat{Kind: vfs.File, Mode: 0o644, CTime: 1, Ino: ino, Size: int64(len(all))}
		fd.disk.Stat = fd.told
		all = append(all, &fd)
	}
	add(found{path: "first of before", wasPutOff: true}, 0)
	add(found{path: "second of before", wasPutOff: true}, 0)
	add(found{path: "first"}, 0)
	add(found{path: "second"}, 0)
	add(found{path: "overdue", overdue: true}, 0)
	add(found{path: "renamed"}, row.Stat.Ino)
	r := a.engine.planReading(all, time.Time{})
	var read []string
	for i, fd := range r.files {
		off, err := a.engine.putsOff(r, i)
		if c.ok(err); !off {
			read = append(read, string(fd.path))
		}
	}
	if got, want := strings.Join(read, ", "), "first, overdue, renamed, first of before"; got != want {
		t.Errorf("read: %s; want %s", got, want)
	}
}
