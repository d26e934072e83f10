package memfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, f vfs.FS, p id.Path, content string, sync bool) {
	t.Helper()
	h, err := f.Create(p, 0o644)
	must(t, err)
	_, err = h.Write([]byte(content))
	must(t, err)
	if sync {
		must(t, h.Sync())
	}
	must(t, h.Close())
}

// tree lists all paths with their contents: "d/ d/f=x".
func tree(t *testing.T, f vfs.FS) string {
	t.Helper()
	var out []string
	var walk func(id.Path)
	walk = func(dir id.Path) {
		names, err := f.ReadDir(dir)
		must(t, err)
		for _, n := range names {
			p := dir.Join(n)
			s, err := f.Lstat(p)
			must(t, err)
			switch s.Kind {
			case vfs.Dir:
				out = append(out, string(p)+"/")
				walk(p)
			case vfs.File:
				h, err := f.Open(p)
				must(t, err)
				b, err := io.ReadAll(h)
				must(t, err)
				must(t, h.Close())
				out = append(out, string(p)+"="+string(b))
			default:
				out = append(out, fmt.Sprintf("%s (%v)", p, s.Kind))
			}
		}
	}
	walk("")
	return strings.Join(out, " ")
}

func TestPowerLoss(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		do   func(t *testing.T, m *FS)
		want string
	}{
		{"nothing synced", func(t *testing.T, m *FS) { writeFile(t, m, "f", "x", false) }, ""},
		{"only content synced", func(t *testing.T, m *FS) { writeFile(t, m, "f", "x", true) }, ""},
		{"only directory synced", func(t *testing.T, m *FS) { writeFile(t, m, "f", "x", false); must(t, m.SyncDir("")) }, "f="},
		{"both", func(t *testing.T, m *FS) { writeFile(t, m, "f", "x", true); must(t, m.SyncDir("")) }, "f=x"},
		{"child synced but not its parent", func(t *testing.T, m *FS) {
			must(t, m.Mkdir("d", 0o755))
			writeFile(t, m, "d/f", "x", true)
			must(t, m.SyncDir("d"))
		}, ""},
		{"parent synced but not its child", func(t *testing.T, m *FS) {
			must(t, m.Mkdir("d", 0o755))
			writeFile(t, m, "d/f", "x", true)
			must(t, m.SyncDir(""))
		}, "d/"},
		{"all", func(t *testing.T, m *FS) {
			must(t, m.Mkdir("d", 0o755))
			writeFile(t, m, "d/f", "x", false)
			must(t, m.SyncAll())
			writeFile(t, m, "g", "x", false)
		}, "d/ d/f=x"},
		{"unlink", func(t *testing.T, m *FS) {
			writeFile(t, m, "f", "x", true)
			must(t, m.SyncDir(""))
			must(t, m.Unlink("f"))
		}, "f=x"},
		{"rename over, unsynced content", func(t *testing.T, m *FS) {
			writeFile(t, m, "f", "old", true)
			must(t, m.SyncDir(""))
			writeFile(t, m, "new", "new", false)
			must(t, m.Rename("new", "f", vfs.Replace))
			must(t, m.SyncDir(""))
		}, "f="},
		{"rename over, names not synced", func(t *testing.T, m *FS) {
			writeFile(t, m, "f", "old", true)
			must(t, m.SyncDir(""))
			writeFile(t, m, "new", "new", true)
			must(t, m.Rename("new", "f", vfs.Replace))
		}, "f=old"},
		{"rename between directories is atomic", func(t *testing.T, m *FS) {
			must(t, m.Mkdir("a", 0o755))
			must(t, m.Mkdir("b", 0o755))
			writeFile(t, m, "a/f", "f", true)
			writeFile(t, m, "b/g", "g", true)
			must(t, m.SyncAll())
			must(t, m.Rename("a/f", "b/g", vfs.Exchange))
			must(t, m.SyncDir("a"))
		}, "a/ a/f=g b/ b/g=f"},
		{"moved into a directory whose own name is not synced", func(t *testing.T, m *FS) {
			writeFile(t, m, "f", "x", true)
			must(t, m.SyncDir(""))
			must(t, m.Mkdir("d", 0o755))
			must(t, m.Rename("f", "d/f", vfs.Replace))
			must(t, m.SyncDir("d"))
		}, "d/ d/f=x"},
		{"rmdir commits earlier moves out of the directory", func(t *testing.T, m *FS) {
			must(t, m.Mkdir("d", 0o755))
			must(t, m.Mkdir("e", 0o755))
			writeFile(t, m, "d/f", "x", true)
			must(t, m.SyncAll())
			must(t, m.Rename("d/f", "e/f", vfs.Replace))
			must(t, m.Rmdir("d"))
			must(t, m.SyncDir(""))
		}, "e/ e/f=x"},
		{"overwritten after sync", func(t *testing.T, m *FS) {
			writeFile(t, m, "f", "old", true)
			must(t, m.SyncDir(""))
			w, err := m.OpenWriter("f")
			must(t, err)
			w.WriteAt([]byte("new!"), 0)
			w.Close()
		}, "f=old"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			m := New(Options{})
			c.do(t, m)
			before := tree(t, m)
			crashed := m.Crash(PowerLoss, 0)
			if got := tree(t, crashed); got != c.want {
				t.Errorf("after power loss: got %q, want %q", got, c.want)
			}
			if got := tree(t, m.Crash(Kill, 0)); got != before {
				t.Errorf("after kill: got %q, want %q", got, before)
			}
			if got := tree(t, m); got != before {
				t.Errorf("Crash changed the original to %q", got)
			}
			if got := tree(t, crashed.Crash(PowerLoss, 0)); got != c.want {
				t.Errorf("a second power loss changed the tree to %q", got)
			}
		})
	}
}

