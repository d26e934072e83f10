package floor

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func write(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o640); err != nil {
		t.Fatal(err)
	}
	then := time.Unix(1e9, 123456789)
	if err := os.Chtimes(path, then, then); err != nil {
		t.Fatal(err)
	}
}

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}

// TestSession exercises what the workloads need: an initial sync, an edit, a rollback and an
// insertion into a large file.
func TestSession(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: files are exchanged on Linux only")
	}
	dir := t.TempDir()
	roots := []string{filepath.Join(dir, "a"), filepath.Join(dir, "b"), filepath.Join(dir, "c")}
	for _, r := range roots {
		if err := os.Mkdir(r, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	s, err := newSession(roots)
	if err != nil {
		t.Fatal(err)
	}
	do := func(t *testing.T, verb, arg string) {
		t.Helper()
		if err := s.do(Request{verb, []string{arg}}); err != nil {
			t.Fatal(err)
		}
	}
	checkFile := func(t *testing.T, root, path string, want []byte) {
		t.Helper()
		got, err := os.ReadFile(filepath.Join(root, path))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s in %s has the wrong content (%d bytes, error %v)", path, filepath.Base(root), len(got), err)
		}
		if st, err := os.Stat(filepath.Join(root, path)); err != nil || st.Mode().Perm() != 0o640 || st.ModTime().UnixNano() != 1e18+123456789 {
			t.Errorf("%s in %s: %v, %v", path, filepath.Base(root), st, err)
		}
	}

	text, big := bytes.Repeat([]byte("to be or not to be, "), 50_000), noise(100_000)
	write(t, filepath.Join(roots[0], "t/empty"), nil)
	for i := range 100 { // interleave empty, compressible and incompressible files
		name := fmt.Sprint("t/many/", i)
		write(t, filepath.Join(roots[0], name), nil)
		write(t, filepath.Join(roots[0], name+"-text"), text[:i*100])
		write(t, filepath.Join(roots[0], name+"-noise"), big[:i*1000])
	}
	write(t, filepath.Join(roots[0], "t/d/text"), text)
	do(t, "push", "t")
	do(t, "keep", "first")
	write(t, filepath.Join(roots[0], "t/d/text"), text[1:])
	do(t, "push", "t")
	for _, r := range roots {
		checkFile(t, r, "t/many/99-text", text[:9900])
		checkFile(t, r, "t/many/99-noise", big[:99000])
		checkFile(t, r, "t/empty", nil)
		checkFile(t, r, "t/d/text", text[1:])
	}
	do(t, "revert", "first")
	do(t, "idle", "1ms")
	checkFile(t, roots[0], "t/d/text", text)

	t.Run("large file", func(t *testing.T) {
		testutil.SkipUnlessExtended(t)
		big := noise(largeFile + 5)
		write(t, filepath.Join(roots[0], "big"), big)
		do(t, "push", "big")
		big = append([]byte("x"), big...)
		write(t, filepath.Join(roots[0], "big"), big)
		do(t, "push", "big")
		checkFile(t, roots[1], "big", big)
		checkFile(t, roots[2], "big", big)
	})
}
