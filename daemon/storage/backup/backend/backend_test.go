package backend

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
)

const (
	firstID  = "0123456789abcdef"
	secondID = "fedcba9876543210"
)

// fixture is a store that has been created. The tests are sequential, because failpoints and $HOME are global.
type fixture struct {
	*testing.T
	opts  Options
	store Backend
	dir   string // the directory that the URL names; empty for S3
}

func newFixture(t *testing.T, o Options, dir string) *fixture {
	o.ID = firstID
	f := &fixture{T: t, opts: o, dir: dir}
	f.store = f.open(o)
	f.must(f.store.Create(t.Context()))
	t.Cleanup(failpoint.Reset)
	return f
}

func (f *fixture) open(o Options) Backend {
	b, err := New(o)
	f.must(err)
	f.Cleanup(b.Close)
	return b
}

func (f *fixture) must(err error) { f.Helper(); f.is(err, nil) }

func (f *fixture) is(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("got error %v, want %v", err, want)
	}
}

func (f *fixture) put(name string, size int) []byte {
	f.Helper()
	data := make([]byte, size)
	rand.Read(data)
	f.must(f.store.Put(f.Context(), name, data))
	return data
}

func (f *fixture) get(name string, offset, length int64) ([]byte, error) {
	body, err := f.store.Get(f.Context(), name, offset, length)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

func (f *fixture) checkObject(name string, want []byte) {
	f.Helper()
	if got, err := f.get(name, 0, 0); err != nil || !bytes.Equal(got, want) {
		f.Fatalf("%s differs: got %d bytes and %v, want %d", name, len(got), err, len(want))
	}
}

func (f *fixture) checkList(want map[string]int64) {
	f.Helper()
	if got, err := f.store.List(f.Context(), "packs/"); err != nil || !maps.Equal(got, want) {
		f.Fatalf("List = %v, %v; want %v", got, err, want)
	}
}

func (f *fixture) checkFiles(pattern string, want int) {
	f.Helper()
	if got, _ := filepath.Glob(filepath.Join(f.dir, pattern)); len(got) != want {
		f.Fatalf("%s matches %q, want %d files", pattern, got, want)
	}
}

type suite map[string]func(*fixture)

func (s suite) run(t *testing.T, create func(*testing.T) *fixture) {
	for name, test := range s {
		t.Run(name, func(t *testing.T) { test(create(t)) })
	}
}

var (
	// conformance is the contract of every Backend.
	conformance = suite{
		"objects": testObjects, "ranges": testRanges, "create": testCreate, "concurrent": testConcurrent,
		"atomic": testAtomic, "cut off": testCutOff, "canceled": testCanceled,
	}
	// unplugging is for those whose disk can go away.
	unplugging = suite{"absent": testAbsent, "unplugged during a write": testUnpluggedDuringWrite}
)

func TestS3(t *testing.T) {
	server := s3test.New(t)
	conformance.run(t, func(t *testing.T) *fixture {
		return newFixture(t, Options{
			Location:    Location{URL: server.URL(t.Name()), Endpoint: server.Endpoint},
			Credentials: Credentials{AccessKey: server.AccessKey, SecretKey: server.SecretKey},
		}, "")
	})
}

func TestDirectory(t *testing.T) {
	create := func(t *testing.T) *fixture {
		dir := filepath.Join(t.TempDir(), "backup")
		return newFixture(t, Options{Location: Location{URL: dir}}, dir)
	}
	conformance.run(t, create)
	unplugging.run(t, create)
}

func testObjects(f *fixture) {
	f.checkList(nil)
	for _, size := range []int{1, 3 << 20, 0, 100} {
		f.checkObject("packs/a", f.put("packs/a", size))
	}
	f.checkObject("owner", f.put("owner", 5))
	f.put("snapshots/a", 6)
	f.put("packs/b", 7)
	f.checkList(map[string]int64{"packs/a": 100, "packs/b": 7})
	for range 2 {
		f.must(f.store.Delete(f.Context(), "packs/a"))
	}
	f.checkList(map[string]int64{"packs/b": 7})
	_, err := f.get("packs/a", 0, 0)
	f.is(err, ErrAbsent)
}

func testRanges(f *fixture) {
	const size = 300_000
	data := f.put("packs/a", size)
	for _, r := range [][2]int64{{0, 1}, {0, size}, {size - 1, 1}, {12_345, 200_000}} {
		if got, err := f.get("packs/a", r[0], r[1]); err != nil || !bytes.Equal(got, data[r[0]:][:r[1]]) {
			f.Errorf("range %v differs: %v", r, err)
		}
	}
	for _, offset := range []int64{size - 1, size + 1} {
		_, err := f.get("packs/a", offset, 2)
		f.is(err, ErrCorrupt)
	}
}

func testCreate(f *fixture) {
	f.must(f.store.Create(f.Context())) // The first attempt got no further.
	f.put("owner", 1)
	f.is(f.store.Create(f.Context()), ErrExists)
	f.opts.ID = secondID
	f.is(f.open(f.opts).Create(f.Context()), ErrExists)
}

func testConcurrent(f *fixture) {
	var g errgroup.Group
	want := map[string]int64{}
	for i := range int64(120) { // OpenSSH lists 100 names at a time.
		name := fmt.Sprint("packs/", i)
		want[name] = i
		g.Go(func() error { return f.store.Put(f.Context(), name, make([]byte, i)) })
		g.Go(func() error { return f.store.Clean(f.Context()) })
	}
	f.must(g.Wait())
	f.checkList(want)
}

func testAtomic(f *fixture) {
	if runtime.GOOS == "windows" {
		f.Skip("replacing a file fails while it is open")
	}
	versions := [][]byte{f.put("owner", 100_000), f.put("owner", 200_000)}
	done := make(chan error, 1)
	go func() {
		var err error
		for i := range 20 {
			err = errors.Join(err, f.store.Put(f.Context(), "owner", versions[i%2]))
		}
		done <- err
	}()
	for len(done) == 0 && !f.Failed() {
		got, err := f.get("owner", 0, 0)
		if !bytes.Equal(got, versions[0]) && !bytes.Equal(got, versions[1]) {
			f.Errorf("read %d bytes that were never put: %v", len(got), err)
		}
	}
	f.must(<-done)
}

func testCutOff(f *fixture) {
	old := f.put("packs/a", 100)
	f.must(failpoint.Arm("backend/written=error")) // A directory has no throttle.
	for _, name := range []string{"packs/a", "packs/b"} {
		ctx, cancel := context.WithCancel(f.Context())
		defer cancel()
		sent := 0
		f.opts.Throttle = func(ctx context.Context, n int) error {
			if sent += n; sent > 1<<20 {
				cancel()
			}
			return ctx.Err()
		}
		if f.open(f.opts).Put(ctx, name, make([]byte, 4<<20)) == nil {
			f.Fatal("the upload was not cut off")
		}
	}
	f.checkList(map[string]int64{"packs/a": 100})
	f.must(f.store.Clean(f.Context()))
	f.checkObject("packs/a", old)
	f.checkFiles("*/*"+partSuffix, 0)
}

func testCanceled(f *fixture) {
	ctx, cancel := context.WithCancel(f.Context())
	cancel()
	f.checkAllFail(ctx, context.Canceled)
}

func (f *fixture) checkAllFail(ctx context.Context, want error) {
	f.Helper()
	_, err := f.store.List(ctx, "packs/")
	f.is(err, want)
	_, err = f.store.Get(ctx, "packs/a", 0, 0)
	f.is(err, want)
	f.is(f.store.Put(ctx, "packs/a", nil), want)
	f.is(f.store.Delete(ctx, "packs/a"), want)
}

func (f *fixture) errMissing() error {
	if KindOf(f.opts.Location.URL) == SFTP {
		return ErrNoDirectory
	}
	return ErrUnplugged
}

// unplug leaves an empty mount point that anyone may write.
func (f *fixture) unplug() error {
	return errors.Join(os.Rename(f.dir, f.dir+".away"), os.Mkdir(f.dir, 0o777), os.Chmod(f.dir, 0o777))
}

func testAbsent(f *fixture) {
	data := f.put("packs/a", 100)
	f.must(f.unplug())
	f.checkAllFail(f.Context(), f.errMissing())
	f.checkFiles("*", 0)

	other := &fixture{T: f.T, store: f.open(Options{Location: f.opts.Location, ID: secondID})}
	f.must(other.store.Create(f.Context()))
	foreign := other.put("packs/a", 50)
	f.checkAllFail(f.Context(), f.errMissing())
	f.checkAllFail(f.Context(), ErrOtherStore)
	other.checkObject("packs/a", foreign)
	f.checkFiles("*", 1)

	f.must(os.RemoveAll(f.dir))
	f.checkAllFail(f.Context(), f.errMissing())
	f.checkFiles("", 0)
	f.must(os.Rename(f.dir+".away", f.dir))
	f.checkObject("packs/a", data)
}

func testUnpluggedDuringWrite(f *fixture) {
	failpoint.Set("backend/written", f.unplug)
	f.is(f.store.Put(f.Context(), "packs/a", []byte("data")), f.errMissing())
	failpoint.Reset()
	f.must(os.Remove(f.dir)) // It is still empty.
	f.must(os.Rename(f.dir+".away", f.dir))
	f.checkList(nil)
	f.checkFiles("*/*"+partSuffix, 1)
	f.put("packs/a", 1)
	f.checkFiles("*/*"+partSuffix, 0)
}