func TestRetriedSyncDoesNotPersistData(t *testing.T) {
	t.Parallel()
	m := New(Options{})
	h, err := m.Create("f", 0o644)
	must(t, err)
	must(t, m.SyncDir(""))
	_, err = h.Write([]byte("x"))
	must(t, err)
	m.Fail(OpSync, "f", 1, syscall.EIO)
	if err := h.Sync(); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	must(t, h.Sync())
	if got := tree(t, m.Crash(PowerLoss, 0)); got != "f=" {
		t.Errorf("got %q, want an empty file after the failed sync", got)
	}
	_, err = h.Write([]byte("y"))
	must(t, err)
	must(t, h.Sync())
	if got := tree(t, m.Crash(PowerLoss, 0)); got != "f=xy" {
		t.Errorf("wrong tree after crash: %q", got)
	}
}

// A synced file that was only renamed must survive any crash exactly once, with its content.
func TestPartialPowerLossKeepsSyncedFiles(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		m := New(Options{ReuseInodes: seed%2 == 0})
		const files, dirs = 4, 3
		for i := range files {
			writeFile(t, m, id.Path(fmt.Sprint("f", i)), fmt.Sprint("content", i), true)
		}
		for i := range dirs {
			must(t, m.Mkdir(id.Path(fmt.Sprint("d", i)), 0o755))
		}
		must(t, m.SyncAll())
		for range 40 {
			shuffle(m, rng)
		}
		for _, mode := range []CrashMode{Kill, PowerLoss, PartialPowerLoss, PartialPowerLoss, PartialPowerLoss} {
			got := tree(t, m.Crash(mode, rng.Uint64()))
			for i := range files {
				want := fmt.Sprint("=content", i)
				if n := strings.Count(got, want); n != 1 {
					t.Fatalf("seed %d, mode %d: %q occurs %d times in %q, want once (before: %q)", seed, mode, want, n, got, tree(t, m))
				}
			}
		}
	}
}

