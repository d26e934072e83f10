package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
)

// A rename is reversed if its directory moves meanwhile. That takes back whatever the user has saved at the
// path, which must not be removed as a temporary file.
func TestRestoreKeepsSaveDuringReversedRename(t *testing.T) {
	vfstest.SkipWithoutOpenat2(t)
	w := newFixture(t)
	w.serveTree("", asFile)
	root := tempDest(t)
	file := filepath.Join(root, "d/f")
	moved := false
	t.Cleanup(failpoint.Reset)
	failpoint.Set("vfs/renamed", func() error {
		if _, err := os.Lstat(file); err != nil {
			return nil
		}
		moved = true
		saveErr := os.WriteFile(file, []byte("newest"), 0o644)
		moveErr := os.Rename(filepath.Join(root, "d"), filepath.Join(root, "moved"))
		if err := errors.Join(saveErr, moveErr); err != nil {
			t.Error(err)
		}
		return nil
	})
	code := Main(t.Context(), w.Deps, []string{"restore", "docs@7", "--to", root})
	if !moved {
		t.Fatal("the restore never renamed the file into place")
	}
	checkNoTempFiles(t, root)
	if all := vfstest.ReadAllFiles(t, root); !strings.Contains(all, "newest") {
		t.Errorf("the concurrent write was lost; found only %q", all)
	}
	if printed := w.out.String() + w.err.String(); code == 0 || !strings.Contains(printed, "recovered-") {
		t.Errorf("exit code %d; want a failure that names the kept file:\n%s", code, printed)
	}
}
