package memfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// For random sequences of operations, FS must return the same classes of error as the real
// filesystem and end up with the same tree.
func TestMatchesRealFilesystem(t *testing.T) {
	t.Parallel()
	probe, dir := openTest(t)
	writeFile(t, probe, "a", "", false)
	writeFile(t, probe, "b", "", false)
	if err := probe.Rename("a", "b", vfs.Exchange); errors.Is(err, vfs.ErrNotSupported) {
		t.Skip("exchange is not supported on", dir)
	}
	rapid.Check(t, func(rt *rapid.T) {
		top, err := os.MkdirTemp(dir, "run")
		must(t, err)
		real, err := vfs.OpenReal(top)
		must(t, err)
		defer real.Close()
		mem := New(Options{Umask: 0o022})
		path := rapid.Custom(func(rt *rapid.T) id.Path {
			p := id.Path("")
			for range rapid.IntRange(1, 3).Draw(rt, "depth") {
				p = p.Join(rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "name"))
			}
			return p
		})
		for i := range rapid.IntRange(1, 40).Draw(rt, "ops") {
			op := rapid.SampledFrom(diffOps).Draw(rt, "op")
			p, q := path.Draw(rt, "p"), path.Draw(rt, "q")
			want, got := errorClass(op.do(real, p, q, i)), errorClass(op.do(mem, p, q, i))
			if want != got {
				rt.Fatalf("%s %s %s: real %s, mem %s", op.name, p, q, want, got)
			}
		}
		if want, got := tree(t, real), tree(t, mem); want != got {
			rt.Fatalf("real is %q, mem is %q", want, got)
		}
		if want, got := tree(t, mem), tree(t, mem.Crash(Kill, 0)); want != got {
			rt.Fatalf("%q was copied as %q", want, got)
		}
		must(t, mem.SyncAll())
		if want, got := tree(t, mem), tree(t, mem.Crash(PowerLoss, 0)); want == "" && got != "" || want != got {
			rt.Fatalf("synced tree %q became %q after a power loss", want, got)
		}
	})
}

type diffOp struct {
	name string
	do   func(f vfs.FS, p, q id.Path, i int) error
}

var diffOps = []diffOp{
	{"create", func(f vfs.FS, p, _ id.Path, i int) error {
		h, err := f.Create(p, 0o666)
		if err != nil {
			return err
		}
		_, err = fmt.Fprint(h, "file", i)
		return errors.Join(err, h.Close())
	}},
	{"mkdir", func(f vfs.FS, p, _ id.Path, _ int) error { return f.Mkdir(p, 0o777) }},
	{"symlink", func(f vfs.FS, p, _ id.Path, _ int) error { return f.Symlink("a/b", p) }},
	{"unlink", func(f vfs.FS, p, _ id.Path, _ int) error { return f.Unlink(p) }},
	{"rmdir", func(f vfs.FS, p, _ id.Path, _ int) error { return f.Rmdir(p) }},
	{"replace", func(f vfs.FS, p, q id.Path, _ int) error { return f.Rename(p, q, vfs.Replace) }},
	{"noreplace", func(f vfs.FS, p, q id.Path, _ int) error { return f.Rename(p, q, vfs.NoReplace) }},
	{"exchange", func(f vfs.FS, p, q id.Path, _ int) error { return f.Rename(p, q, vfs.Exchange) }},
	{"chmod", func(f vfs.FS, p, _ id.Path, _ int) error { return f.Chmod(p, 0o755) }},
	{"setmtime", func(f vfs.FS, p, _ id.Path, _ int) error { return f.SetMTime(p, filetime.Unix(0, 77)) }},
	{"readdir", func(f vfs.FS, p, _ id.Path, _ int) error { _, err := f.ReadDir(p); return err }},
	{"open", func(f vfs.FS, p, _ id.Path, _ int) error {
		h, err := f.Open(p)
		if err != nil {
			return err
		}
		return h.Close()
	}},
	{"lstat", func(f vfs.FS, p, _ id.Path, i int) error {
		s, err := f.Lstat(p)
		if err != nil {
			return err
		}
		if s.Kind == vfs.Dir {
			s.Size = 0
		}
		return fmt.Errorf("%v %o %d", s.Kind, s.Mode, s.Size) // compared as text
	}},
}

// errorClass reduces err to the distinctions that callers rely on.
func errorClass(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, vfs.ErrEscape):
		return "escape"
	case errors.Is(err, vfs.ErrMount):
		return "mount"
	case errors.Is(err, fs.ErrNotExist):
		return "absent"
	case errors.Is(err, fs.ErrExist):
		return "exists"
	case errors.Is(err, fs.ErrInvalid):
		return "invalid"
	}
	var pe *fs.PathError
	if errors.As(err, &pe) {
		return "other error"
	}
	return err.Error()
}

func openTest(t *testing.T) (vfs.FS, string) {
	t.Helper()
	dir := t.TempDir()
	f, err := vfs.OpenReal(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f, dir
}