// shuffle attempts a random operation that deletes no file. Most attempts fail.
func shuffle(m *FS, rng *rand.Rand) {
	var paths []id.Path
	var walk func(id.Path)
	walk = func(d id.Path) {
		names, _ := m.ReadDir(d)
		for _, n := range names {
			paths = append(paths, d.Join(n))
			walk(d.Join(n))
		}
	}
	walk("")
	some := func() id.Path { return paths[rng.IntN(len(paths))] }
	fresh := func() id.Path {
		p := id.Path(fmt.Sprint("n", rng.IntN(4)))
		if rng.IntN(3) > 0 {
			p = some() + "/" + p
		}
		return p
	}
	switch rng.IntN(8) {
	case 0, 1, 2:
		_ = m.Rename(some(), fresh(), vfs.NoReplace)
	case 3:
		_ = m.Rename(some(), some(), vfs.Exchange)
	case 4:
		_ = m.Mkdir(fresh(), 0o755)
	case 5:
		_ = m.Rmdir(some())
	case 6:
		_ = m.SyncDir(some())
	case 7:
		_ = m.SyncDir(some().Dir())
	}
}

func TestPartialPowerLossVariesWithSeed(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for seed := range uint64(200) {
		m := New(Options{})
		writeFile(t, m, "a", "old", true)
		must(t, m.SyncAll())
		writeFile(t, m, "b", "b", true)
		w, err := m.OpenWriter("a")
		must(t, err)
		w.WriteAt([]byte("new"), 0)
		w.Close()
		seen[tree(t, m.Crash(PartialPowerLoss, seed))] = true
		if a, b := m.Crash(PartialPowerLoss, seed), m.Crash(PartialPowerLoss, seed); tree(t, a) != tree(t, b) {
			t.Fatal("the same seed gave different results")
		}
	}
	for _, want := range []string{"a=old", "a=new", "a=old b=b", "a=new b=b"} {
		if !seen[want] {
			t.Errorf("no seed produced %q; got %v", want, seen)
		}
	}
}

func TestHookAndFail(t *testing.T) {
	t.Parallel()
	m := New(Options{})
	var log []string
	var crashed []string
	m.Hook(func(c Call) error {
		log = append(log, c.String())
		if c.Op.Changes() {
			crashed = append(crashed, tree(t, m.Crash(Kill, 0)))
		}
		return nil
	})
	must(t, m.Mkdir("d", 0o755))
	must(t, m.Rename("d", "e", vfs.NoReplace))
	m.Hook(nil)
	if got := strings.Join(log, ", "); got != "mkdir d, rename d -> e" {
		t.Errorf("hook saw %s", got)
	}
	if got := fmt.Sprint(crashed); got != "[ d/]" {
		t.Errorf("crash copies = %s, want [ d/]", got)
	}
	m.Fail(OpMkdir, "e/*", 2, nil)
	must(t, m.Mkdir("e/1", 0o755))
	must(t, m.Mkdir("other", 0o755))
	if err := m.Mkdir("e/2", 0o755); !errors.Is(err, ErrInjected) {
		t.Errorf("second matching Mkdir: got %v, want ErrInjected", err)
	}
	must(t, m.Mkdir("e/2", 0o755))
	m.Fail("", "e/*", 0, syscall.ENOSPC)
	if err := m.Rename("other", "e/3", vfs.Replace); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Rename: got %v, want ENOSPC", err)
	}
	must(t, m.Plain().Rename("other", "e/3", vfs.Replace))
	m.ClearFaults()
	must(t, m.Rmdir("e/3"))
	if m.OpCount(OpMkdir) != 5 {
		t.Errorf("OpCount(OpMkdir) = %d, want 5", m.OpCount(OpMkdir))
	}
	dead := errors.New("dead")
	m.Stop(dead)
	if err := m.Rmdir("e/2"); !errors.Is(err, dead) {
		t.Errorf("Rmdir after Stop: got %v, want the error passed to Stop", err)
	}
	if got := tree(t, m.Crash(Kill, 0)); got != "e/ e/1/ e/2/" {
		t.Errorf("wrong tree after crash: %q", got)
	}
	must(t, m.Plain().Rmdir("e/2"))
}

