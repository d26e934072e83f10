package chunks

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// An original is a user's file that is open for reading, and counts the bytes read since it was cloned.
type original struct {
	vfs.Handle
	path       string
	read       int
	afterClone func() error
}

func (o *original) ReadAt(b []byte, off int64) (int, error) {
	o.read += len(b)
	return o.Handle.ReadAt(b, off)
}

func newOriginal(t *testing.T, content []byte) *original {
	t.Helper()
	o := &original{path: filepath.Join(t.TempDir(), "file"), afterClone: func() error { return nil }}
	if err := os.WriteFile(o.path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	dir, err := vfs.OpenReal(filepath.Dir(o.path))
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if o.Handle, err = dir.Open("file"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = o.Close() })
	return o
}

func (o *original) withClones(options *Options) {
	withClones(options)
	clone := options.clone
	options.clone = func(to, _ vfs.Handle) error { return errors.Join(clone(to, o.Handle), o.afterClone()) }
}

// The test is not parallel, because a process that another test forks would count as a writer of the file.
func TestCloneIsVerifiedThroughItsOriginal(t *testing.T) {
	content := noise(1, 400_000)
	for _, c := range []struct {
		name      string
		mode      Mode
		hasWriter bool
		want      int
	}{
		{"first copy", Locate(1), false, len(content)},
		{"open for writing", Locate(1), true, 0},
		{"replaces a packed copy", Pack, false, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			from := newOriginal(t, content)
			if c.hasWriter {
				writer, err := os.OpenFile(from.path, os.O_WRONLY, 0)
				if err != nil {
					t.Fatal(err)
				}
				defer writer.Close()
			}
			r := newTestStore(t, from.withClones)
			if err := r.Clones().Add(t.Context(), r.ingest(content, c.mode), from); err != nil {
				t.Fatal(err)
			}
			if from.read != c.want {
				t.Errorf("read %d bytes of the original, want %d", from.read, c.want)
			}
		})
	}
}

func TestCloneIsJudgedByItsOwnContent(t *testing.T) {
	t.Parallel()
	right := noise(1, 400_000)
	wrong := changed(right, 2)
	for _, c := range []struct {
		name          string
		cloned, later []byte
		want          error
	}{
		{"changed before", wrong, nil, ErrChanged},
		{"changed before and restored after", wrong, right, ErrChanged},
		{"changed after", right, wrong, nil},
		{"truncated after", right, right[:10], nil},
	} {
		from := newOriginal(t, c.cloned)
		if c.later != nil {
			from.afterClone = func() error { return os.WriteFile(from.path, c.later, 0o600) }
		}
		r := newTestStore(t, from.withClones)
		if err := r.Clones().Add(t.Context(), r.ingest(right, Locate(1)), from); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}