// A write that is blocked on a lease goes to the inode that was opened, even if it has been
// renamed since.
func TestWriterWaitsForLease(t *testing.T) {
	t.Parallel()
	m := New(Options{})
	writeFile(t, m, "f", "old", true)
	writeFile(t, m, "stage", "new", true)
	h, err := m.Open("f")
	must(t, err)
	l, err := h.Lease()
	must(t, err)
	w, err := m.OpenWriter("f")
	must(t, err)
	if w.Granted() || l.Held() {
		t.Errorf("Granted = %v, Held = %v; want both false", w.Granted(), l.Held())
	}
	w.WriteAt([]byte("my"), 3)
	must(t, m.Rename("stage", "f", vfs.Exchange))
	if got := tree(t, m); got != "f=new stage=old" {
		t.Errorf("while leased: %q", got)
	}
	l.Release()
	if !w.Granted() {
		t.Error("not granted after the release")
	}
	if got := tree(t, m); got != "f=new stage=oldmy" {
		t.Errorf("wrong tree after release: %q", got)
	}
	if _, err := h.Lease(); !errors.Is(err, vfs.ErrBusy) {
		t.Errorf("Lease with an open writer: got %v, want ErrBusy", err)
	}
	w.Close()
	l, err = h.Lease()
	must(t, err)
	must(t, h.Close())
	if l.Held() {
		t.Error("held after close")
	}
}

func TestOptions(t *testing.T) {
	t.Parallel()
	m := New(Options{FoldCase: true, Capacity: 10, EnforceModes: true, ReuseInodes: true})
	writeFile(t, m, "File", "12345", true)
	if s, err := m.Lstat("fILE"); err != nil || s.Kind != vfs.File {
		t.Errorf("other case: %+v, %v", s, err)
	}
	if _, err := m.Create("FILE", 0o644); !errors.Is(err, fs.ErrExist) {
		t.Errorf("case clash: %v", err)
	}
	must(t, m.Rename("file", "FILE", vfs.Replace))
	if got := tree(t, m); got != "FILE=12345" {
		t.Errorf("case rename: %q", got)
	}
	h, err := m.Create("g", 0o000)
	must(t, err)
	if _, err := h.Write(make([]byte, 6)); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Write beyond capacity: got %v, want ENOSPC", err)
	}
	if n, _, _ := m.Space(); n != 5 {
		t.Errorf("%d bytes free", n)
	}
	g, err := h.Stat()
	must(t, err)
	must(t, h.Close())
	if _, err := m.Open("g"); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("unreadable: %v", err)
	}
	must(t, m.Unlink("g"))
	must(t, m.Mkdir("d", 0o555))
	if s, _ := m.Lstat("d"); s.Ino != g.Ino {
		t.Errorf("inode %d was not reused; got %d", g.Ino, s.Ino)
	}
	if err := m.Mkdir("d/e", 0o755); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("read-only directory: %v", err)
	}
	must(t, m.Mount("d", true))
	if _, err := m.Lstat("d"); !errors.Is(err, vfs.ErrMount) {
		t.Errorf("mount point: %v", err)
	}
	if _, err := m.Open("d/x"); !errors.Is(err, vfs.ErrMount) {
		t.Errorf("below a mount point: %v", err)
	}
	must(t, m.MakeOther("fifo"))
	if _, err := m.Open("fifo"); !errors.Is(err, vfs.ErrNotSupported) {
		t.Errorf("fifo: %v", err)
	}
}

func TestKeepOldNames(t *testing.T) {
	m := New(Options{KeepOldNames: true})
	linksAfterPowerLoss := func(p id.Path) uint32 {
		st, err := m.Crash(PowerLoss, 0).Lstat(p)
		must(t, err)
		return st.Nlink
	}
	must(t, m.Mkdir("d", 0o755))
	must(t, m.Symlink("target", "old"))
	must(t, m.SyncAll())
	must(t, m.Rename("old", "d/new", vfs.NoReplace))
	must(t, m.SyncDir("d"))
	if linksAfterPowerLoss("old") != 2 || linksAfterPowerLoss("d/new") != 2 {
		t.Error("syncing the new directory did not leave both names")
	}
	must(t, m.SyncDir(""))
	if linksAfterPowerLoss("old") != 0 || linksAfterPowerLoss("d/new") != 1 {
		t.Error("syncing the old directory did not leave only the new name")
	}
}
